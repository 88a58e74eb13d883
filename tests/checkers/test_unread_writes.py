"""Acknowledged writes that no read covered make a verdict unknown, or give it a caveat."""

import pytest
from msgspec.structs import replace
from samples.handmade import build
from samples.sequences import in_sequence, op, result_of

from splitbrain import NemesisEvent, check
from splitbrain.checkers.data_types.convergence import converged_counter, converged_register, converged_set
from splitbrain.checkers.data_types.durability import durable_writes
from splitbrain.checkers.data_types.queues import total_queue
from splitbrain.checkers.data_types.sets import set_full
from splitbrain.checkers.streams.logs import log
from splitbrain.checkers.streams.logs_in_parts import log_in_parts
from splitbrain.checkers.streams.watches import watches


@pytest.mark.parametrize(
    ("checker", "write", "read"),
    [
        (set_full(), "add", op("read", None, (1,))),
        (total_queue(), "enqueue", op("drain", None, (1,))),
        (converged_set, "add", op("read", "s1", (1,))),
        (converged_counter, "add", op("read", "s1", 1)),
        (converged_register, "write", op("read", "s1", 1)),
        (log, "send", op("poll", 0, ((1, 1),))),
        (log_in_parts, "send", op("poll", 0, ((1, 1),))),
        (watches(), "put", op("watch", 1, ((1, "x", 1),), key=None)),
    ],
)
def test_every_checker_requires_a_read_after_each_write(checker, write, read):
    def result(*operations, nemesis=()):
        return result_of(checker, in_sequence(*operations, nemesis=nemesis))

    first, second = op(write, 1, 1), op(write, 2, 2)
    timed_out_read = replace(read, outcome="info", output=None)
    healed = [NemesisEvent(what="heal", time=2)]
    assert result(first, read) == "valid"
    assert result(first, read, second) == "unknown"
    assert result(first, replace(second, key="y"), read) == "unknown"
    assert result(first, read, second, nemesis=healed) == "valid"
    assert result(first, read, second, timed_out_read, nemesis=healed) == "unknown"


def test_durability_requires_a_settled_read_of_each_key():
    writes = [(0, "write", 1, None, "ok", 0, 1), (0, "write", 2, None, "ok", 2, 3)]
    history = build(
        [*writes, (0, "read", None, 2, "ok", 40_000, 40_001)], nemesis=[NemesisEvent(what="heal", time=10**9)]
    )
    first, *others = history
    assert result_of(durable_writes, history) == "valid"
    assert result_of(durable_writes, history.with_operations([replace(first, key="y"), *others])) == "unknown"


@pytest.mark.parametrize(("count", "expected"), [(10, "caveat"), (11, "unknown")])
def test_few_writes_may_be_concurrent_with_the_last_read(count, expected):
    concurrent = [(n, "add", n, None, "ok", 3, 4) for n in range(1, count + 1)]
    history = build([(0, "add", 0, None, "ok", 0, 1), (0, "read", None, (0,), "ok", 2, 5), *concurrent])
    assert result_of(set_full(), history) == expected


@pytest.mark.parametrize("extra_fields", ["", ", :debug 5"])
def test_a_jepsen_history_may_end_with_writes(tmp_path, extra_fields):
    lines = [
        f"{{:process 0, :type :{kind}, :f :{f}, :value {value}{extra_fields}}}\n"
        for f, request, response in [("add", 1, 1), ("read", "nil", "[1]"), ("add", 2, 2)]
        for kind, value in (("invoke", request), ("ok", response))
    ]
    path = tmp_path / "history.edn"
    path.write_text("".join(lines))
    verdict = check(path, model="set-full")
    assert verdict.validity == "valid"
    assert "1 acknowledged write was not read back" in verdict.reason


def jepsen_events(*operations):
    """Each operation is (f, request, outcome, response), and has its own process."""
    return [
        {"process": process, "type": kind, "f": f, "value": value}
        for process, (f, request, outcome, response) in enumerate(operations)
        for kind, value in (("invoke", request), (outcome, response))
    ]


def test_a_jepsen_watch_must_deliver_the_last_writes():
    operations = [("write", 1, "ok", 1), ("watch", None, "ok", {"log": [1]}), ("write", 2, "ok", 2)]
    assert check(jepsen_events(*operations, ("watch", None, "ok", {"log": [1, 2]})), "watch").grade == "valid"
    assert check(jepsen_events(*operations, ("watch", None, "info", None)), "watch").grade == "unknown"


def test_an_empty_watch_does_not_cover_the_changes_before_its_start():
    history = in_sequence(op("put", 1, 1), op("watch", 1, ((1, "x", 1),)), op("put", 2, 2), op("watch", 3, ()))
    assert result_of(watches(), history) == "unknown"


@pytest.mark.parametrize("outcome", ["ok", "info"])
def test_a_broadcast_is_not_lost_before_the_final_reads(outcome):
    events = jepsen_events(("broadcast", 1, "ok", 1), ("read", None, "ok", []), ("broadcast", 2, outcome, 2))
    assert check(events).grade == "unknown"
