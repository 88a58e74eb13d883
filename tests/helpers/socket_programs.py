"""Tiny programs on sockets, whose results must be the same on this machine and in a simulated node.

Each gets a port and a directory, and returns its observations.
"""

import asyncio
import errno
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

HERE = "127.0.0.1"
Program = Callable[[int, Path], Awaitable[Any]]
PROGRAMS: dict[str, Program] = {}


def program(function: Program) -> Program:
    PROGRAMS[function.__name__] = function
    return function


def name_of(error: BaseException) -> str:
    number = getattr(error, "errno", None)
    return type(error).__name__ + (f" {errno.errorcode.get(number, number)}" if number else "")


async def result(awaitable: Awaitable[Any], seconds: float = 20) -> Any:
    """What it gives, or the name of what it raises."""
    try:
        return await asyncio.wait_for(awaitable, seconds)
    except BaseException as error:
        return name_of(error)


async def settle() -> None:
    """Let the loop take enough turns for both ends of a connection to react."""
    for _ in range(20):
        await asyncio.sleep(0.001)


class Pair:
    """Both ends of a connection."""

    server: asyncio.Server
    reader: asyncio.StreamReader
    there: asyncio.StreamReader
    writer: Any
    answer: Any

    @classmethod
    async def open(cls, port: int) -> Pair:
        pair, arrived = cls(), asyncio.Queue[Any]()
        pair.server = await asyncio.start_server(lambda *ends: arrived.put_nowait(ends), HERE, port)
        pair.reader, pair.writer = await asyncio.open_connection(HERE, port)
        pair.there, pair.answer = await arrived.get()
        return pair


class Noted(asyncio.Protocol):
    """Notes what happens to it."""

    def __init__(self) -> None:
        self.events: list[Any] = []
        self.sizes: list[int] = []
        self.lost = asyncio.Event()

    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        self.events.append("made")

    def data_received(self, data: bytes) -> None:
        self.sizes.append(len(data))

    def eof_received(self) -> bool | None:
        self.events.append("eof")
        return None

    def pause_writing(self) -> None:
        self.events.append("pause")

    def resume_writing(self) -> None:
        self.events.append("resume")

    def connection_lost(self, error: Exception | None) -> None:
        self.events.append(("lost", error and name_of(error)))
        self.lost.set()


def record_loop_errors() -> list[Any]:
    """What the loop's exception handler is told from now on."""
    told: list[Any] = []
    asyncio.get_running_loop().set_exception_handler(
        lambda _, context: told.append(
            (context["message"].split("(")[0][:50], name_of(context.get("exception") or OSError()))
        )
    )
    return told


# Connections


@program
async def half_closed(port: int, directory: Path) -> Any:
    """A client that ends its request with end-of-file still gets the answer."""
    pair = await Pair.open(port)
    pair.writer.write(b"question")
    pair.writer.write_eof()
    asked = await pair.there.read()
    pair.answer.write(b"answer")
    pair.answer.close()
    return asked, await pair.reader.read()


@program
async def aborted_idle(port: int, directory: Path) -> Any:
    """`abort()` with nothing unread ends the connection for the other end as `close()` does."""
    pair = await Pair.open(port)
    pair.writer.transport.abort()
    return await result(pair.there.read())


@program
async def aborted_after_data(port: int, directory: Path) -> Any:
    """What has left before `abort()` arrives."""
    pair = await Pair.open(port)
    pair.writer.write(b"before")
    await settle()
    pair.writer.transport.abort()
    return await result(pair.there.read())


@program
async def closed_with_unread_data(port: int, directory: Path) -> Any:
    """Who closes without having read gives the other end a reset: answers that are under way may be lost."""
    pair = await Pair.open(port)
    pair.writer.transport.pause_reading()
    pair.answer.write(b"never read")
    await settle()
    pair.writer.close()
    await settle()
    return await result(pair.there.read())


