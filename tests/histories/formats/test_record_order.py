"""The forms that other recorders write: their order, their conventions, and real files."""

import json
from collections import Counter
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain import check
from splitbrain.checkers.models import mutex
from splitbrain.errors import HistoryError
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.store import load, read, save


def row(client: int | str, call: int, return_: int | None, **more: object) -> dict[str, object]:
    return {"client": client, "op": "write", "key": "x", "in": 1, "out": None, "call": call, "return": return_} | more


def line(process: int | str, type: str, value: object = None, **more: object) -> dict[str, object]:
    return {"process": process, "type": type, "f": "write", "key": "x", "value": value, "t": 0} | more


def from_paired(*rows: dict[str, object]) -> History:
    return read("p", "\n".join(map(json.dumps, rows)).encode(), "paired", {})


def from_events(*lines: dict[str, object]) -> History:
    return read("e", "\n".join(map(json.dumps, lines)).encode(), "events", {})


def sequence(history: History) -> list[str]:
    """The events in order, as c0 and r0 for call and return of operation 0."""
    moments = [(op.call, f"c{op.index}") for op in history]
    moments += [(op.return_, f"r{op.index}") for op in history if op.return_ is not None]
    return [name for _, name in sorted(moments)]


def refusal(format: str, *lines: dict[str, object]) -> str:
    with pytest.raises(HistoryError) as raised:
        (from_paired if format == "paired" else from_events)(*lines)
    return str(raised.value)


def test_a_tie_between_clients_is_concurrent() -> None:
    assert sequence(from_paired(row(0, 1, 5), row(1, 5, 9))) == ["c0", "c1", "r0", "r1"]


def test_a_tie_within_a_client_is_in_sequence() -> None:
    assert sequence(from_paired(row(0, 1, 5), row(0, 5, 9))) == ["c0", "r0", "c1", "r1"]


def test_one_client_in_sequence_among_others_that_stay_concurrent() -> None:
    history = from_paired(row(0, 1, 5), row(1, 2, 5), row(0, 5, 5), row(0, 5, 9), row(2, 5, 8))
    assert sequence(history) == ["c0", "c1", "c2", "r0", "c3", "r3", "c4", "r1", "r2", "r4"]
    assert history.warnings == ()


def test_each_client_is_in_sequence_where_several_return_and_call_again_at_one_time() -> None:
    history = from_paired(row(0, 1, 5), row(1, 1, 5), row(0, 5, 9), row(1, 5, 9))
    assert sequence(history) == ["c0", "c1", "r0", "c2", "r1", "c3", "r2", "r3"]
    assert [op.process for op in history] == [0, 1, 0, 1]
    assert history.warnings == ()
    assert history.coarse


def sequential(a: dict[str, object], b: dict[str, object], position: dict[int, int]) -> bool:
    """Whether one client did `a` and then, at the time of its return, `b`."""
    same = a["client"] == b["client"] and a["return"] == b["call"]
    return same and (
        a["call"] != b["call"] or b["return"] not in (b["call"], None) or position[id(a)] < position[id(b)]
    )


TIMES = st.integers(0, 6)


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 2), TIMES, TIMES | st.none()), min_size=1, max_size=9))
def test_precedence_uses_closed_intervals(drawn: list[tuple[int, int, int | None]]) -> None:
    rows = [row(client, call, None if last is None else max(call, last)) for client, call, last in drawn]
    for number, entry in enumerate(rows):
        entry["in"] = number
    history = from_paired(*rows)
    operations = {op.input: op for op in history}
    position = {id(entry): number for number, entry in enumerate(rows)}
    for a in rows:
        for b in rows:
            if a is b or a["return"] is None:
                continue
            first, second = operations[a["in"]], operations[b["in"]]  # type: ignore[index]
            strictly = a["return"] < b["call"]  # type: ignore[operator]
            if strictly:
                assert first.precedes(second)
            elif first.precedes(second) and not history.coarse:
                assert sequential(a, b, position)
            if sequential(a, b, position):
                assert first.precedes(second)


