"""After a kill in a commit, Durus cannot open its file, even with `repair=True`. It needs the package Durus.

Run this as root: it mounts an ext4 image, because the error depends on the largest offset of the file system.
"""

from harness import ext4, killed_before, repeat, run_python

OPEN = """from durus.connection import Connection; from durus.file_storage import FileStorage
connection = Connection(FileStorage('data', repair=True)); root = connection.get_root()"""
LAST_WRITE = 5  # of a commit of one object: a zero, the record's length, its id, its data, and the transaction's length


def steps(folder):
    def run(code, *wrapper):
        return run_python(disk, f"{OPEN}; {code}; print(root['key'])", *wrapper)

    with ext4(disk := folder / "disk"):
        print("committed:", run("root['key'] = 'old'; connection.commit()"))
        commit = "import os; root['key'] = os.urandom(5000); connection.commit()"
        print("next commit:", run(commit, *killed_before("write", disk / "data", LAST_WRITE)))
        print("opened again:", value := run("pass"))
    return value.startswith("OSError")


repeat(steps, "strace", "mkfs.ext4")
