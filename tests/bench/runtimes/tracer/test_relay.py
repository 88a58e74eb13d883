"""Faults on the network between two traced programs. Each prints what it sees, with the virtual time."""

import gc
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Any
from weakref import WeakSet

import pytest
from traced import needs_namespaces, needs_tracer

from splitbrain import Fault
from splitbrain.bench.runtimes.tracer.capture import PacketCapture
from splitbrain.bench.runtimes.tracer.machine import Machine
from splitbrain.bench.runtimes.tracer.relay import Relay
from splitbrain.bench.runtimes.tracer.simulation import Simulation
from splitbrain.nemesis.family import Family
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = needs_tracer

ADDRESSES = {"server": "198.18.0.1", "client": "198.18.0.2"}
PRELUDE = """
import _socket as socket, _thread, time
SERVER = ("198.18.0.1", 7000)
def say(word): print(f'["{word}", {time.monotonic() - 1000:.2f}]', flush=True)
def at(second): time.sleep(max(0, 1000 + second - time.monotonic()))
def dial():
    end = socket.socket()
    end.connect(SERVER)
    return end
def attempt(word, action):
    try: action(); say(word)
    except OSError as error: say(type(error).__name__)
def echo(end): end.sendall(b"x"); end.recv(1)
def user_timeout(end, milliseconds): end.setsockopt(6, socket.TCP_USER_TIMEOUT, milliseconds)
def keep_alive(end, *values):
    end.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in enumerate(values, socket.TCP_KEEPIDLE): end.setsockopt(6, name, value)
"""
ECHO = """
def serve(end):
    try:
        while data := end.recv(1 << 16): end.sendall(data)
    except OSError: pass
def serve_datagrams():
    end = socket.socket(type=socket.SOCK_DGRAM)
    end.bind(("", 7000))
    while True: end.sendto(*end.recvfrom(100))
_thread.start_new_thread(serve_datagrams, ())
listener = socket.socket()
listener.bind(("", 7000))
listener.listen()
while True: _thread.start_new_thread(serve, (socket.socket(fileno=listener._accept()[0]),))
"""


class Pair:
    """A server that echoes TCP and UDP, and a client."""

    def __init__(self, simulation: Simulation, folder: Path, capture: PacketCapture | None = None) -> None:
        self.simulation, self.folder = simulation, folder
        self.machines = {name: Machine(simulation, name, address=address) for name, address in ADDRESSES.items()}
        self.relay = Relay(simulation, ADDRESSES, self.machines, trace=True, capture=capture)
        self.start("server", ECHO)

    def start(self, name: str, program: str) -> None:
        self.machines[name].start([[sys.executable, "-IS", "-c", PRELUDE + program]], ".", self.folder / name)
        self.machines[name].wake()

    def run(self, until: float) -> list[list[Any]]:
        """All that the client has said by that second."""
        while self.simulation.step(round(until * SECOND)):
            pass
        return [json.loads(line) for line in (self.folder / "client").read_text().splitlines()]

    def cut_power(self) -> None:
        self.machines["server"].kill()
        self.relay.cut_power("server")

    def disturb(self, family: Family, **amounts: Any) -> None:
        self.relay.disturb("client", "server", Fault(unit=0, family=family, at=0, lasts=1, **amounts))


@pytest.fixture
def pair(tmp_path: Path) -> Iterator[Pair]:
    with closing(Simulation(tmp_path, seed=1)) as simulation:
        made = Pair(simulation, tmp_path)
        with closing(made.relay):
            yield made


def test_partition_delays_data_and_handshakes_until_healed(pair: Pair) -> None:
    pair.start(
        "client", "at(0.5); end = dial(); at(1.5); attempt('echoed', lambda: echo(end)); at(3.5); dial(); say('in')"
    )
    for second in (1, 3):
        pair.run(second)
        pair.relay.cut("client", "server", second)
        pair.run(second + 1)
        pair.relay.restore("client", "server", second)
    assert pair.run(5) == [["echoed", 2], ["in", 4]]
    assert pair.relay.take_counts() == {1: 1, 3: 1}


