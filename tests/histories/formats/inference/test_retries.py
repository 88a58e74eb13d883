"""Attempts of one request: merging against brute force, and the question about them."""

from collections import Counter
from functools import cache
from random import Random
from typing import Any

import pytest

from splitbrain import Budget, History, HistoryError, check
from splitbrain.checkers.checker import stages
from splitbrain.checkers.linearizability import linearizable
from splitbrain.histories.formats.mapping.apply import apply
from splitbrain.histories.formats.parsers.lines import Source
from splitbrain.histories.formats.rows.table import Table

FIELDS = "client=client,f=op,value=value,outcome=status,call=start,return=end,retry=client+seq"
Record = dict[str, Any]


def record(client: int, seq: int, op: str, value: Any, status: str, start: int, end: int | None = None) -> Record:
    times = {"start": start, "end": start + 1 if end is None else end}
    return {"client": client, "seq": seq, "op": op, "value": value, "status": status, **times}


def random_requests(random: Random) -> list[list[Record]]:
    """The attempts of each request of two or three clients. Many times are equal."""
    requests = []
    for client in range(random.randint(2, 3)):
        now = random.randint(1, 4)
        for seq in range(random.randint(2, 3)):
            op = random.choice(("read", "read", "write")) if seq or client > 1 else "write"
            value = random.randint(2, 3) if seq or client > 1 else 2 + client
            statuses = random.choices(("info", "fail"), k=random.randint(0, 2))
            attempts = []
            for status in (*statuses, random.choice(("ok", "ok", "ok", "info", "fail"))):
                end = now + random.randint(1, 2)
                attempts.append(
                    record(client, seq, op, value if op == "write" or status == "ok" else None, status, now, end)
                )
                now = end + random.randint(0, 1)
            # After giving up, a client pauses. Otherwise its order at equal times would depend on a dropped request.
            now += attempts[-1]["status"] != "ok"
            requests.append(attempts)
    return requests


def is_explained(requests: list[list[Record]]) -> bool:
    """Whether a register that applies each request at most once can give these responses."""
    required = {at for at, attempts in enumerate(requests) if attempts[-1]["status"] == "ok"}
    possible = {at for at, attempts in enumerate(requests) if any(each["status"] != "fail" for each in attempts)}

    def precedes(one: int, other: int) -> bool:
        last, first = requests[one][-1], requests[other][0]
        return last["end"] < first["start"] or (last["client"] == first["client"] and one < other)

    @cache
    def completes(left: frozenset[int], state: int | None) -> bool:
        ready = {at: requests[at][-1] for at in left if not any(precedes(each, at) for each in left & required)}
        return not left & required or any(
            completes(left - {at}, last["value"])
            for at, last in ready.items()
            if last["op"] == "write" or last["value"] == state
        )

    return completes(frozenset(possible), None)


def compare(seeds: range) -> Counter[bool]:
    checker, verdicts = linearizable("register"), Counter[bool]()
    reading = History.from_records(
        [record(0, 0, "write", 2, "ok", 1), record(0, 1, "read", 2, "ok", 3)], FIELDS
    ).reading
    assert reading is not None
    for seed in seeds:
        requests = random_requests(Random(seed))
        history = apply(reading, Table(Source("", b""), (each for attempts in requests for each in attempts)))
        expected = is_explained(requests)
        assert next(stages(checker, history, Budget())).validity == ("valid" if expected else "invalid"), seed
        verdicts[expected] += 1
    return verdicts


@pytest.mark.slow
def test_merged_histories_agree_with_brute_force(share: float) -> None:
    verdicts = compare(range(round(2000 * share)))
    assert min(verdicts[True], verdicts[False]) > verdicts.total() / 10


def appended(found: str, name: str = "seq") -> list[Record]:
    records = [record(1, 7, "append", "b", "timeout", 1), record(1, 7, "append", "b", "ok", 3)]
    records.append(record(2, 7, "get", found, "ok", 5))
    return [{name if field == "seq" else field: value for field, value in each.items()} for each in records]


@pytest.mark.parametrize("name", ["seq", "request_id", "idempotencyKey", "ticket"])
def test_the_check_asks_if_a_retry_was_applied_twice(name: str) -> None:
    assert check(History.from_records(appended("bb", name))).validity == "unknown"
    assert check(History.from_records(appended("bb", name), f"retry=client+{name}")).validity == "invalid"
    assert check(History.from_records(appended("bb", name), f"none={name}")).validity == "valid"
    assert check(History.from_records(appended("b", name))).validity == "valid"


def test_different_changes_cannot_share_an_id() -> None:
    with pytest.raises(HistoryError, match=r"retry=client\+seq"):
        History.from_records([record(1, 1, "write", 5, "ok", 1), record(2, 1, "write", 6, "ok", 3)], "retry=seq")


def test_reads_with_a_placeholder_id_stay_separate() -> None:
    steps = [(1, "write", 5), (0, "read", 5), (2, "write", 6), (0, "read", 5)]
    records = [record(1, *step, "ok", 2 * at) for at, step in enumerate(steps)]
    assert check(History.from_records(records, FIELDS)).validity == "invalid"


def test_two_responses_to_one_request_do_not_pass() -> None:
    records = [record(1, 1, "inc", 1, "ok", 2 * total) | {"result": total} for total in (1, 2)]
    assert check(History.from_records(records, "retry=seq")).validity == "unknown"
