"""The name of an anomaly is a claim. Here a search through all orders judges the exact names on random histories."""

from collections import Counter
from collections.abc import Sequence
from random import Random

import pytest
from msgspec.structs import replace
from samples.handmade import MS, Step, build, record

from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.checking.runs.lost_writes import reclassify_by_final_reads, reclassify_for_single_server
from splitbrain.bench.checking.stages import Verdicts
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.checker import linearizable
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Outcome, Value
from splitbrain.reports.counterexample.explain import explain
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import cause, failure_of
from splitbrain.reports.trace.from_history import trace_of_history

REFUSED: Sequence[Step] = [
    (0, "write", 140, None, "ok", 10, 20),
    (1, "cas", (140, 157), None, "fail", 30, 40),
    (2, "cas", (140, 164), False, "ok", 50, 60),
]
MAY_CHANGE = (("info", None), ("info", True))
"""The outcomes and answers of open operations that may have changed the register."""


def verdict_of(history: History) -> Verdict:
    return linearizable("cas-register").check(history, Budget(seconds=None))


def has_order(left: Sequence[Operation], value: Value = None) -> bool:
    """Whether the operations of a register have an order. Those that are not `ok` may happen late, or never."""
    due = [each for each in left if each.outcome == "ok"]
    for first in (each for each in left if not any(other.precedes(each) for other in due)):
        old, new = first.input if isinstance(first.input, tuple) else (value, first.input)
        after = new if first.f != "read" and old == value else value
        output = {"read": value, "write": None, "cas": old == value}[first.f]
        is_right = first.outcome != "ok" or first.output == output
        if is_right and has_order([each for each in left if each is not first], after):
            return True
    return not due


def with_refusals(draw: Random) -> tuple[list[Step], str]:
    """A register that refuses many writes. Once, it applies such a write or loses an acknowledged one."""
    steps: list[Step] = []
    value: Value = None
    believed: Value = None
    flaw, odd = draw.choice(["applies", "loses"]), draw.randrange(1, 5)
    for number in range(8):
        f = draw.choice(["write", "cas"] if number == odd else ["read", "write", "cas", "cas"])
        given: Value = {"read": None, "write": number, "cas": (believed, number)}[f]
        is_refused = f != "read" and (flaw == "applies" if number == odd else draw.random() < 0.3)
        outcome: Outcome = "fail" if is_refused else "ok"
        output = None if is_refused else {"read": value, "write": None, "cas": value == believed}[f]
        fits = f == "write" or (f == "cas" and value == believed)
        value = number if fits and is_refused == (number == odd) else value
        believed = number if fits and not is_refused else believed
        steps.append((number, f, given, output, outcome, 10 * number, 10 * number + draw.choice([5, 5, 15])))
    return steps, flaw


@pytest.mark.slow
def test_a_refused_write_is_suggested_only_if_it_alone_explains_the_response() -> None:
    draw, seen = Random(1), Counter[str]()
    for _ in range(600):
        steps, flaw = with_refusals(draw)
        history = build(steps)
        for evidence in verdict_of(history).evidence:
            if evidence.anomaly != "not linearizable" and not evidence.suspects_failed_write:
                continue
            end = max(each.completed or 0 for each in evidence.operations)
            before = [each for each in history.operations if each.invoked < end]
            open_then = [each for each in before if each.outcome == "ok" and (each.completed or 0) > end]
            kept = [replace(each, outcome="info") if each in open_then else each for each in before]
            served = [each for each in kept if each.outcome == "ok" or (each.outcome, each.output) in MAY_CHANGE]
            blamed = [each for each in evidence.operations if each.outcome == "fail"]
            assert not has_order(served)
            assert all(has_order([*served, each]) for each in blamed)
            assert evidence.anomaly == "not linearizable"
            assert evidence.suspects_failed_write == bool(blamed)
            if flaw == "applies":  # The write that was applied explains everything, so some write must be blamed.
                assert blamed, steps
            seen[f"{flaw}: {len(blamed) == 1}"] += 1
    assert min(seen.values()) >= 5, seen
    assert len(seen) == 4, seen


def test_the_refused_write_is_a_hint_in_the_counterexample_and_the_trace() -> None:
    history = build(REFUSED)
    verdict = verdict_of(history)
    sentence, _, row, _ = explain(verdict, history, 0)
    assert "took effect" not in sentence
    assert row.endswith("would explain the result if it took effect")
    trace = trace_of_history(CheckedRun(record(findings=()), history, [verdict]))
    assert {each.operation for each in trace.key_events} == {0, 1, 2}


