"""Services with the default declaration. One never listens, and the other listens after a second."""

import asyncio

from splitbrain import service


async def never(name, port, peers, directory):
    await asyncio.Event().wait()


async def late(name, port, peers, directory):
    async def echo(reader, writer):
        writer.write(await reader.readline())

    await asyncio.sleep(1)
    await (await asyncio.start_server(echo, port=port)).serve_forever()


class Session:
    async def open(self, site):
        self.site = site

    async def invoke(self, op):
        reader, writer = await asyncio.open_connection(self.site.address, self.site.port)
        writer.write(f"{op.input}\n".encode())
        return int(await reader.readline())


system = service("never", never, Session, workloads="ping", servers=1)
starting = service("late", late, Session, workloads="ping", servers=1)
