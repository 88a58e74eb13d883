"""Programs that are not ours as a system under test, with an adapter as it was written for an earlier release."""

import json
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import pytest
from msgspec.structs import replace as changed

from splitbrain import (
    Adapter,
    ContractError,
    Fault,
    Invocation,
    Program,
    Site,
    System,
    Test,
    Trigger,
    UsageError,
    Value,
    run,
)
from splitbrain.bench.runtimes.actions import Inject, Injected, Undo
from splitbrain.bench.runtimes.adapters.local_backend import LocalBackend
from splitbrain.bench.runtimes.adapters.runtime import AdapterRuntime
from splitbrain.bench.runtimes.kind import RuntimeConfig
from splitbrain.bench.runtimes.processes.workspace import clean, marked_pids
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.support.linux import pidfd_open, pidfd_send_signal
from splitbrain.systems import temporary
from splitbrain.systems.database import Refused, Unknown

pytestmark = pytest.mark.real_time

SERVER = Path(__file__).resolve().parents[3] / "helpers" / "single_server"
SECOND = 1_000_000_000
SYSTEM = "registers:system"
TEST = Test(
    system=SYSTEM,
    workload="register",
    seed=1,
    mode="real",
    network="loopback",
    servers=1,
    faults="none",
    operations=60,
    rate=1000,
)


@pytest.fixture(autouse=True)
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.syspath_prepend(SERVER)
    monkeypatch.setenv("PYTHONPATH", str(SERVER), prepend=os.pathsep)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return temporary.root()


def example() -> System:
    from registers import system

    return system


@pytest.fixture
def threaded_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clients are threads, so that they see what a test has patched."""
    monkeypatch.setattr(Adapter, "shares_memory", True)


def runtime_of(test: Test, system: System, say: Callable[[str], None] = lambda _: None) -> AdapterRuntime:
    return AdapterRuntime(RuntimeConfig(test, system, system.deploy(test.servers, None), on_progress=say), LocalBackend)


def new_runtime(database: Adapter, **other: object) -> AdapterRuntime:
    system = replace(example(), database=database)
    test = changed(TEST, **other)
    return runtime_of(test, system)


@contextmanager
def registered_system(name: str, system: System) -> Iterator[str]:
    """A module with that system, and how it is named."""
    module = ModuleType(name)
    vars(module)["system"] = system
    sys.modules[name] = module
    try:
        yield f"{name}:system"
    finally:
        del sys.modules[name]


def with_schedule(schedule: Sequence[Fault]) -> Test:
    return changed(TEST, faults="by.json", schedule=tuple(schedule), time=2 * SECOND, operations=400, rate=200)


@pytest.mark.slow
def test_a_server_is_killed_and_paused_and_serves_again(root: Path) -> None:
    short = 200_000_000
    back = Trigger(moment="stop", follows=0, wait=short)
    result = run(
        with_schedule(
            [
                Fault(unit=0, family="kill", at=short, lasts=short, on="one"),
                Fault(unit=1, family="pause", at=back, lasts=short, on="one"),
            ]
        )
    )
    effects, operations = result.record.effects, result.history.operations
    # On a busy machine hardly anything may succeed in between, which makes the run vacuous.
    assert result.record.grade in ("valid", "vacuous"), result.record.sentence
    assert [(effect.family, effect.count) for effect in effects] == [("kill", 1), ("pause", 1)]
    assert any(operation.outcome == "fail" for operation in operations)
    resumed = max(effect.stopped or 0 for effect in effects)
    assert any(operation.outcome == "ok" and operation.invoked > resumed for operation in operations)
    assert list(root.iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize(("by_hand", "hit"), [(False, ["n1", "n1", "", ""]), (True, ["n1", "n1", "n1", "n2"])])
@pytest.mark.usefixtures("threaded_clients")
def test_a_starting_server_counts_as_down_unless_the_schedule_is_explicit(
    by_hand: bool, hit: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may be killed once more while it starts, so that it does start in the end."""
    plan = [Fault(unit=unit, family="kill", at=0, lasts=1, on=on) for unit, on in enumerate(("n1", "n1", "n1", "n2"))]
    test = changed(TEST, servers=2, schedule=tuple(plan) if by_hand else ())
    with runtime_of(test, example()) as opened:
        monkeypatch.setattr(Adapter, "ready", lambda self, site: False)
        for fault in plan:
            opened.perform(Inject(fault))
            opened.perform(Undo(fault.unit))
        reports = opened.advance(0)
    assert ["".join(report.unit.nodes) for report in reports if isinstance(report, Injected)] == hit


