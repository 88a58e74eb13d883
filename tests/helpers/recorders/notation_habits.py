"""Further habits of recorders, each of which changes the records of a notation and loses nothing of the history."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from oracles.object_histories import Call

from recorders.notation_records import READS, Notation, Record


def recorded(notation: Notation, calls: Sequence[Call]) -> list[Record]:
    """The records of the calls, with the habits that are drawn."""
    drawing = notation.drawing
    if notation.name != "bank" and drawing.chance("answers are spelled as texts", 0.08):
        spell = _SPELLINGS[drawing.pick("spelling", list(_SPELLINGS), rare=0)]
        calls = [replace(call, answer=_spelled(call.answer, spell)) for call in calls]
    if not notation.one_value and drawing.chance("1 and 0 for truths", 0.1):
        calls = [
            replace(call, answer=int(call.answer)) if call.f == "cas" and call.outcome == "ok" else call
            for call in calls
        ]
    if not notation.one_value and notation.name in ("register", "kv", "set", "queue") and drawing.chance("echoes", 0.1):
        calls = [
            replace(call, answer=call.input) if call.f not in READS and call.outcome == "ok" else call for call in calls
        ]
    records = notation.records(calls)
    is_flat = notation.nesting == "flat" and not notation.one_value and not notation.parts
    if (
        is_flat
        and notation.name != "bank"
        and "args" not in notation.taken
        and drawing.chance("a list of arguments", 0.15)
    ):
        records = [_with_arguments(notation, record) for record in records]
    if drawing.chance("clients have names", 0.2):
        records = [record | {notation.client: f"c{record[notation.client]}"} for record in records]
    if not notation.events and not notation.duration and drawing.chance("another mark for no end", 0.2):
        never = drawing.pick("no end", (-1, 0, 2**63 - 1, "", "inf"), rare=0)
        records = [record | {notation.returned: record[notation.returned] or never} for record in records]
    if notation.called and drawing.chance("the records of each client stand together", 0.1):
        records.sort(key=lambda record: record[notation.client])
    if drawing.chance("a field with a misleading name", 0.25):
        name = drawing.pick("misleading", [each for each in _MISLEADING if each not in notation.taken], rare=0)
        records = [record | {name: _MISLEADING[name](number)} for number, record in enumerate(records)]
    return records


_SPELLINGS: dict[str, Callable[[Any], str]] = {"text": str, "bytes": lambda value: repr(str(value).encode())}

_MISLEADING: dict[str, Callable[[int], Any]] = {
    "req": lambda number: 9000 + number,
    "step": lambda number: number,
    "id": lambda number: number + 1,
    "version": lambda _: 2,
    "state": lambda number: ("leader", "follower")[number // 3 % 2],
    "user": lambda _: "bench",
    "path": lambda _: "/v1/kv",
    "method": lambda _: "POST",
    "target": lambda number: f"n{number % 3}",
    "source": lambda _: "client",
    "reason": lambda _: "scheduled",
    "timeout_ms": lambda _: 500,
    "size": lambda number: 10 + number % 4,
    "run": lambda _: 7,
    "code": lambda _: "abc123",
    "cache": lambda number: ("hit", "miss")[number % 3 == 0],
    "forwarded": lambda number: number % 3 == 0,
    "nemesis": lambda number: (None, "partition")[number // 4 % 2],
}


def _spelled(answer: Any, spell: Callable[[Any], str]) -> Any:
    if isinstance(answer, list):
        return [*map(spell, answer)]
    return answer if answer is None or isinstance(answer, bool) else spell(answer)


def _with_arguments(notation: Notation, record: Record) -> Record:
    """The record with its key and its input in one list."""
    if notation.events and record[notation.phase] != notation.phases[0]:
        return record
    rest = dict(record)
    given = (rest.pop(name, None) for name in (notation.key, notation.input))
    return {"args": [each for each in given if each not in (None, notation.nothing)], **rest}
