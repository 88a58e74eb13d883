"""Traced programs that have an address: their sockets behave as Linux's own, which each case is also run on."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryDirectory

import pytest
from traced import ADDRESS, PROGRAMS, Host, needs_namespaces, needs_tracer

from splitbrain.bench.runtimes.tracer.limits import limits_in
from splitbrain.bench.runtimes.tracer.machine import Machine
from splitbrain.bench.runtimes.tracer.self_test import best_isolation

pytestmark = needs_tracer

LOOPBACK, OTHER = "127.0.0.1", "198.19.7.2"
PYTHON = (sys.executable, "-IS", "-u")
CASES = (
    *("addresses", "options", "wrong_options", "states", "large", "many", "datagrams", "datagrams_to_any_address"),
    *("refused", "connected_after_refusal", "connected_without_blocking", "fast_open"),
    *("sent_with_address", "sent_without_connection", "wait_for_all", "wait_for_all_until_timeout", "low_water"),
    *("half_closed", "closed_unread", "closed_with_reset", "written_after_reset", "written_after_close"),
    *("reading_shut_down", "listener_shut_down", "port_of_closed_connection", "shared_port", "listeners_at_one_port"),
    *("wrong_end_of_pipe", "named_pipe", "ipv6_connections", "ipv6_datagrams", "tables"),
)


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with closing(Host(tmp_path)) as made:
        yield made


def run_on_other(host: Host, program: str, log: Path) -> str:
    other = Machine(host.simulation, "b", address=OTHER)
    other.start([(*PYTHON, "-c", program)], ".", log)
    other.wake()
    host.run()
    return log.read_text()


@pytest.mark.slow_except(f"addresses-{LOOPBACK}")
@pytest.mark.parametrize(
    ("case", "address"),
    [
        ("addresses", LOOPBACK),
        pytest.param("datagrams", LOOPBACK, marks=needs_namespaces),
        *(pytest.param(case, ADDRESS, marks=[needs_namespaces] if "datagrams" in case else []) for case in CASES),
    ],
)
def test_sockets_behave_as_on_linux(case: str, address: str, host: Host) -> None:
    program = (*PYTHON, str(PROGRAMS / "sockets.py"), case)
    on_linux = subprocess.run([*program, LOOPBACK], capture_output=True, text=True, check=True).stdout
    assert host.run(*program, address) == on_linux
    assert (host.machine.exit_code, host.simulation.remarks) == (0, [])


def test_the_names_of_the_run_resolve_and_no_others(host: Host) -> None:
    host.simulation.tracer.set_host_names({"a": ADDRESS, "b": "198.19.7.2"})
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
    assert run_on_other(host, client, tmp_path / "log") == "b'A'\nb'B'\nclosed\n"


def test_an_adapter_wakes_its_server_through_shared_memory(host: Host, tmp_path: Path) -> None:
    prelude = """
import _multiprocessing, socket, time
semaphore = lambda: _multiprocessing.SemLock(1, 0, 1, "/ready", False)
"""
    server = 'door = socket.create_server("\\0admin", family=socket.AF_UNIX); print(semaphore().acquire())'
    adapter = """
end = socket.socket(socket.AF_UNIX); end.connect("\\0admin"); time.sleep(1)
_multiprocessing.SemLock._rebuild(0, 1, 1, "/ready").release()
"""
    assert host.run(*PYTHON, "-c", prelude + server) == ""
    worker = Machine(host.simulation, "adapter", address=ADDRESS)
    worker.start([(*PYTHON, "-c", prelude + adapter)], ".", tmp_path / "log")
    worker.wake()
    assert host.run() == "True\n"


def test_each_machine_has_its_own_interface_ports_and_abstract_sockets(host: Host, tmp_path: Path) -> None:
    program = """
