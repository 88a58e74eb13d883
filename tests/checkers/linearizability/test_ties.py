"""Clients that return and call again within one time stamp: what is really possible is valid, and nothing else."""

import json
from collections.abc import Iterator
from itertools import permutations
from random import Random

import pytest

from splitbrain import Budget, History, check
from splitbrain.checkers.linearizability import key_checks, linearizable, remaining_budget, ties
from splitbrain.checkers.linearizability.engines.engine import EngineResult
from splitbrain.checkers.models import register
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.store import read

Row = dict[str, object]


def verdict(rows: list[Row]) -> Validity:
    return check(read("p", "\n".join(map(json.dumps, rows)).encode(), "paired", {}), register()).validity


def row(client: int, op: str, value: object, call: int, end: int) -> Row:
    return {"client": client, "op": op, "in" if op == "write" else "out": value, "call": call, "return": end}


def is_possible(rows: list[Row]) -> bool:
    """The same by trying all orders."""

    def fits(order: tuple[Row, ...]) -> bool:
        value: object = None
        for each in order:
            if each["op"] == "read" and each["out"] != value:
                return False
            value = each["in"] if each["op"] == "write" else value
        return True

    def before(a: Row, b: Row) -> bool:
        own = a["client"] == b["client"] and rows.index(a) < rows.index(b)
        return own or a["return"] < b["call"]  # type: ignore[operator]

    return any(
        fits(order) and not any(before(b, a) for place, a in enumerate(order) for b in order[place + 1 :])
        for order in permutations(rows)
    )


def random_rows(random: Random) -> Iterator[Row]:
    for client in range(2 + random.randrange(2)):
        time = 0
        for _ in range(2):
            end = time + random.randrange(2)
            kind = random.choice(("read", "write"))
            yield row(client, kind, random.choice((1, 2, None) if kind == "read" else (1, 2)), time, end)
            time = end


@pytest.mark.slow
def test_every_order_within_a_time_stamp_is_tried_and_each_client_keeps_its_own() -> None:
    random = Random(4)
    seen = {True: 0, False: 0}
    for _ in range(400):
        rows = list(random_rows(random))
        possible = is_possible(rows)
        seen[possible] += 1
        passed = Validity.VALID if any(each["op"] == "read" for each in rows) else Validity.UNKNOWN  # or is vacuous
        assert verdict(rows) is (passed if possible else Validity.INVALID), rows
    assert min(seen.values()) > 50


@pytest.mark.parametrize("last", [0, 1])
def test_a_long_history_with_a_coarse_clock_is_decided(last: int) -> None:
    """Three clients on one register, one after the other in truth, all within few time stamps."""
    rows, value = [], 0
    for moment in range(240):
        client, time = moment % 3, moment // 8
        kind = "write" if moment % 5 == 0 else "read"
        value = moment + 1 if kind == "write" else value
        rows.append(row(client, kind, value, time, time))
    rows.append(row(0, "read", value if last else 1, 90, 91))
    assert verdict(rows) is (Validity.VALID if last else Validity.INVALID)


def tied_history(keys: str, *more: Row) -> History:
    """On each key, the recorded order of a tie is not linearizable, but another order is."""
    rows = []
    for number, key in enumerate(keys):
        a, b, time = 2 * number, 2 * number + 1, 10 * number + 5
        steps = (
            row(a, "write", 1, time - 1, time),
            row(a, "read", 1, time, time + 1),
            row(b, "read", None, time - 1, time),
            row(b, "read", None, time, time + 1),
        )
        rows += [{**step, "key": key} for step in steps]
    return read("p", "\n".join(map(json.dumps, (*rows, *more))).encode(), "paired", {})


def test_tie_searches_and_the_check_share_one_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    allowed_seconds: list[float] = []

    def use_all_time(model, operations, budget):
        allowed_seconds.append(budget.seconds)
        return EngineResult(Validity.UNKNOWN)

    def recording_deadline(budget):
        check_seconds.append(budget.seconds)
        return remaining_budget.Deadline(budget)

    check_seconds: list[float] = []
    monkeypatch.setattr(remaining_budget, "monotonic", lambda: sum(allowed_seconds))
    monkeypatch.setattr(ties, "decide", use_all_time)
    monkeypatch.setattr(key_checks, "Deadline", recording_deadline)
    first = next(linearizable(register()).stages(tied_history("xy"), Budget(seconds=640)))
    assert first.validity is Validity.UNKNOWN
    assert len(allowed_seconds) == 6
    assert 0 < check_seconds[-1] <= 640 - sum(allowed_seconds)


@pytest.mark.parametrize("invalid_keys", [[], ["z"]])
def test_a_key_with_undecided_ties_gets_no_counterexample(
    invalid_keys: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert linearizable(register()).check(tied_history("x"), Budget())
    monkeypatch.setattr(ties, "decide", lambda *_: EngineResult(Validity.UNKNOWN))
    history = tied_history("x", *({**row(9, "read", 7, 90, 91), "key": key} for key in invalid_keys))
    result = linearizable(register()).check(history, Budget())
    assert result.validity is (Validity.INVALID if invalid_keys else Validity.UNKNOWN)
    assert [evidence.key for evidence in result.evidence] == invalid_keys
    assert result.details["keys"] == {"valid": 0, "invalid": len(invalid_keys), "unknown": 1}
