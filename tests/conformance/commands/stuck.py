"""Systems of each kind that stop serving in a tenth of their runs. All but the Python nodes have the default bound."""

import asyncio
import json
import random
import socket
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path

from stuck_server import Replica, serve

from splitbrain import (
    Adapter,
    ClientNode,
    Connection,
    Deployment,
    FaultModel,
    Message,
    Node,
    System,
    Tolerance,
    Value,
    external,
    service,
)

SHARE = 0.1
SERVER = Path(__file__).with_name("stuck_server.py")
WORKLOADS = ("read_write", "unique_ids")
IN_MEMORY = Tolerance(pause=1)


class Ask(Message, frozen=True):
    operation: int
    f: str
    key: Value
    value: Value


class Reply(Message, frozen=True):
    operation: int
    value: Value


class Server(Node):
    def __init__(self, defect):
        self.defect = defect

    def start(self, ctx):
        self.replica = Replica(self.defect, ctx.random.random() < SHARE, ctx.id)

    def on_Ask(self, ctx, src, msg: Ask):
        if not self.replica.is_stuck(msg.f, msg.key):
            ctx.send(src, Reply(msg.operation, self.replica.execute(msg.f, msg.key, msg.value)))


class Client(ClientNode):
    def __init__(self, servers):
        self.servers, self.op = servers, None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send(f"s{int(ctx.id[1:]) % self.servers + 1}", Ask(op.operation, op.f, op.key, op.input))

    def on_Reply(self, ctx, src, msg: Reply):
        if self.op and self.op.operation == msg.operation:
            ctx.complete(self.op, "ok", msg.value)


def nodes(defect):
    def deploy(servers, bug):
        names = [f"s{number}" for number in range(1, servers + 1)]
        servers_by_name = dict.fromkeys(names, partial(Server, defect))
        return Deployment(servers_by_name, dict.fromkeys(names, "server"), partial(Client, servers))

    model = FaultModel({"server": IN_MEMORY}, liveness="5s", note="", reliable=True)
    return System("stuck", "", deploy, model, WORKLOADS)


async def main_whole(name, port, peers, directory):
    await serve(Replica("whole", random.random() < SHARE, name), None, port)


async def main_node(name, port, peers, directory):
    await serve(Replica("node", random.random() < SHARE, name), None, port)


async def main_key(name, port, peers, directory):
    await serve(Replica("key", random.random() < SHARE, name), None, port)


class Session:
    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(site.address, site.port)

    async def invoke(self, op):
        self.writer.write(json.dumps([op.f, op.key, op.input]).encode() + b"\n")
        return json.loads(await self.reader.readuntil())


class JsonConnection(Connection):
    def __init__(self, site):
        self.file = socket.create_connection((site.address, 7000), site.timeout).makefile("rw")

    def invoke(self, op):
        print(json.dumps([op.f, op.key, op.input]), file=self.file, flush=True)
        return json.loads(self.file.readline())

    def close(self):
        self.file.close()


class Program(Adapter):
    ports = (7000,)

    def __init__(self, defect):
        self.defect = defect

    def commands(self, site):
        return [[sys.executable, "-S", str(SERVER), self.defect, str(SHARE), site.address, site.name]]

    def connect(self, site):
        return JsonConnection(site)


def declare(kind, defect):
    if kind == "nodes":
        return nodes(defect)
    if kind == "service":
        return service("stuck", globals()[f"main_{defect}"], Session, workloads=WORKLOADS, tolerance=IN_MEMORY)
    return external("stuck", "", Program(defect), note="", workloads=WORKLOADS, tolerance=IN_MEMORY, mode="simulated")


for kind in ("nodes", "service", "external"):
    for defect in ("whole", "node", "key"):
        globals()[f"{kind}_{defect}"] = declare(kind, defect)

unbounded = replace(nodes("whole"), fault_model=replace(nodes("whole").fault_model, liveness=None))
