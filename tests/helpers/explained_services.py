"""Small services with one mistake each, whose stories must name their files and lines."""

import asyncio
import json
import os

from splitbrain import Tolerance, service

PORTS = (5001, 5002, 5003)


async def store(port, directory, save):
    path = os.path.join(directory, "log")
    with open(path, "a+") as log:
        log.seek(0)
        registers = dict(map(json.loads, log))
    os.sync()

    async def serve(reader, writer):
        while line := await reader.readline():
            key, *new = json.loads(line)
            if new:
                await save(path, json.dumps([key, *new]) + "\n")
                registers[key] = new[0]
            writer.write(json.dumps(registers.get(key)).encode() + b"\n")

    await asyncio.start_server(serve, port=port)
    await asyncio.Future()


def append(path, text):
    with open(path, "a") as log:
        log.write(text)
        log.flush()  # the write


def replace(path, text):
    with open(f"{path}.new", "w") as log:
        log.write(text)
        log.flush()
        os.fsync(log.fileno())
    os.replace(f"{path}.new", path)  # the rename


async def appends(name, port, peers, directory):
    async def save(path, text):
        append(path, text)

    await store(port, directory, save)


async def appends_in_a_thread(name, port, peers, directory):
    await store(port, directory, lambda path, text: asyncio.to_thread(append, path, text))


async def replaces(name, port, peers, directory):
    async def save(path, text):
        replace(path, text)

    await store(port, directory, save)


async def loses_its_worker(name, port, peers, directory):
    queue, done = asyncio.Queue(), {}

    async def work():
        while True:
            done[await queue.get()].set()  # the lookup

    async def save(path, text):
        queue.put_nowait(text)
        await asyncio.Event().wait()  # the wait

    worker = asyncio.create_task(work())
    await store(port, directory, save)
    await worker


class Echo(asyncio.DatagramProtocol):
    def __init__(self):
        self.senders = set()

    def datagram_received(self, data, sender):
        self.senders.add(sender)


async def on_one_machine(name, port, peers, directory):
    """Serves reads of nothing, once it has reached all servers at localhost by TCP, and heard of all by UDP."""
    ready = False

    async def serve(reader, writer):
        while ready and await reader.readline():
            writer.write(b"null\n")
        writer.close()

    await asyncio.start_server(serve, "127.0.0.1", port)
    loop = asyncio.get_running_loop()
    transport, echo = await loop.create_datagram_endpoint(Echo, ("127.0.0.1", port))
    while True:
        try:
            for other in () if ready else PORTS:
                (await asyncio.open_connection("localhost", other))[1].close()
            ready = echo.senders == {("127.0.0.1", other) for other in PORTS}
        except OSError:
            pass
        for other in PORTS:
            transport.sendto(b"hello", ("127.0.0.1", other))
        await asyncio.sleep(0.5)


class Session:
    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(site.address, site.port)

    async def invoke(self, op):
        self.writer.write(json.dumps(self.request(op)).encode() + b"\n")
        value = json.loads(await self.reader.readuntil())
        return value if op.f == "read" else None

    def request(self, op):
        return [op.key] if op.f == "read" else [op.key, op.input]


class Typo(Session):
    def request(self, op):
        return [op.key, op.value]  # the typo


async def answers(site):
    reader, writer = await asyncio.open_connection(site.address, site.port)
    writer.write(b"[]\n")
    return bool(await reader.readline())


def alone(main, session=Session, **options):
    return service(main.__name__, main, session, servers=1, tolerance=Tolerance(kill=1), **options)


unsynced = alone(appends)
threaded = alone(appends_in_a_thread)
renamed = alone(replaces)
mistyped = alone(appends, Typo)
stalled = alone(loses_its_worker, liveness="2s")
unmapped = service("unmapped", on_one_machine, Session, ready=answers)
mapped = service("mapped", on_one_machine, Session, ready=answers, port=PORTS)
