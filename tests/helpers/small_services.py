"""Small services with one trait each: a race, a slow start, an endless loop, datagrams."""

import asyncio
import json
import random
import socket
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from splitbrain import Invocation, Refused, Site, Tolerance, service

PORT = 7000
registers: dict[str, Any] = {}


def apply(f: str, key: str, given: Any) -> Any:
    if f == "read":
        return registers.get(key)
    if f == "cas" and registers.get(key) != given[0]:
        return False
    registers[key] = given[1] if f == "cas" else given
    return True if f == "cas" else None


async def serve(answer: Callable[..., Awaitable[Any]], host: str | list[str] | None = None) -> None:
    async def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            writer.write(json.dumps(await answer(*json.loads(line))).encode() + b"\n")

    await (await asyncio.start_server(connected, host, PORT)).serve_forever()


async def atomically(*request: Any) -> Any:
    await asyncio.sleep(0)
    return apply(*request)


class Session:
    async def open(self, site: Site) -> None:
        self.reader, self.writer = await asyncio.open_connection("s1", site.port)

    async def ask(self, *request: Any) -> Any:
        self.writer.write(json.dumps(request).encode() + b"\n")
        answer = json.loads(await self.reader.readuntil())
        if answer == "no leader":
            raise Refused(answer)
        return answer

    async def invoke(self, op: Invocation) -> Any:
        return await self.ask(op.f, op.key, op.input)

    async def close(self) -> None:
        self.writer.close()


class ThreadSession(Session):
    """Connects in a thread, as clients do that wrap a blocking library."""

    async def open(self, site: Site) -> None:
        end = await asyncio.get_running_loop().run_in_executor(None, socket.create_connection, ("s1", PORT))
        self.reader, self.writer = await asyncio.open_connection(sock=end)


async def atomic(*_: Any) -> None:
    await serve(atomically)


async def racy(*_: Any) -> None:
    async def check_then_act(f: str, key: str, given: Any) -> Any:
        if f == "cas" and registers.get(key) == given[0]:
            await atomically("write", key, given[1])
            return True
        return await atomically(f, key, given)

    await serve(check_then_act)


async def threaded(*_: Any) -> None:
    pool = ThreadPoolExecutor(2)
    await serve(lambda *request: asyncio.wrap_future(pool.submit(apply, *request)))


async def private(*_: Any) -> None:
    await serve(atomically, "127.0.0.1")


async def of_both_families(*_: Any) -> None:
    await serve(atomically, ["0.0.0.0", "::"])


async def electing(*_: Any) -> None:
    elected = time.monotonic() + 1

    async def answer(*request: Any) -> Any:
        return apply(*request) if time.monotonic() > elected else "no leader"

    await serve(answer)


async def has_leader(site: Site) -> bool:
    session = Session()
    await session.open(site)
    try:
        await session.ask("read", "x", None)
    finally:
        await session.close()
    return True


async def ignores_end_of_file(name: str, *_: Any) -> None:
    serving = asyncio.create_task(serve(atomically))
    if name == "s1":
        reader, _writer = await asyncio.open_connection("s2", PORT)
        while True:
            await reader.readline()
    await serving


async def careless(*_: Any) -> None:
    async def look_up(key: str) -> Any:
        return registers[key]

    async def call_nobody() -> None:
        await asyncio.open_connection("s1", PORT + 1)

    asyncio.ensure_future(call_nobody())  # noqa: RUF006
    await asyncio.sleep(0.1)
    asyncio.ensure_future(look_up("missing"))  # noqa: RUF006
    await serve(atomically)


def datagrams(*_: Any) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as end:
        end.bind((socket.gethostname(), PORT))
        while True:
            request, client = end.recvfrom(1000)
            end.sendto(json.dumps(apply(*json.loads(request))).encode(), client)


class DatagramSession:
    async def open(self, site: Site) -> None:
        self.server = socket.gethostbyname(site.name), PORT

    async def invoke(self, op: Invocation) -> Any:
        with socket.socket(type=socket.SOCK_DGRAM) as end:
            end.setblocking(False)
            end.sendto(json.dumps([op.f, op.key, op.input]).encode(), self.server)
            return json.loads(await asyncio.get_running_loop().sock_recv(end, 1000))


def padded(value: Any) -> bytes:
    """A line of JSON with a length near the limits of a connection, or a short one."""
    return json.dumps(value).encode().ljust(random.choice((1, 1 << 16, 1 << 18, 600_000)) - random.randrange(3)) + b"\n"


async def bulky(*_: Any) -> None:
    async def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            writer.write(padded(apply(*json.loads(line))))

    await (await asyncio.start_server(connected, port=PORT, limit=1 << 20)).serve_forever()


class BulkySession(Session):
    async def open(self, site: Site) -> None:
        self.reader, self.writer = await asyncio.open_connection("s1", PORT, limit=1 << 20)

    async def ask(self, *request: Any) -> Any:
        self.writer.write(padded(request))
        return json.loads(await self.reader.readuntil())


async def calls_native_code(*_: Any) -> None:
    import ctypes  # noqa: F401

    await serve(atomically)


ONE: dict[str, Any] = {"servers": 1, "workloads": "register", "tolerance": Tolerance(kill=1, pause=1)}
correct = service("correct", atomic, Session, **ONE)
race = service("race", racy, Session, **ONE)
threads = service("threads", threaded, Session, **ONE)
late = service("late", electing, ThreadSession, ready=has_leader, **ONE)
hasty = service("hasty", electing, Session, **ONE)
unreachable = service("unreachable", private, Session, ready=has_leader, **ONE)
spinning = service("spinning", ignores_end_of_file, Session, liveness=10**9, **ONE)
raising = service("raising", careless, Session, **ONE)
udp = service("udp", datagrams, DatagramSession, **ONE)
native = service("native", calls_native_code, Session, **ONE)
bulk = service("bulk", bulky, BulkySession, defaults={"operations": 15}, **ONE)
families = service("families", of_both_families, Session, **ONE)
