"""server.py as simulated Python services."""

import asyncio
from contextlib import closing

from splitbrain import service

from . import decode, encode
from .server import serve


class Client:
    async def open(self, site):
        self.site = site

    async def invoke(self, op):
        reader, writer = await asyncio.open_connection(self.site.address, 7000)
        with closing(writer):
            writer.write(encode(op))
            return decode(await reader.read())


def wait(name, port, peers, directory):
    serve(name, directory, "waits")


def time_out(name, port, peers, directory):
    serve(name, directory, "times-out")


def acknowledge_written(name, port, peers, directory):
    serve(name, directory, "acknowledges-written")


def read_unsynced(name, port, peers, directory):
    serve(name, directory, "reads-unsynced")


waits = service("waits", wait, Client, servers=1)
times_out = service("times_out", time_out, Client, servers=1)
acknowledges_written = service("acknowledges_written", acknowledge_written, Client, servers=1)
reads_unsynced = service("reads_unsynced", read_unsynced, Client, servers=1)
