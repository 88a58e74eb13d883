"""Builds a `History` from a table of records and a field mapping. Start at `_build_history`.

For example, `worker=a op=get status=404 start=1 end=2`, where 404 means `absent`, becomes an ok get that returns null.
Status words inside responses stay as they are, until `responses.py` interprets them.

`Cells` looks up values by field meaning, with one entry per operation. The history is sorted by invocation, so
`indices` maps its operations back to those entries. `mapping.invocations` is set for any event log, and
`is_events_format` only for the known format `events`, whose values never contain keys.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...event import NemesisEvent
from ...field_mapping import OWN, FieldMapping
from ...history import History
from ...lost_records import with_unclosed_record
from ...operation import BY_KEY, Value
from ..jepsen.nemesis import faults, faults_with_ends
from ..jepsen.value_conventions import apply_conventions, with_own_keys
from ..parsers.forms import key_of, text_of, value_of
from ..parsers.lines import connect_error_warnings
from ..rows.numbering import build_columns, combinations
from ..rows.table import Table, values_at
from ..rows.time_order import in_time_order
from ..vocabulary import COMPARING, CONDITIONAL, CONNECT_ERROR, READ_OPS, is_blank
from .cells import Cells
from .labels import labels_of
from .layout import layout_of
from .retries import with_merged_retries
from .tags import with_tags
from .urls import holds_urls, objects_in


def operations_of(mapping: FieldMapping, table: Table) -> History:
    """Build the table's history, with responses as they were recorded. Raises `HistoryError`."""
    history, _ = _cached_history(mapping, table)
    return history


def tagged(mapping: FieldMapping, table: Table, history: History) -> History:
    """Add the objects' tags to the table's history. Raises `HistoryError`."""
    _, indices = _cached_history(mapping, table)
    return with_tags(history, Cells(mapping, table), indices)


def without_retries(mapping: FieldMapping, table: Table, history: History) -> History:
    """Merge the attempts of each request into one operation. Raises `HistoryError`."""
    _, indices = _cached_history(mapping, table)
    rows = values_at(layout_of(mapping, table).invocation_rows, indices)
    if len(rows) != len(history):  # Jepsen's keyless operations were copied to every key.
        raise HistoryError("retries cannot be merged while some operations lack a key: record it", table.source.path)
    return with_merged_retries(mapping, table, history, rows)


def with_value_conventions(cells: Cells, history: History, stated: Sequence[int]) -> History:
    """Interpret the `value` of events as Jepsen does. `stated` marks the outputs that came from a separate field."""
    mapping = cells.mapping
    is_events_format = cells.table.format == "events"
    if mapping.is_for_own_model:
        may_have_keys = (
            mapping.invocations and cells.fields("value") and not is_events_format and "key" not in mapping.fields
        )
        return with_own_keys(history) if may_have_keys else history
    if mapping.invocations and cells.fields("value", "stated"):
        return apply_conventions(history, stated, is_events_format or bool(cells.fields("key")), mapping.names)
    return history


def malformed_comparison(mapping: FieldMapping, history: History) -> tuple[str, Value] | None:
    """The name and the input of the first compare-and-set whose input is not [expected, new]."""
    comparing = {f for f in history.columns.functions if mapping.names.get(f, f) in COMPARING}
    if comparing:
        for f, value in combinations(history.columns, "f", "input"):
            if f in comparing and (type(value) is not tuple or len(value) != 2):
                return f, value
    return None


def _cached_history(mapping: FieldMapping, table: Table) -> tuple[History, list[int]]:
    reads = [f for f, kind in mapping.names.items() if kind in READ_OPS]
    cache_key = mapping.fields, mapping.units, mapping.invocations, mapping.outcomes, mapping.conditions, reads
    return table.cached(cache_key, lambda: _build_history(Cells(mapping, table)))


