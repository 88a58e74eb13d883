"""After a kill during a checkpoint, DuckDB cannot open its file. It needs the package duckdb, and two cores."""

import mmap
import shutil
import signal
import sys
import time

import duckdb
from harness import Server, repeat, until

TRIES = 300
FIRST_BLOCK = 12_288
CHECKSUM = slice(FIRST_BLOCK, FIRST_BLOCK + 8)
WRITER = """
import duckdb
connection = duckdb.connect("data.db")
connection.execute("create table wide as select " + ", ".join(f"1 as c{number}" for number in range(300)))
connection.execute("checkpoint")
print("ready", flush=True)
while True:
    connection.execute("insert into wide (c0) values (1); checkpoint")
"""


def kill_in_checkpoint(data):
    """Kills the writer as soon as it begins to overwrite the first block. This process only reads the file."""
    writer = Server(data, sys.executable, "-c", WRITER).start()
    until(lambda: "ready" in writer.log.read_text())
    with (data / "data.db").open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content:
        old, end = content[CHECKSUM], time.monotonic() + 2
        while content[CHECKSUM] == old and time.monotonic() < end:
            pass
        writer.send(signal.SIGKILL)
    writer.kill()
    writer.log.unlink()


def error_at_opening(data):
    try:
        duckdb.connect(data / "data.db").close()
    except duckdb.Error as error:
        return str(error)
    return ""


def steps(folder):
    data = folder / "data"
    for number in range(1, TRIES + 1):
        kill_in_checkpoint(data)
        if error := error_at_opening(data):
            print(f"DuckDB {duckdb.__version__}, after kill {number}: {error}")
            (data / "data.db.wal").unlink(missing_ok=True)
            print("without the WAL:", error_at_opening(data) or "it opens")
            return "checksum" in error
        shutil.rmtree(data)
    return False


repeat(steps, "ps")
