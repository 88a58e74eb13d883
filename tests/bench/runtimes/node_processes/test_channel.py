"""The line between the bench and a server, which may be on a machine that is not to be trusted."""

import os
import pickle
import socket
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.node_processes.frames import Command, Disturb, Failed, Freeze, FromServer, State, Thaw
from splitbrain.bench.runtimes.processes.networks.channel import (
    FRAME_LIMIT_BYTES,
    Channel,
    ClosedError,
    InvalidFrameError,
)
from splitbrain.nemesis.fault import Fault, Trigger


@pytest.fixture
def channel_ends() -> Iterator[tuple[socket.socket, Channel[FromServer]]]:
    one, other = socket.socketpair()
    channel: Channel[FromServer] = Channel(other, FromServer)
    yield one, channel
    one.close()
    channel.close()


def test_frames_arrive_whole_and_in_order(channel_ends: tuple[socket.socket, Channel[FromServer]]) -> None:
    bench, server = channel_ends[1], Channel[Command](channel_ends[0], Command)
    fault = Fault(unit=3, family="messages.loss", at=Trigger(moment="role", type="leader"), lasts=5, rate=0.1)
    bench.send(Thaw())
    bench.send(Freeze(memory=True))
    assert server.receive() == Thaw()
    assert server.poll(), "the second was read together with the first, and nobody else will see that it is there"
    assert server.receive() == Freeze(memory=True)
    assert not server.poll()
    bench.send(Disturb("s1", "s2", fault))
    assert server.receive() == Disturb("s1", "s2", fault)
    state = State("leader", {3: 7}, b"\x00\xff")
    server.send(state)
    assert bench.receive() == state


def test_eof_is_seen_after_all_earlier_frames(channel_ends: tuple[socket.socket, Channel[FromServer]]) -> None:
    bench, server = channel_ends[1], Channel[Command](channel_ends[0], Command)
    server.send(Failed("why"))
    server.close()
    assert bench.receive() == Failed("why")
    assert bench.poll()
    with pytest.raises(ClosedError):
        bench.receive()
    with pytest.raises(ClosedError):
        bench.send(Thaw())


class Bomb:
    """Makes a file when it is unpickled."""

    def __init__(self, path: Path) -> None:
        self.path = str(path)

    def __reduce__(self) -> tuple[object, ...]:
        return os.mkdir, (self.path,)


def test_a_pickle_is_rejected_without_being_loaded(
    channel_ends: tuple[socket.socket, Channel[FromServer]], tmp_path: Path
) -> None:
    data = pickle.dumps(("state", "", {}, Bomb(tmp_path / "made")))
    channel_ends[0].sendall(struct.pack(">I", len(data)) + data)
    with pytest.raises(InvalidFrameError):
        channel_ends[1].receive()
    assert not (tmp_path / "made").exists()


@pytest.mark.parametrize("data", [b'{"type":"Thaw"}', b'{"type":"Port","port":"1"}', b"\xff", b"[" * 100_000, b""])
def test_invalid_frames_are_rejected(channel_ends: tuple[socket.socket, Channel[FromServer]], data: bytes) -> None:
    channel_ends[0].sendall(struct.pack(">I", len(data)) + data)
    with pytest.raises(InvalidFrameError):
        channel_ends[1].receive()


def test_a_frame_that_is_too_long_is_not_waited_for(channel_ends: tuple[socket.socket, Channel[FromServer]]) -> None:
    channel_ends[0].sendall(struct.pack(">I", FRAME_LIMIT_BYTES))
    with pytest.raises(InvalidFrameError, match="a frame of 268,435,456 bytes"):
        channel_ends[1].receive()
