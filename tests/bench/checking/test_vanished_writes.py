"""The read of a write that was never acknowledged and later vanished: its name, its marker, and its former names."""

from collections import Counter
from collections.abc import Sequence
from itertools import permutations
from random import Random

import pytest
from samples.handmade import MS, Step, build, record
from traces import traced_run

from splitbrain import Fault, Request, Test
from splitbrain.bench.campaign.execution.row import FailureFields, ResultRow
from splitbrain.bench.campaign.grouping.signature import FailureSignature
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.checking.runs.lost_writes import reclassify_by_final_reads, reclassify_for_single_server
from splitbrain.bench.checking.stages import Verdicts
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.checker import linearizable
from splitbrain.checkers.models.stale_or_lost import LOST, STALE, UNDECIDED, VANISHED
from splitbrain.checkers.verdict import VanishedWrite, Verdict
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import failure_of
from splitbrain.reports.terminal.brief import verdict_line
from splitbrain.reports.trace.from_history import summary_of_history

Call = tuple[str, Value, Value, str]
"""An operation's function, input, output and outcome."""

WRITE_1: Call = ("write", 1, None, "ok")
TIMEOUT_2: Call = ("write", 2, None, "info")
READ_1: Call = ("read", None, 1, "ok")
READ_2: Call = ("read", None, 2, "ok")
UNWITNESSED = [WRITE_1, TIMEOUT_2, READ_2, READ_1]
WITNESSED = [WRITE_1, TIMEOUT_2, READ_2, ("cas", (1, 3), True, "ok")]
APPENDS = [("append", "a", None, "ok"), ("append", "b", None, "info"), ("get", None, "ab", "ok")]


def sequential(calls: Sequence[Call], nemesis: Sequence[NemesisEvent] = ()) -> History:
    return build([(index, *call, 10 * index, 10 * index + 5) for index, call in enumerate(calls)], nemesis=nemesis)


def restart(at: int) -> list[NemesisEvent]:
    times = {"start": at * MS, "stop": (at + 1) * MS}
    return [NemesisEvent(what=what, fault="kill", targets=("n1",), time=time) for what, time in times.items()]


def verdict_of(history: History) -> Verdict:
    model = "kv" if history.operations[0].f == "append" else "cas-register"
    return linearizable(model).check(history, Budget(seconds=None))


def run_of(calls: Sequence[Call]) -> CheckedRun:
    history = sequential(calls)
    return CheckedRun(record(findings=()), history, (verdict_of(history),))


@pytest.mark.parametrize(
    ("calls", "name", "missed_as"),
    [
        (UNWITNESSED, VANISHED, UNDECIDED),
        (WITNESSED, VANISHED, LOST),
        ([*APPENDS, ("get", None, "a", "ok")], VANISHED, UNDECIDED),
        ([*APPENDS, ("append", "c", None, "ok"), ("get", None, "ac", "ok")], VANISHED, UNDECIDED),
        ([*UNWITNESSED, READ_2], UNDECIDED, ""),
        ([WRITE_1, ("write", 2, None, "ok"), READ_2, READ_1], UNDECIDED, ""),
        ([WRITE_1, TIMEOUT_2, READ_2, ("read", None, None, "ok")], UNDECIDED, ""),
        ([WRITE_1, TIMEOUT_2, READ_2, ("cas", (2, 3), True, "ok"), READ_1], UNDECIDED, ""),
        ([*APPENDS, ("get", None, "", "ok")], UNDECIDED, ""),
    ],
    ids=[
        *("read", "compare-and-set", "append", "later append", "seen again", "acknowledged"),
        *("an acknowledged write is missed too", "an update built on it", "an acknowledged append is missed too"),
    ],
)
def test_the_name_requires_that_no_acknowledged_write_is_missed(calls, name, missed_as):
    [evidence] = verdict_of(sequential(calls)).evidence
    assert evidence.anomaly == name
    assert evidence.vanished == (VanishedWrite(write=1, read=2, missed_as=missed_as) if name == VANISHED else None)


def test_a_write_that_was_still_running_at_the_end_has_not_vanished():
    steps: list[Step] = [(0, *WRITE_1, 0, 5), (1, *TIMEOUT_2, 10, None), (2, *READ_2, 20, 25), (2, *READ_1, 30, 35)]
    assert verdict_of(build(steps)).evidence[0].anomaly == UNDECIDED


def is_linearizable(operations: Sequence[Operation]) -> bool:
    """Try all orders. A write with an unknown outcome can be placed last, where it has no effect."""

    def is_valid(order: Sequence[Operation]) -> bool:
        value = None
        for position, operation in enumerate(order):
            if any(later.precedes(operation) for later in order[position:]):
                return False
            if operation.f == "write":
                value = operation.input
            elif operation.output != value:
                return False
        return True

    return any(map(is_valid, permutations(operations)))


def random_history(draw: Random) -> History:
    """Six overlapping operations. A read returns one of the last two values."""
    steps: list[Step] = []
    values: list[Value] = [None]
    for index in range(6):
        times = 10 * index, 10 * index + draw.choice([5, 5, 15])
        if index == 0 or draw.random() < 0.3:
            values.append(index + 1)
            steps.append((index, "write", index + 1, None, draw.choice(["ok", "info"]), *times))
        else:
            steps.append((index, "read", None, draw.choice(values[-2:]), "ok", *times))
    return build(steps)


