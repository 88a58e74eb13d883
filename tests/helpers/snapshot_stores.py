"""Stores with a log and snapshots, each with one mistake in its compaction: as services, and as nodes."""

import asyncio
import json
import os
import pickle
import struct
from contextlib import suppress
from functools import partial

from explained_services import alone

import splitbrain as sb

RECORDS = 3
"""The length of the log at which it is compacted."""
LENGTH = struct.Struct(">I")


class Files:
    """A log of records, each after its length, and a snapshot. `mistake` names what is done wrong."""

    def __init__(self, directory, mistake, encode, decode):
        self.directory, self.mistake, self.encode = directory, mistake, encode
        self.registers, self.records = {}, 0
        with suppress(OSError, ValueError, EOFError), open(f"{directory}/snapshot", "rb") as file:
            self.registers = decode(file.read())
        self.log = open(f"{directory}/log", "a+b", buffering=0)  # noqa: SIM115
        self.log.seek(0)
        while header := self.log.read(LENGTH.size):
            self.registers.update(decode(self.log.read(*LENGTH.unpack(header))))
        os.sync()

    def write(self, key, value):
        before = dict(self.registers)
        record = self.encode({key: value})
        self.log.write(LENGTH.pack(len(record)) + record)
        os.fsync(self.log.fileno())
        self.registers[key] = value
        self.records += 1
        if self.records % RECORDS == 0:
            self.compact(before if self.mistake == "stale" else self.registers)

    def compact(self, registers):
        with open(f"{self.directory}/new", "wb", buffering=0) as file:
            file.write(self.encode(registers))  # the snapshot's write
            if self.mistake != "unsynced":
                os.fsync(file.fileno())
        os.replace(f"{self.directory}/new", f"{self.directory}/snapshot")  # the rename
        if self.mistake != "unnamed":
            os.fsync(os.open(self.directory, os.O_RDONLY))
        self.log.truncate(0)  # the truncation
        os.fsync(self.log.fileno())


async def store(port, directory, mistake, encode=lambda thing: json.dumps(thing).encode(), decode=json.loads):
    files = Files(directory, mistake, encode, decode)

    async def serve(reader, writer):
        while line := await reader.readline():
            key, *new = json.loads(line)
            if new:
                files.write(key, new[0])
            writer.write(json.dumps(files.registers.get(key)).encode() + b"\n")

    await asyncio.start_server(serve, port=port)
    await asyncio.Future()


async def stale_main(name, port, peers, directory):
    await store(port, directory, "stale")


async def unsynced_main(name, port, peers, directory):
    await store(port, directory, "unsynced")


async def unnamed_main(name, port, peers, directory):
    await store(port, directory, "unnamed")


async def pickled_main(name, port, peers, directory):
    await store(port, directory, "stale", pickle.dumps, pickle.loads)


stale, unsynced, unnamed, pickled = map(alone, (stale_main, unsynced_main, unnamed_main, pickled_main))


class Ask(sb.Message):
    key: str
    value: int | None


class Answer(sb.Message):
    value: int | None


class Client(sb.ClientNode):
    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Ask(op.key, op.input))

    def on_Answer(self, ctx, src, msg: Answer):
        ctx.complete(self.op, "ok", msg.value if self.op.f == "read" else None)


class Server(sb.Node):
    def __init__(self, mistake):
        self.mistake = mistake

    def start(self, ctx):
        self.registers = dict((*ctx.storage.get("snapshot", ()), *ctx.storage.get("log", ())))

    def on_Ask(self, ctx, src, msg: Ask):
        if msg.value is not None:
            self.before = tuple(self.registers.items())
            self.registers[msg.key] = msg.value
            ctx.storage.put("log", (*ctx.storage.get("log", ()), (msg.key, msg.value)))
            ctx.storage.sync()
            if len(ctx.storage.get("log")) == RECORDS:
                ctx.set_timer("compact", sb.SECOND // 100)
        ctx.send(src, Answer(self.registers.get(msg.key)))

    def on_timer_compact(self, ctx):
        if self.mistake == "stale":
            ctx.storage.put("snapshot", self.before)  # the stale snapshot
        ctx.storage.delete("log")  # the deletion
        ctx.storage.sync()
        if self.mistake == "late":
            ctx.storage.put("snapshot", tuple(self.registers.items()))  # the late snapshot


def as_nodes(mistake):
    def deploy(servers, bug=None):
        return sb.Deployment(servers={"s1": partial(Server, mistake)}, groups={"s1": "server"}, client=Client)

    model = sb.FaultModel(groups={"server": sb.Tolerance(kill=1)}, liveness=sb.SECOND, failover=0, note="")
    return sb.System(name=mistake, summary="", deploy=deploy, fault_model=model, workloads=("read_write",))


stale_nodes, late_nodes = map(as_nodes, ("stale", "late"))
