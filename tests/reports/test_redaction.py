"""A redacted report has no source code and no state, neither visible nor in its data."""

from dataclasses import replace
from pathlib import Path

import pytest
from report_data import all_text, runs_in
from samples.handmade import record
from samples.traced_run import page_of, traced_run

from splitbrain import run
from splitbrain.bench.cli import main
from splitbrain.reports.record import Crash
from splitbrain.reports.trace.schema import Event
from splitbrain.reports.viewer.redaction import redacted_page


@pytest.mark.parametrize("secret", ["self.full", "Store.on_put", "genesis", "journaled", "data.x", "token = 17"])
def test_both_runs_lose_their_source_state_and_tracebacks(secret: str) -> None:
    crash = Crash(node="s1", sentence="s1 raised KeyError", time=1, traceback=("<!--/private-->", "token = 17"))
    page = page_of(replace(traced_run(), record=record(crashes=(crash,)), trace=None), traced_run())
    assert secret in all_text(page)
    assert secret not in all_text(redacted_page(page))


def test_logs_are_removed_because_they_can_have_tracebacks() -> None:
    line = Event(id=0, time=0, kind="log", node="s1", text="    return self.table[key]")
    page = page_of(traced_run(events=(line,)))
    for secret in (line.text, "stored x", 'data-tab="logs"'):
        assert secret in all_text(page)
        assert secret not in all_text(redacted_page(page))


@pytest.mark.slow
def test_show_writes_a_copy_and_refuses_a_page_that_it_cannot_redact(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("webbrowser.open", lambda url: True)
    report = run("ping_pong", tmp_path / "run", bug="previous-ping", operations=5, faults="none").report
    copy = tmp_path / "shared.html"
    command = ["show", str(report.parent), "--redacted", str(copy)]
    assert main.run(command) == 0
    (complete,), (redacted,) = runs_in(report.read_text()), runs_in(copy.read_text())
    assert complete.trace.functions
    assert (redacted.trace.functions, len(redacted.rows)) == ((), len(complete.rows))

    copy.unlink()
    report.write_text("<p>A report of an earlier release</p>")
    assert main.run(command) == 254
    assert not copy.exists()
