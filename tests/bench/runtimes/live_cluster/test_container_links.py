"""The parts of cuts, delays and tunnels between containers that need no engine."""

import os
import socket
import struct
import threading

import pytest

from splitbrain import Fault
from splitbrain.bench.runtimes.live_cluster.containers.delay_line import with_checksum
from splitbrain.bench.runtimes.live_cluster.containers.relay import Relay
from splitbrain.bench.runtimes.live_cluster.containers.rules import minority_nodes
from splitbrain.nemesis.fault import Unit
from splitbrain.nemesis.topology import Grudge, directed_cut, split


@pytest.mark.parametrize(
    ("nodes", "grudge", "alone"),
    [
        ("abc", split("a", "bc"), "a"),
        ("abc", directed_cut("a", "bc"), "a"),
        ("abc", split("a", "c"), ""),
        ("ab", split("a", "b"), "a"),
        ("abcde", split("abc", "de"), "de"),
    ],
)
def test_only_servers_without_a_majority_lose_the_other_containers(nodes: str, grudge: Grudge, alone: str) -> None:
    unit = Unit(fault=Fault(family="partition", at="1s", lasts="1s"), grudge=grudge, chosen=("a",))
    assert minority_nodes(unit, nodes) == list(alone)


@pytest.mark.parametrize("protocol", [socket.IPPROTO_TCP, socket.IPPROTO_UDP])
@pytest.mark.parametrize("length", [20, 33, 1000])
def test_a_delayed_packet_passes_the_check_of_its_receiver(protocol: int, length: int) -> None:
    ends = bytes([172, 18, 0, 2, 172, 18, 0, 3])
    header = struct.pack("!BxH5xB2x", 0x45, 20 + length, protocol) + ends
    segment = with_checksum(header + bytes(7 * place % 256 for place in range(length)))[20:]
    checked = ends + struct.pack("!HH", protocol, length) + segment + bytes(length % 2)
    total = sum(word for (word,) in struct.iter_unpack("!H", checked))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    assert total == 0xFFFF


def test_a_server_that_does_not_read_holds_up_no_other_in_a_tunnel() -> None:
    (near_source, far_sink), (far_source, near_sink) = os.pipe(), os.pipe()
    near, far = Relay(near_source, near_sink), Relay(far_source, far_sink)
    threads = [threading.Thread(target=relay.run) for relay in (near, far)]
    for thread in threads:
        thread.start()

    def connect(server: socket.socket) -> socket.socket:
        with socket.create_server(("127.0.0.1", 0)) as entrance:
            client = socket.create_connection(entrance.getsockname())
            near.forward(entrance.accept()[0], *server.getsockname())
        return client

    with (
        socket.create_server(("127.0.0.1", 0)) as paused,
        socket.create_server(("127.0.0.1", 0)) as working,
        socket.socket() as dead,
    ):
        dead.bind(("127.0.0.1", 0))
        with connect(paused) as first, connect(working) as second, connect(dead) as third:
            first.sendall(bytes(20 << 20))
            with working.accept()[0] as server:
                server.sendall(b"answer")
            with second.makefile("rb") as answer:
                assert (answer.read(), third.recv(1)) == (b"answer", b"")
    near.close()
    for thread in threads:
        thread.join()
