"""An asyncio service with registers in a log, which it never syncs. A thread syncs only the directory."""

import asyncio
import json
import os

from splitbrain import service


async def send_heartbeats(peer, port):
    """Send without waiting for responses, so that a partition leaves unsent data."""
    await asyncio.sleep(0.1)
    _, writer = await asyncio.open_connection(peer, port)
    for _ in range(10):
        writer.write(b'["read", "heartbeat", null]\n')
        await asyncio.sleep(0.1)


async def main(name, port, peers, directory):
    path = f"{directory}/log"
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_SYNC))
    log = os.open(path, os.O_WRONLY | os.O_APPEND)  # reuses the number of the synchronous descriptor
    folder = os.open(directory, os.O_RDONLY)
    with open(path) as file:
        registers = dict(json.loads(line) for line in file if line.endswith("\n"))

    async def serve(reader, writer):
        while line := await reader.readline():
            function, key, value = json.loads(line)
            if function == "write":
                registers[key] = value
                os.write(log, f"{json.dumps([key, value])}\n".encode())
                await asyncio.to_thread(os.fsync, folder)
            writer.write(f"{json.dumps(registers.get(key))}\n".encode())
        writer.close()

    async with await asyncio.start_server(serve, port=port) as server:
        if name == "s1" and "s2" in peers:
            await send_heartbeats("s2", port)
        await server.serve_forever()


class Session:
    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(site.address, 7000)

    async def invoke(self, op):
        self.writer.write(f"{json.dumps([op.f, op.key, op.input])}\n".encode())
        value = json.loads(await self.reader.readuntil())
        return value if op.f == "read" else None


system = service("log_service", main, Session, servers=1)