def test_a_client_never_has_two_operations_open_or_continues_after_an_unknown_one() -> None:
    history = from_paired(row(0, 1, 9), row(0, 2, 3), row(0, 4, None), row(0, 10, 11), row("a", 1, 2))
    assert [(op.process, op.invoked) for op in history] == [(0, 1), (1, 1), (2, 2), (2, 4), (0, 10)]
    assert history.warnings == (
        "operations invoked while their process had another one open were assigned to new processes: 1, "
        "the first on line 2, of process 0",
    )
    history = from_paired(row(4, 1, None), row(4, 2, 3), row(4, 4, 5))
    assert [op.process for op in history] == [4, 5, 5]
    assert history.warnings == (
        "operations invoked after one of unknown outcome were assigned to new processes: 1, "
        "the first on line 2, of process 4",
    )


def test_paired_records_are_normalized() -> None:
    history = from_paired(
        row("a", 1, 2, op="cas", **{"in": [None, 2], "out": True}, node=3),
        row("a", 3, 4, op="cas", **{"in": [1, 2], "out": False}),
        row("a", 5, 6, op="write", out="OK"),
        row("a", 7, 8, op="read", out=[1, [2]]),
        row("a", 9, 10, op="append", **{"in": "z", "out": "yz"}),
        row("a", 11, None, op="cas", **{"in": [1, 2], "out": None}),
    )
    assert [op.output for op in history] == [True, False, None, (1, (2,)), "yz", None]
    assert [op.outcome for op in history] == ["ok"] * 5 + ["info"]
    assert history.operations[0].input == (None, 2)
    assert history.operations[0].node == "3"


def test_events_are_normalized() -> None:
    history = from_events(
        line("a", "invoke", [1, 2], f="cas", node=3, t=1),
        line("nemesis", "fault", "kill -9 n1", f="kill-leader", t=2),
        line("b", "connect-error"),
        line("b", "invoke", 7, t=3),
        line("a", "ok", False, f="cas", t=4),
        line("nemesis", "fault", "leader now n3", f="who", t=4),
        line("a", "invoke", [1, 2], f="cas", t=5),
        line("b", "info", 7, t=5, error="timeout"),
        line("nemesis", "fault", "restart n1", f="restart", t=6),
        line("a", "fail", [1, 2], f="cas", t=6, error="mismatch"),
        line("a", "invoke", None, f="read", t=7),
        line("a", "ok", 7, f="read", t=8),
    )
    assert [(op.f, op.input, op.output, op.outcome, op.process) for op in history] == [
        ("cas", (1, 2), False, "ok", 0),
        ("write", 7, None, "info", 1),
        ("cas", (1, 2), None, "fail", 0),
        ("read", None, 7, "ok", 0),
    ]
    assert [op.error for op in history] == [None, "timeout", "mismatch", None]
    assert history.operations[0].node == "3"
    assert history.nemesis == (
        NemesisEvent(what="start", time=2, unit=0, fault="kill-leader", detail="kill -9 n1"),
        NemesisEvent(what="stop", time=6, unit=0, fault="kill-leader", detail="restart n1"),
    )
    assert history.warnings == ("1 connect-error lines are not operations and were ignored",)


def test_the_order_of_lines_is_the_order_of_events() -> None:
    history = from_events(line(0, "invoke", 1, t=5), line(0, "ok", 1, t=5), line(1, "invoke", 2, t=5))
    assert sequence(history) == ["c0", "r0", "c1"]
    assert history.warnings == ()


def test_lines_that_contradict_their_times_or_indexes_are_sorted() -> None:
    lines = [line(0, "invoke", 1, t=5), line(0, "ok", 1, t=6), line(1, "invoke", 2, t=5), line(1, "ok", 2, t=7)]
    history = from_events(*lines)
    assert sequence(history) == ["c0", "c1", "r0", "r1"]
    assert history.warnings == ("the lines were out of order and have been sorted by time",)
    history = from_events(*(each | {"index": index} for index, each in zip((2, 3, 0, 1), lines, strict=True)))
    assert sequence(history) == ["c0", "r0", "c1", "r1"]
    assert [op.input for op in history] == [2, 1]
    assert history.warnings == ("the lines were out of order and have been sorted by index",)