@pytest.mark.parametrize(("mended", "echoed"), [(4, 4), (10, 14.1), (31, 52.5)])
def test_after_a_long_partition_only_the_old_connection_waits_for_its_backoff(
    mended: int, echoed: float, pair: Pair
) -> None:
    other = f"_thread.start_new_thread(lambda: (at({mended + 1}), echo(dial()), say('new')), ())"
    pair.start("client", f"{other}; at(0.5); end = dial(); at(1.5); echo(end); say('old'); at(99)")
    pair.relay.backs_off = True
    pair.run(1)
    pair.relay.cut("client", "server", 0)
    pair.run(mended)
    pair.relay.restore("client", "server", 0)
    assert dict(pair.run(60)) == {"old": echoed, "new": mended + 1}


@pytest.mark.parametrize("direction", [("client", "server"), ("server", "client")])
def test_a_rejecting_partition_fails_calls_and_spares_idle_connections(direction: tuple[str, str], pair: Pair) -> None:
    during = "at(1.5); attempt('echoed', lambda: echo(used)); attempt('connected', dial)"
    pair.start("client", f"at(0.5); used, idle = dial(), dial(); {during}; at(3); echo(idle); echo(dial()); say('ok')")
    pair.run(1)
    pair.relay.disturb(*direction, Fault(unit=0, family="partition", at=0, lasts=1, reject=True))
    assert [word for word, _ in pair.run(2)] == ["ConnectionResetError", "ConnectionRefusedError"]
    pair.relay.restore(*direction, 0)
    assert pair.run(4)[2:] == [["ok", 3]]
    assert pair.relay.take_counts()[0] >= 2


UNIX_SERVER = """
listener = socket.socket(socket.AF_UNIX)
listener.bind("198.18.0.1:7001")
listener.listen()
end = socket.socket(fileno=listener._accept()[0])
assert (end.family, end.getsockname()) == (socket.AF_UNIX, "198.18.0.1:7001")
end.sendall(end.recv(1))
"""


def test_a_unix_socket_at_an_endpoint_travels_over_the_network(pair: Pair) -> None:
    pair.start("server", UNIX_SERVER)
    connect = "at(0.5); end = socket.socket(socket.AF_UNIX); end.connect('198.18.0.1:7001')"
    pair.start("client", f"{connect}; at(1.5); echo(end); say(end.getpeername())")
    pair.run(1)
    pair.relay.cut("client", "server", 0)
    pair.run(2)
    pair.relay.restore("client", "server", 0)
    assert pair.run(3) == [["198.18.0.1:7001", 2]]


def test_other_unix_paths_remain_files(pair: Pair) -> None:
    paths = ["198.18.0.1:7002", "198.18.0.1:7000.sock", "198.18.0.1:72536", "198.18.0.1:", "./198.18.0.1:7000"]
    pair.start("client", f"for path in {paths}: attempt('in', lambda: socket.socket(socket.AF_UNIX).connect(path))")
    assert [word for word, _ in pair.run(1)] == ["ConnectionRefusedError", *["FileNotFoundError"] * 4]


def test_data_behind_a_partition_is_lost_with_the_power_of_its_sender(pair: Pair) -> None:
    pair.start("client", "at(0.5); end = dial(); at(1.5); attempt('echoed', lambda: echo(end))")
    pair.run(1)
    pair.relay.cut("server", "client", 0)
    pair.run(2)
    pair.cut_power()
    pair.run(3)
    pair.relay.restore("server", "client", 0)
    pair.run(4)
    pair.relay.restore_power("server")
    assert pair.run(5) == [["ConnectionResetError", 4]]


