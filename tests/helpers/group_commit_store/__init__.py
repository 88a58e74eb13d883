"""The adapter of server.py, whose designs differ in their behavior during a sync."""

import json
import sys
from functools import partial
from pathlib import Path

from splitbrain import Adapter, Tolerance, Unknown, external

SERVER = str(Path(__file__).with_name("server.py"))
DESIGNS = (
    "waits",  # Correct: responds after the sync.
    "times-out",  # Correct: closes the connection if the sync is slow.
    "watchdog",  # Correct: exits if the sync is slow.
    "acknowledges-written",  # Responds when the sync starts.
    "acknowledges-timeout",  # Reports success if the sync is slow.
    "reads-unsynced",  # Responds after the sync, but lets other clients read the value before.
    "segfaults",  # Crashes if the sync is slow.
)


def encode(op):
    return f"{op.f} {op.key} {json.dumps(op.input)}".encode()


def decode(response):
    if not response:
        raise Unknown("closed")
    return json.loads(response)


class Client:
    def __init__(self, site):
        self.site = site

    def invoke(self, op):
        with self.site.connect() as connection:
            connection.sendall(encode(op))
            return decode(connection.recv(1000))


class Store(Adapter):
    ports = (7000,)

    def commands(self, site):
        return [[sys.executable, "-I", "-S", SERVER, site.address, site.options["design"]]]

    def connect(self, site):
        return Client(site)


declare = partial(
    external,
    "group_commit_store",
    "registers in a log",
    Store(),
    workloads=("read_write",),
    servers=1,
    options={"design": DESIGNS},
)
system = declare()
with_watchdog = declare(tolerance=Tolerance(kill=1, power=1, watchdog=True))
without_watchdog = declare(tolerance=Tolerance(kill=1, power=1, watchdog=False))
