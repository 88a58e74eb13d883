"""A service that does what it is asked to: each of its functions is something that programs do."""

import ast
import asyncio
import datetime
import inspect
import json
import logging
import os
import random
import re
import signal
import sqlite3
import ssl
import subprocess
import sys
import time
import uuid
from importlib import import_module
from pathlib import Path
from time import monotonic
from typing import Any

from splitbrain import Invocation, Site, Tolerance, service

PORT = 7000
MEMORY: dict[str, Any] = {}
HERE: dict[str, Any] = {}
OPEN: dict[str, Any] = {}


async def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    HERE.update(name=name, peers=peers, directory=directory)
    server = await asyncio.start_server(serve, port=port)
    await asyncio.get_running_loop().create_datagram_endpoint(Greeter, local_addr=("0.0.0.0", port))
    await server.serve_forever()


def alone(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    """As programs begin that are started by a command."""
    HERE["before"] = True
    try:
        asyncio.run(main(name, port, peers, directory))
    finally:
        HERE["after"] = True


def looped(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    """As programs begin that make their event loop."""
    HERE["before"] = True
    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    loop.run_until_complete(main(name, port, peers, directory))


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while line := await reader.readline():
        f, *given = json.loads(line)
        answer = globals()[f](*given)
        if inspect.isawaitable(answer):
            answer = await answer
        writer.write(json.dumps(answer).encode() + b"\n")
    writer.close()


class Session:
    """`f` is the name of a function, `key` the server that calls it, `input` what it is given."""

    async def open(self, site: Site) -> None:
        self.site = site

    async def invoke(self, op: Invocation) -> Any:
        reader, writer = await asyncio.open_connection(str(op.key), PORT)
        given = op.input if isinstance(op.input, tuple) else (op.input,)
        writer.write(json.dumps([op.f, *(each for each in given if each is not None)]).encode() + b"\n")
        line = await reader.readline()
        writer.close()
        if not line:
            raise EOFError("no answer")
        return json.loads(line)


system = service("called", main, Session, tolerance=Tolerance(kill=3, pause=3, reorder=True, torn=True, jump=10**12))


def remember(key: str, value: Any) -> None:
    MEMORY[key] = value


def recall(key: str) -> Any:
    return MEMORY.get(key)


def clocks() -> list[float]:
    return [
        time.time(),
        monotonic(),
        datetime.datetime.now(datetime.UTC).timestamp(),
        asyncio.get_running_loop().time(),
    ]


def chances() -> list[Any]:
    return [random.random(), random.Random().random(), str(uuid.uuid4()), str(uuid.uuid1()), os.urandom(4).hex()]


def say(text: str) -> None:
    print(text)  # noqa: T201
    logging.getLogger(__name__).warning("warned of %s", text)


def write(name: str, text: str, sync: bool) -> None:
    """Write to the end of a file, and sync it and its directory."""
    with open(os.path.join(HERE["directory"], name), "a") as file:
        file.write(text)
        file.flush()
        if sync:
            os.fsync(file.fileno())
            directory = os.open(HERE["directory"], os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)


def replace(name: str, text: str) -> None:
    path = Path(HERE["directory"], name)
    new = path.with_suffix(".new")
    new.write_text(text)
    new.replace(path)


def overwrite(name: str, text: str) -> None:
    """In a file that stays open."""
    if name not in OPEN:
        OPEN[name] = open(os.path.join(HERE["directory"], name), "w")  # noqa: SIM115
    OPEN[name].seek(0)
    OPEN[name].write(text)
    OPEN[name].flush()


def count() -> int:
    """How often this was called, in a database that is a library in C."""
    with sqlite3.connect(os.path.join(HERE["directory"], "counts")) as database:
        database.execute("create table if not exists calls (id integer primary key)")
        database.execute("insert into calls default values")
        [(calls,)] = database.execute("select count(*) from calls")
    database.close()
    return int(calls)


def read(name: str) -> str | None:
    path = Path(HERE["directory"]) / name
    return path.read_text() if path.exists() else None


async def connect(host: str, port: int) -> str:
    try:
        _, writer = await asyncio.open_connection(host, port)
    except OSError as error:
        return type(error).__name__
    writer.close()
    return "connected"


async def talk_secretly(host: str, by: str) -> list[str]:
    """What a server and its client say by TLS, and what they take it for."""

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"hello " + await reader.readline())
        await writer.drain()
        writer.close()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    async with await asyncio.start_server(greet, port=7443, ssl=ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)):
        if by == "anyio":
            stream = await import_module("anyio").connect_tcp(host, 7443, ssl_context=context)
            await stream.send(b"you\n")
            return ["TLSv1.3", (await stream.receive()).decode()]
        reader, writer = await asyncio.open_connection(host, 7443, ssl=context)
        writer.write(b"you\n")
        return [writer.get_extra_info("ssl_object").version(), (await reader.read()).decode()]