@pytest.mark.parametrize(
    ("action", "said"),
    [
        ("end.recv(1)", []),
        ("echo(end)", [["ConnectionResetError", 10]]),
        ("at(20) or echo(end)", [["ConnectionResetError", 20]]),
        ("dial()", [["ConnectionRefusedError", 10]]),
        ("keep_alive(end, 3, 1, 2) or end.recv(1)", [["TimeoutError", 5.5]]),
        ("keep_alive(end, 30, 1, 2) or end.recv(1)", [["ConnectionResetError", 30.5]]),
    ],
)
def test_a_machine_without_power_is_silent(pair: Pair, action: str, said: list[Any]) -> None:
    pair.start("client", f"at(0.5); end = dial(); echo(end); at(1.5); attempt('done', lambda: {action})")
    pair.run(1)
    pair.cut_power()
    pair.run(10)
    pair.relay.restore_power("server")
    assert pair.run(10_000) == said


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "action", "second"),
    [
        ("pass", "echo(end)", 926.1),
        ("keep_alive(end, 1, 1, 1)", "echo(end)", 926.1),  # it rests while data is under way
        ("keep_alive(end, 2, 3, 4)", "end.recv(1)", 14.5),
        ("user_timeout(end, 3000)", "echo(end)", 4.5),
        ("user_timeout(end, 3000)", "end.sendall(bytes(10_000_000))", 4.5),
        ("user_timeout(end, 4500); keep_alive(end, 2, 1, 1)", "end.recv(1)", 5.5),
        ("end = socket.socket(); user_timeout(end, 3000)", "end.connect(SERVER)", 4.5),
        ("end = socket.socket(); end.setsockopt(6, socket.TCP_SYNCNT, 2)", "end.connect(SERVER)", 8.5),
    ],
)
@pytest.mark.parametrize("direction", [("client", "server"), ("server", "client")])
def test_a_connection_under_a_partition_times_out(
    pair: Pair, options: str, action: str, second: float, direction: tuple[str, str]
) -> None:
    pair.start("client", f"at(0.5); end = dial(); {options}; at(1.5); attempt('done', lambda: {action})")
    pair.run(1)
    pair.relay.cut(*direction, 0)
    assert pair.run(1000) == [["TimeoutError", second]]


def test_keep_alive_outlasts_a_short_partition_and_a_paused_peer(pair: Pair) -> None:
    options = "keep_alive(end, 1, 1, 3); user_timeout(end, 4000)"
    pair.start("client", f"at(0.5); end = dial(); {options}; at(20); attempt('echoed', lambda: echo(end))")
    pair.run(1)
    pair.machines["server"].pause()
    pair.relay.cut("client", "server", 0)
    pair.run(3)
    pair.relay.restore("client", "server", 0)
    pair.run(30)
    pair.machines["server"].resume()
    assert pair.run(31) == [["echoed", 30]]


@pytest.mark.parametrize(("has_power", "second", "word"), [(True, 3, "OSError"), (True, 63, "in"), (False, 3, "in")])
def test_a_killed_server_s_port_is_in_use_for_a_minute(pair: Pair, has_power: bool, second: int, word: str) -> None:
    pair.start("client", "at(0.5); end = dial(); end.recv(1)")
    pair.run(1)
    pair.machines["server"].kill() if has_power else pair.cut_power()
    pair.relay.collect(pair.machines["server"])
    pair.run(second)
    pair.start("server", "attempt('in', lambda: socket.socket().bind(SERVER))")
    pair.run(second + 1)
    assert json.loads((pair.folder / "server").read_text())[0] == word


