"""The levels and the partial checks obey their time limit, and their work grows linearly. The clocks are fake."""

import json
import sys
from collections import Counter
from itertools import count, pairwise

import pytest
from general_reading import general_reader_only
from growing_histories import levels
from growing_histories.recording import CLIENTS

from splitbrain import Budget, History, Operation, check, load, register
from splitbrain.bench.checking.files import check_history
from splitbrain.checkers.checker import time_limited
from splitbrain.checkers.consistency import grading
from splitbrain.checkers.consistency.checker import consistency
from splitbrain.checkers.linearizability import remaining_budget
from splitbrain.checkers.models.catalogue import named
from splitbrain.checkers.transactions import isolation
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.transactions.files import TransactionFile
from splitbrain.histories.value import to_value
from splitbrain.support import time_limit
from splitbrain.support.time_limit import OutOfTimeError, in_time, while_time_lasts

CASES = {case.name: case for case in levels.CASES}
NAMES = [
    *(name for name, case in CASES.items() if case.option == "model"),
    *(f"{level}, stale read" for level in ("session-guarantees", "causal", "sequential")),
    "read-uncommitted, transactions",
    "strict-serializable, registers",
    "causal, lists, lost update",
    "causal, registers, lost update",
]


def history_of(steps, lifetime=10**9):
    """Let each step overlap the next one. All clients get new processes after each `lifetime` steps."""
    return History(
        Operation(
            index=index,
            process=index // lifetime * CLIENTS + index % CLIENTS,
            f=step.f,
            key=step.key,
            input=to_value(step.input),
            output=to_value(step.output),
            outcome="ok",
            call=2 * index,
            return_=2 * index + 3,
        )
        for index, step in enumerate(steps)
    )


def checker_of(case):
    if case.option == "model":
        return named(case.value)
    return consistency(register(), case.value) if case.variant == "stale read" else isolation(case.value)


def use_clock(monkeypatch, clock):
    for module in (remaining_budget, time_limit):
        monkeypatch.setattr(module, "monotonic", clock)


@pytest.fixture
def ticking_clock(monkeypatch):
    """Read the clock at every tenth step, and let each read take a second."""
    clock = count()
    use_clock(monkeypatch, clock.__next__)
    monkeypatch.setattr(time_limit, "STEPS_PER_CLOCK_READ", 10)
    return clock