def _build_history(cells: Cells) -> tuple[History, list[int]]:
    """Return the history, and each operation's index in `cells`."""
    mapping = cells.mapping
    table = cells.table
    layout = cells.layout
    clients = _clients(cells)
    fields = operation_fields(cells, values_at(clients, layout.invocation_rows))
    order, coarse = layout.order, False
    if not order:  # The times determine it. It is `coarse` if no total order can express their ties.
        order, coarse = in_time_order(fields["process"], fields["invoked"], fields["completed"])
    indices = [number for number in order if number >= 0]  # n is the call of operation n, and ~n its return.

    unconnected = [row for row, kind in enumerate(table.first_filled(cells.fields("type"))) if kind == CONNECT_ERROR]
    is_events_format = table.format == "events"
    idle = values_at(clients, unconnected)  # clients that failed to connect
    is_own = mapping.is_for_own_model
    # A new invocation abandons its client's pending operation, except in the `events` format. `splits` counts the
    # operations that had to move to a new process.
    columns, splits = build_columns(table.source.path, fields, order, idle, not is_events_format, for_own_model=is_own)

    warnings = [*table.source.warnings, *layout.warnings, *splits.warnings(), *connect_error_warnings(len(unconnected))]
    initial = _initial(cells, fields["key"])
    history = History.from_columns(columns, faults_in(cells), warnings, coarse=coarse, initial=initial)

    stated = [output is not None for output in values_at(cells.at_completion("stated", "output"), indices)]
    history = with_value_conventions(cells, history, stated)
    _require_pairs(cells, history)
    labels = labels_of(mapping, table, layout, columns.process, values_at(layout.invocation_rows, indices))
    history = history.with_labels(labels).with_source(process_splits=splits)
    return with_unclosed_record(history, mapping, table.source), indices


def operation_fields(cells: Cells, clients: Sequence[int | str]) -> dict[str, Sequence[Any]]:
    """A list for each field of the operations, as `build_columns` takes them."""
    table, layout = cells.table, cells.layout
    outcomes, outputs = _results(cells)
    last = max(filter(None, (*layout.invoked, *layout.completed)), default=0) if None in layout.completed else 0
    ends = zip(layout.invoked, layout.completed, outcomes, strict=True)
    return {
        "process": clients,
        "f": cells.f,
        "key": _keys(cells),
        "input": cells.inputs(),
        "output": outputs,
        "outcome": outcomes,
        "invoked": layout.invoked,
        # Without a recorded end, a failure ends at once, and a success at the end of the history.
        "completed": [{"fail": call, "ok": last}.get(outcome) if end is None else end for call, end, outcome in ends],
        "node": [None if node is None else text_of(node) for node in cells.at_invocation("node")],
        "error": [
            None if error in (None, "OK", "ok") or is_blank(error) else text_of(error) for error in cells.errors()
        ],
        "line": values_at(table.lines, layout.invocation_rows),
        "last line": values_at(table.lines, layout.completion_rows),
    }


def _clients(cells: Cells) -> list[int | str]:
    """The client of each record."""
    recorded_clients = cells.table.joined(cells.fields("client") or cells.fields("id"))
    return [
        client if type(client) is int and abs(client) < 2**63 else _client(client, row)
        for row, client in enumerate(recorded_clients)
    ]


def _keys(cells: Cells) -> list[Value]:
    """Return each operation's key, from its invocation or otherwise its completion."""
    named = cells.table.joined(cells.fields("key"))
    both = zip(
        values_at(named, cells.layout.invocation_rows), values_at(named, cells.layout.completion_rows), strict=True
    )
    keys = [completion_key if key is None else key for key, completion_key in both]
    if any(holds_urls(field, keys) for field in cells.fields("key")):
        keys = objects_in(keys, cells.f)
    return [key if key is None or type(key) is str else key_of(key) for key in keys]


def faults_in(cells: Cells) -> Iterator[NemesisEvent]:
    """The events of the nemesis."""
    names = cells.table.first_filled(cells.fields("f", "type"))
    values = cells.table.first_filled(cells.fields("value", "input"))
    lines = ((str(names[row]), values[row], time) for row, time in cells.layout.faults)
    if cells.mapping.invocations:
        return faults(lines, once=cells.table.format == "events")
    return faults_with_ends([*lines], [cells.layout.fault_ends.get(row) for row, _ in cells.layout.faults])


