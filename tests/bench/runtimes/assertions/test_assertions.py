"""Assertions inside servers, from end to end: with the real Python SDK, and with a program in Go that has none.

Each server has a variant `forgetful` with a bug that needs a restart, and that clients never see.
"""

import json
import os
import runpy
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from report_data import runs_in
from traced import needs_tracer, require

from splitbrain import Fault, Request, RunResult, Trigger, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.runtimes.assertions.files import OUTPUT_VARIABLE
from splitbrain.bench.storage.run_directory import read_record, read_servers
from splitbrain.checkers.verdict import Validity
from splitbrain.errors import ContractError
from splitbrain.reports.model.failure import cause
from splitbrain.reports.model.record import EXACT_REPLAY
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.units import MILLISECOND

SERVERS = Path(__file__).resolve().parents[3] / "helpers" / "asserting"
KILLED, DOWN = 300 * MILLISECOND, 100 * MILLISECOND
WITH_LIBRARY = """
import os, journal, journals, splitbrain
async def main(name, port, peers, directory):
    import picky
    picky.check(len(os.listdir(directory)))
    await journal.correct(name, port, peers, directory)
system = splitbrain.service("with_library", main, journals.Session, **journals.ONE)
"""
BY_HAND = """
import os, pathlib, journal, journals, splitbrain
async def main(name, port, peers, directory):
    path = os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"]
    os.write(os.open(path, os.O_WRONLY | os.O_APPEND), b'{"opened": {}}\\n')
    with pathlib.Path(path).open("a") as file:
        print("the journal has a gap", file=file)
    await journal.correct(name, port, peers, directory)
system = splitbrain.service("by_hand", main, journals.Session, **journals.ONE)
"""
STILLBORN = """
import journal, journals, splitbrain
async def main(name, port, peers, directory):
    journal.always(peers[1:], "there are peers")
    raise RuntimeError
system = splitbrain.service("stillborn", main, journals.Session, **journals.ONE)
"""
WRITES = (Request("write", "x", 1, 0, at=0), Request("read", "x", None, 0), Request("write", "x", 2, 0))
"""The read finds the old connection gone. Then the second write gets through."""


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(SERVERS)
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def go_server(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    require("go")
    subprocess.run(["go", "build", "-o", tmp_path / "journal", SERVERS / "journal.go"], check=True)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)


def run_with_restart(system: str, directory: str | None = None, family: Any = "kill", **options: Any) -> RunResult:
    """A short run of a simulated service, whose server is killed once."""
    kill = Fault(unit=0, family=family, at=KILLED, lasts=DOWN, on="s1")
    options = {"seed": 1, "time": "1s", "rate": 50, "clients": 2, "keys": 1, "schedule": (kill,), **options}
    return run(f"journals:{system}", directory, trials=False, **options)


def around_a_restart(server: str, *requests: Request) -> dict[str, Any]:
    """Options that do not depend on the speed of the machine: a kill after the first request, then the others."""
    kill = Fault(unit=0, family="kill", at=Trigger(moment="complete"), lasts=DOWN, on=server)
    return {
        "seed": 1,
        "clients": 1,
        "network": "loopback",
        "requests": requests,
        "schedule": (kill,),
        "time": "3s",
        "timeout": "60s",
    }


def assertions_met(result: RunResult) -> dict[str, bool]:
    return {each.message: each.met for each in result.record.assertions}


def assert_only_the_assertion_fails(result: RunResult, message: str, source: str) -> None:
    assert (result.grade, result.exit_code, result.found_by) == ("invalid", 1, (message,))
    assert all(verdict.validity is Validity.VALID for verdict in result.verdicts)
    (finding,) = result.record.findings
    file, _, number = finding.location.rpartition(":")
    assert file == str(SERVERS / source)
    assert message in Path(file).read_text().splitlines()[int(number) - 1]


def assert_shrinks_and_replays(capsys: pytest.CaptureFixture[str], variant: str) -> None:
    """The run in `recorded` shrinks to a test that fails, and that passes with the correct server."""
    assert command(["replay", "recorded"]) == 1
    assert command(["check", "recorded"]) == 1
    assert capsys.readouterr().out.count("“numbers rise”") >= 2
    assert command(["shrink", "recorded", "--emit-test", "test_it.py", "--json"]) == 1
    explanation = json.loads(capsys.readouterr().out)["explanation"]
    assert explanation["violation"]["found_by"] == "numbers rise"
    assert [each["fault"] for each in explanation["needs_faults"]] == ["kill"]
    assert explanation["operations"] <= 3
    with pytest.raises(AssertionError, match="numbers rise"):
        runpy.run_path("test_it.py")["test_numbers_rise"]()
    mended = (
        Path("test_it.py").read_text().replace(f"import {variant}", f"import {variant.replace('forgetful', 'correct')}")
    )
    Path("test_it.py").write_text(mended)
    runpy.run_path("test_it.py")["test_numbers_rise"]()


