"""The simulated kernel behaves as this machine does, or refuses; the manual says which of the two."""

import json
import re
import subprocess
import sys
import uuid
from collections import Counter
from importlib.util import find_spec
from pathlib import Path

import called_service
import kernel_conformance
import pytest
from asked_service import simulated

from splitbrain import ContractError

MANUAL = (Path(__file__).parents[3] / "docs/how-to/own-service.md").read_text()
SIMULATED = {
    "clocks and dates, from 2026 on": "datetime.datetime.now(datetime.UTC).year == 2026",
    "`time.sleep`, which blocks its thread": "round(-time.monotonic() + (time.sleep(3) or time.monotonic())) == 3",
    "`random`, `uuid`, `secrets`, `os.urandom`": "uuid.uuid4() != uuid.uuid4()",
    "server host names": 'socket.gethostbyname("s2") == "10.0.0.2"',
    "TCP with streams, protocols, `sock_*` and `add_reader`": 'await asyncio.open_connection("s2", port)',
    "blocking sockets, `select`, `poll`, `epoll`, `selectors`": (
        'select.select([], [socket.create_connection(("s2", port))], [])[1]'
    ),
    "UDP": 'socket.socket(type=socket.SOCK_DGRAM).sendto(b"hi", ("s2", port)) == 2',
    "unix sockets, socket pairs, pipes": 'await asyncio.start_unix_server(print, directory + "/socket")',
    "`os` and `fcntl` on sockets and pipes": "stat.S_ISFIFO(os.fstat(os.dup(os.pipe()[0])).st_mode)",
    "threads, locks, queues, executors": "not await asyncio.to_thread(threading.Event().wait, 5)",
    "signals that a server sends to itself": (
        "(signal.signal(signal.SIGTERM, print), signal.raise_signal(signal.SIGTERM))"
    ),
    "files in `directory`, with timestamps": "time.gmtime(os.stat(directory).st_mtime)[:3] == (2026, 1, 1)",
    "`tempfile`": "os.listdir(tempfile.gettempdir()) == []",
    "SQLite": 'sqlite3.connect(directory + "/db").execute("select date()").fetchone() == ("2026-01-01",)',
    "host name, environment, working directory": 'platform.node() == "s1"',
}
REFUSED = {
    "other processes": 'subprocess.run(["true"])',
    "hosts outside the cluster": 'socket.gethostbyname("db.example")',
    "writing outside `directory` and the temporary directory": 'open("state.json", "w")',
    "raw sockets": "socket.socket(type=socket.SOCK_RAW)",
    "TLS on blocking sockets": "ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).wrap_socket(socket.socket())",
    "terminals and other real files in a selector": "select.select([0], [], [], 0)",
    "`epoll` with `EPOLLET` or `EPOLLONESHOT`, as in Trio": "select.epoll().register(socket.socket(), select.EPOLLET)",
    "`os.eventfd`, `os.dup2`": "os.eventfd(0)",
    "`os.timerfd_create`": "os.timerfd_create(time.CLOCK_MONOTONIC)",
    "signals from timers": "signal.alarm(0)",
}
"""An expression for each feature in the manual's table of calls."""

KNOWN = {
    "ssl_(match_failed|verified|verify_failed)": "simulated TLS checks no certificates",
    "sendfile_.*close_peer_in_the_middle": "the window of a connection does not follow SO_SNDBUF",
}
"""The tests of asyncio that fail in the simulator, each with the reason."""

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="the simulated kernel follows Linux")


def compare_with_kernel(*suites: str) -> list[list[str]]:
    done = subprocess.run([sys.executable, kernel_conformance.__file__, *suites], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def test_each_feature_in_the_manual_has_an_expression() -> None:
    table = MANUAL.partition("| subject | simulated | refused |\n|---|---|---|\n")[2].partition("\n\n")[0]
    rows = [line.split("|")[2:4] for line in table.splitlines()]
    for column, features in zip(zip(*rows, strict=True), (SIMULATED, REFUSED), strict=True):
        assert {name.strip() for cell in column for name in cell.split(";")} - {""} == features.keys()


@pytest.mark.parametrize("feature", SIMULATED)
def test_simulated_features(feature: str) -> None:
    with simulated(called_service.system) as asked:
        assert asked.ask("evaluate", "s1", SIMULATED[feature]) is True


@pytest.mark.parametrize(("version", "time_ms"), [(6, "(id.time - 0x01B21DD213814000) / 10_000"), (7, "id.time")])
def test_ordered_uuids_follow_the_clock_of_each_run(version: int, time_ms: str) -> None:
    getattr(uuid, f"uuid{version}")()  # This must leave no state that the run sees.
    is_right = f"id.version == {version} and abs({time_ms} - 1000 * time.time()) < 1000"
    with simulated(called_service.system) as asked:
        assert asked.ask("evaluate", "s1", f"all({is_right} for id in [uuid.uuid{version}()])")
        assert asked.ask("evaluate", "s1", f"(ids := [uuid.uuid{version}() for _ in range(500)]) == sorted(set(ids))")


def test_readinto_reads_a_simulated_pipe() -> None:
    expression = "(os.write((ends := os.pipe())[1], b'abc'), os.readinto(ends[0], data := bytearray(2)), data)"
    with simulated(called_service.system) as asked:
        assert asked.ask("evaluate", "s1", f"{expression} == (3, 2, b'ab')")


@pytest.mark.parametrize("feature", REFUSED)
def test_refused_features(feature: str) -> None:
    with simulated(called_service.system) as asked, pytest.raises(ContractError, match="which is not simulated"):
        asked.ask("evaluate", "s1", REFUSED[feature])


@on_linux
@pytest.mark.slow
@pytest.mark.sample
def test_tiny_programs_behave_as_on_this_machine() -> None:
    others = [case for case in compare_with_kernel("programs") if case[1] != "passed"]
    assert [case[:2] for case in others] == [["other_process", "refused"]], others


@on_linux
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_tests_of_asyncio_pass_in_a_node() -> None:
    if find_spec("test") is None or find_spec("test.test_asyncio") is None:
        pytest.skip("this Python comes without its tests")
    cases = compare_with_kernel(*kernel_conformance.SUITES)
    counts = Counter(outcome for _, outcome, _ in cases)
    print(dict(counts))  # noqa: T201
    assert [case for case in cases if case[1] == "hangs"] == []
    assert [case for case in cases if case[1] == "failed" and not re.search("|".join(KNOWN), case[0])] == []
    assert counts["passed"] >= 0.82 * len(cases) > 500
    assert counts["failed"] <= 0.03 * len(cases)
