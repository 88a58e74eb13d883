"""Adapters for a small server of registers. Workers import this module, so it has nothing of pytest."""

import ctypes
import json
import os
import sys
import threading
from pathlib import Path

from msgspec.structs import replace

from splitbrain import (
    Adapter,
    Calls,
    Group,
    Model,
    Repeat,
    Request,
    Tolerance,
    Unknown,
    Workload,
    external,
    linearizable,
)

SERVER = """
import json, socketserver, sys, threading, time
registers, lock, opens = {}, threading.Lock(), time.monotonic() + float(sys.argv[3])
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            f, key, value = json.loads(line)
            with lock:
                if f == "write" and time.monotonic() < opens:
                    answer = "not yet"
                else:
                    answer = registers.update({key: value}) if f == "write" else registers.get(key)
            self.wfile.write(json.dumps(answer).encode() + b"\\n")
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer.allow_reuse_address = True  # An earlier run may have left connections in TIME_WAIT.
socketserver.ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"""


class NotYetError(Exception):
    pass


class Client:
    def __init__(self, site):
        with site.connect() as end:
            self.file = end.makefile("rw")

    def close(self):
        self.file.close()

    def invoke(self, op):
        print(json.dumps([op.f, op.key, op.input]), file=self.file, flush=True)
        if (answer := json.loads(self.file.readline())) == "not yet":
            raise NotYetError
        return answer


class Plain(Adapter):
    ports = (7000,)
    refused = (NotYetError,)
    opens_after = 0

    def commands(self, site):
        return [[sys.executable, "-S", "-c", SERVER, site.address, site.port, str(self.opens_after)]]

    def connect(self, site):
        return Client(site)


class CClient:
    """Calls c_driver.c, and keeps the interpreter's lock meanwhile."""

    def __init__(self, site):
        self.site, self.driver = site, ctypes.PyDLL(os.environ["C_DRIVER"])

    def invoke(self, op):
        line, answer = json.dumps([op.f, op.key, op.input]) + "\n", ctypes.create_string_buffer(256)
        if self.driver.ask(self.site.address.encode(), self.site.port, line.encode(), answer) < 1:
            raise Unknown("no answer")
        return json.loads(answer.value)


class InC(Plain):
    def connect(self, site):
        return CClient(site)


class Shared(Plain):
    shares_memory = True
    seen = set()

    def connect(self, site):
        self.seen.add(os.getpid())
        return Client(site)


class ForbidsImports(Plain):
    """Fails if its worker has imported a module between the fork and an operation."""

    inherited = frozenset(sys.modules)

    def connect(self, site):
        self.client = Client(site)
        return self

    def invoke(self, op):
        imported = sys.modules.keys() - self.inherited
        assert not imported, sorted(imported)
        return self.client.invoke(op)


class Locked(Plain):
    def __init__(self):
        self.lock = threading.Lock()


class Tiring(Plain):
    """Takes the first write of each client, and refuses the others among the next 20 operations."""

    def connect(self, site):
        self.client, self.writes = Client(site), 0
        return self

    def invoke(self, op):
        self.writes += op.f == "write"
        if op.f == "write" and self.writes > 1 and op.operation < 23:
            raise NotYetError
        return self.client.invoke(op)


class Broken(Plain):
    def connect(self, site):
        return self

    def invoke(self, op):
        raise KeyError("x")


class BreaksLater(Plain):
    def connect(self, site):
        self.client = Client(site)
        return self

    def invoke(self, op):
        return {}["x"] if op.operation > 5 else self.client.invoke(op)


class Tickets(Plain):
    """A correct counter for one client, which loses every tenth answer."""

    def connect(self, site):
        self.client = Client(site)
        return self

    def invoke(self, op):
        ticket = 1 + (self.client.invoke(replace(op, f="read")) or 0)
        self.client.invoke(replace(op, f="write", input=ticket))
        if ticket % 10 == 0:
            raise Unknown("no answer")
        return ticket


TICKETS = Model("tickets", frozenset({"get"}), 0, lambda last, operation: ((last + 1, last + 1),))


def draws(test, random):
    return Calls(faults=Repeat(lambda: Request("get", "t")), probes=(lambda: Request("get", "t"),))


tickets = Workload("tickets", "numbers, each one more than the last", draws, (linearizable(TICKETS),))


class Lazy(Plain):
    """Its clients connect for each operation. It listens at 9001, and at its own port only after `late` seconds."""

    late = 3600

    def commands(self, site):
        first = f"import socket, time; other = socket.create_server(('{site.address}', 9001)); time.sleep({self.late})"
        return [[sys.executable, "-S", "-c", f"{first}\n{SERVER}", site.address, self.told(site), "0"]]

    def told(self, site):
        return "9002"

    def connect(self, site):
        self.site = site
        return self

    def invoke(self, op):
        return Client(self.site).invoke(op)


class LazyAndSlow(Lazy):
    late = 25

    def told(self, site):
        return site.port


class LazyWithReady(Lazy):
    """Like RabbitMQ, it is silent while it starts, and its command does not show its port."""

    late = 25

    def told(self, site):
        return f"0{site.port}"

    def ready(self, site):
        return accepts(site)


class Crashing(Plain):
    """Its process ends in the tenth operation, after the server has carried it out."""

    def connect(self, site):
        self.client = Client(site)
        return self

    def invoke(self, op):
        answer = self.client.invoke(op)
        if op.operation == 9:
            os.kill(os.getpid(), 9)
        return answer


class Late(Plain):
    """Its port is open before it takes writes, and `set_up` fails with a declared error, Unknown and OSError."""

    opens_after = 2.5

    def set_up(self, site):
        tries = site.directory / "tries"
        with tries.open("a") as file:
            file.write(".")
        errors = [NotYetError(), Unknown("no peers yet"), TimeoutError()]
        if errors_left := errors[len(tries.read_text()) - 1 :]:
            raise errors_left[0]


class Tiers(Plain):
    """Each server notes which others accept connections when it is started. Only `store1` has the data."""

    groups = {
        "store": Group(1, port=7001, clients=False, tolerance=Tolerance()),
        "gateway": Group(port=7002, one_by_one=True),
    }

    def commands(self, site):
        Path(site.directory, "before").write_text(" ".join(each.name for each in site.others if accepts(each)))
        return super().commands(site)

    def connect(self, site):
        client = Client(site.servers("store")[0])
        client.reconnects = True
        if site.name == "gateway2":
            client.answered_by = site.endpoint
        return client


def accepts(site):
    try:
        site.connect().close()
    except OSError:
        return False
    return True


def __getattr__(name):
    """`adapters:of_Plain` is the system with that adapter."""
    if not name.startswith("of_"):
        raise AttributeError(name)
    database = globals()[name.removeprefix("of_")]()
    tolerance = Tolerance(pause=1)
    return external(
        name, "registers in memory", database, workloads=("read_write",), tolerance=tolerance, servers=1, mode="real"
    )