@pytest.mark.slow
def test_a_correct_service_passes_and_reports_its_met_assertions() -> None:
    result = run_with_restart("correct", keys=4)
    assert (result.grade, result.record.warnings) == ("valid", ()), result
    assert assertions_met(result) == {
        "numbers rise": True,
        "numbers are positive": True,
        "requests have keys": True,
        "a journal is recovered": True,
        "a journal is huge": False,
        "a register is emptied": False,  # The SDK has not written these two. They are found in the source.
        "an unknown request": False,
    }
    assert "native code" not in result.record.again, "the SDK imports ctypes"


@pytest.mark.slow
def test_a_run_does_not_depend_on_the_runs_before_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The SDK writes each result only once in a process, and all simulated servers are in this one."""
    monkeypatch.setenv(OUTPUT_VARIABLE, str(tmp_path / "of the user"))
    first, second = run_with_restart("forgetful"), run_with_restart("forgetful")
    assert_only_the_assertion_fails(first, "numbers rise", "journal.py")
    assert first.record == second.record
    assert first.record.findings[0].time > KILLED + DOWN
    assert not assertions_met(run_with_restart("correct", schedule=(), faults="none"))["a journal is recovered"]


@pytest.mark.slow
@pytest.mark.long
def test_a_replay_in_a_new_process_reports_the_same() -> None:
    run_with_restart("forgetful", seed=2)
    recorded = run_with_restart("forgetful", "recorded").record
    again = [sys.executable, "-m", "splitbrain", "replay", "recorded", "--json"]
    done = subprocess.run(again, env={**os.environ, "PYTHONPATH": str(SERVERS)}, capture_output=True, check=False)
    document = json.loads(done.stdout)
    assert (done.returncode, document["reason"]) == (1, recorded.sentence)
    assert document["assertions"] == json.loads(Path("recorded/results.json").read_text())["record"]["assertions"]


@pytest.mark.slow
def test_events_of_each_incarnation_keep_their_virtual_times_and_text() -> None:
    run_with_restart("correct", "recorded")
    servers = read_servers(Path("recorded"))
    assert servers is not None
    events = [(each.time, each.text.split()[0]) for each in servers.events]
    assert [name for _, name in events] == ["recovered", "setup"] * 2
    assert 0 <= events[2][0] - read_record(Path("recorded")).effects[0].stopped < 10 * MILLISECOND
    page = Path("recorded/report.html").read_text()
    assert any(line.server == "s1" and "<b>replay" in line.text for line in runs_in(page)[0].logs)
    assert "<b>replay" not in page


def test_the_loss_of_a_disk_does_not_take_the_assertions() -> None:
    result = run_with_restart("correct", family="disk.loss", beyond_tolerance=True, time="300ms", rate=100)
    assert assertions_met(result)["numbers rise"]


def test_a_run_can_stop_at_the_assertion() -> None:
    record = run_with_restart("forgetful", stop_on_violation=True).record
    assert record.grade == "invalid"
    assert record.findings[0].time <= record.ended_at < record.findings[0].time + 50 * MILLISECOND


@pytest.mark.slow
@pytest.mark.long
def test_a_series_and_a_campaign_list_the_shares_and_the_cause(capsys: pytest.CaptureFixture[str]) -> None:
    options = ["--faults=kill", "--time=2s", "--clients=1", "--rate=20"]
    command(["run", "journals:correct", "--seed=1", "--seeds=2", *options])
    listed = capsys.readouterr().out.partition("Assertions in correct: no run met 2 of these 5")[2]
    assert [" ".join(line.split()).partition(" (/")[0] for line in listed.splitlines()[1:4]] == [
        "never met sometimes a journal is huge",
        "never met reachable a register is emptied",
        "2 of 2 runs (100%) sometimes a journal is recovered",
    ]
    assert command(["campaign", "journals:forgetful", "--seeds=2", "--json", "--junit=junit.xml", *options]) == 1
    document = json.loads(capsys.readouterr().out)
    assert [(each["cause"], each["count"]) for each in document["causes"]] == [("numbers rise", 2)]
    assert [each["met"] for each in document["assertions"]["journals:forgetful"]] == [0, 0, 2, 2, 2]
    assert "journal.py:" in Path("junit.xml").read_text()
    (page,) = Path("runs").glob("*/index.html")
    assert "a register is emptied" in page.read_text()


def test_a_run_that_may_have_lost_an_assertion_does_not_pass(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "by_hand.py").write_text(BY_HAND)
    monkeypatch.syspath_prepend(tmp_path)
    result = run("by_hand:system", "recorded", seed=1, faults="none", clients=1, operations=5)
    assert (result.grade, result.exit_code, command(["check", "recorded"])) == ("unknown", 2, 2)
    assert result.record.doubts == ("lost-assertions",)
    assert result.record.sentence.endswith("; s1: it is not JSON: the journal has a gap")
    assert cause(result) == "unknown: assertions may have been lost, because a server wrote a line that cannot be read"


def test_a_start_that_fails_names_the_assertion_before_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "stillborn.py").write_text(STILLBORN)
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ContractError, match="before that, s1 violated “there are peers”"):
        run("stillborn:system", seed=1)


def test_an_installed_library_with_assertions_must_be_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It outlives the server that imports it first, and must not write to that server's file."""
    (installed := tmp_path / "site-packages").mkdir()
    (installed / "picky.py").write_text("from antithesis.assertions import always\ndef check(n): always(n < 1, f'{n}')")
    (tmp_path / "with_library.py").write_text(WITH_LIBRARY)
    monkeypatch.syspath_prepend(installed)
    monkeypatch.syspath_prepend(tmp_path)
    kill = Fault(unit=0, family="kill", at=KILLED, lasts=DOWN, on="s1")
    record = run("with_library:system", seed=1, time="1s", clients=1, rate=20, schedule=(kill,)).record
    assert (record.crashes, record.findings) == ((), ())
    assert "the assertions in picky are not checked" in " ".join(record.warnings)


