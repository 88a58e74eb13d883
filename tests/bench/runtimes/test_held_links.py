"""Links that hold: nothing is lost, the other direction goes on, and the release keeps its pace and order."""

import select
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from random import Random
from typing import Any

import pytest

from splitbrain.bench.runtimes.processes.networks.backlog import Backlog
from splitbrain.bench.runtimes.processes.networks.network import missing, network_of
from splitbrain.bench.runtimes.processes.networks.round_trips import RoundTrips
from splitbrain.bench.runtimes.processes.networks.segment import Segment
from splitbrain.bench.runtimes.processes.networks.valve import PACING_DURATION_NS, Valve
from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import MILLISECOND

pytestmark = pytest.mark.real_time


def hold(unit: int = 0, **fields: Any) -> Fault:
    return Fault(unit=unit, family="links.hold", at=0, lasts=1, **fields)


def frame(port: int, sequence: int, data: bytes) -> bytes:
    ip = struct.pack("!BxH5xB10x", 0x45, 40 + len(data), 6)
    return bytes(14) + ip + struct.pack("!HHI4xBB6x", port, 80, sequence, 0x50, 0x18) + data


@pytest.mark.slow
@pytest.mark.parametrize("name", ["namespaces", "proxies"])
def test_held_data_arrives_whole_and_the_other_direction_continues(name: str) -> None:
    if reason := missing(name):
        pytest.skip(reason)
    data = Random(0).randbytes(200_000)
    network = network_of(name, ["a", "b"], lambda _: None)
    with closing(network), network.new_socket("a") as a, network.new_socket("b") as door, ThreadPoolExecutor() as pool:
        door.bind((network.address("b"), 0))
        door.listen()
        a.settimeout(30)
        a.connect(network.route("a", "b", door.getsockname()))
        with door.accept()[0] as b, a.makefile("rb") as at_a, b.makefile("rb") as at_b:
            b.settimeout(30)
            network.disturb("a", "b", hold(0))
            network.disturb("a", "b", hold(1, bandwidth=400_500))
            a.sendall(b"first")
            pool.submit(b.sendall, data)
            assert at_a.read(len(data)) == data
            network.restore("a", "b", 0)
            pool.submit(a.sendall, data)
            assert not select.select([b], [], [], 0.3)[0]
            network.restore("a", "b", 1)
            assert at_b.read(5 + len(data)) == b"first" + data
            assert network.take_counts().keys() == {0, 1}


def test_a_backlog_is_released_oldest_first_at_its_pace_without_retransmissions() -> None:
    backlog = Backlog()
    backlog.hold(hold(bandwidth=1000), Random(0))
    for sent in (frame(1, 2**32 - 2, b"abcd"), frame(2, 7, b"XY"), frame(1, 2**32 - 2, b"abcdef"), frame(2, 7, b"XY")):
        assert Segment(backlog.take(sent) or b"").data == b""
    assert not list(backlog.release(0))
    backlog.valve.restore(0, 0)
    released = [(now, Segment(each)) for now in range(9) for each in backlog.release(now * MILLISECOND)]
    expected = [(0, 2**32 - 2, b"ab"), (2, 0, b"cd"), (4, 7, b"XY"), (6, 2, b"ef")]
    assert [(now, each.sequence, each.data) for now, each in released] == expected
    assert backlog.idle(PACING_DURATION_NS)


def test_a_share_of_the_connections_is_held_for_the_whole_fault() -> None:
    valve = Valve()
    valve.hold(hold(rate=0.3), Random(0))
    held = list(filter(valve.holds, range(1000)))
    assert 250 < len(held) < 350
    assert list(filter(valve.holds, range(1000))) == held


@pytest.mark.parametrize(
    ("links", "fault", "invoked", "answered", "early"),
    [
        ("ab ac", hold(), 110, 190, True),
        ("ba ca", None, 110, 190, True),
        ("ab ac", hold(), 90, 190, False),
        ("ab ac", hold(), 110, 200, False),
        ("ab ba", hold(), 110, 111, False),
        ("ab ca", hold(), 110, 111, False),  # by way of c and b
        ("ab ac", hold(rate=0.5), 110, 190, False),
        ("ab ac ba ca", Fault(unit=0, family="packets.delay", at=0, lasts=1, delay=30, jitter=10), 110, 149, True),
        ("ab ac ba ca", Fault(unit=0, family="packets.delay", at=0, lasts=1, delay=30, jitter=10), 110, 150, False),
    ],
)
def test_a_read_before_any_round_trip_is_flagged(
    links: str, fault: Fault | None, invoked: int, answered: int, early: bool
) -> None:
    trips = RoundTrips("abc")
    for link in links.split():
        trips.begin(link[0], link[1], 0, 100, fault)
        trips.end(link[0], link[1], 0, 200)
    trips.check_read(7, "a", invoked, answered)
    assert trips.early == [7] * early
