"""After a kill at the end of a pack, ZODB opens an empty database. It needs the package ZODB.

With `--power`, as root, the pack ends normally, and the power fails a moment later.
"""

import sys
import time

from harness import ext4, killed_before, repeat, run_python

OPEN = "import ZODB, transaction; database = ZODB.DB('Data.fs'); root = database.open().root()"
WRITE = "for number in range(3): root['key'] = number; transaction.commit()"
JOURNAL_COMMIT = 6  # seconds after which ext4 has stored the names of files, but not their data


def run(folder, code, *wrapper):
    return run_python(folder, f"{OPEN}\n{code}\nprint(root)", *wrapper)


def is_lost(data):
    print("files:", *(f"{each.name} ({each.stat().st_size} bytes)" for each in sorted(data.iterdir())))
    print("opened again:", root := run(data, ""))
    return root != "{'key': 2}"


def with_kill(folder):
    data = folder / "data"
    print("committed:", run(data, WRITE))
    print("pack:", run(data, "database.pack()", *killed_before("rename", data / "Data.fs.pack")))
    return is_lost(data)


def with_power_failure(folder):
    data = folder / "disk" / "data"
    with ext4(data.parent) as cut_power:
        print("committed:", run(data, WRITE))
        print("pack:", run(data, "database.pack()"))
        time.sleep(JOURNAL_COMMIT)
        cut_power()
        return is_lost(data)


repeat(with_power_failure if "--power" in sys.argv else with_kill, "strace")