@pytest.mark.slow
@pytest.mark.long
def test_the_bug_of_a_service_shrinks_and_replays(capsys: pytest.CaptureFixture[str]) -> None:
    run_with_restart("forgetful", "recorded")
    assert_shrinks_and_replays(capsys, "forgetful")


@pytest.mark.servers
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("go_server")
@needs_tracer
def test_the_bug_of_a_server_in_go_is_found_shrunk_and_replayed(capsys: pytest.CaptureFixture[str]) -> None:
    needless = (Request("read", "y", None, 0), Request("write", "y", 3, 0))
    result = run("journals:forgetful_go", "recorded", mode="simulated", **around_a_restart("n1", *WRITES, *needless))
    assert_only_the_assertion_fails(result, "numbers rise", "journal.go")
    assert result.record.again == EXACT_REPLAY
    assert [each.targets for each in read_trace(result.directory).key_events if each.kind == "fault"] == [("n1",)]
    assert_shrinks_and_replays(capsys, "forgetful_go")


@pytest.mark.long
@pytest.mark.servers
@pytest.mark.usefixtures("go_server")
@pytest.mark.parametrize("variant", ["correct_go", "forgetful_go"])
def test_a_server_in_go_in_real_time(variant: str) -> None:
    result = run(f"journals:{variant}", mode="real", **around_a_restart("n1", *WRITES))
    assert assertions_met(result) == {"numbers rise": True, "a journal is recovered": True}
    assert result.found_by == (("numbers rise",) if variant == "forgetful_go" else ())


@pytest.mark.slow
def test_a_service_in_real_time() -> None:
    result = run("journals:forgetful", mode="real", **around_a_restart("s1", *WRITES))
    assert_only_the_assertion_fails(result, "numbers rise", "journal.py")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["real", pytest.param("simulated", marks=needs_tracer)])
@pytest.mark.parametrize("variant", ["correct", "forgetful"])
def test_a_program_of_maelstrom_with_the_sdk(mode: str, variant: str) -> None:
    """The SDK prints a line on standard output, where the messages are."""
    node = shlex.join([sys.executable, str(SERVERS / "echo.py"), variant])
    options = around_a_restart("n0", Request("ping", None, "one", 0, at=0), Request("ping", None, "two", 0))
    options |= {"mode": mode, "workload": "echo", "servers": 1, "beyond_tolerance": True}
    result = run("maelstrom", "recorded", binaries={"node": node}, **options)
    assert assertions_met(result) == {"an echo is asked for": True, "the count is that of the file": True}
    servers = read_servers(Path("recorded"))
    assert servers is not None
    assert [each.text for each in servers.events] == ["started", "started"]
    if variant == "correct":
        assert not result.record.findings
    else:
        assert_only_the_assertion_fails(result, "the count is that of the file", "echo.py")


@needs_tracer
def test_a_simulated_node_gets_the_path_of_its_assertion_file() -> None:
    node = shlex.join(["sh", "-c", f"echo given: ${OUTPUT_VARIABLE}. >&2; exit 1"])
    with pytest.raises(ContractError, match=r"given: /sys/nodes/\S+jsonl"):
        run("maelstrom", binaries={"node": node}, workload="echo", mode="simulated", seed=1)
