"""Connections between nodes: who is heard, and who is not."""

import asyncio
import secrets
import socket
import struct
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress

import msgspec
import pytest

from splitbrain.bench.runtimes.processes.networks.framing import (
    LOOPBACK,
    MESSAGE_LIMIT_BYTES,
    Incoming,
    Outgoing,
    new_socket,
    proof_of,
)

SECRET = secrets.token_bytes(32)
Heard = asyncio.Queue[tuple[str, bytes]]


class Listener:
    """Node s2, which puts what it is told into `heard`."""

    def __init__(self, port: int, heard: Heard) -> None:
        self.place = (LOOPBACK, port)
        self.heard = heard

    async def hears_only(self, expected: tuple[str, bytes]) -> None:
        """Nothing was heard before this message, which s1 sends now."""
        way = Outgoing(asyncio.get_running_loop(), "s1", "s2", new_socket, SECRET)
        way.set_address(self.place)
        way.send(expected[1])
        assert await asyncio.wait_for(self.heard.get(), 20) == expected
        way.close()


@asynccontextmanager
async def listener() -> AsyncIterator[Listener]:
    heard: Heard = asyncio.Queue()
    connections: set[Incoming] = set()
    loop = asyncio.get_running_loop()

    def incoming() -> Incoming:
        return Incoming("s2", lambda src, data: heard.put_nowait((src, data)), connections, SECRET)

    server = await loop.create_server(incoming, LOOPBACK, 0)
    try:
        yield Listener(server.sockets[0].getsockname()[1], heard)
    finally:
        server.close()
        for one in tuple(connections):
            one.close()


def framed(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data


def hello(challenge: bytes, src: str = "s1", dst: str = "s2", secret: bytes = SECRET) -> bytes:
    return framed(msgspec.msgpack.encode((src, dst, proof_of(secret, challenge, src, dst))))


async def refused(place: tuple[str, int], answer: Callable[[bytes], bytes]) -> None:
    """Connect, answer the challenge in that way, and see the connection end."""
    reader, writer = await asyncio.open_connection(*place)
    writer.write(answer(await reader.readexactly(32)))
    with suppress(ConnectionResetError):  # that is how it ends if not all was read
        assert await asyncio.wait_for(reader.read(), 20) == b""
    writer.close()


def run(test: Callable[[], Awaitable[None]]) -> None:
    async def all_of_it() -> None:
        await test()

    asyncio.run(all_of_it())


@pytest.mark.parametrize(
    "answer",
    [
        lambda challenge: hello(challenge, secret=bytes(32)) + framed(b"forged"),
        lambda challenge: hello(bytes(32)) + framed(b"forged"),
        lambda challenge: hello(challenge, dst="s3") + framed(b"forged"),
        lambda challenge: framed(msgspec.msgpack.encode(("s1", "s2"))) + framed(b"forged"),
        lambda challenge: framed(msgspec.msgpack.encode(("s1", "s2", b""))) + framed(b"forged"),
        lambda challenge: framed(b"") + framed(b"forged"),
        lambda challenge: struct.pack(">I", 1 << 16),
        lambda challenge: hello(challenge) + struct.pack(">I", MESSAGE_LIMIT_BYTES),
    ],
    ids=[
        "another secret",
        "another challenge",
        "another node",
        "no proof",
        "an empty proof",
        "nothing",
        "a first frame too long",
        "a message too long",
    ],
)
def test_unauthenticated_peers_are_ignored(answer: Callable[[bytes], bytes]) -> None:
    async def test() -> None:
        async with listener() as listening:
            await refused(listening.place, answer)
            await listening.hears_only(("s1", b"genuine"))

    run(test)


def test_a_replayed_first_frame_is_rejected() -> None:
    async def test() -> None:
        async with listener() as listening:
            reader, writer = await asyncio.open_connection(*listening.place)
            overheard = hello(await reader.readexactly(32)) + framed(b"once")
            writer.write(overheard)
            assert await asyncio.wait_for(listening.heard.get(), 20) == ("s1", b"once")
            await refused(listening.place, lambda _: overheard)
            await listening.hears_only(("s1", b"genuine"))
            writer.close()

    run(test)


def test_a_hello_cannot_be_used_for_other_names() -> None:
    async def test() -> None:
        async with listener() as listening:

            def renamed(challenge: bytes) -> bytes:
                return framed(msgspec.msgpack.encode(("s3", "s2", proof_of(SECRET, challenge, "s1", "s2"))))

            await refused(listening.place, renamed)

    run(test)


def test_connection_is_retried_after_a_challenge_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("splitbrain.bench.runtimes.processes.networks.framing.CHALLENGE_TIMEOUT_SECONDS", 0.05)

    async def test() -> None:
        loop = asyncio.get_running_loop()
        with socket.create_server((LOOPBACK, 0)) as silent:
            silent.setblocking(False)
            way = Outgoing(loop, "s1", "s2", new_socket, SECRET)
            way.set_address(silent.getsockname())
            way.send(b"late")
            mute, _ = await loop.sock_accept(silent)
            end, _ = await asyncio.wait_for(loop.sock_accept(silent), 20)
            await loop.sock_sendall(end, bytes(32))
            arrived = b""
            while len(arrived) < len(hello(bytes(32)) + framed(b"late")):
                arrived += await asyncio.wait_for(loop.sock_recv(end, 1000), 20)
            assert arrived == hello(bytes(32)) + framed(b"late")
            way.close()
            mute.close()
            end.close()

    run(test)
