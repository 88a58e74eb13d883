"""The systems for journal.py, and for journal.go once it is built as `journal` on the PATH."""

import asyncio
import json

import journal

from splitbrain import Adapter, Tolerance, external, service

ONE = {"servers": 1, "tolerance": Tolerance(kill=1), "workloads": ("read_write",)}


class Session:
    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(site.address, 7000)

    async def invoke(self, op):
        self.writer.write(json.dumps([op.f, op.key, op.input]).encode() + b"\n")
        return json.loads(await self.reader.readuntil())


class Client:
    def __init__(self, site):
        self.socket = site.connect()
        self.file = self.socket.makefile("rw")

    def invoke(self, op):
        print(json.dumps([op.f, op.key, op.input]), file=self.file, flush=True)
        return json.loads(self.file.readline())

    def close(self):
        self.socket.close()


class InGo(Adapter):
    programs = ("journal",)
    ports = (7000,)
    unknown = (json.JSONDecodeError,)

    def __init__(self, variant):
        self.variant = variant

    def commands(self, site):
        return [[site.binary("journal"), site.endpoint, self.variant]]

    def connect(self, site):
        return Client(site)


correct = service("correct", journal.correct, Session, **ONE)
forgetful = service("forgetful", journal.forgetful, Session, **ONE)
correct_go = external("correct_go", "a journal in Go", InGo("correct"), note="one server", **ONE)
forgetful_go = external("forgetful_go", "a journal in Go", InGo("forgetful"), note="one server", **ONE)