def results_at_all_limits(run, clock, limits=12):
    """Return the results for evenly spaced time limits. The last one suffices."""
    started = next(clock)
    complete = run(Budget(seconds=10**6))
    needed = next(clock) - started
    return [*(run(Budget(seconds=needed * share // limits)) for share in range(limits)), complete]


@pytest.mark.slow_except("set-full", "causal, stale read", "strict-serializable, registers")
@pytest.mark.parametrize("name", NAMES)
def test_a_check_that_is_cut_short_is_unknown_or_right(name, ticking_clock):
    checker = checker_of(CASES[name])
    for is_invalid, expected in enumerate(("valid", "invalid")):
        history = history_of(CASES[name].execution(200, is_invalid))
        verdicts = results_at_all_limits(lambda budget, history=history: checker.check(history, budget), ticking_clock)
        assert [verdicts[0].validity, verdicts[-1].validity] == ["unknown", expected]
        assert {verdict.validity for verdict in verdicts} == {"unknown", expected}
        assert "time" in verdicts[0].reason


@pytest.mark.parametrize("name", ["total-queue, all duplicated", "set-full, all lost"])
def test_the_violations_found_in_time_are_kept(name, ticking_clock):
    checker, history = checker_of(CASES[name]), history_of(CASES[name].execution(100, True))
    *_, cut_short, _, complete = results_at_all_limits(lambda budget: checker.check(history, budget), ticking_clock, 30)
    assert cut_short.validity == "invalid"
    assert 0 < len(cut_short.details["findings"]) < len(complete.details["findings"])
    assert "the time ran out" in cut_short.reason


def test_weaker_guarantees_that_are_cut_short_are_unknown(ticking_clock):
    history = history_of(levels.after_stale_read(60, False))
    results = results_at_all_limits(lambda budget: grading.grade(history, register(), budget), ticking_clock)
    assert [each.sequential.validity for each in (results[0], results[-1])] == ["unknown", "valid"]
    assert grading.as_data(results[0]).keys() == grading.as_data(results[-1]).keys()
    assert grading.lines(results[0]) == (
        "not linearizable; unknown whether sequentially consistent (the time limit was reached)",
    )
    assert any(each.guarantees and each.sequential.validity == "unknown" for each in results)


def test_short_loops_share_one_step_count_and_an_outer_limit_stays_in_force():
    with time_limit.time_limit(lambda: True), time_limit.time_limit(lambda: False), pytest.raises(OutOfTimeError):
        _ = [[*in_time(range(10))] for _ in range(time_limit.STEPS_PER_CLOCK_READ)]
    assert len([*in_time(range(5000))]) == 5000


def test_a_cancelled_check_is_unknown(ticking_clock):
    budget = Budget(seconds=None)
    budget.cancel()
    assert named("set-full").check(history_of(CASES["set-full"].execution(200, False)), budget).validity == "unknown"


def test_only_a_long_file_times_out_while_it_is_read(tmp_path, ticking_clock):
    """The reader makes several passes over the records, but they do not add up."""
    lines = ["client,op,value,start,end\n", *(f"1,write,{n},{2 * n},{2 * n + 1}\n" for n in range(12))]
    (tmp_path / "short.csv").write_text("".join(lines[:9]))
    (tmp_path / "long.csv").write_text("".join(lines))
    with time_limit.time_limit(lambda: True):
        assert len(load(tmp_path / "short.csv")) == 8
        with pytest.raises(OutOfTimeError):
            load(tmp_path / "long.csv")


@pytest.mark.slow
@pytest.mark.parametrize(("last_read", "expected"), [(30, "valid"), (29, "invalid")])
def test_a_file_that_is_read_again_for_each_interpretation_is_unknown_or_right(
    last_read, expected, tmp_path, ticking_clock, monkeypatch
):
    monkeypatch.setattr(check_history, "STEPS_PER_CLOCK_READ", 10)  # Reading counts towards the budget.
    rows = [{"client": 1, "op": "write", "value": n, "status": "ok"} for n in range(1, 31)]
    rows += [{"client": 2, "op": "write", "value": 99, "status": "busy"}]  # Its outcome is ambiguous.
    rows += [{"client": 1, "op": "read", "value": last_read, "status": "ok"}]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(row | {"start": 2 * n, "end": 2 * n + 1}) + "\n" for n, row in enumerate(rows)))
    verdicts = results_at_all_limits(lambda budget: check(path, budget=budget), ticking_clock)
    assert {verdict.validity for verdict in verdicts} == {"unknown", expected}
    for reason in ("while reading the file", "before every interpretation"):
        assert any(reason in verdict.reason for verdict in verdicts)


class CountsOperations:
    """A checker that keeps going when the time is up, like those that collect violations."""

    name = "count"

    @time_limited
    def check(self, history, budget):
        def operations():
            yield from history.operations

        return Verdict(self.name, Validity.VALID, f"{len([*while_time_lasts(operations())])} operations")


def test_a_reread_that_times_out_in_a_check_is_not_swallowed_and_leaves_no_partial_history(tmp_path, ticking_clock):
    """Natively read transactions have no operations, until the general reader reads the file again."""
    event = "{{:type :{}, :f :txn, :process 0, :value [[:append 1 {}]]}}\n".format
    path = tmp_path / "history.edn"
    path.write_text("".join(event("invoke", n) + event("ok", n) for n in range(30)))
    history = load(path)
    assert isinstance(history, TransactionFile)
    with general_reader_only():
        assert CountsOperations().check(history, Budget(seconds=0)).validity == "unknown"
        assert "whole" not in vars(history)
        assert CountsOperations().check(history, Budget(seconds=None)).reason == "30 operations"


def work_at_clock_reads(checker, history, monkeypatch):
    """Count the lines of Python that a check runs. Return the count at each read of the clock, and at the end."""
    events, marks = Counter(), []

    def trace(frame, event, argument):
        events["lines"] += 1
        return trace

    use_clock(monkeypatch, lambda: marks.append(events["lines"]) or 0)
    checker.check(history[:20], Budget())  # Imports do not count.
    marks.clear()
    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        checker.check(history, Budget())
    finally:
        sys.settrace(previous)
    return [*marks, events["lines"]]


@pytest.mark.slow_except("total-queue, all duplicated", "set-full, all lost")
@pytest.mark.parametrize("name", NAMES)
def test_the_work_is_linear_and_interrupted_by_clock_reads(name, monkeypatch):
    monkeypatch.setattr(time_limit, "STEPS_PER_CLOCK_READ", 50)
    checker = checker_of(CASES[name])
    for is_invalid in (False, True):
        histories = [history_of(CASES[name].execution(size, is_invalid)) for size in (200, 800)]
        short, long = (work_at_clock_reads(checker, history, monkeypatch) for history in histories)
        assert long[-1] < 1.3 * 4 * short[-1]
        assert max(later - earlier for earlier, later in pairwise(long)) < long[-1] / 2


@pytest.mark.slow
def test_causal_consistency_is_linear_if_clients_are_replaced(monkeypatch):
    checker = consistency(register(), "causal")
    histories = [history_of(levels.after_stale_read(size, False), lifetime=100) for size in (1500, 6000)]
    short, long = (work_at_clock_reads(checker, history, monkeypatch) for history in histories)
    assert long[-1] < 1.3 * 4 * short[-1]
