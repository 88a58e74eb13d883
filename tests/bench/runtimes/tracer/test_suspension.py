"""A mistake in a stall would look like a bug of the server. So correct programs of others must pass under many."""

import json
import re
import subprocess
from collections import Counter
from contextlib import closing
from pathlib import Path
from random import Random
from typing import NamedTuple

import pytest
from traced import PROGRAMS, Host, cpython_test_runner, needs_tracer, require

from splitbrain.nemesis.cluster.suspension_points import SuspensionDecision, SuspensionPoint
from splitbrain.support.units import MILLISECOND
lazy from splitbrain.bench.runtimes.tracer.suspension.code import Code  # Its libraries are installed only on Linux.

pytestmark = [needs_tracer, pytest.mark.slow]
names = pytest.importorskip("splitbrain.bench.runtimes.tracer.suspension.names")


class Stalled(NamedTuple):
    output: str
    code: int | None
    stalls: list[str]
    calls: bytes
    was_forced: bool


def run_with_suspensions(
    folder: Path, *command: str, chance: float | None = 0.5, longest: int = 3 * MILLISECOND
) -> Stalled:
    """Run a program to its end. With the chance None, it gets no breakpoints."""
    random, stalls, tries = Random(1), list[str](), Counter[SuspensionPoint]()

    def decide(server: str, point: SuspensionPoint, time: int) -> SuspensionDecision:
        if random.random() >= (chance or 0):
            return SuspensionDecision(rests_until=time + random.randint(1, 10 * longest))
        stalls.append(point.site)
        tries[point] = tries[point] + 1 if point.symbol else 2  # System calls have few points.
        rest = random.randint(1, longest * 10 ** min(tries[point], 9))
        return SuspensionDecision(random.randint(1, longest), time + rest, len(stalls))

    (folder / "log").unlink(missing_ok=True)
    with closing(Host(folder)) as host:
        if chance is not None:
            host.simulation.report_stall_points(decide)
        output = host.run(*command, seconds=3600)
    assert not [each for each in host.simulation.warnings if re.search(r"refused|cannot be analyzed", each)]
    return Stalled(output, host.machine.exit_code, stalls, host.simulation.call_log(), host.simulation.forced)


def build_program(folder: Path, command: str, source: str | Path) -> str:
    require(command.split()[0])
    subprocess.run([*command.split(), "-o", folder / "program", source], check=True, cwd=folder)
    return str(folder / "program")


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "source"),
    [
        ("c++ -std=c++17 -pthread -O2 -s", "threads.cpp"),
        ("c++ -std=c++17 -pthread", "threads.cpp"),
        ("c++ -std=c++17 -pthread -O2 -static -s", "threads.cpp"),
        ("rustc -O", "threads.rs"),
        ("rustc", "threads.rs"),
    ],
)
def test_threads_match_linux_and_are_deterministic(command: str, source: str, tmp_path: Path) -> None:
    program = build_program(tmp_path, command, PROGRAMS / source)
    first = run_with_suspensions(tmp_path, program)
    assert (first.output, first.code, first.was_forced) == (subprocess.check_output(program, text=True), 0, False)
    assert len({site for site in first.stalls if site.startswith("stall: in ")}) > 15
    assert run_with_suspensions(tmp_path, program) == first
    assert run_with_suspensions(tmp_path, program, chance=0) == run_with_suspensions(tmp_path, program, chance=None)