@program
async def written_to_closed_peer(port: int, directory: Path) -> Any:
    """The first write after the peer has closed seems to work; a later one fails."""
    pair = await Pair.open(port)
    pair.answer.close()
    await settle()
    seen = []
    for _ in range(3):
        pair.writer.write(b"x")
        seen.append(await result(pair.writer.drain()))
        await settle()
    return seen


@program
async def written_after_close(port: int, directory: Path) -> Any:
    """`write()` after `close()` raises nothing; `drain()` then does."""
    pair = await Pair.open(port)
    pair.writer.close()
    try:
        pair.writer.write(b"late")
    except Exception as error:
        return "write", name_of(error)
    return "drain", await result(pair.writer.drain())


@program
async def written_after_eof(port: int, directory: Path) -> Any:
    pair = await Pair.open(port)
    pair.writer.write_eof()
    try:
        pair.writer.write(b"late")
    except Exception as error:
        return name_of(error)


@program
async def unread_peer_blocks_writer(port: int, directory: Path) -> Any:
    """`drain()` waits as long as the peer does not read: what keeps a server's memory small."""
    pair = await Pair.open(port)
    pair.answer.transport.pause_reading()
    for _ in range(2000):
        pair.writer.write(bytes(65536))
        if await result(pair.writer.drain(), 0.2) == "TimeoutError":
            return "waits", pair.writer.transport.get_write_buffer_size() > 65536
    return "never waits"


@program
async def buffer_after_big_write(port: int, directory: Path) -> Any:
    """`get_write_buffer_size()` tells what has not left."""
    pair = await Pair.open(port)
    pair.writer.write(bytes(20_000_000))
    return pair.writer.transport.get_write_buffer_size() > 0


@program
async def pause_within_write(port: int, directory: Path) -> Any:
    """`pause_writing` is called by the `write` that fills the buffer, not later."""
    server = await asyncio.start_server(lambda *_: asyncio.sleep(9), HERE, port)
    transport, protocol = await asyncio.get_running_loop().create_connection(Noted, HERE, port)
    transport.write(bytes(20_000_000))
    return protocol.events, server.is_serving()


@program
async def pieces_of_a_big_message(port: int, directory: Path) -> Any:
    """A big message comes in many pieces: a parser that takes the first for the whole fails."""
    protocol = Noted()
    await asyncio.get_running_loop().create_server(lambda: protocol, HERE, port)
    _, writer = await asyncio.open_connection(HERE, port)
    writer.write(bytes(5_000_000))
    await writer.drain()
    writer.close()
    await protocol.lost.wait()
    return sum(protocol.sizes), max(protocol.sizes) <= 262_144, len(protocol.sizes) > 1


@program
async def reset_while_reading(port: int, directory: Path) -> Any:
    """SO_LINGER 0 and `close`: the other end gets a reset."""
    pair = await Pair.open(port)
    pair.answer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    pair.answer.close()
    return await result(pair.reader.read())


@program
async def waited_closed_after_reset(port: int, directory: Path) -> Any:
    """`wait_closed()` after the peer has gone."""
    pair = await Pair.open(port)
    pair.answer.close()
    await settle()
    pair.writer.close()
    return await result(pair.writer.wait_closed())


@program
async def protocol_sees_end(port: int, directory: Path) -> Any:
    arrived = asyncio.Queue[Any]()
    await asyncio.start_server(lambda *ends: arrived.put_nowait(ends), HERE, port)
    transport, protocol = await asyncio.get_running_loop().create_connection(Noted, HERE, port)
    _, writer = await arrived.get()
    writer.write(b"bye")
    writer.close()
    await protocol.lost.wait()
    return protocol.events, transport.is_closing()


@program
async def nobody_listens(port: int, directory: Path) -> Any:
    return await result(asyncio.open_connection(HERE, port))


@program
async def closed_server(port: int, directory: Path) -> Any:
    """A closed server refuses, and keeps the connections that it has."""
    pair = await Pair.open(port)
    pair.server.close()
    pair.writer.write(b"still\n")
    return await result(pair.there.readline()), await result(asyncio.open_connection(HERE, port))


