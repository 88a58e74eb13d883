"""Reads Elle's explanation of a cycle: `Let:`, a line `T1 = {…}` per transaction, and the reasons after `Then:`.

The transactions are checked again. The reasons supply only facts that the maps lack: invocation indexes, and the order
of appends, which is encoded as a synthetic read. A value whose writer is not in the excerpt gets an indeterminate
writer, which adds no constraint. The rest of the history is missing, so an excerpt can be invalid, but never valid.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import Any, Final

from splitbrain.errors import HistoryError

from ..parsers import edn
from ..parsers.forms import are_steps, value_of
from .completions import Event, as_lines, event_of, invocations_of, ordering_field, with_invocations
from .excerpt import Excerpt, require_no_ellipsis

_TRANSACTION: Final = re.compile(r"\b(T\d+) = (?=(?:#[\w.]+)?\{)")
_INVOCATION: Final = re.compile(r"before the invocation of (T\d+),? at index (\d+)")
_APPENDED: Final = re.compile(r"T\d+ appended ([\w:-]+) after T\d+ appended ([\w:-]+) to (:?[\w-]+)")
_WARNING: Final = "only the {} transactions that Elle names are known; placeholder processes represent the rest"
_INCONCLUSIVE_REASON: Final = "this is only an excerpt, in which Elle found a cycle: check the whole history"


def records(path: str, text: str) -> Excerpt:
    """The events of all cycles in the text, in JSON. Raises `HistoryError`."""
    events: list[Event] = []
    calls: dict[int, int] = {}  # position in `events` -> the `:index` of its invocation
    line = 1
    for cycle in text.split("Let:"):
        index_by_name = {}
        for match in _TRANSACTION.finditer(cycle):
            event = _transaction(path, line + cycle.count("\n", 0, match.end()), cycle[match.end() :])
            if event not in events:
                events.append(event)
            index_by_name[match[1]] = events.index(event)
        calls |= {
            index_by_name[name]: int(index) for name, index in _INVOCATION.findall(cycle) if name in index_by_name
        }
        line += cycle.count("\n")

    indexes = [event["index"] for event in events if "index" in event]
    if len({*indexes}) < len(indexes):
        raise HistoryError("two transactions have the same index: save each history's cycles in a separate file", path)

    steps = [("info", step) for step in _missing_writes(events)] + [("ok", step) for step in _final_reads(events, text)]
    numbered = enumerate(steps, 1 + max(event["process"] for event in events))
    synthetic = [
        {"process": process, "type": type_, "f": "txn", "value": [step]} for process, (type_, step) in numbered
    ]
    if order := ordering_field(events):
        # The synthetic transactions span the whole history, so they add no real-time edges.
        all_events = [*invocations_of(synthetic), *with_invocations(events, order, calls), *synthetic]
    else:
        all_events = synthetic + events
    return Excerpt(as_lines(all_events), _WARNING.format(len(events)), _INCONCLUSIVE_REASON, has_original_lines=False)


def _transaction(path: str, line: int, text: str) -> Event:
    text = _TRANSACTION.split(text.partition("\nThen:")[0])[0]
    require_no_ellipsis(path, text[: text.rfind("}")], line)
    event = event_of(edn.first(path, line, text)[0])
    has_steps = are_steps(event.get("value")) and all(len(step) == 3 for step in event["value"])
    if not has_steps or type(event.get("process")) is not int or event.get("type") not in ("ok", "info"):
        raise HistoryError("an Elle transaction needs a :process, a :type and its steps as :value", path, line)
    return {name: event[name] for name in ("process", "type", "value", "index", "time") if name in event} | {"f": "txn"}


def _missing_writes(events: Sequence[Event]) -> Iterator[tuple[object, ...]]:
    """A write or an append for each value that was read, and that none of these transactions wrote."""
    steps = [step for event in events for step in event["value"]]
    known = {*steps}
    for _, key, found in (step for step in steps if step[0] == "r" and step[2] is not None):
        writes = [("append", key, element) for element in found] if isinstance(found, tuple) else [("w", key, found)]
        for step in writes:
            if step not in known:
                known.add(step)
                yield step


def _final_reads(events: Sequence[Event], text: str) -> Iterator[tuple[object, ...]]:
    """Yield a synthetic read of each list for which the reasons determine the order of all unread appends."""
    # Each entry is [newer element, older element, key].
    stated = [[value_of(edn.first("", 1, part)[0]) for part in match] for match in _APPENDED.findall(text)]
    for key in dict.fromkeys(key for _, _, key in stated):
        reads = (value for event in events for value in _step_values(event, "r", key))
        longest_read = max((value for value in reads if isinstance(value, tuple)), key=len, default=())
        appends = [_step_values(event, "append", key) for event in events]
        edges = {(older, newer) for newer, older, stated_key in stated if stated_key == key}
        edges.update(*map(pairwise, appends))

        unread = {value for values in appends for value in values} - {*longest_read}
        if order := _unique_order(unread, edges):
            yield "r", key, (*longest_read, *order)


def _step_values(event: Event, f: str, key: object) -> list[Any]:
    return [value for step_f, step_key, value in event["value"] if (step_f, step_key) == (f, key)]


def _unique_order(values: set[object], edges: Collection[tuple[object, object]]) -> list[object]:
    """Return the topological order of the values, or [] unless there is exactly one."""
    remaining = set(values)
    order: list[object] = []
    while remaining:
        roots = [value for value in remaining if not any((other, value) in edges for other in remaining)]
        if len(roots) != 1:
            return []
        order += roots
        remaining.remove(roots[0])
    return order
