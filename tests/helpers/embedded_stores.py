"""The adapter of traced_programs/embedded_store.py."""

import os
import sys
from functools import partial
from pathlib import Path

from splitbrain import Adapter, Tolerance, Unknown, external

PROGRAM = Path(__file__).parents[1] / "bench" / "runtimes" / "tracer" / "traced_programs" / "embedded_store.py"
PYTHON = os.environ.get("SPLITBRAIN_TEST_STORAGE_PYTHON", sys.executable)
"""The program's interpreter. `.ci/storage-python` creates one that has all the libraries."""
MODULES = {
    "sqlite-journal": "sqlite3",
    "sqlite-wal": "sqlite3",
    "lmdb": "lmdb",
    "lmdb-writemap": "lmdb",
    "leveldb": "plyvel",
    "leveldb-paranoid": "plyvel",
    "rocksdb": "rocksdict",
}
"""The module that each library needs."""


class Client:
    def __init__(self, site):
        self.stream = site.connect().makefile("rwb")

    def invoke(self, op):
        self.stream.write(b"%d\n" % op.input if op.f == "add" else b"\n")
        self.stream.flush()
        answer = self.stream.readline()
        if not answer.endswith(b"\n"):
            raise Unknown("the server has closed the connection")
        return None if op.f == "add" else [int(word) for word in answer.split()]


class EmbeddedStore(Adapter):
    ports = (7100,)

    def commands(self, site):
        return [[PYTHON, "-I", str(PROGRAM), site.address, site.options["library"], site.options["mode"]]]

    def connect(self, site):
        return Client(site)


with_tolerance = partial(
    external,
    "embedded",
    "a set in a library",
    EmbeddedStore(),
    servers=1,
    workloads=("set",),
    options={"library": tuple(MODULES), "mode": ("synced", "unsynced")},
)
system = with_tolerance(tolerance=Tolerance(kill=1, power=1))
without_zeros = with_tolerance(tolerance=Tolerance(kill=1, power=1, zeros=False))
