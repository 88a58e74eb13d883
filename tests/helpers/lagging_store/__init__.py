"""Adapters for server.py, a primary with asynchronous backups."""

import json
import sys
import time
from pathlib import Path

from splitbrain import Adapter, Group, Refused, external

SERVER = [sys.executable, "-S", str(Path(__file__).with_name("server.py"))]


class Client:
    """Stays with the server that has taken its last write."""

    def __init__(self, sites):
        self.sites = sites

    def invoke(self, op):
        for _ in self.sites:
            with self.sites[0].connect() as link:
                link.sendall(f"{op.f} {op.key} {op.input}\n".encode())
                if (response := link.recv(99)) != b"backup":
                    return json.loads(response)
            self.sites.append(self.sites.pop(0))
        raise Refused("no primary")


class Replicas(Adapter):
    ports = (7000,)
    unknown = (json.JSONDecodeError,)
    starts_within = "2s"

    def __init__(self, bug="none", peer="{0.endpoint}", host="", **attributes):
        self.bug, self.peer, self.host = bug, peer, host
        vars(self).update(attributes)

    def commands(self, site):
        return [[*SERVER, self.bug, self.host, str(site.port), *map(self.peer.format, site.others * site.first)]]

    def connect(self, site):
        return Client([site, *site.others] if self.bug != "blocks" else [site.servers()[0]])


class Compared(Replicas):
    def differences(self, sites):
        time.sleep(5)
        logs = ((site.directory / "log").read_text().splitlines() for site in sites)
        primary, *backups = (dict(map(str.split, lines)) for lines in logs)
        return "" if all(backup == primary for backup in backups) else "a backup differs"


class LateClient(Client):
    """Refuses its first requests, like a cluster that has no leader yet."""

    refusals = 3

    def invoke(self, op):
        if self.refusals:
            self.refusals -= 1
            raise Refused("no leader yet")
        return super().invoke(op)


class Late(Replicas):
    def connect(self, site):
        return LateClient([site.servers()[0]])


def declare(*arguments, kind=Replicas, **attributes):
    adapter = kind(*arguments, **attributes)
    return external("lagging", "a lagging store", adapter, workloads=("read_write",), mode="simulated", liveness="3s")


correct = declare()
late = declare(kind=Late)
drops = declare("drops")
compared = declare(kind=Compared)
compared_drops = declare("drops", kind=Compared)
raises = declare("raises")
blocks = declare("blocks")
everyone_writes = declare("accepts")
wrong_port = declare(peer="{0.address}:7999")
undeclared_localhost = declare(peer="localhost:700{0.number}")
localhost = declare(peer="localhost:{0.port}", host="127.0.0.1", ports=(), localhost_ports=(7001,))
localhost_ipv6 = declare(peer="::1:{0.port}", localhost_ports={"n1": (7000,), "n2": (50052,), "n3": (9000,)})
localhost_drops = declare("drops", "localhost:{0.port}", "127.0.0.1", ports=(), localhost_ports=(7001,))
grouped = declare(groups={"p": Group(1), "b": Group(3, clients=False)})
