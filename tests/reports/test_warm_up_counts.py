"""Reports leave the warm-up out of their counts, while the checkers and the released JSON fields include it."""

import msgspec
import pytest
from samples.handmade import MS, build, invalid_verdict, record
from traced import needs_tracer

from splitbrain import Calls, Request, Test, Workload, linearizable
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.definition.generators import Repeat
from splitbrain.bench.storage.saved_runs import load_saved_run
from splitbrain.checkers.models import register
from splitbrain.reports.html.run_page import render
from splitbrain.reports.html.viewer.run_view import RunView
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.terminal.brief import pass_lines
from splitbrain.reports.terminal.verbose import summary

HISTORY = build(
    [
        (0, "write", 1, None, "fail", 0, 5),
        (0, "write", 2, None, "ok", 10, 20),
        (1, "read", None, 1, "ok", 30, 40),
        (0, "write", 3, None, "info", 50, 60),
        (1, "read", None, 1, "ok", 100, 110),
    ]
)
writes = Workload(
    "writes", "", lambda *_: Calls(Repeat(lambda: Request("write", "x", 1)), (), ()), (linearizable(register()),)
)


def view(culprit: int, warmed_at: int = 50 * MS) -> RunView:
    verdicts = [invalid_verdict(HISTORY, "stale read", [1, culprit])]
    return RunView("original", CheckedRun(record(warmed_at=warmed_at, findings=()), HISTORY, verdicts), ())


def test_metrics_begin_where_the_warm_up_ends() -> None:
    shown = view(culprit=4)
    assert [(row.f, row.outcome, row.count) for row in shown.latencies] == [("read", "ok", 1), ("write", "info", 1)]
    assert shown.charts.warm_up == 250  # of 1000, for 50 of 200 ms
    assert shown.charts.combined.rate.paths["rate ok"].startswith("M250 ")
    assert 'class="warm-up"' in shown.counterexample_timeline


def test_a_violation_in_the_warm_up_is_still_plotted() -> None:
    shown = view(culprit=2)
    assert shown.charts.combined.operations == len(HISTORY)
    assert shown.charts.combined.latency.ring is not None


def test_a_run_that_ends_with_its_warm_up_has_a_page() -> None:
    page = render(record(grade="vacuous", warmed_at=200 * MS, findings=()), HISTORY, [])
    assert "operations" in page


def test_a_record_of_an_earlier_release_has_no_warm_up() -> None:
    stored = msgspec.to_builtins(record())
    del stored["warmed_at"]
    assert msgspec.convert(stored, RunRecord).warmed_at == 0
    assert view(culprit=4, warmed_at=0).counted_operations == len(HISTORY)


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("workload", "clients"), [("read_write", 2), (f"{__name__}:writes", 1)])
def test_rejections_before_the_first_success_are_not_failures(workload, clients, tmp_path) -> None:
    test = Test("lagging_store:late", workload=workload, seed=1, faults="none", operations=20, clients=clients)
    results = []
    row = run_job(Job(test=test, directory=str(tmp_path / "run"), keep_valid=True), on_result=results.append)
    [result] = results
    operations = result.history.operations
    counted = [op for op in operations if op.invoked >= result.record.warmed_at]
    assert sum(op.outcome == "fail" for op in operations) == 3 * clients
    assert {op.outcome for op in counted} == {"ok"}

    lines = [*pass_lines(result.record, len(operations)), *summary(result.record, result.history, result.verdicts)]
    assert not [line.text for line in lines if " fail" in line.text or "no leader yet" in line.text]
    assert f"; {len(counted)} succeeded after a warm-up of {len(operations) - len(counted)};" in result.record.sentence
    tally = Tally()
    tally.add(row)
    assert tally.operations.total() == load_saved_run(result.directory).operations == len(counted)
    assert (row.operations, row.tested.succeeded) == (len(operations), len(operations) - 3 * clients)
