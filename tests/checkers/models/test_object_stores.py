"""The model of object stores: against a brute force, and on the bugs that conditional writes have."""

import random
from collections import Counter
from dataclasses import replace
from itertools import permutations

import pytest
from oracles.tagged_objects import Call, is_linearizable, random_calls
from samples.handmade import build

from splitbrain import HistoryError, check, linearizable
from splitbrain.checkers.checker import Budget, StreamedChecker, stages
from splitbrain.checkers.linearizability.engines.choose import decide
from splitbrain.checkers.linearizability.prepare import relevant, simplify
from splitbrain.checkers.models import by_name


def history_of(calls):
    moments = sorted((t, is_end, n) for n, one in enumerate(calls) for is_end, t in enumerate(one[3:]) if t is not None)
    place = {(n, is_end): position for position, (_, is_end, n) in enumerate(moments)}
    rows = [
        (n, *one[:3], "info" if one.end is None else "ok", place[n, 0], place.get((n, 1)))
        for n, one in enumerate(calls)
    ]
    return build(sorted(rows, key=lambda row: row[5]))


def sequential_history(*rows):
    """Each row is f, input and output, where `...` is no answer."""
    return history_of(
        [
            Call(f, given, *((None, 2 * n, None) if answer is ... else (answer, 2 * n, 2 * n + 1)))
            for n, (f, given, answer) in enumerate(rows)
        ]
    )


@pytest.mark.sample
def test_verdicts_agree_with_brute_force(share):
    model, seen = by_name("objects"), Counter()
    for seed in range(20_000 if share == 1 else 600):
        calls = random_calls(random.Random(seed))
        history, right = history_of(calls), "valid" if is_linearizable(calls) else "invalid"
        verdict = next(stages(linearizable(model), history, Budget()))
        assert verdict.validity == right, seed
        seen[right] += 1
        if seed % 4 == 0:  # without the shortcuts for columns and registers
            assert decide(model, relevant(model, history.operations), Budget()).validity == right, seed
    assert min(seen.values()) > seen.total() / 6


def test_an_observer_shares_a_mark_with_the_write():
    model, observed = by_name("objects"), 0
    for seed in range(300):
        for observer, write in permutations(history_of(random_calls(random.Random(seed))), 2):
            if model.observes(observer, write):
                observed += 1
                assert {*model.marks(observer).needs} & {*model.marks(write).leaves}, seed
    assert observed > 500


def test_writes_without_responses_are_not_compared_with_every_operation():
    model, asked = by_name("objects"), []
    rows = [
        row for n in range(200) for row in (("put", f"lost{n}", ...), ("put", n, f"t{n}"), ("get", None, (n, f"t{n}")))
    ]
    counting = replace(model, observes=lambda *pair: asked.append(pair) or model.observes(*pair))
    assert len(simplify(counting, sequential_history(*rows).operations)) == 400
    assert len(asked) < len(rows)


def test_each_violation_has_a_counterexample(share):
    for seed in range(int(1_500 * share)):
        calls = random_calls(random.Random(seed))
        if not is_linearizable(calls):
            assert check(history_of(calls), "objects").explain(), seed


@pytest.mark.parametrize(
    ("anomaly", "rows"),
    [
        ("two writes on one condition", [("create", "a", "t1"), ("create", "b", "t2")]),
        (
            "two writes on one condition",
            [("put", "a", None), ("put-if", ("t", "b"), None), ("put-if", ("t", "c"), None)],
        ),
        ("refused without cause", [("put", "a", "t1"), ("put-if", ("t1", "b"), False)]),
        ("refused without cause", [("put", "a", "t1"), ("delete-if", "t1", None), ("create", "b", False)]),
        ("one tag for two contents", [("put", "a", "t1"), ("put", "b", ...), ("get", None, ("b", "t1"))]),
        ("refused, yet visible", [("put", "a", "t1"), ("create", "b", False), ("get", None, ("b", "t2"))]),
        ("lost write", [("put", "a", "t1"), ("put", "b", "t2"), ("put-if", ("t1", "c"), "t3")]),
        ("", [("put", "a", "ha"), ("put", "b", "hb"), ("put", "a", ...), ("put-if", ("ha", "c"), "hc")]),
        ("", [("create", "a", 1), ("delete", None, None), ("create", "b", ...), ("put-if", (1, "c"), 2)]),
    ],
)
def test_anomalies_have_names(anomaly, rows):
    verdict = check(sequential_history(*rows))
    assert verdict.details["model"] == "objects"
    assert [each.anomaly for each in verdict.evidence] == ([anomaly] if anomaly else [])
    assert bool(verdict) == (not anomaly)


def test_counterexample_in_a_long_history_of_versions_and_deletes():
    rows = []
    for n in range(1, 41):
        rows += [
            ("delete", None, None),
            ("create", f"a{n}", 1),
            ("put-if", (1, f"b{n}"), 2),
            ("get", None, (f"b{n}", 2)),
        ]
    assert check(sequential_history(*rows))
    (evidence,) = check(sequential_history(*rows, ("put-if", (1, "c"), 3)), budget="1h").evidence
    assert [each.f for each in evidence.operations] == ["delete", "create", "put-if", "put-if"]


def test_an_object_may_exist_initially():
    history = sequential_history(("get", None, ("a", "t0")), ("put-if", ("t0", "b"), "t1"), ("get", None, ("b", "t1")))
    assert not check(history)
    assert check(history, 'objects:"a"')
    assert check(history, 'objects:["a", "t0"]')
    assert not check(history, 'objects:["a", "t9"]')


def test_without_tags_no_response_is_mistaken_for_a_tag():
    assert check(
        sequential_history(("create", (1, 2), True), ("put", (3, 4), 1), ("put", (5, 6), 1), ("get", None, (5, 6)))
    )
    with pytest.raises(HistoryError, match="not the content"):
        check(sequential_history(("create", "a", None), ("create", "b", "a")), "objects")


def test_object_model_has_no_streaming_checker():
    assert not isinstance(linearizable("objects"), StreamedChecker)