async def listen_to(host: str) -> str:
    """What becomes of a connection on which nothing is said."""
    reader, _ = await asyncio.open_connection(host, PORT)
    try:
        return repr(await reader.read())
    except OSError as error:
        return type(error).__name__


async def wait(seconds: float) -> float:
    start = monotonic()
    await asyncio.sleep(seconds)
    return monotonic() - start


async def wait_in_thread(seconds: float) -> float:
    start = monotonic()
    await asyncio.to_thread(time.sleep, seconds)
    return monotonic() - start


async def attempt(name: str) -> str:
    """Something that leaves the event loop; what comes of it is ignored."""
    try:
        if name == "signal":
            signal.raise_signal(signal.SIGTERM)
        elif name == "database":
            sqlite3.connect("stray.db")
        elif name == "process":
            subprocess.run(["true"])
        elif name == "subprocess":
            await asyncio.create_subprocess_exec("true")
        elif name == "stranger":
            await asyncio.open_connection("example.org", 80)
        elif name == "elsewhere":
            Path("state.json").write_text("{}")
        elif name == "stop":
            asyncio.get_running_loop().stop()
        elif name == "leave":
            sys.exit(3)
        elif name == "exit_immediately":
            os._exit(3)
    except Exception:
        return "nothing happened"
    return "done"


async def evaluate(expression: str) -> bool:
    """Whether an expression is true. It may await, and use Python's modules and the arguments of `main`."""
    modules = {
        name: import_module(name)
        for name in re.findall(r"(?<![.\w])(\w+)\.", expression)
        if name in sys.stdlib_module_names
    }
    value = eval(
        compile(expression, "example", "eval", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), modules | HERE | {"port": PORT}
    )
    return bool(await value if inspect.iscoroutine(value) else value)


def here() -> list[str]:
    return sorted(HERE)


class Greeter(asyncio.DatagramProtocol):
    """Greets whoever writes, and remembers who greets it."""

    def __init__(self) -> None:
        self.heard = asyncio.get_running_loop().create_future()

    def connection_made(self, transport: Any) -> None:
        self.transport = transport

    def datagram_received(self, data: bytes, address: Any) -> None:
        if data.startswith(b"I am "):
            self.transport.sendto(data.replace(b"I am", b"hello"), address)
        elif not self.heard.done():
            self.heard.set_result(data.decode())


async def datagram(host: str) -> str:
    """What a server answers to a datagram."""
    transport, protocol = await asyncio.get_running_loop().create_datagram_endpoint(Greeter, remote_addr=(host, PORT))
    transport.sendto(f"I am {HERE['name']}".encode())
    try:
        heard: str = await asyncio.wait_for(protocol.heard, 1)
    except TimeoutError as error:
        heard = type(error).__name__
    transport.close()
    return heard


class Thing:
    """Something without a hash of its own."""


def order() -> list[int]:
    """In which order a set has its members, which have been made in another one."""
    things = [Thing() for _ in range(50)]
    places = {id(thing): place for place, thing in enumerate(things)}
    return [places[id(thing)] for thing in {*reversed(things)}]
