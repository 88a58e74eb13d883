"""Declarations of store.c, which describes its flaws. The variable THREADED_STORE has the path of its program."""

import os
from contextlib import suppress
from itertools import count

from splitbrain import (
    Adapter,
    Admin,
    Calls,
    Group,
    Lines,
    Repeat,
    Request,
    Workload,
    external,
    linearizable,
    register,
    store,
)

OPTIONS = {"flaw": ("none", "deadlock", "long-silence", "brief-silence", "never-done", "stays-drained")}
PROTOCOL = {"write": "SET {key} {value}", "read": "GET {key}", "value": "VALUE {value}", "missing": "NONE"}


def declare(servers, **settings):
    roles = {"status": "STATUS", "leader": "LEADER"} if servers > 1 else {}
    return store(
        "{program} {flaw} {address} {cluster}",
        name="threaded_store",
        port=7000,
        peer="{address}",
        servers=servers,
        fields={"program": lambda site: os.environ["THREADED_STORE"]},
        client=Lines(**PROTOCOL, ok="OK", not_leader="BUSY", unknown="UNKNOWN", **roles),
        options=OPTIONS | {"values": ("small",)},
        liveness="5s",
        defaults={"rate": 20, "clients": 3, "timeout": "1s"},
        **settings,
    )


replicated = declare(3, failover="1s")
rebalancing = declare(1, admin={"rebalance": Admin("REBALANCE", done="SETTLED")})
draining = declare(1, admin={"drain": ("DRAIN", "UNDRAIN")})


def ask(site, line):
    with site.connect() as link, link.makefile() as responses:
        link.sendall(f"{line}\n".encode())
        if not (words := responses.readline().split()):
            raise ConnectionResetError
    return int(words[1]) if words[0] == "VALUE" else None


class Client:
    """A mirror never gets a write that it has missed."""

    def __init__(self, primary, *mirrors):
        self.primary, self.mirrors = primary, mirrors

    def invoke(self, op):
        if op.f == "read":
            return ask(self.primary, f"GET {op.key}")
        ask(self.primary, f"SET {op.key} {op.input}")
        for mirror in self.mirrors:
            with suppress(OSError):
                ask(mirror, f"SET {op.key} {op.input}")
        return None


class Unreplicated(Adapter):
    ports = (7000,)

    def commands(self, site):
        return [[os.environ["THREADED_STORE"], site.options["flaw"], site.address, site.address]]


class Application(Unreplicated):
    groups = {"config": Group(1, clients=False), "data": Group(1)}  # noqa: RUF012

    def connect(self, site):
        return Client(site)


class Mirrored(Unreplicated):
    def connect(self, site):
        return Client(*site.servers())

    def differences(self, sites):
        return "" if len({ask(site, "GET x") for site in sites}) == 1 else "the mirror differs on x"


def calls(test, random):
    values = count(1)
    requests = (lambda: Request("write", "x", next(values)), lambda: Request("read", "x"))
    return Calls(faults=Repeat(lambda: random.choice(requests)()), probes=requests)


application = external("application", "", Application(), workloads=["read_write"], options=OPTIONS, liveness="5s")
mirrored = external(
    "mirrored",
    "",
    Mirrored(),
    workloads=["read_write", Workload(name="custom", summary="", calls=calls, checkers=(linearizable(register()),))],
    servers=2,
    failover=0,
    options=OPTIONS,
    defaults={"clients": 1, "keys": 1, "rate": 15},
)