@pytest.mark.long
@pytest.mark.parametrize(
    "package",
    ["context", "sync", "net/http"],
)
def test_go_s_own_tests_pass(package: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Goroutines stand in `context` and `net/http` too, which have no stall points in a server."""
    monkeypatch.setattr(names, "GO_LIBRARY", re.compile(rf"(?!context|net/http)({names.GO_LIBRARY.pattern})|testing"))
    program = build_program(tmp_path, "go test -vet=off -c", package)
    sources = Path(subprocess.check_output(["go", "env", "GOROOT"], text=True).strip(), "src", package)
    tests = subprocess.check_output([program, "-test.list=^Test"], text=True).split()
    chosen = "|".join(each for each in tests if not UNSUITED.search(each))
    command = ("env", "-C", str(sources), program, "-test.short", "-test.v", f"-test.run=^({chosen})$")
    ended = run_with_suspensions(tmp_path, *command, longest=MILLISECOND // 10)
    assert (re.findall(r"--- FAIL: (\S+)", ended.output), ended.code) == ([], 0), ended.output[-2000:]
    assert ended.output.count("--- PASS") > 15
    assert len(ended.stalls) > 200


UNSUITED = re.compile(r"Alloc|Once(Func|Values?)$|DirJoin|CmdGo|OmitHTTP2")
"""Tests that count allocations, of which a stall has some, or need the real /etc/hosts, or run the compiler."""
REMOVES_PYCACHE = "test_threading.MiscTestCase.test_gh112826_missing__thread__is_main_interpreter"
"""This test of Python 3.12 also fails without suspensions: it must remove a `__pycache__`, which servers cannot see."""


@pytest.mark.long
def test_cpython_s_tests_of_threads_pass(tmp_path: Path) -> None:
    runner = cpython_test_runner()
    ended = run_with_suspensions(tmp_path, *runner, "test_threading", "test_queue", longest=MILLISECOND)
    result = json.loads(ended.output.splitlines()[-1])
    assert {name: trace for name, trace in result["failed"].items() if name != REMOVES_PYCACHE} == {}
    assert result["run"] > 200
    assert len(ended.stalls) > 200


def test_goroutines_are_suspended_in_a_program_without_time_sleep(tmp_path: Path) -> None:
    program = build_program(tmp_path, "go build", PROGRAMS / "goroutines.go")
    assert b"\0time.Sleep\0" not in Path(program).read_bytes()
    first = run_with_suspensions(tmp_path, program)
    assert (first.output, first.code, first.was_forced) == ("60 60 30\n", 0, False)
    assert any("main.main" in site and "atomic" in site for site in first.stalls)
    assert run_with_suspensions(tmp_path, program) == first


def test_a_busy_select_yields_deterministically(tmp_path: Path) -> None:
    program = build_program(tmp_path, "go build", PROGRAMS / "select.go")
    first = run_with_suspensions(tmp_path, program, chance=None)
    assert first.output.startswith("done after")
    assert not first.was_forced
    assert run_with_suspensions(tmp_path, program, chance=None) == first


@pytest.mark.long
def test_a_goroutine_is_not_suspended_while_it_holds_a_runtime_lock(tmp_path: Path) -> None:
    result = run_with_suspensions(tmp_path, build_program(tmp_path, "go build", PROGRAMS / "runtime_lock.go"))
    assert (result.output, result.code) == ("".join(f"round {number}\n" for number in range(20)), 0)
    assert any("main.main" in site for site in result.stalls)


def test_a_go_program_without_a_known_lock_count_gets_no_breakpoints(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(names, "GO_UNPIN", ())
    monkeypatch.setattr(names, "GO_PRINT_LOCK", ())
    program = build_program(tmp_path, "go build", PROGRAMS / "runtime_lock.go")
    points = []

    def decide(server: str, point: SuspensionPoint, time: int) -> SuspensionDecision:
        points.append(point)
        return SuspensionDecision(MILLISECOND, time + 10 * MILLISECOND, len(points))

    with closing(Host(tmp_path)) as host:
        host.simulation.report_stall_points(decide)
        host.run(program, seconds=60)
    assert host.machine.exit_code == 0
    assert {point.symbol for point in points} == {""}  # only system calls


@pytest.mark.long
def test_each_point_is_an_instruction_for_objdump(tmp_path: Path) -> None:
    require("objdump")
    program = build_program(tmp_path, "c++ -std=c++17 -pthread -O2 -static -s", PROGRAMS / "threads.cpp")
    listing = subprocess.check_output(["objdump", "-d", "--no-show-raw-insn", program], text=True)
    instructions = {int(each, 16) for each in re.findall(r"^ +(\w+):\t", listing, re.MULTILINE)}
    points = {each.address for each in Code(Path(program)).points}
    assert len(points) > 500
    assert points <= instructions