@pytest.mark.slow
def test_the_name_agrees_with_a_search_through_all_orders():
    names = Counter[str]()
    for seed in range(500):
        history = random_history(Random(seed))
        for evidence in verdict_of(history).evidence:
            operations = history.operations
            culprit = operations[evidence.culprit]
            seen_again = {each.output for each in operations if each.f == "read" and not each.precedes(culprit)}
            gone = {each.input for each in operations if each.outcome == "info"} - seen_again
            begun = [each for each in operations if not culprit.precedes(each)]
            so_far = [each for each in begun if each.f == "write" or each.return_ <= culprit.return_]
            is_explained = is_linearizable([each for each in so_far if each.output not in gone])
            if evidence.anomaly in (VANISHED, UNDECIDED):
                assert (evidence.anomaly == VANISHED) == is_explained, seed
            if evidence.vanished:
                write, read = operations[evidence.vanished.write], operations[evidence.vanished.read]
                assert read.output == write.input in gone
                assert read.precedes(culprit)
            names[evidence.anomaly] += 1
    assert min(names[VANISHED], names[UNDECIDED], names[STALE]) >= 20


def test_reports_mark_the_earlier_read_and_json_fields_describe_the_later_one():
    run = run_of(UNWITNESSED)
    violation = run.violation
    assert (violation.operation, violation.answered, violation.allowed, violation.contradicts) == (3, "1", ("2",), 2)
    [marked] = [line for line in violation.evidence if line.startswith(">")]
    assert marked.split()[1:5] == ["process", "2", "read", "2"]
    rows = summary_of_history(run).main_rows
    assert [row.time // MS for row in rows if row.is_failure] == [25]
    assert rows[-1].time // MS == 35
    assert verdict_line(run.record, violation).text == (
        "INVALID  read of a vanished write on x: process 2 read x = 2 "
        "(never acknowledged: the write of 2 by process 1); later process 3 read x = 1"
    )


@pytest.mark.slow
def test_the_table_of_python_nodes_marks_the_read_at_the_deposed_primary(tmp_path):
    requests = [
        Request("write", "x", 1, 0, at="200ms"),
        Request("read", "x", None, 1, at="220ms"),
        Request("write", "x", 2, 0, at="410ms"),
        Request("read", "x", None, 1, at="430ms"),
        Request("read", "x", None, 2, at="1200ms"),
    ]
    options = {"bug": "reads-alone", "seed": 1, "clients": 3, "requests": requests, "fail_on": "linearizable"}
    # One of these cuts the primary and the writer off from the other servers.
    links = ("s1,c0 > s2,s3,vs", "s2,c0 > s1,s3,vs", "s3,c0 > s1,s2,vs")
    schedules = ([Fault(family="partition", on=on, at="400ms", lasts="2s")] for on in links)
    results = (
        traced_run(Test("primary_backup", schedule=each, **options), tmp_path / each[0].on[:2]) for each in schedules
    )
    failed = next(result for result in results if result.found_by)
    assert failure_of(failed).name == VANISHED
    [marked] = [row for row in failed.record.story.main_rows if row.is_failure]
    assert marked.cells.place == "c1"
    assert failed.record.story.main_rows[-1].cells.place == "c2"


def test_a_restart_of_the_only_server_shows_that_the_vanished_write_was_lost():
    history = sequential(UNWITNESSED, restart(26))
    [verdict] = reclassify_for_single_server(Verdicts((verdict_of(history),)), history).verdicts
    assert (verdict.evidence[0].anomaly, verdict.evidence[0].vanished.missed_as) == (VANISHED, LOST)


def test_the_name_does_not_hide_an_acknowledged_write_that_the_final_reads_miss():
    calls = [*UNWITNESSED, ("write", 3, None, "ok"), ("read", None, 3, "ok"), READ_1]
    history = sequential(calls, [*restart(56), NemesisEvent(what="heal", time=59 * MS)])
    checked = Verdicts((verdict_of(history),))
    assert checked.verdicts[0].evidence[0].anomaly == VANISHED
    [verdict] = reclassify_by_final_reads(checked, history, [linearizable("cas-register")], ("n1",), {}).verdicts
    assert (verdict.evidence[0].anomaly, verdict.evidence[0].vanished) == (LOST, None)


def row_of(calls: Sequence[Call]) -> ResultRow:
    row = ResultRow(number=0, system="store", workload="register", faults="kill", seed=1, grade="invalid")
    return row.named_after(FailureFields.of(failure_of(run_of(calls))))


def acknowledged(calls: Sequence[Call]) -> list[Call]:
    """Return calls whose failure is named after the operation that misses the write."""
    return [(*call[:3], "ok") for call in calls]


def is_hidden(calls: Sequence[Call], pattern: str) -> bool:
    tally = Tally(known=[pattern])
    tally.add(row_of(calls))
    return not tally.failures


@pytest.mark.parametrize("calls", [UNWITNESSED, WITNESSED], ids=["unwitnessed", "witnessed"])
def test_patterns_campaigns_and_regression_tests_for_the_missed_write_match_too(calls):
    former = acknowledged(calls)
    patterns = (STALE, LOST, UNDECIDED, "store: stale*", "linearizable: lost write, of read", "stale read, seen by get")
    assert [is_hidden(calls, each) for each in patterns] == [is_hidden(former, each) for each in patterns]
    assert FailureSignature.of(row_of(former)).key in FailureSignature.of(row_of(calls)).keys
    assert failure_of(run_of(calls)).has_key(failure_of(run_of(former)).key)


@pytest.mark.parametrize("calls", [UNWITNESSED, WITNESSED], ids=["unwitnessed", "witnessed"])
def test_a_pattern_for_the_new_name_hides_no_missed_acknowledged_write(calls):
    assert is_hidden(calls, VANISHED)
    assert not is_hidden(acknowledged(calls), VANISHED)