import fcntl, signal, socket
answers = [fcntl.ioctl(socket.socket(), 0x8915, name + bytes(40)) for name in (b"lo", b"eth0")]  # SIOCGIFADDR
print(*(socket.inet_ntoa(answer[20:24]) for answer in answers))
udp, far = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
local = socket.socket(socket.AF_UNIX)
udp.bind(("127.0.0.1", 8125)); local.bind("\\0admin"); far.connect(("192.0.2.1", 9))
print(far.getsockname()[0])
signal.pause()
"""
    assert host.run(*PYTHON, "-c", program) == f"{LOOPBACK} {ADDRESS}\n{ADDRESS}\n"
    assert run_on_other(host, program, tmp_path / "other") == f"{LOOPBACK} {OTHER}\n{OTHER}\n"


def test_each_server_has_its_own_temporary_folders_and_a_restart_empties_two(host: Host, tmp_path: Path) -> None:
    paths = [f"{folder}/splitbrain-own.lock" for folder in ("/tmp", "/var/tmp", "/run", "/dev/shm")]
    program = f"import os\nfor path in {paths}: print(int(os.path.exists(path)), end=''); open(path, 'w')"
    assert host.run(*PYTHON, "-c", program) == run_on_other(host, program, tmp_path / "other") == "0000"
    assert not any(Path(path).exists() for path in paths)
    host.machine.kill()
    assert host.run(*PYTHON, "-c", program).endswith("1111")
    host.machine.kill()
    host.relay.cut_power("a")
    assert host.run(*PYTHON, "-c", program).endswith("1100")


@pytest.mark.parametrize("place", ["/tmp", "/dev/shm"])
def test_user_folders_in_temporary_directories_survive_a_restart(place: str, host: Host) -> None:
    with TemporaryDirectory(dir=place) as folder:
        Path(folder, "data").write_text("kept")
        assert host.run("cat", f"{folder}/data") == "kept"
        host.machine.kill()
        host.relay.cut_power("a")
        assert Path(folder, "data").read_text() == "kept"


@pytest.mark.parametrize(("size", "is_copy"), [(10, True), (100_000, best_isolation() == "translation")])
def test_the_user_s_files_in_tmp_stay_visible(size: int, is_copy: bool, host: Host) -> None:
    with NamedTemporaryFile(dir="/tmp") as file:
        Path(file.name).write_bytes(bytes(size))
        assert host.run("sh", "-c", f"wc -c < {file.name}; : > {file.name}") == f"{size}\n"
        assert Path(file.name).stat().st_size == size * is_copy


@pytest.mark.parametrize(
    ("program", "limit"),
    [
        ("print('verify failed: certificate has expired')", "date, 2030-01-01 (change it with --date"),
        ("socket.gethostbyname('absent.invalid')", "looked up a host name"),
        pytest.param(
            "socket.socket(type=socket.SOCK_DGRAM).sendto(b'', ('239.1.1.1', 9))", "multicast", marks=needs_namespaces
        ),
    ],
)
def test_simulator_limitations_are_reported(program: str, limit: str, host: Host, tmp_path: Path) -> None:
    host.run(*PYTHON, "-c", f"import socket; {program}")
    [sentence] = host.simulation.remarks + limits_in(tmp_path / "log", "2030-01-01")
    assert limit in sentence


@pytest.mark.slow
@pytest.mark.parametrize(
    ("family", "bound", "called"), [(2, "", ADDRESS), (10, "::", "::1"), (10, "", "::ffff:7f00:1")]
)
@needs_namespaces
def test_sockets_that_share_a_port_get_the_same_datagrams_in_each_run(
    family: int, bound: str, called: str, tmp_path: Path
) -> None:
    program = f"""
import select, socket
workers = [socket.socket({family}, socket.SOCK_DGRAM) for _ in range(4)]
for each in workers: each.setsockopt(1, socket.SO_REUSEPORT, 1); each.bind(({bound!r}, 53))
for number in range(60):
    if number == 30: workers.pop().close()
    socket.socket({family}, socket.SOCK_DGRAM).sendto(b"?", ({called!r}, 53))
    [ready] = select.select(workers, [], [])[0]; ready.recv(1); print(workers.index(ready), end="")
"""
    for _ in range(2):
        with closing(Host(tmp_path)) as host:
            both = host.run(*PYTHON, "-c", program)
    assert both[:60] == both[60:]
    assert {*both} == {*"0123"}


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
    assert (host.machine.exit_code, host.machine.listening_endpoints()) == (None, ["0.0.0.0:80"])
    host.machine.terminate()
    assert host.run() == "hello\n"
    assert (host.machine.exit_code, host.machine.listening_endpoints()) == (7, [])
