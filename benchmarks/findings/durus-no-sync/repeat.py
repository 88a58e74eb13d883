"""Durus loses a committed transaction in a power failure. Run this as root. It needs the package Durus."""

import subprocess
import sys

from harness import ext4, repeat

OPEN = "from durus.connection import Connection; connection = Connection('data'); root = connection.get_root()"


def steps(folder):
    def run(code):
        command = sys.executable, "-c", f"{OPEN}; {code}; print(root['key'])"
        return subprocess.run(command, cwd=disk, capture_output=True, text=True, check=True).stdout.strip()

    with ext4(disk := folder / "disk") as cut_power:
        run("root['key'] = 'old'; connection.commit()")
        subprocess.run(["sync", "-f", disk], check=True)
        print("committed:", run("root['key'] = 'new'; connection.commit()"))
        cut_power()
        print("after the power failure:", value := run("pass"))
    return value != "new"


repeat(steps, "mkfs.ext4")
