"""Declares the external servers of this folder."""

import json
import os
import sys
import time
from pathlib import Path

from splitbrain import Adapter, Http, Unknown, external, store

HERE = Path(__file__).parent
BEHAVIORS = ("plain", "udp", "crashes", "flaky", "slow-restart")


def python(script, *arguments):
    return [sys.executable, "-I", "-S", str(HERE / script), *arguments]


def request(site, *fields):
    with site.connect() as connection:
        connection.sendall(json.dumps(fields).encode())
        response = connection.recv(10_000)
    if not response:
        raise Unknown("closed")
    return json.loads(response)


class Client:
    def __init__(self, site):
        self.site = site

    def invoke(self, op):
        return request(self.site, op.f, op.key, op.input)


class Plain(Adapter):
    ports = (7000,)

    def commands(self, site):
        return [python("server.py", site.address, site.options["behavior"], *(peer.address for peer in site.others))]

    def connect(self, site):
        return Client(site)


class WithRoles(Plain):
    """The server has no role before the setup."""

    def set_up(self, site):
        request(site, "write", "role", "leader")

    def role(self, site):
        return request(site, "read", "role", None) or ""


class Shared(Plain):
    """All clients use the first server, so the others need no replication."""

    def connect(self, site):
        return Client(site.servers()[0])


class Compared(Plain):
    def differences(self, sites):
        return ""


class MachineClient(Client):
    def invoke(self, op):
        return f"{super().invoke(op)} shell={'SHELL' in os.environ} time={time.time()}"


class Machine(Plain):
    def commands(self, site):
        return [python("machine_server.py", site.address)]

    def connect(self, site):
        return MachineClient(site)


class Go(Plain):
    def commands(self, site):
        return [[str(HERE / "runtime_lock")]]


def declare(name, adapter, *workloads):
    sizes = {"clients": 1, "keys": 2, "operations": 6}
    options = {"behavior": BEHAVIORS}
    return external(
        name, name, adapter, workloads=workloads, options=options, servers=1, mode="simulated", defaults=sizes
    )


plain = declare("plain", Plain(), "read_write", "g_set", "queue")
with_roles = declare("with_roles", WithRoles(), "read_write")
shared = declare("shared", Shared(), "read_write")
compared = declare("compared", Compared(), "read_write")
machine = declare("machine", Machine(), "unique_ids")
go = declare("go", Go(), "unique_ids")
http = store(
    lambda site: python("http_server.py", site.address),
    client=Http(write="PUT /{key}/{value}", read="GET /{key}", missing="not found"),
    port=7000,
    servers=1,
)
