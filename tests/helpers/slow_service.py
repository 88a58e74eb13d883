"""A durable register store that needs three seconds to start. `lossy` never syncs its log."""

import asyncio
import json
import os

from splitbrain import service

START_SECONDS = 3


async def serve(port, directory, syncs):
    await asyncio.sleep(START_SECONDS)
    with open(os.path.join(directory, "log"), "a+") as log:
        os.sync()
        log.seek(0)
        values = dict(json.loads(line) for line in log if line.endswith("\n"))

        async def respond(reader, writer):
            async for line in reader:
                key, value = json.loads(line)
                if value is not None:
                    print(json.dumps([key, value]), file=log, flush=True)
                    if syncs:
                        os.fsync(log.fileno())
                    values[key] = value
                writer.write(json.dumps(values.get(key)).encode() + b"\n")

        await (await asyncio.start_server(respond, port=port)).serve_forever()


async def main(name, port, peers, directory):
    await serve(port, directory, syncs=True)


async def main_without_sync(name, port, peers, directory):
    await serve(port, directory, syncs=False)


async def main_that_never_listens(name, port, peers, directory):
    await asyncio.Event().wait()


class Session:
    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(site.address, site.port)

    async def invoke(self, op):
        self.writer.write(json.dumps([op.key, op.input]).encode() + b"\n")
        value = json.loads(await self.reader.readuntil())
        return value if op.f == "read" else None


system = service("slow", main, Session, servers=1)
lossy = service("lossy", main_without_sync, Session, servers=1)
dead = service("dead", main_that_never_listens, Session, servers=1)