def _require_pairs(cells: Cells, history: History) -> None:
    """Raise `HistoryError` for a compare-and-set whose input is not [expected, new]."""
    if malformed := malformed_comparison(cells.mapping, history):
        f, value = malformed
        time = next(op.invoked for op in history if (op.f, op.input) == malformed)
        row = cells.layout.invocation_rows[[*zip(cells.f, cells.layout.invoked, strict=True)].index((f, time))]
        advice = f"it must be the list [expected, new], or pass {spelled('fields', 'expected=NAME,new=NAME')}"
        raise cells.table.error_at(row, f"the input of {f} is {value!r}: {advice}")


def _results(cells: Cells) -> tuple[list[str], list[Any]]:
    """Return all outcomes and outputs. Unless an operation is ok, only an explicit `:output` is kept."""
    outputs = cells.outputs()
    outcomes = _outcomes(cells, outputs)
    # The `versioned` model expects (value, version) from a read, and true from a successful put.
    for row, version in cells.non_blank("versionfound"):
        outputs[row] = (outputs[row], version) if cells.kinds[row] in READ_OPS else True
    rows = zip(outputs, outcomes, cells.at_completion("stated"), strict=True)
    return outcomes, [output if outcome == "ok" or stated else None for output, outcome, stated in rows]


def _outcomes(cells: Cells, outputs: list[Any]) -> list[str]:
    """Return each operation's outcome, and set the `outputs` that it implies, such as null for `absent`."""
    # Besides ok, fail and info, these may be `absent`, `false` or `unchanged` (HTTP 304), which are resolved below.
    outcomes = cells.ending_meanings()
    # A recorder may omit the end time after an exception, but "not found" is still a definite result.
    not_found_reads = {
        row for row, outcome in enumerate(outcomes) if outcome == "absent" and cells.kinds[row] in ("read", "get")
    }
    if "unchanged" in outcomes:
        for row, tag in enumerate(cells.unchanged_tags()):
            if outcomes[row] == "unchanged":  # `tags.py` adds the confirmed tag to the output later.
                outcomes[row] = "info" if tag is None or cells.kinds[row] not in READ_OPS else "ok"
                outputs[row] = None

    for row, is_found in cells.non_blank("found"):
        if not is_found and outcomes[row] == "ok" and cells.kinds[row] in READ_OPS | {OWN}:
            outcomes[row] = "absent"
    for row, is_unknown in cells.non_blank("unknown"):
        outcomes[row] = "info" if is_unknown else outcomes[row]

    # Without an end, the outcome is unknown, unless a record of a whole operation states a failure or "not found".
    for row, (outcome, end) in enumerate(zip(outcomes, cells.layout.completed, strict=True)):
        if end is None and (cells.mapping.invocations or (outcome != "fail" and row not in not_found_reads)):
            outcomes[row] = "info"
        elif outcome in ("absent", "false"):
            returns_false = outcome == "false" or cells.kinds[row] in CONDITIONAL | {"contains", "remove"}
            outcomes[row] = "ok"
            outputs[row] = False if returns_false else None
    return outcomes


def _client(client: Any, row: int) -> int | str:
    """Return the client as a number or a name. A record without one gets a unique name."""
    if type(client) in (int, float) and -(2**63) <= client < 2**63 and client == int(client):
        return int(client)
    return f"record {row + 1}" if client is None else text_of(client)


def _initial(cells: Cells, keys: Sequence[Value]) -> Value:
    """Return the initial value of all objects, or one per key.

    `{"x": 5, "y": 5}` becomes 5, which is faster to check, only if no other key is used: unlisted keys start empty.
    """
    recorded = (
        cell for field in cells.fields("initial") for cell in cells.table.raw.get(field, ()) if cell is not None
    )
    value = next(recorded, None)
    if not isinstance(value, dict) or not value:
        return value_of(value)
    listed = {str(value_of(name)) for name in value}
    used = {str(key) for key in {*keys} - {None}}
    has_inner_keys = not {"txn", "transfer"}.isdisjoint(cells.kinds)
    covers_all = listed in ({"value"}, {"default"}) and listed.isdisjoint(used)  # as in `{"default": 5}`
    covers_all |= used <= listed and not has_inner_keys
    first, *others = {*map(value_of, value.values())}
    return first if covers_all and not others else (BY_KEY, value_of(value))
