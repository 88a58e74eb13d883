"""How runs end that do not end as planned: signals, full disks, too few file descriptors."""

import json
import pkgutil
import re
import resource
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import count
from math import inf
from pathlib import Path

import pytest
from file_size_limit import file_size_limit

from splitbrain.bench.cli import main
from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.histories.journal import FileJournal
from splitbrain.histories.operation import Operation
from splitbrain.histories.store import load, save
from splitbrain.support.interrupts import INTERRUPTS

pytestmark = [pytest.mark.usefixtures("in_tmp_path"), pytest.mark.real_time]

LONG = ["run", "primary_backup", "--seed", "1", "--operations", "200000", "--time", "15m", "--keys", "1000"]
FAILING = [
    *("run", "primary_backup", "--bug", "no-backup-ack", "--workload", "register", "--seed", "1279"),
    *("--faults", "none", "--clients", "4", "--keys", "2", "--operations", "60"),
]


@contextmanager
def start(arguments: Sequence[str], before: Callable[[], None] | None = None) -> Iterator[subprocess.Popen[str]]:
    """Start the command, and kill it at the end. `Popen` alone would wait for a hung command even after a timeout."""
    with subprocess.Popen(
        [sys.executable, "-m", "splitbrain", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=before,
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def operation(number: int, f: str, given: int | None, answer: int | None) -> Operation:
    """One that happens after all with a smaller number."""
    call, end = 2 * number, 2 * number + 1
    return Operation(
        index=number, process=0, f=f, input=given, output=answer, outcome="ok",
        call=call, return_=end, invoked=call, completed=end,
    )  # fmt: skip


def press_ctrl_c_in(place: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Press Ctrl-C when this function of `splitbrain.bench` is called for the first time."""
    place = f"splitbrain.bench.{place}"
    function = pkgutil.resolve_name(place)

    def pressed(*arguments: object, **options: object) -> object:
        monkeypatch.setattr(place, function)
        signal.raise_signal(signal.SIGINT)
        return function(*arguments, **options)

    monkeypatch.setattr(place, pressed)
    monkeypatch.setattr(INTERRUPTS, "_last_signal_time", -inf)


@pytest.mark.parametrize(
    ("number", "background"),
    [
        (signal.SIGTERM, True),
        (signal.SIGHUP, False),
        (signal.SIGTERM, False),
        (signal.SIGHUP, True),
    ],
)
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.usefixtures("verbose")  # Otherwise the first progress line takes a minute.
def test_a_signal_ends_a_run_as_ctrl_c_does(number: signal.Signals, background: bool) -> None:
    def before() -> None:
        signal.signal(signal.SIGINT, signal.SIG_IGN if background else signal.SIG_DFL)
        signal.signal(number, signal.SIG_DFL)

    with start(LONG, before) as process:
        assert process.stderr is not None
        next(line for line in process.stderr if "running the workload" in line and " operations" in line)
        process.send_signal(number)
        out, _ = process.communicate()
    assert process.returncode == 2
    assert out.startswith("INTERRUPTED  ")
    record = read_record(Path("runs/latest"))
    assert record is not None
    assert record.grade == "interrupted"


@pytest.mark.parametrize("mode", ["simulated", "real"])
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.usefixtures("verbose")
def test_a_duplicate_sigint_counts_as_one_ctrl_c(mode: str) -> None:
    """The terminal tells everybody, and whoever has started the run passes it on."""

    def before() -> None:
        signal.signal(signal.SIGINT, signal.SIG_DFL)

    with start([*LONG, "--mode", mode], before) as process:
        assert process.stderr is not None
        next(line for line in process.stderr if "running the workload" in line and " operations" in line)
        process.send_signal(signal.SIGINT)
        time.sleep(0.05)
        process.send_signal(signal.SIGINT)
        out, _ = process.communicate()
    assert process.returncode == 2
    assert out.startswith("INTERRUPTED  ")
    assert Path("runs/latest/report.html").exists()


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("verbose")
def test_an_unwritable_file_does_not_affect_other_files() -> None:
    with start(FAILING, file_size_limit(30_000)) as process:
        out, err = process.communicate()
    assert process.returncode == 1, err
    assert out.startswith("INVALID  ")
    assert "report.html: cannot be written: File too large" in out
    place = next(Path("runs/default").iterdir())
    assert json.loads((place / "results.json").read_text())["record"]["grade"] == "invalid"
    assert main.run(["check", str(place)]) == 1
    assert not [path.name for path in place.iterdir() if path.name.startswith((".", "report"))]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("seeds", [[], ["--seeds", "2"]])
@pytest.mark.usefixtures("verbose")
def test_an_unwritable_journal_preserves_the_verdict(seeds: list[str]) -> None:
    with start([*FAILING, *seeds], file_size_limit(3000)) as process:
        out, err = process.communicate()
    assert process.returncode == 1, err
    assert out.startswith("INVALID  ")
    assert "history.jsonl: cannot write the journal: File too large; what was recorded so far is kept" in out
    assert main.run(["check", "runs/latest", "--model", "cas-register"]) in (0, 2)


def test_a_journal_is_completed_once_there_is_space(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write, times = FileJournal.write, count()

    def full(self: FileJournal, event: Event) -> None:
        if next(times) == 10:
            raise RunDirectoryError("the disk is full")
        write(self, event)

    monkeypatch.setattr(FileJournal, "write", full)
    result = run(Test(system="ping_pong", seed=1), tmp_path / "run")
    assert result.unwritten == ()
    assert load(tmp_path / "run") == result.history


@pytest.mark.slow
def test_ctrl_c_after_the_verdict_does_not_change_it(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupted(*_: object, **__: object) -> str:
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.pipeline.run_writer.render", interrupted)
    assert main.run(FAILING) == 1
    assert "interrupted before all files were written" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "code", "headline"),
    [
        (
            "pipeline.execution.warnings_of",
            1,
            "INVALID  invariant ",
        ),  # A monitor failed before the history was checked.
        ("pipeline.run_analysis.record_of", 1, "INVALID  "),
        ("pipeline.run_writer.RunWriter.write_results", 1, "INVALID  "),
        ("diagnosis.trace_rerun.replay_with_steps", 1, "INVALID  "),
        ("storage.run_directory.RunDirectory.merge", 1, "INVALID  "),
        ("cli.run_output.link_latest", 1, "INVALID  "),
    ],
)
@pytest.mark.usefixtures("verbose")
def test_ctrl_c_is_deferred_during_writes(
    place: str, code: int, headline: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    press_ctrl_c_in(place, monkeypatch)
    assert main.run(FAILING) == code
    assert capsys.readouterr().out.startswith(headline)
    assert Path("runs/latest/report.html").exists()


@pytest.mark.parametrize("place", ["headline", "details", "write_report"])
def test_ctrl_c_does_not_change_the_verdict_of_a_check(place: str, monkeypatch: pytest.MonkeyPatch) -> None:
    answers = (1, 2)  # the read is stale
    writes = [operation(number, "write", value, None) for number, value in enumerate(answers)]
    save(History([*writes, operation(2, "read", None, answers[0])]), "stale.jsonl")
    monkeypatch.setattr(INTERRUPTS, "_is_pending", True)  # of the command before
    press_ctrl_c_in(f"cli.checking.{place}", monkeypatch)
    assert main.run(["check", "stale.jsonl", "--report", "page.html"]) == 1


@pytest.mark.slow
@pytest.mark.parametrize("place", ["runtime.LocalRuntime._start", "machines.ThisMachine.close"])
def test_ctrl_c_while_processes_start_or_end_is_not_an_error(place: str, monkeypatch: pytest.MonkeyPatch) -> None:
    press_ctrl_c_in(f"runtimes.node_processes.{place}", monkeypatch)
    assert main.run(["run", "ping_pong", "--mode", "real", "--seed", "1", "--operations", "5"]) == 2


def test_a_second_interrupt_prints_the_history_path(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupted(*_: object) -> str:
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.pipeline.execution.warnings_of", interrupted)
    assert main.run(["run", "ping_pong", "--bug", "previous-ping", "--faults", "none", "--seed", "1"]) == 2
    command = capsys.readouterr().err.splitlines()[-1].partition("the recorded history is saved; check it with: ")[2]
    assert main.run(command.split()[1:]) == 1


@pytest.mark.slow
def test_file_descriptor_exhaustion_is_reported() -> None:
    def before() -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (16, 16))

    with start(["run", "raft", "--mode", "real", "--seed", "1"], before) as process:
        _, err = process.communicate()
    assert process.returncode == BAD_INPUT
    assert "too few file descriptors: raise the limit" in err.splitlines()[-1]


@pytest.mark.slow
def test_an_interrupted_series_counts_what_it_found() -> None:
    def before() -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)

    with start([*FAILING, "--seeds", "100000"], before) as process:
        assert process.stdout is not None
        assert process.stdout.readline().startswith("INVALID  seed 1279")
        process.send_signal(signal.SIGINT)
        out, _ = process.communicate()
    assert process.returncode == 1
    assert " failed" in out.splitlines()[-1]
    assert out.splitlines()[-1].endswith("interrupted")


@pytest.mark.slow
@pytest.mark.parametrize("place", ["_spawn_worker", "cpu_seconds_of", "_Worker.begin", "Pool._handle_output"])
def test_ctrl_c_while_the_pool_is_updated_loses_no_test(
    place: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("splitbrain.bench.campaign.seed_series.SeriesRunner._workers_pay_off", lambda _: True)
    press_ctrl_c_in(f"campaign.execution.pool.{place}", monkeypatch)
    assert main.run([*FAILING, "--seeds", "100"]) == 1
    assert re.findall(r"^[A-Z]+ +seed (\d+)", capsys.readouterr().out, re.MULTILINE) == ["1279", "1280"]


@pytest.mark.slow
@pytest.mark.parametrize("place", ["execution.pool._Worker.begin", "grouping.tally.Tally.add"])
def test_an_interrupted_campaign_counts_the_rows_that_it_has_stored(
    place: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    press_ctrl_c_in(f"campaign.{place}", monkeypatch)
    assert main.run(["campaign", "ping_pong", "--seeds", "100", "--jobs", "1", "--json"]) == 2
    document = json.loads(capsys.readouterr().out)
    assert document["interrupted"]
    assert document["tests"] == len(Path(document["results"]).read_text().splitlines())


@pytest.mark.slow
def test_sigterm_waits_like_ctrl_c_in_a_background_job(monkeypatch: pytest.MonkeyPatch) -> None:
    def terminated(*_: object) -> None:
        signal.raise_signal(signal.SIGTERM)

    monkeypatch.setattr("splitbrain.bench.cli.run_output.link_latest", terminated)
    monkeypatch.setattr(INTERRUPTS, "_last_signal_time", -inf)
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        assert main.run(FAILING) == 1
    finally:
        signal.signal(signal.SIGINT, before)


PRESSED_IN = """
import signal, sys
from splitbrain import __main__
from splitbrain.reports.html import run_page

class Named:
    def __set_name__(self, owner, name):
        signal.raise_signal(signal.SIGINT)

def render(*arguments, render=run_page.render, **named):
    {code}
    return render(*arguments, **named)

signal.signal(signal.SIGINT, signal.default_int_handler)
run_page.render = render
__main__.main()
"""


@pytest.mark.slow
@pytest.mark.parametrize("code", ["class Owner: named = Named()", "exec('signal.raise_signal(signal.SIGINT)')"])
@pytest.mark.usefixtures("verbose")
def test_ctrl_c_while_a_module_is_loaded_does_not_change_the_verdict(code: str) -> None:
    Path("pressed.py").write_text(PRESSED_IN.format(code=code))
    done = subprocess.run([sys.executable, "-m", "pressed", *FAILING], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.split()[0]) == (1, "INVALID"), done.stderr
