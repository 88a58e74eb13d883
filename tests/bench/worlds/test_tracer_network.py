"""Traced programs that have an address: their sockets behave as Linux's own, which each case is also run on."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from traced import PROGRAMS, needs_tracer

from splitbrain.bench.worlds.tracer.machine import Machine
from splitbrain.bench.worlds.tracer.relay import Relay
from splitbrain.bench.worlds.tracer.simulation import Simulation
from splitbrain.bench.worlds.tracer.tracer import Slice
from splitbrain.support.units import SECOND

pytestmark = needs_tracer

ADDRESS, LOOPBACK = "198.19.7.1", "127.0.0.1"
PYTHON = (sys.executable, "-IS", "-u")
CASES = (
    *("addresses", "options", "wrong_options", "states", "large", "many", "datagrams", "datagrams_to_any_address"),
    *("refused", "connected_after_refusal", "connected_without_blocking", "fast_open"),
    *("sent_with_address", "sent_without_connection", "wait_for_all", "wait_for_all_until_timeout", "low_water"),
    *("half_closed", "closed_unread", "closed_with_reset", "written_after_reset", "written_after_close"),
    *("reading_shut_down", "listener_shut_down", "port_of_closed_connection", "shared_port", "listeners_at_one_port"),
    *("wrong_end_of_pipe", "named_pipe"),
)


class Host:
    """One machine on the bench's network."""

    def __init__(self, folder: Path) -> None:
        self.simulation = Simulation(folder, seed=1)
        self.machine = Machine(self.simulation, "a", self._ran, ADDRESS)
        self._relay = Relay(self.simulation, {"a": ADDRESS}, lambda _: self.machine.wake())
        self._log = folder / "log"

    def run(self, *command: str, seconds: int = 10) -> str:
        """Start the program, if there is one, and let time pass. Returns all output so far."""
        if command:
            self.machine.start([command], ".", self._log, {"GREETING": "hello"})
            self.machine.wake()
        end = self.simulation.now + seconds * SECOND
        while self.simulation.step(end):
            pass
        return self._log.read_text()

    def close(self) -> None:
        self._relay.close()
        self.simulation.close()

    def _ran(self, done: Slice, lasts: int) -> None:
        self._relay.collect(self.simulation.now + lasts, self.machine.wake)


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with closing(Host(tmp_path)) as made:
        yield made


@pytest.mark.parametrize(
    ("case", "address"),
    [("addresses", LOOPBACK), ("datagrams", LOOPBACK), *((case, ADDRESS) for case in CASES)],
)
def test_sockets_behave_as_on_linux(case: str, address: str, host: Host) -> None:
    program = (*PYTHON, str(PROGRAMS / "sockets.py"), case)
    on_linux = subprocess.run([*program, LOOPBACK], capture_output=True, text=True, check=True).stdout
    assert host.run(*program, address) == on_linux
    assert (host.machine.code, host.simulation.remarks) == (0, [])


def test_the_names_of_the_run_resolve_and_no_others(host: Host) -> None:
    host.simulation.tracer.name_hosts({"a": ADDRESS, "b": "198.19.7.2"})
    program = """
import socket
print(socket.gethostname(), socket.gethostbyname("b"), {each[4][0] for each in socket.getaddrinfo("localhost", 1)})
try: socket.gethostbyname("absent.invalid")
except socket.gaierror: print("unknown")
"""
    assert host.run(*PYTHON, "-c", program, seconds=1) == "a 198.19.7.2 {'127.0.0.1'}\nunknown\n"


def test_machines_wake_each_other_through_a_local_socket(host: Host, tmp_path: Path) -> None:
    server = """
import socket
end, _ = socket.create_server("admin", family=socket.AF_UNIX).accept()
while question := end.recv(9): end.send(question.upper())
print("closed")
"""
    client = """
import socket, time
end = socket.socket(socket.AF_UNIX); end.connect("admin")
for question in (b"a", b"b"): time.sleep(1); end.send(question); print(end.recv(9))
"""
    host.run(*PYTHON, "-c", server)
    other = Machine(host.simulation, "b", lambda *_: None, "198.19.7.2")
    other.start([(*PYTHON, "-c", client)], ".", tmp_path / "log")
    other.wake()
    assert host.run() == "b'A'\nb'B'\nclosed\n"


def test_the_machine_has_no_ipv6(host: Host) -> None:
    said = host.run(*PYTHON, "-c", "import socket; socket.socket(socket.AF_INET6)")
    assert said.endswith("Address family not supported by protocol\n")
    assert host.run("sh", "-c", "cat /proc/net/if_inet6 2> /dev/null") == said


def test_a_server_in_the_background_is_up_until_it_is_terminated(host: Host) -> None:
    program = """
import os, signal, socket
if os.fork(): os._exit(0)
listener = socket.create_server(("", 80))
socket.create_server(("127.0.0.1", 81)).close()
signal.signal(signal.SIGTERM, lambda *_: print(os.environ["GREETING"]) or os._exit(7))
signal.pause()
"""
    host.run(*PYTHON, "-c", program)
    assert (host.machine.code, host.machine.listens_at()) == (None, ["0.0.0.0:80"])
    host.machine.terminate()
    assert host.run() == "hello\n"
    assert (host.machine.code, host.machine.listens_at()) == (7, [])
