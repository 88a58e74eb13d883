"""Puts the state changes of a step into words: `sets token from 0 to 2`, `drops 3, 6 from values`."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import Enum
from itertools import islice
from typing import Final

import msgspec

from ..words import clipped, show
from .steps import ABSENT, Change, FieldTuple, Sent, Step

MOST_PARTS: Final = 12
"""Number of elements of a collection that are shown."""

BRIEF: Final = 56
"""Number of characters of values in a short phrase."""

CONTEXT: Final = 8
"""Number of equal characters that are shown before the difference of two long values."""

_ADDRESS: Final = re.compile(r" at 0x[0-9a-f]+")
_ID: Final = re.compile(r"\b(?=\d*[a-f-])(?=[a-f]*\d)([\da-f]{6})(?:[\da-f]{26,58}|[\da-f]{2}-[\da-f-]{27})\b")


def changes_of(step: Step) -> list[Change]:
    """The changes of a step in memory, field by field. A client's copies of its requests are left out."""
    return [
        part
        for change in step.changes
        if not change.stored and "…" not in (change.before, change.after)
        if not (step.kind == "invoke" or step.answers) or not _has_record((change.before, change.after))
        for part in _by_field(change)
    ]


def lost_in_restart(killed: Step, started: Step) -> list[Change]:
    """How the memory of a server after its restart differs from the memory before it was killed."""
    now = {change.path: change.after for change in started.changes if not change.stored}
    net = (replace(change, after=_value_at(now, change.path)) for change in killed.changes if not change.stored)
    parts = (part for each in net if describe(each.before) != describe(each.after) for part in _by_field(each))
    return [part for part in parts if part.after is not ABSENT or part.before not in ((), {}, frozenset())]


def in_words(change: Change, limit: int) -> str:
    """The change as a verb phrase, with at most `limit` characters of each value."""
    words, values, _ = _phrase(change)
    return words.format(place(change), *(clipped(each, limit) for each in values))


def briefly(change: Change) -> str:
    """The change as a short verb phrase. Long values are left out, and a long record has only its first fields."""
    words, values, without = _phrase(change)
    if sum(map(len, values)) <= BRIEF:
        return words.format(place(change), *values)
    parts = _differing(change)
    names = {part.path[-1] for part in parts}
    outlines = [_outline(each, names) for each in (change.before, change.after) if each is not ABSENT]
    if all(outlines):
        return words.format(place(change), *outlines)
    return briefly(parts[0]) if parts else without.format(place(change))


def place(change: Change) -> str:
    """Where the change is: `store.data.x`, or `log[3]`."""
    keys = (tuple(fields_of(each).values()) or each for each in change.path)
    parts = (f".{key}" if isinstance(key, str) else describe(key if isinstance(key, tuple) else (key,)) for key in keys)
    return clipped("".join(parts).removeprefix("."), 60)


def describe(thing: object) -> str:
    """A message or a part of a state as text. Equal runs give equal texts."""
    if thing is ABSENT:
        return ABSENT
    if isinstance(thing, Enum):
        return thing.name
    if isinstance(thing, bytes):
        return clipped(thing.decode(errors="backslashreplace").strip(), 200)
    if thing is None or isinstance(thing, bool | int | float | str):
        return with_short_ids(_ADDRESS.sub("", show(thing, 200)))
    if isinstance(thing, msgspec.Struct | Sent | FieldTuple):
        return f"({_named(fields_of(thing))})"
    if isinstance(thing, dict):
        return f"{{{_named(thing)}}}"
    if isinstance(thing, tuple | list | frozenset):
        return f"[{_joined(_ordered(thing))}]"
    return _ADDRESS.sub("", clipped(repr(thing), 200))


def with_short_ids(text: str) -> str:
    """The text with only the first digits of each UUID or hash."""
    return _ID.sub(r"\1…", text) if len(text) >= 32 else text


def fields_of(thing: object) -> Mapping[str, object]:
    """The fields of a message or a record by name; empty for other values."""
    if isinstance(thing, msgspec.Struct):
        return msgspec.structs.asdict(thing)
    if isinstance(thing, FieldTuple):
        return dict(zip(thing.names, thing, strict=True))
    return thing.fields if isinstance(thing, Sent) else {}


