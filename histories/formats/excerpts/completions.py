"""Reads Jepsen histories that contain only completions.

A process runs one operation at a time, so each was invoked after its predecessor completed. We assume this earliest
possible invocation time: if the history is invalid even then, it is invalid for any invocation times.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from splitbrain.errors import HistoryError

from ...history import History
from ...labels import Labels
from ..detect import is_edn
from ..parsers import edn
from ..parsers.forms import are_steps, value_of
from ..parsers.records import Records
from ..rows.time_order import in_time_order
from ..vocabulary import NEMESIS, READ_OPS, operation

type Event = dict[Any, Any]

_NO_CALLS_WARNING: Final = (
    "the file has no invocations, so each operation may have begun as soon as its process was free"
)
_NO_ORDER_WARNING: Final = (
    "the file has no invocations, indexes or times, so only the operations of each process are ordered"
)


def event_of(form: edn.Form) -> Event:
    """Convert an EDN map to a dictionary of plain values. Return {} if the form is not a map."""
    while isinstance(form, edn.Tagged):
        form = form.form
    return {value_of(name): value_of(held) for name, held in form.items()} if isinstance(form, dict) else {}


def events_in(path: str, data: bytes) -> list[Event] | None:
    """Return the events if the file has only completions of non-transactional operations, and otherwise None."""
    if b"invoke" in data:
        return None
    source = Records(path, data)
    try:
        forms = [form for _, form in edn.elements(path, data.decode())] if is_edn(data) else [*source]
        events = [event for event in map(event_of, forms) if event.get("process") != NEMESIS]
    except HistoryError, UnicodeDecodeError:
        return None
    return events if all(map(_is_plain_completion, events)) and not source.truncation_error else None


def _is_plain_completion(event: Event) -> bool:
    is_completion = event.get("type") in ("ok", "fail", "info") and "process" in event and "f" in event
    has_known_fields = event.keys() <= {"type", "process", "f", "key", "value", "time", "index", "error", "node"}
    return is_completion and has_known_fields and not are_steps(event.get("value"))


def history_of(events: Sequence[Event], read: Callable[[bytes], History]) -> History:
    """Build a history from completions. `read` parses events in JSON Lines. Raises `HistoryError`."""
    if (order := ordering_field(events)) is not None:
        history = read(as_lines(with_invocations(events, order)))
        return history.with_warnings((_NO_CALLS_WARNING, *history.warnings)).with_source(has_original_lines=False)
    invocations = [*invocations_of(events)]
    # With equal times, only each process's own order remains, which `coarse` tells the checkers. In `event_order`, `n`
    # is the invocation of operation n, and `~n` is its completion.
    equal_times = [0] * len(events)
    event_order, coarse = in_time_order([event["process"] for event in events], equal_times, equal_times)
    history = read(as_lines((events[~n] if n < 0 else invocations[n]) | {"time": 0} for n in event_order))
    labels = Labels("none", clients=history.labels.clients)
    warnings = (_NO_ORDER_WARNING, *history.warnings)
    unordered = History.from_columns(history.columns, history.nemesis, warnings, coarse=coarse, initial=history.initial)
    return unordered.with_labels(labels).with_source(reading=history.reading, has_original_lines=False)


def ordering_field(events: Sequence[Event]) -> str | None:
    """The field that puts the completions in order; None if there is none."""
    for name in ("index", "time"):
        if len({event[name] for event in events if type(event.get(name)) is int}) == len(events):
            return name
    return None


def with_invocations(events: Sequence[Event], order: str, calls: Mapping[int, int] = {}) -> list[Event]:
    """Add an invocation for each completion, and sort the events by the field `order`.

    `calls` maps indices in `events` to invocation positions, where these are known.
    """
    timeline: list[tuple[tuple[float, int], Event]] = []
    last_completion: dict[Any, float] = {}
    invocations = [*invocations_of(events)]
    for index in sorted(range(len(events)), key=lambda index: events[index][order]):
        event = events[index]
        earliest = last_completion.get(event["process"], -float("inf"))
        call = max(calls.get(index, earliest), earliest)
        # At the same position, a completion (0) sorts before an invocation (1).
        timeline.append(((call, 1), invocations[index]))
        timeline.append(((event[order], 0), event))
        last_completion[event["process"]] = event[order]
    return [
        {name: value for name, value in event.items() if name not in ("index", "time")}
        for _, event in sorted(timeline, key=lambda entry: entry[0])
    ]


def as_lines(events: Iterable[Event]) -> bytes:
    """The events as JSON Lines."""
    return b"".join(msgspec.json.encode(event) + b"\n" for event in events)


def invocations_of(events: Sequence[Event]) -> Iterator[Event]:
    """Yield each completion's invocation, without read results.

    Values are taken as `[key value]` if all of them fit.
    """
    values: list[tuple[str, Any]] = [(operation(str(event.get("f"))), event.get("value")) for event in events]
    are_keyed = all(_is_pair(value) and (f != "cas" or _is_pair(value[1])) for f, value in values)
    for event, (f, value) in zip(events, values, strict=True):
        if f == "txn" and are_steps(value):
            value = [(*step[:2], None) if step[0] == "r" else step for step in value]
        elif f in READ_OPS:
            value = (value[0], None) if are_keyed and "key" not in event else None
        yield {name: held for name, held in event.items() if name != "error"} | {"type": "invoke", "value": value}


def _is_pair(value: Any) -> bool:
    return isinstance(value, tuple) and len(value) == 2
