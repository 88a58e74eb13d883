"""Registers in a storage library, behind the small server store.py. The library must be installed for `python3`.

splitbrain run benchmarks/databases/servers/libraries/adapter.py -o library=duckdb --until-failure
"""

import json
from pathlib import Path

from splitbrain import Adapter, Invocation, Site, Tolerance, Unknown, Value, external

STORE = Path(__file__).resolve().with_name("store.py")


class Client:
    def __init__(self, site: Site) -> None:
        with site.connect() as link:
            self.stream = link.makefile("rwb")

    def invoke(self, op: Invocation) -> Value:
        self.stream.write(json.dumps([op.key] if op.f == "read" else [op.key, op.input]).encode() + b"\n")
        self.stream.flush()
        response = self.stream.readline()
        if not response.endswith(b"\n"):
            raise Unknown("the server has closed the connection")
        return json.loads(response)

    def close(self) -> None:
        self.stream.close()


class Library(Adapter):
    programs = ("python3",)
    ports = (7100,)

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("python3"), str(STORE), site.address, site.options["library"]]]

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "library",
    "registers in a storage library",
    Library(),
    servers=1,
    workloads=("read_write",),
    options={"library": ("zodb", "durus", "duckdb", "turso", "kuzu", "ladybug", "tantivy", "unqlite")},
    tolerance=Tolerance(kill=1, power=1, expiry=False),
)