def _value_at(values: Mapping[tuple[object, ...], object], path: tuple[object, ...]) -> object:
    """The value at a path, which may lead into one of the values."""
    for length in range(len(path), 0, -1):
        if path[:length] in values:
            found = values[path[:length]]
            for key in path[length:]:
                found = found.get(key, ABSENT) if isinstance(found, dict) else ABSENT
            return found
    return ABSENT


def _phrase(change: Change) -> tuple[str, tuple[str, ...], str]:
    """A format for the place and the values, these values, and a format for the place alone."""
    before, after = change.before, change.after
    if change.added and isinstance(after, tuple):
        return "adds {1} to {0}", (_joined(after),), "adds to {0}"
    if before is ABSENT:
        return "sets {0} to {1}", (describe(after),), "sets {0}"
    if after is ABSENT:
        return "drops {0} (was {1})", (describe(before),), "drops {0}"
    if isinstance(before, tuple | frozenset) and isinstance(after, tuple | frozenset) and not fields_of(before):
        gone, new = _without(before, after), _without(after, before)
        if gone and not new and len(before) - len(after) == len(gone):
            return "drops {1} from {0}", (_joined(gone),), "drops elements from {0}"
        if gone and new and (len(before) != len(after) or len(describe(before)) > BRIEF):
            return "drops {1} from {0} in exchange for {2}", (_joined(gone), _joined(new)), "replaces elements of {0}"
    return "sets {0} from {1} to {2}", _contrasted(before, after), "changes {0}"


def _contrasted(before: object, after: object) -> tuple[str, str]:
    """Two values as texts. If they are long and begin alike, the texts begin shortly before the difference."""
    old, new = (f'"{each}"' if isinstance(each, str) else describe(each) for each in (before, after))
    same = next((at for at, (one, other) in enumerate(zip(old, new, strict=False)) if one != other), 0)
    if same <= BRIEF:
        return describe(before), describe(after)
    start = old.rfind(" ", 0, same - CONTEXT) + 1 or same - CONTEXT
    return clipped(f"…{old[start:]}", 200), clipped(f"…{new[start:]}", 200)


def _outline(record: object, names: Collection[object]) -> str:
    """The first short fields of a record, among the `names` if there are any; "" if it has none."""
    fields = [(name, it) for name, it in fields_of(record).items() if not names or name in names]
    short = [(name, it) for name, it in fields if len(describe(it)) <= BRIEF // 4][:2]
    return f"({_named(dict(short))}, …)" if short else ""


def _has_record(thing: object) -> bool:
    return any(map(_has_record, thing)) if isinstance(thing, tuple) else isinstance(thing, msgspec.Struct)


def _by_field(change: Change) -> Iterator[Change]:
    """A record in which one or two fields differ gives a change for each of these fields."""
    parts = _differing(change)
    if 0 < len(parts) <= 2 and len(parts) < len(fields_of(change.before)):
        for part in parts:
            yield from _by_field(part)
    else:
        yield change


def _differing(change: Change) -> list[Change]:
    """A change for each field that differs, if a record is replaced by one with the same fields."""
    before, after = fields_of(change.before), fields_of(change.after)
    names = [name for name in before if before[name] != after[name]] if before.keys() == after.keys() else []
    return [Change((*change.path, name), before[name], after[name]) for name in names]


def _without(these: Iterable[object], those: Iterable[object]) -> list[object]:
    known = set(map(repr, those))
    return [each for each in _ordered(these) if repr(each) not in known]


def _ordered(things: Iterable[object]) -> list[object]:
    if isinstance(things, frozenset):
        return sorted(things, key=lambda each: (len(text := describe(each)), text))
    return list(things)


def _joined(things: Sequence[object]) -> str:
    return ", ".join(map(describe, things[:MOST_PARTS])) + (", …" if len(things) > MOST_PARTS else "")


def _named(fields: Mapping[str, object]) -> str:
    shown = islice(fields.items(), MOST_PARTS)
    text = ", ".join(f"{name if isinstance(name, str) else describe(name)} {describe(it)}" for name, it in shown)
    return text + (", …" if len(fields) > MOST_PARTS else "")
