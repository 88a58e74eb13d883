"""A small replicated server. Its flaw `forgets` shows only if a majority depends on a restarted server."""

import json
import socket
import sys
from pathlib import Path

from splitbrain import Adapter, external


def ask(site, *message):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
        link.settimeout(site.timeout)
        link.connect((site.address, 7001))
        link.send(json.dumps(message).encode())
        return json.loads(link.recv(1000))[0]


class Client:
    def __init__(self, site):
        self.site = site

    def invoke(self, op):
        value = ask(self.site, "request", op.key, op.input)
        return value if op.f == "read" else None

    def close(self):
        pass


class MajorityStore(Adapter):
    ports = (7001,)

    def commands(self, site):
        flaw, addresses = site.options["flaw"], [each.address for each in site.servers()]
        if flaw == "three-servers" and len(addresses) != 3:
            return [["false"]]
        return [[sys.executable, "-IS", str(Path(__file__).with_name("server.py")), flaw, site.address, *addresses]]

    def ready(self, site):
        return ask(site, "ready")

    def connect(self, site):
        return Client(site)


system = external(
    "majority",
    "registers on a majority",
    MajorityStore(),
    workloads=("read_write",),
    options={"flaw": ("none", "forgets", "five-keys", "three-servers"), "values": ("small",)},
)