def test_the_relay_records_held_bytes(pair: Pair) -> None:
    pair.start("client", "at(0.5); end = dial(); echo(end); at(1.5); end.sendall(b'abc'); end.recv(3); at(9)")
    pair.run(1)
    pair.disturb("links.hold")
    pair.run(2)
    pair.relay.restore("client", "server", 0)
    pair.run(3)
    assert [(each.src, each.data, each.is_late, each.arrived // SECOND) for each in pair.relay.transfers] == [
        ("client", b"x", False, 0),
        ("server", b"x", False, 0),
        ("client", b"abc", True, 2),
        ("server", b"abc", False, 2),
    ]


DATAGRAM = "socket.socket(type=socket.SOCK_DGRAM).sendto"


@needs_namespaces
def test_the_relay_keeps_the_data_that_never_arrives(pair: Pair) -> None:
    pair.start("client", f"at(0.5); end = dial(); at(1.5); end.sendall(b'held'); {DATAGRAM}(b'lost', SERVER); at(9)")
    pair.run(1)
    pair.relay.cut("client", "server", 0)
    pair.run(2)
    assert sorted(each.data for each in pair.relay.undelivered) == [b"held", b"lost"]
    assert not pair.relay.transfers


def test_data_for_a_killed_server_does_not_count_as_arrived(pair: Pair) -> None:
    pair.start("client", "at(0.5); end = dial(); at(1.5); end.sendall(b'too late'); at(9)")
    pair.run(1)
    pair.machines["server"].kill()
    pair.relay.collect(pair.machines["server"])
    pair.run(2)
    assert [each.data for each in pair.relay.undelivered] == [b"too late"]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.skipif(not shutil.which("tshark"), reason="needs tshark")
def test_tshark_reads_large_writes_datagrams_and_refusals(tmp_path: Path) -> None:
    with closing(Simulation(tmp_path, seed=1)) as simulation:
        capture = PacketCapture(tmp_path / "network.pcap", simulation.timers)
        pair = Pair(simulation, tmp_path, capture)
        refused = f"{DATAGRAM}(b'no', (SERVER[0], 1)); attempt('in', lambda: socket.socket().connect((SERVER[0], 1)))"
        pair.start(
            "client", f"at(0.5); end = dial(); end.sendall(bytes(99999)); {DATAGRAM}(b'hi', SERVER); {refused}; at(9)"
        )
        with closing(pair.relay), closing(capture):
            pair.run(2)

    def field(name: str, condition: str) -> list[str]:
        tshark = ["tshark", "-n", "-r", str(tmp_path / "network.pcap"), "-Y", condition, "-T", "fields", "-e", name]
        return subprocess.run(tshark, capture_output=True, text=True, check=True).stdout.split()

    assert sum(map(int, field("tcp.len", "tcp.dstport == 7000"))) == 99_999
    assert field("udp.payload", "ip.src == 198.18.0.2 && udp.dstport == 7000") == [b"hi".hex()]
    assert field("icmp.code", "icmp && udp.dstport == 1") == ["3"]
    assert field("tcp.srcport", "tcp.flags.reset == 1") == ["1"]


def test_a_handshake_under_a_partition_times_out_as_on_linux(pair: Pair) -> None:
    pair.relay.cut("server", "client", 0)
    pair.start("client", "at(1); attempt('in', dial)")
    assert pair.run(200) == [["TimeoutError", 128]]


def test_connections_abandoned_in_a_partition_leak_no_descriptors(pair: Pair) -> None:
    pair.relay.cut("client", "server", 0)
    program = """
for _ in range(50):
    end = socket.socket(); end.settimeout(0.01); attempt("in", lambda: end.connect(SERVER)); end.close()
"""
    pair.start("client", program)
    before = len([*Path("/proc/self/fd").iterdir()])
    assert [word for word, _ in pair.run(2)] == ["TimeoutError"] * 50
    assert len([*Path("/proc/self/fd").iterdir()]) <= before


def test_sockets_are_freed_when_both_ends_close(pair: Pair) -> None:
    pair.start("client", "at(0.5); kept = dial()\nfor _ in range(20): echo(dial())\nsay('done'); at(9)")
    assert [word for word, _ in pair.run(2)] == ["done"]
    assert pair.simulation.loop.count_ends() == 2


@pytest.mark.slow
def test_two_runs_at_a_time_do_not_disturb_each_other_and_are_freed(tmp_path: Path) -> None:
    def hashes(*folders: Path) -> list[tuple[int, str]]:
        with ExitStack() as stack:
            pairs = [Pair(stack.enter_context(closing(Simulation(folder, seed=1))), folder) for folder in folders]
            for made in pairs:
                made.start("client", "at(0.5); end = dial(); echo(end); at(1.5); echo(end)")
                made.run(1)
                relays.add(made.relay)
            for made in pairs:
                made.run(2)
            return [made.relay.arrivals for made in pairs]

    relays: WeakSet[Relay] = WeakSet()
    alone, *together = (Path(tempfile.mkdtemp(dir=tmp_path)) for _ in range(3))
    assert hashes(*together) == 2 * hashes(alone)
    gc.collect()
    assert not relays


def test_an_error_of_a_timer_reaches_the_caller(pair: Pair) -> None:
    pair.simulation.timers.call(SECOND, partial(os.close, -1))
    with pytest.raises(OSError, match="Bad file descriptor"):
        pair.run(2)
    assert pair.simulation.now == SECOND


def test_a_paused_server_accepts_connections_and_responds_later(pair: Pair) -> None:
    pair.start("client", "at(1.5); end = dial(); say('in'); echo(end); say('echoed')")
    pair.run(1)
    pair.machines["server"].pause()
    pair.run(3)
    pair.machines["server"].resume()
    assert pair.run(4) == [["in", 1.5], ["echoed", 3]]


def test_a_hold_lets_the_handshake_pass_and_releases_the_data_at_its_pace(pair: Pair) -> None:
    pair.disturb("links.hold", bandwidth=10_000)
    program = """
at(1); end, left = dial(), 5000; say("in"); end.sendall(bytes(left))
while left: left -= len(end.recv(left))
say("echoed")
"""
    pair.start("client", program)
    pair.run(2)
    pair.relay.restore("client", "server", 0)
    assert pair.run(4) == [["in", 1], ["echoed", 2.5]]


def test_a_delay_makes_each_packet_late(pair: Pair) -> None:
    pair.disturb("packets.delay", delay=100 * MILLISECOND)
    pair.start("client", "at(1); end = dial(); say('in'); echo(end); say('echoed')")
    assert pair.run(2) == [["in", 1.1], ["echoed", 1.2]]


def test_a_packet_may_reset_its_connection(pair: Pair) -> None:
    pair.start("client", "at(0.5); end = dial(); at(1.5); attempt('echoed', lambda: echo(end))")
    pair.run(1)
    pair.disturb("packets.reset", rate=1.0)
    assert pair.run(2) == [["ConnectionResetError", 1.5]]


@pytest.mark.parametrize("fault", ["partition", "packets.loss"])
@needs_namespaces
def test_a_datagram_is_lost_permanently(pair: Pair, fault: Family) -> None:
    program = """
end = socket.socket(type=socket.SOCK_DGRAM)
end.settimeout(1)
for second in (1, 3):
    at(second); end.sendto(b"x", SERVER); attempt("echoed", lambda: end.recv(1))
"""
    pair.start("client", program)
    if fault == "partition":
        pair.relay.cut("client", "server", 0)
    else:
        pair.disturb(fault, rate=1.0)
    pair.run(1.1)
    pair.relay.restore("client", "server", 0)
    assert pair.run(5) == [["TimeoutError", 2], ["echoed", 3]]


@pytest.mark.slow
def test_a_stream_larger_than_the_window_arrives_whole_and_in_order_despite_losses(pair: Pair) -> None:
    program = """
at(1); end, data, got = dial(), bytes(range(251)) * 40_000, bytearray()
_thread.start_new_thread(end.sendall, (data,))
while len(got) < len(data): got += end.recv(1 << 20)
say(got == data)
"""
    pair.disturb("packets.loss", rate=0.1)
    pair.start("client", program)
    assert [word for word, _ in pair.run(60)] == ["True"]