@program
async def port_in_use(port: int, directory: Path) -> Any:
    await asyncio.start_server(lambda *_: None, HERE, port)
    return await result(asyncio.start_server(lambda *_: None, HERE, port))


@program
async def port_shared(port: int, directory: Path) -> Any:
    """SO_REUSEPORT, as servers with workers use it."""
    await asyncio.start_server(lambda *_: None, HERE, port, reuse_port=True)
    second = await asyncio.start_server(lambda *_: None, HERE, port, reuse_port=True)
    return second.is_serving()


@program
async def handler_raises(port: int, directory: Path) -> Any:
    """An exception in a connection's coroutine is told to the loop's handler."""
    told = record_loop_errors()

    async def serve(reader: Any, writer: Any) -> None:
        raise ValueError("a bug")

    await asyncio.start_server(serve, HERE, port)
    reader, _ = await asyncio.open_connection(HERE, port)
    await settle()
    return await result(reader.read(), 0.2), told


@program
async def data_received_raises(port: int, directory: Path) -> Any:
    """The connection is lost, the server goes on, and the handler is told the exception."""
    told = record_loop_errors()

    class Broken(Noted):
        def data_received(self, data: bytes) -> None:
            raise ValueError("a bug")

    protocol = Broken()
    await asyncio.get_running_loop().create_server(lambda: protocol, HERE, port)
    reader, writer = await asyncio.open_connection(HERE, port)
    writer.write(b"x")
    await settle()
    return await result(reader.read(), 0.2), told, protocol.events


@program
async def datagram_received_raises(port: int, directory: Path) -> Any:
    told = record_loop_errors()
    seen = []

    class Broken(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, source: Any) -> None:
            seen.append(data)
            raise ValueError("a bug")

    loop = asyncio.get_running_loop()
    await loop.create_datagram_endpoint(Broken, (HERE, port))
    sender, _ = await loop.create_datagram_endpoint(asyncio.DatagramProtocol, remote_addr=(HERE, port))
    for data in (b"1", b"2"):
        sender.sendto(data)
        await settle()
    return seen, told


@program
async def datagram_to_nobody(port: int, directory: Path) -> Any:
    errors = []

    class Sender(asyncio.DatagramProtocol):
        def error_received(self, error: Exception) -> None:
            errors.append(name_of(error))

    sender, _ = await asyncio.get_running_loop().create_datagram_endpoint(Sender, remote_addr=(HERE, port))
    sender.sendto(b"x")
    await settle()
    sender.sendto(bytes(70_000))
    await settle()
    return errors


# Sockets below asyncio's streams


@program
async def sockets_of_the_loop(port: int, directory: Path) -> Any:
    """`sock_accept`, `sock_recv`, `sock_sendall`: what anyio and others listen with."""
    loop = asyncio.get_running_loop()
    listening = socket.create_server((HERE, port))
    listening.setblocking(False)
    client = socket.socket()
    client.setblocking(False)
    _, (end, _) = await asyncio.gather(loop.sock_connect(client, (HERE, port)), loop.sock_accept(listening))
    await loop.sock_sendall(client, b"hello")
    return await loop.sock_recv(end, 100)


@program
async def readiness(port: int, directory: Path) -> Any:
    """`add_reader`: what Tornado, Twisted and pyzmq are made of."""
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    listening = socket.create_server((HERE, port))
    listening.setblocking(False)
    loop.add_reader(listening, ready.set)
    _, writer = await asyncio.open_connection(HERE, port)
    await ready.wait()
    end, _ = listening.accept()
    loop.remove_reader(listening)
    end.setblocking(False)
    ready.clear()
    loop.add_reader(end, ready.set)
    writer.write(b"hello")
    await ready.wait()
    return end.recv(100)


@program
async def unix_socket(port: int, directory: Path) -> Any:
    path = str(directory / "socket")
    await asyncio.start_unix_server(lambda _, writer: writer.close(), path)
    reader, _ = await asyncio.open_unix_connection(path)
    return await reader.read()
