"""Damages one reply of a correct program. The history may stay valid only if Maelstrom's protocol allows the reply."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from response_mutations import mutations

from splitbrain import Budget, Completion, History, Invocation, cas_register, linearizable
from splitbrain.bench.checking.stages import check_in_stages
from splitbrain.bench.runtimes.maelstrom.requests import parse_reply, request
from splitbrain.bench.workloads import maelstrom
from splitbrain.checkers.data_types.counters import counter
from splitbrain.checkers.data_types.sets import set_full

OFFSETS = (("x", 0),)
# Each operation is (f, key, input, reply).
SCRIPTS: dict[str, tuple[Any, list[tuple[str, Any, Any, dict[str, Any]]]]] = {
    "lin_kv": (
        [linearizable(cas_register())],
        [
            ("read", "x", None, {"type": "error", "code": 20}),
            ("write", "x", 1, {"type": "write_ok"}),
            ("read", "x", None, {"type": "read_ok", "value": 1}),
            ("cas", "x", (1, 2), {"type": "cas_ok"}),
            ("cas", "x", (1, 3), {"type": "error", "code": 22}),
            ("read", "x", None, {"type": "read_ok", "value": 2}),
        ],
    ),
    "g_set": (
        [set_full()],
        [
            *(("add", None, element, {"type": "add_ok"}) for element in (1, 2)),
            ("read", None, None, {"type": "read_ok", "value": [1, 2]}),
        ],
    ),
    "g_counter": (
        [counter],
        [("add", None, 5, {"type": "add_ok"}), ("read", None, None, {"type": "read_ok", "value": 5})],
    ),
    "txn_list_append": (
        maelstrom.LISTS.checkers,
        [
            ("txn", None, (("append", 1, 1),), {"type": "txn_ok", "txn": [["append", 1, 1]]}),
            ("txn", None, (("r", 1, None), ("r", 0, None)), {"type": "txn_ok", "txn": [["r", 1, [1]], ["r", 0, None]]}),
        ],
    ),
    "maelstrom_kafka": (
        maelstrom.KAFKA.checkers,
        [
            ("send", "x", 7, {"type": "send_ok", "offset": 1}),
            ("poll", None, OFFSETS, {"type": "poll_ok", "msgs": {"0": [[1, 7]]}}),
            ("commit", None, (("x", 1),), {"type": "commit_offsets_ok"}),
            ("committed", None, ("x",), {"type": "list_committed_offsets_ok", "offsets": {"0": 1}}),
        ],
    ),
}


def is_valid(workload: str, replies: list[dict[str, Any]]) -> bool:
    checkers, operations = SCRIPTS[workload]
    events: list[Any] = []
    for index, ((f, key, given, _), reply) in enumerate(zip(operations, replies, strict=True)):
        ids = {"operation": index, "process": 0}
        op = Invocation(**ids, f=f, key=key, input=given, time=2 * index)
        completed, problem, _ = parse_reply(workload, op, reply)
        if problem:
            return False
        events += op, Completion(**ids, outcome=completed.outcome, output=completed.output, time=2 * index + 1)
        if completed.outcome == "info":
            break
    return all(next(check_in_stages(History.from_events(events), checkers, Budget(), requested=True)).verdicts)


def is_allowed(workload: str, original: dict[str, Any], damaged: dict[str, Any]) -> bool:
    """Any request may fail, an unknown field is metadata, a set may repeat an element, and a node may omit a log."""
    if damaged.get("type") == "error" or damaged.get("offsets") == {}:
        return True
    normalize: Callable[[Any], str] = json.dumps
    if workload == "g_set" and isinstance(damaged.get("value"), list):
        damaged = damaged | {"value": [*dict.fromkeys(map(normalize, damaged["value"]))]}
        original = original | {"value": [*map(normalize, original["value"])]}
    return all(normalize(damaged.get(name)) == normalize(value) for name, value in original.items())


@pytest.mark.parametrize("workload", SCRIPTS)
def test_a_damaged_reply_passes_only_if_the_protocol_allows_it(workload: str) -> None:
    replies = [reply for *_, reply in SCRIPTS[workload][1]]
    assert is_valid(workload, replies)
    passed = [
        damaged
        for index, reply in enumerate(replies)
        for _, damaged in mutations(reply)
        if isinstance(damaged, dict)
        and not is_allowed(workload, reply, damaged)
        and is_valid(workload, [*replies[:index], damaged, *replies[index + 1 :]])
    ]
    assert not passed, "\n".join(map(repr, passed))


def test_distinct_keys_get_distinct_numbers() -> None:
    keys = ["x", "y", "z", "k3", "k1", "k03", "xy", "a1", "user#1", "", 1, "1"]
    reads = (Invocation(operation=0, process=0, f="read", key=key, input=None, time=0) for key in keys)
    numbers = [request("lin_kv", read)["key"] for read in reads]
    assert (numbers[:4], len(set(numbers))) == ([0, 1, 2, 3], len(keys))
