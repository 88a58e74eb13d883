"""The adapter of server.py, for the tests of the aimed search."""

import json
import sys
from dataclasses import replace
from pathlib import Path

from splitbrain import Adapter, Refused, Unknown, external
from splitbrain.systems.external.declare import MINORITY

SERVER = str(Path(__file__).with_name("server.py"))
FLAWS = (
    "none",
    "removes-log-first",
    "unsynced-snapshot",
    "hasty-recovery",
    "never-syncs",
    "expires",
    "expires-at-start",
    "licence",
    "repair-times-out",
    "repair-segfaults",
    "never-restarts",
    "refuses-strings",
)


class Client:
    def __init__(self, site):
        self.site = site

    def invoke(self, op):
        if isinstance(op.input, str) and self.site.options["flaw"] == "refuses-strings":
            raise Refused("expected a number")
        with self.site.connect() as connection:
            connection.sendall(f"{op.f} {op.key} {json.dumps(op.input)}".encode())
            answer = connection.recv(1000)
        if not answer:
            raise Unknown("closed")
        return json.loads(answer) if op.f == "read" else None


class Store(Adapter):
    ports = (7000,)

    def commands(self, site):
        return [[sys.executable, "-I", "-S", SERVER, site.address, site.options["flaw"]]]

    def connect(self, site):
        return Client(site)


system = external(
    "compacting_store", "registers in a log", Store(), workloads=("read_write",), servers=1, options={"flaw": FLAWS}
)
expiring = replace(system, fault_model=replace(system.fault_model, groups={"server": replace(MINORITY, expiry=True)}))
lasting = replace(system, fault_model=replace(system.fault_model, groups={"server": replace(MINORITY, expiry=False)}))
