"""`replay --trace` traces a simulated run that did not fail."""

import json
import webbrowser
from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.bench.cli import main
from splitbrain.bench.cli.missing_trace import add_trace
from splitbrain.errors import ContractError
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.units import MILLISECOND

SAVED, LATEST = Path("runs/saved"), Path("runs/latest")


@pytest.fixture(autouse=True)
def no_browser(monkeypatch, in_tmp_path):
    monkeypatch.setattr(webbrowser, "open", lambda url: True)


def save(**options):
    return run(Test("ping_pong", seed=1, faults="none", **{"operations": 10, **options}), SAVED)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "code"), [({}, 0), ({"timeout": "0.01ms", "operations": 100}, 2)])
def test_explain_lists_the_messages(capsys, options, code):
    save(**options)
    assert main.run(["explain", str(SAVED), "--all"]) == code
    stored = capsys.readouterr().out
    assert ("Ping" in stored, "on_Ping" in stored) == (True, False)
    assert main.run(["replay", str(SAVED), "--trace"]) == main.run(["explain", "latest", "--all"]) == code
    assert "on_Ping" in capsys.readouterr().out


def test_the_replay_gets_the_trace_and_the_saved_run_is_unchanged():
    result = save()
    assert main.run(["show", str(SAVED)]) == main.run(["replay", str(SAVED), "--trace"]) == 0
    assert read_trace(SAVED) is None
    assert any(event.code for event in read_trace(LATEST).events)
    logged = [json.loads(line) for line in (result.directory / "messages.jsonl").read_text().splitlines()]
    traced = [event for event in read_trace(LATEST).events if event.position is not None]
    assert [event.time for event in traced] == [event["time"] for event in logged]
    assert 'data-run="original" data-tab="trace"' in (LATEST / "report.html").read_text()


def test_since_moves_the_window_of_a_long_run(monkeypatch):
    monkeypatch.setattr("splitbrain.bench.pipeline.traced_rerun.WINDOW_EVENTS", 20)
    middle = save(operations=40).record.ended_at // 2
    assert main.run(["replay", str(SAVED), "--since", f"{middle}ns"]) == 0
    times = [event.time for event in read_trace(LATEST).events if event.code]
    assert min(times) >= middle - MILLISECOND


def test_a_rerun_that_differs_gives_no_trace():
    event_log = save().record.event_log
    results = SAVED / "results.json"
    results.write_text(results.read_text().replace(event_log, "0" * len(event_log)))
    with pytest.raises(ContractError, match="a rerun differed"):
        add_trace(SAVED, 0)
    assert read_trace(SAVED) is None


@pytest.mark.parametrize("command", ["show", "explain", "replay", "check"])
def test_the_path_and_the_url_of_a_report_name_its_run(command):
    report = save().report
    assert main.run([command, str(report)]) == main.run([command, report.resolve().as_uri()]) == 0


def test_the_report_of_a_pass_lists_the_invariants():
    result = run(Test("paxos", seed=1, faults="none", operations=10), SAVED)
    assert "one-value" in result.record.invariants
    assert ", ".join(result.record.invariants) in result.report.read_text()