def test_a_later_read_of_another_value_clears_the_refused_write() -> None:
    (evidence,) = verdict_of(build([*REFUSED, (0, "read", None, 140, "ok", 70, 80)])).evidence
    assert (evidence.anomaly, evidence.context) == ("not linearizable", frozenset())


@pytest.mark.slow
def test_a_value_belongs_to_another_key_only_if_it_was_written_there_alone() -> None:
    draw, seen = Random(2), Counter[str]()
    for _ in range(400):
        steps: list[Step] = [
            (n, "write", draw.randrange(6), None, draw.choice(["ok", "ok", "info", "fail"]), 10 * n, 10 * n + 5)
            for n in range(6)
        ]
        found, place = draw.randrange(6), draw.randrange(6)
        steps[place] = (place, "read", None, found, "ok", 10 * place, 10 * place + 5)
        history = History([replace(each, key=draw.choice("xyz")) for each in build(steps).operations])
        read, verdict = history.operations[place], verdict_of(history)
        writes = [each for each in history.operations if each.input == found]
        if any(each.key == read.key for each in writes):
            assert all(each.anomaly != "value of another key" for each in verdict.evidence)
            continue
        sources = [each for each in writes if each.index < place and each.outcome != "fail"]
        is_foreign = found != 0 and bool(sources) and len({each.key for each in writes}) == 1
        (evidence,) = verdict.evidence
        assert evidence.anomaly == ("value of another key" if is_foreign else "value nobody wrote")
        if is_foreign:
            last = sources[-1]
            assert f": process {last.process} " in (sentence := explain(verdict, history, 0)[0])
            assert f" {found} to {last.key} at " in sentence
        seen[evidence.anomaly] += 1
    assert min(seen.values()) >= 20, seen


def history_with_restart(steps: Sequence[Step], family: str = "power") -> History:
    """The history of one server that is down from 36 to 38 ms."""
    times = (("start", 36), ("stop", 38))
    fault = [NemesisEvent(what=what, time=time * MS, unit=0, fault=family, targets=("s1",)) for what, time in times]
    return build(steps, nemesis=fault)


@pytest.mark.slow
def test_a_write_is_lost_at_a_single_server_if_and_only_if_the_restart_explains_all_responses() -> None:
    draw, seen = Random(3), Counter[tuple[str, str]]()
    for _ in range(400):
        steps: list[Step] = []
        values: list[Value] = [None]
        is_gone = draw.random() < 0.5
        for number in range(8):
            if number == 4:  # The first operation after the restart finds an old value.
                steps.append((0, "read", None, old := draw.choice(values), "ok", 40, 45))
                values += [old] * is_gone
            elif draw.random() < 0.5:
                steps.append((0, "write", number, None, "ok", 10 * number, 10 * number + 5))
                values.append(number)
            else:
                steps.append((0, "read", None, values[-1], "ok", 10 * number, 10 * number + 5))
        history = history_with_restart(steps)
        verdict = verdict_of(history)
        (named,) = reclassify_for_single_server(Verdicts((verdict,)), history).verdicts
        for before, evidence in zip(verdict.evidence, named.evidence, strict=True):
            operations = history.operations
            can_be_lost = any(has_order([*operations[:kept], *operations[4:]]) for kept in range(4))
            assert evidence.anomaly == ("lost write" if can_be_lost else "stale read"), steps
            assert named.reason.endswith(f'{evidence.anomaly} on key "x"')
            seen[before.anomaly, evidence.anomaly] += 1
    assert seen["stale read or lost write", "lost write"] >= 20, seen
    assert seen["stale read", "stale read"] >= 20, seen


OVERWRITTEN: Sequence[Step] = [
    (0, "write", 1, None, "ok", 0, 5),
    (0, "write", 2, None, "ok", 10, 15),
    (0, "read", None, 1, "ok", 40, 45),
    (0, "write", 3, None, "ok", 50, 55),
    (0, "read", None, 3, "ok", 60, 65),
]


@pytest.mark.parametrize(
    ("family", "is_stopped", "name"),
    [
        ("pause", False, "stale read or lost write"),
        ("kill", False, "lost write"),
        ("kill", True, "stale read or lost write"),
        ("power", True, "lost write"),
    ],
)
def test_only_a_fault_that_can_take_a_write_makes_it_lost(family: str, is_stopped: bool, name: str) -> None:
    history = history_with_restart(OVERWRITTEN[:3] if is_stopped else OVERWRITTEN, family)
    verdicts = Verdicts((verdict_of(history),))
    (verdict,) = reclassify_for_single_server(verdicts, history, is_stopped=is_stopped).verdicts
    assert verdict.evidence[0].anomaly == name


