"""The adapter of store.c. The variable RACING_STORE has the path of its program."""

import os

from splitbrain import Adapter, Tolerance, external


class Client:
    def __init__(self, site):
        self.file = site.connect().makefile("rw")

    def invoke(self, op):
        old, new = op.input if op.f == "cas" else (-1, op.input)
        print(old or 0, new or 0, file=self.file, flush=True)
        if not (line := self.file.readline()):
            raise ConnectionResetError
        seen = int(line) or None
        return {"read": seen, "write": None, "cas": seen == old}[op.f]

    def close(self):
        self.file.close()


class Store(Adapter):
    ports = (7000,)

    def commands(self, site):
        return [[os.environ["RACING_STORE"], site.address, site.options["code"]]]

    def connect(self, site):
        return Client(site)


system = external(
    "racing_store",
    "one register, with a race that has no system call in its window",
    Store(),
    workloads=("register",),
    servers=1,
    tolerance=Tolerance(pause=1),
    options={"code": ("racy", "crashing", "mended", "twofold")},
    defaults={"keys": 1},
)
