"""A power failure in a checkpoint of Ladybug destroys committed rows. Run this as root. It needs the package ladybug.

Two controls keep the rows: `--kill` does not cut the power, and `--sync` syncs the data file before it does.
"""

import subprocess
import sys

from harness import ext4, killed_before, repeat, run_python

OPEN = "import ladybug, os; database = ladybug.Database('db'); execute = ladybug.Connection(database).execute"
TABLE = "execute('create node table Item (id int64 primary key, name string)')"
ADD = "execute('create (:Item {{id: {}, name: \"{}\"}})')".format
READ = "print(execute('match (item:Item) return item.id, item.name order by item.id').get_all(), flush=True)"


def run(folder, *lines, wrapper=()):
    """The last line of the output. The process ends without closing the database, which would be a checkpoint."""
    return run_python(folder, "\n".join([OPEN, *lines, "os._exit(0)"]), *wrapper)


def steps(folder):
    with ext4(disk := folder / "disk") as cut_power:
        run(disk, TABLE, ADD(1, "one"), "execute('checkpoint')")
        print("committed:", committed := run(disk, ADD(2, "two"), READ))
        subprocess.run(["sync", "-f", disk], check=True)
        print("checkpoint:", run(disk, "execute('checkpoint')", wrapper=killed_before("fdatasync", disk / "db")))
        if "--sync" in sys.argv:
            subprocess.run(["sync", disk / "db"], check=True)
        if "--kill" not in sys.argv:
            cut_power()
        print("opened again:", rows := run(disk, READ))
    return rows != committed


repeat(steps, "strace", "mkfs.ext4")
