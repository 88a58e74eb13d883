"""Faults of packets: what becomes of frames, without a network, and what comes of it on a real one."""

import random
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from splitbrain.bench.runtimes.processes.networks.packets import IP_PAYLOAD_OFFSET, MAX_QUEUE_DELAY_NS, PacketLink
from splitbrain.bench.runtimes.processes.networks.pcap import Capture
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import SECOND

MILLISECOND = 1_000_000
FRAMES = [bytes([number % 256]) * 1000 for number in range(2000)]


def faulty_link(family: Family, unit: int = 0, seed: int = 1, **amounts: Any) -> PacketLink:
    made = PacketLink()
    made.disturb(Fault(unit=unit, family=family, at=0, lasts=1, **amounts), random.Random(seed))
    return made


def deliveries(made: PacketLink, every: int = MILLISECOND) -> Iterator[list[tuple[int, bytes]]]:
    """What becomes of each frame, where one is sent each millisecond: how late it is, and what it is then."""
    for number, frame in enumerate(FRAMES):
        now = number * every
        yield [(due - now, what) for due, what in made.apply_faults(frame, now)]


@pytest.mark.parametrize("rate", [0.01, 0.3, 1.0])
def test_packets_are_lost_at_the_rate_and_counted(rate: float) -> None:
    made = faulty_link("packets.loss", rate=rate)
    lost = sum(not fate for fate in deliveries(made))
    assert lost == pytest.approx(rate * len(FRAMES), rel=0.3)
    assert made.take_counts() == {0: lost}
    assert made.take_counts() == {}


def test_packets_are_late_by_no_more_than_the_jitter_and_keep_their_order() -> None:
    made = faulty_link("packets.delay", delay=20 * MILLISECOND, jitter=5 * MILLISECOND)
    came = [late + number * MILLISECOND for number, ((late, _),) in enumerate(deliveries(made))]
    delays = [due - number * MILLISECOND for number, due in enumerate(came)]
    assert came == sorted(came)
    assert 15 * MILLISECOND <= min(delays) < 18 * MILLISECOND
    assert 22 * MILLISECOND < max(delays) <= 25 * MILLISECOND
    assert made.take_counts() == {0: len(FRAMES)}


def test_packets_are_duplicated() -> None:
    made = faulty_link("packets.duplicate", rate=0.25)
    lengths = [len(fate) for fate in deliveries(made)]
    assert set(lengths) == {1, 2}
    assert made.take_counts() == {0: lengths.count(2)}


def test_delayed_packets_are_reordered() -> None:
    made = faulty_link("packets.reorder", rate=0.1, delay=10 * MILLISECOND)
    lates = [late for ((late, _),) in deliveries(made)]
    kept = [late for late in lates if late]
    assert made.take_counts() == {0: len(kept)}
    assert all(5 * MILLISECOND <= late <= 10 * MILLISECOND for late in kept)
    assert lates.count(0) == len(FRAMES) - len(kept)


@pytest.mark.slow
def test_corrupted_packets_differ_in_one_payload_bit() -> None:
    made = faulty_link("packets.corrupt", rate=1.0)
    for frame, ((_, what),) in zip(FRAMES, deliveries(made), strict=True):
        assert what[:IP_PAYLOAD_OFFSET] == frame[:IP_PAYLOAD_OFFSET]
        assert sum((one ^ other).bit_count() for one, other in zip(frame, what, strict=True)) == 1


def test_bandwidth_limits_throughput_and_the_queue_is_bounded() -> None:
    made = faulty_link("packets.bandwidth", bandwidth=10_000)
    came = [late + number * MILLISECOND for number, fate in enumerate(deliveries(made)) for late, _ in fate]
    assert came == [passed * SECOND // 10 for passed in range(1, len(came) + 1)]
    assert all(late <= MAX_QUEUE_DELAY_NS + SECOND // 10 for fate in deliveries(made) for late, _ in fate)
    assert len(came) < len(FRAMES)


def test_faults_combine_and_end_independently() -> None:
    made = faulty_link("packets.delay", unit=0, delay=3)
    made.disturb(Fault(unit=1, family="packets.delay", at=0, lasts=1, delay=4), random.Random(1))
    assert made.apply_faults(b"x", 100) == ((107, b"x"),)
    made.restore(0)
    assert made.apply_faults(b"x", 200) == ((204, b"x"),)
    made.cut(2)
    assert made.apply_faults(b"x", 300) == ()
    assert made.drops()
    made.restore(1)
    made.restore(2)
    assert not made.drops()
    assert made.apply_faults(b"x", 203) == ((204, b"x"),), "what is late is not overtaken when the fault has ended"
    assert made.faulty
    assert made.apply_faults(b"x", 400) == ((400, b"x"),)
    assert not made.faulty
    assert made.take_counts() == {0: 1, 1: 2, 2: 2}


def test_packet_loss_is_determined_by_the_seed() -> None:
    first, again, other = (list(deliveries(faulty_link("packets.loss", rate=0.5, seed=seed))) for seed in (1, 1, 2))
    assert first == again
    assert first != other


def test_a_capture_is_a_file_of_packets(tmp_path: Path) -> None:
    capture = Capture(tmp_path / "network.pcap")
    capture.write(b"frame one", 5_000_000_007)
    capture.close()
    data = (tmp_path / "network.pcap").read_bytes()
    assert struct.unpack_from("=IHH", data) == (0xA1B23C4D, 2, 4)
    assert struct.unpack_from("=IIII", data, 24) == (5, 7, 9, 9)
    assert data[40:] == b"frame one"