@pytest.mark.slow
def test_a_kill_is_over_when_the_server_serves() -> None:
    with runtime_of(TEST, example()) as opened:
        opened.perform(Inject(Fault(unit=0, family="kill", at=0, lasts=1, on="n1")))
        opened.perform(Undo(0))
        [kill] = opened.effects
        started = kill.stopped
        assert started is not None
        while kill.stopped == started:
            opened.advance(opened.now + SECOND // 10)
        assert (kill.stopped or 0) > started


@pytest.mark.skipif(shutil.which("cc") is None and shutil.which("gcc") is None, reason="there is no C compiler")
@pytest.mark.slow
@pytest.mark.long
def test_clock_and_file_faults_affect_a_program() -> None:
    result = run(
        changed(
            with_schedule(
                [
                    Fault(unit=0, family="clock.jump", at=100_000_000, lasts=SECOND, on="one", delay=SECOND),
                    Fault(unit=1, family="files.full", at=200_000_000, lasts=SECOND, on="one", rate=1.0),
                ]
            ),
            beyond_tolerance=True,
        )
    )
    assert result.record.grade == "valid", result.record.sentence
    assert all(effect.count for effect in result.record.effects)
    assert any(operation.outcome != "ok" for operation in result.history.operations)


@pytest.mark.slow
@pytest.mark.parametrize("excused", [False, True])
@pytest.mark.usefixtures("threaded_clients")
def test_a_server_that_ends_by_itself_is_a_crash_or_a_note(monkeypatch: pytest.MonkeyPatch, excused: bool) -> None:
    import registers

    class Mortal(registers.Client):
        def invoke(self, op: Invocation) -> Value:
            if op.operation == 20:
                server = pidfd_open(next(marked_pids(str(temporary.root()))))
                pidfd_send_signal(server, signal.SIGKILL)
                select.select([server], [], [])  # On a busy machine, the run could reach the heal before it has ended.
                os.close(server)
            return super().invoke(op)

    monkeypatch.setattr(registers, "Client", Mortal)
    monkeypatch.setattr(FaultInjector, "exit_ignore_reason", lambda self, name: "files.full" if excused else "")
    result = run(TEST)
    assert result.record.grade == ("valid" if excused else "crashed"), result.record.sentence
    (crash,) = result.record.crashes
    assert (crash.node, crash.origin.error) == ("n1", "SIGKILL")
    assert any(crash.sentence in warning for warning in result.record.warnings) == excused
    assert (result.record.healed_at is not None) == excused  # A crash that counts ends the run.


@pytest.mark.slow
@pytest.mark.parametrize("problem", [Unknown("half a greeting"), Refused("not now"), OSError("gone")])
@pytest.mark.usefixtures("threaded_clients")
def test_a_client_without_a_connection_has_sent_no_request(monkeypatch: pytest.MonkeyPatch, problem: Exception) -> None:
    import registers

    class Shy(registers.Client):
        count = 0

        def __init__(self, site: Site) -> None:
            Shy.count += 1
            if Shy.count % 2:
                raise problem
            super().__init__(site)

    monkeypatch.setattr(registers, "Client", Shy)
    result = run(changed(TEST, operations=20))
    assert result.record.grade == "valid", result.record.sentence
    assert {operation.outcome for operation in result.history.operations} == {"ok", "fail"}


@pytest.mark.slow
def test_child_processes_of_a_server_do_not_outlive_the_run() -> None:
    class Forks(type(example().database)):  # type: ignore[misc]
        def commands(self, site: Site) -> Sequence[Sequence[str]]:
            return [["sh", "-c", "setsid sleep 1000 & exec sleep 1000"], *super().commands(site)]

    with new_runtime(Forks()) as opened:
        assert len(list(marked_pids(str(temporary.root())))) >= 3
        del opened
    assert list(marked_pids(str(temporary.root()))) == []


@pytest.mark.slow
def test_a_server_that_does_not_start_is_an_error_that_shows_its_log() -> None:
    class Fails(type(example().database)):  # type: ignore[misc]
        def commands(self, site: Site) -> Sequence[Sequence[str]]:
            return [["sh", "-c", "echo no space left; exit 3"]]

    with pytest.raises(ContractError, match="n1 exited unexpectedly, with code 3: no space left"), new_runtime(Fails()):
        pass


@pytest.mark.slow
def test_readiness_timeout_reports_the_listening_address(tmp_path: Path) -> None:
    class Elsewhere(type(example().database)):  # type: ignore[misc]
        starts_within = 2.0

        def commands(self, site: Site) -> Sequence[Sequence[str]]:
            ((*command, _, port, file),) = super().commands(site)
            return [[*command, "127.0.0.1", port, file]]

    said: list[str] = []
    test = changed(TEST, servers=1)
    opened = runtime_of(test, replace(example(), database=Elsewhere()), said.append)
    with pytest.raises(ContractError) as error, opened:
        pass
    assert re.fullmatch(
        r"n1 was not ready within 2 s: Connection refused: (127[\d.]+):7000. "
        r"It listens at 127.0.0.1:7000; its address is \1. It has written nothing",
        str(error.value),
    )
    assert re.fullmatch(r"waiting for 1 of 1 server, \d s left; n1: Connection refused: 127[\d.]+:7000", said[-1])


@pytest.mark.slow
def test_a_server_may_go_into_the_background_and_clients_connect_when_they_like() -> None:
    class Background(type(example().database)):  # type: ignore[misc]
        def commands(self, site: Site) -> Sequence[Sequence[str]]:
            (command,) = super().commands(site)
            return [["sh", "-c", f"(sleep 0.5; exec {shlex.join(command)}) & exit 0"]]

        def connect(self, site: Site) -> object:
            return Late(site)

    class Late:
        def __init__(self, site: Site) -> None:
            self.site = site

        def invoke(self, op: Invocation) -> Value:
            from registers import Client

            client = Client(self.site)
            try:
                return client.invoke(op)
            finally:
                client.close()

        def close(self) -> None:
            pass

    system = replace(example(), database=Background())
    with registered_system("background", system) as name:
        result = run(changed(TEST, system=name, operations=20))
    assert (result.record.grade, result.record.crashes) == ("valid", ())
    assert {operation.outcome for operation in result.history} == {"ok"}


@pytest.mark.slow
def test_server_files_are_kept_on_request(tmp_path: Path) -> None:
    result = run(changed(TEST, operations=20), tmp_path / "run", keep_data=True)
    assert result.directory is not None
    kept = json.loads((result.directory / "data" / "n1" / "registers.json").read_text())
    # A write may follow the final reads.
    last = {op.key: op.input if op.f == "write" else op.output for op in result.history if op.f in ("read", "write")}
    assert kept == {key: value for key, value in last.items() if value is not None}
    with pytest.raises(UsageError, match="--keep-data applies only to external programs"):
        run(Test(system="ping_pong", seed=1), keep_data=True)


@pytest.mark.slow
def test_a_file_that_is_only_here_is_named_with_its_path(monkeypatch: pytest.MonkeyPatch) -> None:
    class Relative(type(example().database)):  # type: ignore[misc]
        def commands(self, site: Site) -> Sequence[Sequence[str]]:
            return [[sys.executable, "registerd.py"]]

    monkeypatch.chdir(SERVER)
    with pytest.raises(ContractError, match=f"working directory: use {SERVER}/registerd.py"), new_runtime(Relative()):
        pass


def test_a_missing_program_is_an_error_that_says_what_to_install() -> None:
    class Needs(type(example().database)):  # type: ignore[misc]
        programs = {"no-such-program": Program(install="install nothing")}  # noqa: RUF012

    with pytest.raises(UsageError, match="no-such-program not found: install nothing, or pass --binary"):
        new_runtime(Needs())
    with pytest.raises(UsageError, match="unknown program 'other'"):
        new_runtime(Needs(), binaries=(("other", "/bin/true"),))


@pytest.mark.parametrize(
    ("other", "error"),
    [
        ({"faults": "partition"}, "partition needs a network that supports partitions: use --mode "),
        ({"mode": "simulated", "faults": "cpu.slow"}, "cpu.slow: not supported in simulated mode; use --mode real"),
        ({"options": (("reads", "some"),)}, "has no option 'reads': none are defined"),
    ],
)
def test_unsupported_options_are_rejected_before_startup(other: dict[str, object], error: str) -> None:
    with pytest.raises(UsageError, match=error):
        run(changed(TEST, **other))


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("strike", "code"),
    [(lambda bench: bench.send_signal(signal.SIGINT), 2), (lambda bench: bench.kill(), -9)],
    ids=["Ctrl-C", "kill -9"],
)
def test_processes_do_not_outlive_the_bench(
    tmp_path: Path, strike: Callable[[subprocess.Popen[str]], None], code: int
) -> None:
    command = [sys.executable, "-m", "splitbrain", "run", SYSTEM, "--time", "1h", "--faults", "none"]
    environment = {**os.environ, "TMPDIR": str(tmp_path), "COLUMNS": "200"}
    with subprocess.Popen(
        [*command, "--runs-dir", str(tmp_path / "runs")], env=environment, stderr=subprocess.PIPE, text=True
    ) as bench:
        assert bench.stderr is not None
        for line in bench.stderr:
            if re.search(r"\b[1-9][\d,]* operations?, ", line):
                break
        strike(bench)
        bench.stderr.read()
        assert bench.wait() == code
    clean()
    assert list(marked_pids(str(temporary.root()))) == []


@pytest.mark.slow
def test_a_report_lists_default_settings_and_missing_guarantees() -> None:
    model = replace(example().fault_model, note="reads may be stale; writes may be lost")
    options = {"reads": ("plain", "sync"), "flush": ("on", "off")}
    system = replace(example(), fault_model=model, options=options)
    test = changed(TEST, options=(("flush", "off"),))
    with runtime_of(test, system) as opened:
        assert opened.record().facts == (
            ("by default", "reads=plain"),
            ("limits", "reads may be stale"),
            ("", "writes may be lost"),
        )


def test_settings_and_programs_reach_the_command_line() -> None:
    from splitbrain.bench.runner.replay_command import command

    shown = command(changed(TEST, options=(("reads", "local"),), binaries=(("etcd", "/opt/etcd"),)))
    assert "--option reads=local --binary etcd=/opt/etcd" in shown
    assert replace(example(), options={"reads": ("local",)}).options
