"""Small behaviors of `splitbrain check` and `splitbrain.check`."""

import json
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli.check import check_paths
from splitbrain.reports.counterexample.stuck_point import elided


def in_sequence(*operations: dict) -> list[dict]:
    return [{"client": 0, "key": "x", "start": 2 * n + 1, "end": 2 * n + 2} | each for n, each in enumerate(operations)]


def stale_read(**extra: str) -> list[dict]:
    return in_sequence({"op": "put", "value": 1, **extra}, {"op": "put", "value": 2}, {"op": "get", "value": 1})


@pytest.mark.parametrize(("initial", "grade"), [(5, "valid"), ({"x": 5}, "valid"), ("5", "invalid"), (6, "invalid")])
def test_initial_values(initial: object, grade: str) -> None:
    history = in_sequence({"op": "read", "value": 5}, {"op": "write", "value": 7}, {"op": "read", "value": 7})
    assert splitbrain.check(history, initial=initial).grade == grade


@pytest.mark.parametrize("field", ["remarks", "note"])
def test_an_annotation_is_a_condition_only_if_it_reads_like_one(field: str) -> None:
    assert splitbrain.check(stale_read(**{field: "checked"})).grade == "invalid"
    assert splitbrain.check(stale_read(**{field: "only if absent"})).grade == "unknown"


def test_an_incomplete_cas_names_the_option() -> None:
    with pytest.raises(splitbrain.HistoryError, match="fields='expected=NAME,new=NAME'"):
        splitbrain.check(in_sequence({"op": "cas", "in": [1, 2], "out": True}, {"op": "cas", "in": 3, "out": True}))


def test_a_peek_does_not_rename_an_early_dequeue() -> None:
    history = in_sequence({"op": "dequeue", "out": 5}, {"op": "enqueue", "in": 5}, {"op": "peek"})
    assert splitbrain.check(history, "queue").evidence[0].anomaly == "dequeued before it was enqueued"


def test_a_long_state_keeps_whole_items() -> None:
    assert elided(", ".join(f"{n} holds 19" for n in range(9))) == "0 holds 19, …, 7 holds 19, 8 holds 19"


def test_a_quiet_check_computes_no_counterexample(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (path := tmp_path / "history.json").write_text(json.dumps(stale_read()))
    monkeypatch.setattr(f"{check_paths.__module__}.verbosity", lambda: "quiet")
    monkeypatch.delattr("splitbrain.checkers.linearizability.key_checks._earliest_counterexamples")
    assert check_paths([str(path)]) == 1
