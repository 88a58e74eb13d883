"""Builds a history's `Columns` (integer arrays with a row per operation) from lists of Python values.

Clients become process numbers. Values are *interned*: the inputs `["a", None, "a"]` become the column `[1, 0, 1]`,
whose numbers index the table `Columns.values`, here `[None, "a"]`. `combinations` and `recoded` inspect and rewrite
such columns with one step per distinct value, instead of one per row.
"""

from array import array
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import compress, count
from operator import is_not
from typing import Any

from msgspec.structs import replace

from splitbrain.errors import HistoryError

from ...column_functions import group_equal_rows, take_rows
from ...columns import NEVER, NO_TIME, OUTCOMES, Columns, intern_values
from ...operation import Value, is_lock_operation
from ...process_splits import ProcessSplits
from ...value import ATOMS, to_value


def combinations(columns: Columns, *names: str) -> Iterator[tuple[Any, ...]]:
    """The distinct combinations of values in these columns."""
    first = group_equal_rows(*(getattr(columns, name) for name in names))[1]  # One row per combination.
    return zip(*(_values(columns, name, first) for name in names), strict=True)


def recoded(columns: Columns, name: str, convert: Callable[..., Any], *sources: str) -> Columns:
    """Replace column `name` with `convert` applied to the `sources` columns, or by default to that column.

    `convert` is called once per distinct combination of arguments.
    """
    row_groups, first_rows = group_equal_rows(*(getattr(columns, source) for source in sources or [name]))
    converted = [*map(convert, *(_values(columns, source, first_rows) for source in sources or [name]), strict=False)]
    index_by_group = take_rows(getattr(columns, name), first_rows)
    # Only the groups for which `convert` returned a different object need a new index.
    changed = [
        *compress(count(), map(is_not, converted, map(columns.values.__getitem__, index_by_group), strict=False))
    ]
    if not changed and not sources:
        return columns
    values = [*columns.values]
    for group, number in zip(
        changed, intern_values([*map(converted.__getitem__, changed)], values, {None: 0}), strict=True
    ):
        index_by_group[group] = number
    return replace(columns, **{name: take_rows(index_by_group, row_groups)}, values=values)


def _values(columns: Columns, name: str, rows: array[int]) -> Iterator[Any]:
    return map((OUTCOMES if name == "outcome" else columns.values).__getitem__, take_rows(getattr(columns, name), rows))


def build_columns(
    path: str,
    fields: Mapping[str, Sequence[Any]],
    order: Sequence[int],
    idle_clients: Iterable[Any] = (),
    abandons_pending: bool = True,
    *,
    for_own_model: bool = False,
) -> tuple[Columns, ProcessSplits]:
    """Build the columns, and return them with the process splits. Raises `HistoryError` for an invalid value.

    Args:
        path: The file, for error messages.
        fields: A list for each field of `Operation` except the positions, and for `line` and `last line`.
        order: All events in order: `n` is the call of operation n, and `~n` its completion, as in `[0, 1, ~0, ~1]`.
        idle_clients: Clients without operations.
        abandons_pending: Whether an operation without a completion counts as abandoned, rather than pending.
        for_own_model: If true, no operation name is treated as a lock.
    """
    process, call, return_, splits = _assign_processes(fields, order, idle_clients, abandons_pending, for_own_model)
    outcome = fields["outcome"]
    completed = fields["completed"]
    first_line = fields["line"]
    last_line = fields["last line"]
    call_order = [event for event in order if event >= 0]
    values: list[Value] = [None]
    numbers = {None: 0}

    def column(name: str) -> array[int]:
        """Intern one field, and validate the values that this adds to the table."""
        first_new = len(values)
        cells = intern_values([*map(fields[name].__getitem__, call_order)], values, numbers)
        for number in range(first_new, len(values)):
            if type(values[number]) in ATOMS:
                continue
            try:
                values[number] = to_value(values[number])
            except HistoryError as error:
                lines = last_line if name == "output" else first_line
                raise HistoryError(error.reason, path, lines[call_order[cells.index(number)]]) from None
        return cells

    columns = Columns(
        process=array("q", map(process.__getitem__, call_order)),
        **{name: column(name) for name in ("f", "key", "input", "output", "node", "error")},
        outcome=array("B", [OUTCOMES.index(outcome[row]) for row in call_order]),
        call=array("i", map(call.__getitem__, call_order)),
        return_=array("i", map(return_.__getitem__, call_order)),
        invoked=array("q", map(fields["invoked"].__getitem__, call_order)),
        completed=array("q", [NO_TIME if completed[row] is None else completed[row] for row in call_order]),
        values=values,
        lines=(
            array("i", [first_line[row] for row in call_order]),
            array("i", [last_line[row] or 0 for row in call_order]),
        ),
    )
    return columns, splits


def _assign_processes(
    fields: Mapping[str, Sequence[Any]],
    order: Sequence[int],
    idle_clients: Iterable[Any],
    abandons_pending: bool,
    for_own_model: bool,
) -> tuple[list[int], list[int], list[int], ProcessSplits]:
    """Return each operation's process, call position and return position, and a summary of the new processes.

    An integer client keeps its number, and named clients get the numbers after the largest. An operation gets a new
    process if its client's previous one is still pending or is indeterminate. This never adds an ordering constraint.
    After an indeterminate lock operation, the client keeps its process, because that identifies the holder.
    """
    clients, f, outcome, completed = (fields[name] for name in ("process", "f", "outcome", "completed"))
    distinct_clients = dict.fromkeys((*clients, *idle_clients))
    largest = max((name for name in distinct_clients if isinstance(name, int)), default=-1)
    first_fresh = largest + 1 if largest < 2**62 else 0  # Stay within 64 bits.
    unused_numbers = (number for number in count(first_fresh) if number not in distinct_clients)
    free_processes = {name: [name if isinstance(name, int) else next(unused_numbers)] for name in distinct_clients}

    pending_count = Counter[Any]()
    # For warnings, count the new processes by reason. Each list becomes [count, first line, first client].
    after_unknown, while_open = [0], [0]
    process = [0] * len(f)
    call = [0] * len(f)
    return_ = [NEVER] * len(f)
    for position, event in enumerate(order):
        index = event if event >= 0 else ~event
        client = clients[index]
        free = free_processes[client]
        if event >= 0:
            if not free:
                # The client needs a new process.
                split = while_open if pending_count[client] > 0 else after_unknown
                split[0] += 1
                if split[0] == 1:
                    split += fields["line"][index], client
            process[index] = free.pop() if free else next(unused_numbers)
            call[index] = position
            pending_count[client] += 1
        elif outcome[index] != "info":
            return_[index] = position

        # The operation ends here (an abandoned one, at its own call). A definite outcome frees its process for reuse.
        if event < 0 or (completed[index] is None and abandons_pending):
            pending_count[client] -= 1
            if return_[index] != NEVER or (not for_own_model and is_lock_operation(f[index])):
                free.append(process[index])
    return process, call, return_, ProcessSplits(tuple(after_unknown), tuple(while_open))
