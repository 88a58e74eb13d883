"""Sessions that continue after a timeout, compared with a search through every serial order."""

import json
from itertools import combinations, permutations
from random import Random
from typing import NamedTuple

import pytest

import splitbrain


class Entry(NamedTuple):
    session: int
    is_acknowledged: bool
    steps: list


def random_entries(random, max_steps, *, unique):
    """Execute transactions serially, and record them in another order."""
    state, entries = {}, []
    for number in range(1, 6):
        steps = []
        for key in random.sample("xy", random.randint(1, max_steps)):
            f = {1: "w", 5: "r"}.get(number) or random.choice("rw")
            if f == "w":
                state[key] = number if unique else random.randint(1, 2)
            steps.append((f, key, state.get(key)))
        entries.append(Entry(random.choice((1, 1, 2)), number == 5 or random.random() < 0.6, steps))
    random.shuffle(entries)
    return entries


def has_serial_order(entries, *, logs_all_reads):
    """An unacknowledged transaction may be missing, and precedes nothing in its session."""

    def is_legal(order):
        for first, second in combinations(order, 2):
            if second < first and entries[second].is_acknowledged and entries[first].session == entries[second].session:
                return False
        state = {}
        for entry in map(entries.__getitem__, order):
            for f, key, value in entry.steps:
                if f == "w":
                    state[key] = value
                elif (entry.is_acknowledged or logs_all_reads) and state.get(key) != value:
                    return False
        return True

    required = {index for index, entry in enumerate(entries) if entry.is_acknowledged}
    orders = (order for size in range(len(entries) + 1) for order in permutations(range(len(entries)), size))
    return any(is_legal(order) for order in orders if required.issubset(order))


def operation(entry, time):
    ((f, key, value),) = entry.steps
    fields = {"op": "write", "in": value} if f == "w" else {"op": "read", "out": value}
    end = time + 5 if entry.is_acknowledged else None
    yield {"client": entry.session, "key": key, **fields, "call": time, "return": end}


def completion(entry, _):
    yield {
        "type": "ok" if entry.is_acknowledged else "info",
        "f": "txn",
        "value": entry.steps,
        "process": entry.session,
    }


def events(entry, time):
    request = [(f, key, value if f == "w" else None) for f, key, value in entry.steps]
    yield {"type": "invoke", "f": "txn", "value": request, "process": entry.session}
    yield from completion(entry if entry.is_acknowledged else entry._replace(steps=request), time)


def statements(entry, _):
    yield {"session": entry.session, "op": "begin"}
    for f, key, value in entry.steps:
        yield {"session": entry.session, "op": "read" if f == "r" else "write", "key": key, "value": value}
    yield {"session": entry.session, "op": "commit", "error": None if entry.is_acknowledged else "timeout"}


@pytest.mark.slow
@pytest.mark.parametrize("unique", [True, False])
@pytest.mark.parametrize("notation", [operation, completion, events, statements])
def test_a_session_level_holds_exactly_if_whole_sessions_have_an_order(notation, unique, share, tmp_path):
    random = Random(1)
    level, max_steps = ("sequential", 1) if notation is operation else ("strong-session-serializable", 2)
    answers = "uncommitted-reads=false" if notation is statements else ""
    for _ in range(round(1000 * share)):
        entries = random_entries(random, max_steps, unique=unique)
        records = (record for index, entry in enumerate(entries) for record in notation(entry, 10 * index))
        (tmp_path / "log").write_text("\n".join(map(json.dumps, records)))
        result = splitbrain.check(splitbrain.load(tmp_path / "log", answers=answers), level=level)
        expected = has_serial_order(entries, logs_all_reads=notation is statements)
        assert (result.validity == "valid") == expected, (entries, result)


def test_a_weaker_level_does_not_claim_that_split_sessions_hold(tmp_path):
    entries = [Entry(1, True, [("w", "x", 1)]), Entry(1, False, [("w", "y", 2)]), Entry(1, True, [("r", "x", None)])]
    (tmp_path / "log").write_text("\n".join(json.dumps(*completion(entry, 0)) for entry in entries))
    result = splitbrain.check(tmp_path / "log", level="serializable")
    assert result.validity == "valid"
    assert result.details["levels"]["strong-session-serializable"]["verdict"] == "unknown"
