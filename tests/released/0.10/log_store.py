"""Declares server.py, which acknowledges a write during its sync, or exits if the sync hangs."""

import json
import sys
from functools import partial
from pathlib import Path

from splitbrain import Adapter, Tolerance, Unknown, external


class Client:
    def __init__(self, site):
        self.site = site

    def invoke(self, op):
        with self.site.connect() as connection:
            connection.sendall(f"{op.f} {op.key} {json.dumps(op.input)}".encode())
            response = connection.recv(1000)
        if not response:
            raise Unknown("closed")
        return json.loads(response)


class Store(Adapter):
    ports = (7000,)

    def commands(self, site):
        server = Path(__file__).with_name("server.py")
        return [[sys.executable, "-I", "-S", str(server), site.address, site.options["design"]]]

    def connect(self, site):
        return Client(site)


options = {"design": ("acknowledges-timeout", "watchdog")}
declare = partial(external, "log_store", "registers", Store(), workloads=("read_write",), servers=1, options=options)
system = declare()
with_watchdog = declare(tolerance=Tolerance(kill=1, power=1, watchdog=True))