def test_sorted_lines_of_different_processes_at_one_time_are_concurrent() -> None:
    lines = [line(each, *what, t=time) for each in (0, 1) for time, what in ((1, ("invoke", 1)), (2, ("ok", 1)))]
    lines += [line(2, "invoke", 3, t=2), line(2, "ok", 3, t=3)]
    history = from_events(*lines)
    assert sequence(history) == ["c0", "c1", "c2", "r0", "r1", "r2"]


def test_open_operations_of_one_process_are_matched_by_their_completions() -> None:
    history = from_events(
        line(0, "invoke", 1),
        line(0, "invoke", 2),
        line(0, "invoke", None, f="read"),
        line(0, "ok", 2),
        line(0, "ok", 5, f="read"),
        line(0, "ok", 1),
        line(0, "invoke", 3),
        line(0, "info", 3),
        line(0, "invoke", 4),
        line(0, "ok", 4),
    )
    assert sequence(history) == ["c0", "c1", "c2", "r1", "r2", "r0", "c3", "c4", "r4"]
    assert [op.output for op in history] == [None, None, 5, None, None]
    assert history.warnings == (
        "operations invoked while their process had another one open were assigned to new processes: 2, "
        "the first on line 2, of process 0",
    )


def test_a_process_that_continues_after_an_unknown_outcome_is_split() -> None:
    history = from_events(line(3, "invoke", 1), line(3, "info", 1), line(3, "invoke", 2), line(3, "ok", 2))
    assert [op.process for op in history] == [3, 4]
    assert history.warnings == (
        "operations invoked after one of unknown outcome were assigned to new processes: 1, "
        "the first on line 3, of process 3",
    )


@pytest.mark.parametrize(
    ("format", "lines", "message"),
    [
        ("paired", [row(0, 5, 4)], "p:1: the operation ended at 4, before it began at 5"),
        ("paired", [row(0, 5, 6), row(0, "x", 6)], "p:2: 'x' is not a timestamp"),  # type: ignore[arg-type]
        (
            "paired",
            [row(0, 1, 2), {"client": 0, "call": 1}],
            "p:2: the operation has no name",
        ),
        (
            "paired",
            [row(0, 1, 2), row(0, 3, 4, op="cas")],
            "p:2: the input of cas must be the list [expected, new], or fields: pass --fields expected=NAME,new=NAME",
        ),
        ("events", [line(0, "ok", 1)], "e:1: ok of process 0, which has no operation open"),
        ("events", [line(1, "invoke", 1), line(0, "invoke", 1, f=None)], "e:2: an invocation without field `f`"),
        (
            "events",
            [line(0, "invoke", 1), line(0, "ok", 1, key="y")],
            "e:2: ok of process 0 for write on 'y', but it invoked write on 'x' on line 1",
        ),
        (
            "events",
            [line(0, "invoke", 1, f="read"), line(0, "invoke", 1, f="read"), line(0, "ok", 1, f="read")],
            "e:3: ok of process 0 does not match exactly one of its open operations (lines 1 and 2): "
            "give each its own process",
        ),
        (
            "events",
            [line(0, "invoke", number) for number in range(1001)],
            "e:1001: process 0 has 1000 operations open: use a separate process for each",
        ),
        (
            "events",
            [line(0, "invoke", 1, t=5), line(0, "ok", 1, t=4)],
            "e:2: process 0 was at 5 ns on line 1, and at 4 ns on line 2: "
            "sort the lines, and pass --fields time= to use line order",
        ),
    ],
)
def test_errors_give_line_and_reason(format: str, lines: list[dict[str, object]], message: str) -> None:
    assert refusal(format, *lines) == message


