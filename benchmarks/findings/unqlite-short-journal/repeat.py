"""After a power failure in a commit, UnQLite cannot read its file. Run this as root. It needs the package unqlite."""

import ctypes

from harness import ext4, killed_before, repeat, run_python

OPEN = "import os, unqlite; database = unqlite.UnQLite('data.db')"
FILL = """
with database.transaction():
    for key in range(200): database[str(key)] = 'old' * 100
"""
CHANGE = """
with database.transaction():
    database['0'] = 'new' * 100
    os.system('sync -f .')  # Linux does this by itself from time to time.
    for key in range(200): database[str(key)] = 'new' * 100
"""
READ = "print(database['0'][:3].decode())"
WRITE_AND_WAIT = 7  # all three flags of sync_file_range


def run(data, code, *wrapper):
    return run_python(data, f"{OPEN}\n{code}", *wrapper)


def begin_sync(path):
    """The first half of a sync: it writes the data to the disk, but does not commit the new size of the file."""
    with path.open("rb") as file:
        everything = ctypes.c_int64(0), ctypes.c_int64(0)
        if ctypes.CDLL(None).sync_file_range(file.fileno(), *everything, WRITE_AND_WAIT):
            raise OSError("sync_file_range has failed")


def describe(journal):
    content = journal.read_bytes()
    return f"the header counts {int.from_bytes(content[8:12])} records, and the file has {len(content)} bytes"


def steps(folder):
    data = folder / "disk" / "data"
    journal = data / "data.db_unqlite_journal"
    with ext4(data.parent) as cut_power:
        print("committed:", run(data, FILL + READ))
        run(data, CHANGE, *killed_before("fsync,fdatasync", journal))
        print("journal before the power failure:", describe(journal))
        begin_sync(journal)
        cut_power()
        print("journal after the power failure:", describe(journal))
        for attempt in ("first", "second"):
            print(f"{attempt} read:", answer := run(data, READ))
        journal.unlink(missing_ok=True)
        print("without the journal:", run(data, READ))
    return "playback error" in answer


repeat(steps, "mkfs.ext4", "strace")