@pytest.mark.parametrize(
    ("asked", "name"), [({4: "n1", 5: "n2"}, "lost write"), ({4: "n1", 5: "n1"}, "stale read"), ({}, "stale read")]
)
def test_final_reads_witness_a_loss_only_at_every_server(asked: dict[int, str], name: str) -> None:
    calls = ("write", 1, None), ("read", None, None), ("read", None, 1), ("write", 2, None), *[("read", None, 1)] * 2
    steps: list[Step] = [(0, *call, "ok", 10 * index, 10 * index + 5) for index, call in enumerate(calls)]
    history = build(steps, nemesis=[*history_with_restart(()).nemesis, NemesisEvent(what="heal", time=38 * MS)])
    checkers = [linearizable("cas-register")]
    (verdict,) = reclassify_by_final_reads(
        Verdicts((verdict_of(history),)), history, checkers, ("n1", "n2"), asked
    ).verdicts
    assert verdict.evidence[0].anomaly == name
    assert verdict.reason.endswith(f'{name} on key "x"')


@pytest.mark.parametrize(
    ("results", "is_lost"),
    [((1,), True), ((None,), False), ((None, 1), False)],
    ids=["the value disappears", "a cache may hide it", "the server has a cache"],
)
def test_a_single_server_can_lose_a_write_without_a_restart(results: Sequence[Value], is_lost: bool) -> None:
    calls = ("write", 1, None), *(("read", None, result) for result in (*results, None))
    steps: list[Step] = [(0, *call, "ok", 10 * index, 10 * index + 5) for index, call in enumerate(calls)]
    history = build(steps, nemesis=[NemesisEvent(what="heal", time=(10 * len(results) + 8) * MS)])
    checked = Verdicts((verdict_of(history),))
    (verdict,) = reclassify_by_final_reads(checked, history, [linearizable("cas-register")], ("n1",), {}).verdicts
    assert (verdict.evidence[0].anomaly == "lost write") == is_lost


def row_of(history: History) -> ResultRow:
    run = CheckedRun(
        record(findings=()), history, reclassify_for_single_server(Verdicts((verdict_of(history),)), history).verdicts
    )
    failure = failure_of(run)
    assert failure is not None
    row = ResultRow(number=0, system="store", workload="register", faults="power", seed=1, grade="invalid")
    return replace(
        row,
        cause=cause(run),
        origin=failure.origin,
        failure=failure.name,
        failed_operation="read",
    )


@pytest.mark.parametrize("known", ["stale read", "store: stale read", "linearizable: stale read, of read", "*stale*"])
def test_a_known_stale_read_never_hides_a_witnessed_loss(known: str) -> None:
    tally = Tally(known=[known])
    tally.add(row_of(build(OVERWRITTEN)))
    tally.add(row_of(build([*OVERWRITTEN[:3], (0, "read", None, 2, "ok", 50, 55)])))
    assert (len(tally.buckets), tally.failures) == (1, 0)
    lost = row_of(history_with_restart(OVERWRITTEN))
    tally.add(lost)
    assert (len(tally.buckets), tally.failures) == (2, 1)


@pytest.mark.parametrize("known", ["lost write", "linearizable: lost write, of read"])
def test_a_known_lost_write_still_matches_without_a_witness(known: str) -> None:
    tally = Tally(known=[known])
    tally.add(row_of(build(OVERWRITTEN[:3])))
    assert tally.failures == 0


@pytest.mark.parametrize(
    ("model", "calls"),
    [
        ("cas-register", [("write", 1, None), ("read", None, None), ("write", None, None), ("read", None, None)]),
        ("kv", [("put", "ab", None), ("append", "cd", None), ("get", None, "ab"), ("get", None, "abcd")]),
        ("cas-register", [("write", 1, None), *[("read", None, None)] * 3, ("cas", (1, 2), True)]),
    ],
    ids=["deleted", "appended without a separator", "seen by a compare-and-set"],
)
def test_final_reads_do_not_turn_a_surviving_write_into_a_loss(model: str, calls: list) -> None:
    steps: list[Step] = [(0, *call, "ok", 10 * index, 10 * index + 5) for index, call in enumerate(calls)]
    history = build(steps, nemesis=[NemesisEvent(what="heal", time=28 * MS)])
    checker = linearizable(model)
    verdicts = Verdicts((checker.check(history, Budget(seconds=None)),))
    (verdict,) = reclassify_by_final_reads(verdicts, history, [checker], ("n1",), {}).verdicts
    assert verdict.evidence[0].anomaly in ("stale read", "stale read or lost write")