def test_a_torn_last_line_loses_an_operation_only_if_it_has_no_invocation_line() -> None:
    whole = json.dumps(line(0, "invoke", 1)).encode()
    history = read("e", whole + b"\n" + whole[:20], "events", {})
    assert len(history) == 1
    assert history.warnings == ("line 2, the last, is truncated and was ignored: not JSON: cut off",)
    whole = json.dumps(row(0, 1, 2)).encode()
    assert history.source.truncation is None
    assert read("p", whole + b"\n" + whole[:20], "paired", {}).source.truncation.location == "line 2"


REAL = {
    "etcd-linearizable.jsonl": (3479, {"ok": 3462, "info": 17}, 15, 0),
    "etcd351-set-lost-writes-slice.jsonl": (764, {"ok": 764}, 191, 0),
    "nats2151-jetstream-kv-leader-get.events.jsonl": (3296, {"ok": 2753, "fail": 528, "info": 15}, 15, 8),
    "postgres-patroni-async.jsonl": (3025, {"ok": 3016, "info": 9}, 15, 0),
    "pysyncobj-local-reads.jsonl": (2287, {"ok": 2274, "info": 13}, 15, 0),
    "redis-sentinel-default.events.jsonl": (6765, {"ok": 6753, "fail": 8, "info": 4}, 10, 6),
    "redis-sentinel-default.jsonl": (6757, {"ok": 6753, "info": 4}, 10, 0),
    "zookeeper-plain-reads.jsonl": (5561, {"ok": 5552, "info": 9}, 20, 0),
    "zookeeper-sync-reads.jsonl": (5364, {"ok": 5359, "info": 5}, 20, 0),
}


@pytest.mark.parametrize("name", REAL)
def test_real_histories(recordings: Path, tmp_path: Path, name: str) -> None:
    history = load(recordings / name)
    outcomes = Counter(op.outcome for op in history)
    assert (len(history), dict(outcomes), len(history.by_key()), len(history.nemesis)) == REAL[name]
    assert all(_in_register_words(op) for op in history)
    save(history, tmp_path / name)
    assert load(tmp_path / name) == history


def test_both_forms_of_one_run_agree(recordings: Path) -> None:
    def claims(history: History) -> Counter[tuple[object, ...]]:
        return Counter(
            (op.f, op.key, op.input, op.output, op.outcome, op.invoked) for op in history if op.outcome != "fail"
        )

    as_events = load(recordings / "redis-sentinel-default.events.jsonl")
    as_pairs = load(recordings / "redis-sentinel-default.jsonl")
    assert claims(as_events) == claims(as_pairs)


def _in_register_words(op: Operation) -> bool:
    if op.f == "cas":
        pair = isinstance(op.input, tuple) and len(op.input) == 2
        return pair and (op.output is None if op.outcome != "ok" else isinstance(op.output, bool))
    return (op.f == "read" and op.input is None) or (op.f == "write" and op.output is None)


def test_a_lock_owner_is_unchanged_after_an_unknown_outcome(tmp_path: Path) -> None:
    rows = [row(0, 0, 10, op="acquire"), row(0, 20, None, op="release"), row(0, 30, 40, op="release")]
    history = from_paired(*(each | {"in": None} for each in rows))
    assert [op.process for op in history] == [0, 0, 0]
    assert history.warnings == ()
    assert check(history, mutex()).validity == "valid"
    save(history, tmp_path / "saved")
    assert load(tmp_path / "saved") == history
    asked = [("acquire", "ok"), ("release", "info"), ("release", "ok")]
    released = [line(0, kind, f=f) for f, end in asked for kind in ("invoke", end)]
    assert check(from_events(*released), mutex()).validity == "valid"


@pytest.mark.parametrize(("writes", "reads"), [("write", "read"), ("put", "get"), ("PUT", "GET")])
def test_ties_are_known_whatever_the_operations_are_called(writes: str, reads: str) -> None:
    found = {"in": None, "out": 1}
    nothing = {"in": None, "out": None}
    history = from_paired(
        row(0, 1, 5, op=writes),
        row(1, 1, 5, op=reads, **nothing),
        row(0, 5, 9, op=reads, **found),
        row(1, 5, 9, op=reads, **nothing),
    )
    assert history.coarse
    assert check(history).validity == "valid"
    assert history.filter(key="x").coarse
