"""Adds object tags, such as ETags, to the inputs and outputs of operations.

A get then returns `(content, tag)`, a put returns its new tag, and a `put-if` has the input `(expected tag, content)`.
This step follows the interpretation of responses, so that the earlier steps see plain values.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from ...columns import intern_values
from ...history import History
from ...operation import Value
from ..vocabulary import CONDITIONAL
from .cells import Cells
from .conditions import PUTS, tag_of


def with_tags(history: History, cells: Cells, order: Sequence[int]) -> History:
    """Return the history with tags in its inputs and outputs. `order` has each operation's index in `cells`."""
    if len(history) != len(order):  # Jepsen's keyless operations were copied to every key.
        raise cells.table.error_at(0, "some operations have no key: with tags, each one needs its key")
    columns = history.columns
    conditions = cells.at_invocation("ifmatch")
    tags = cells.at_completion("tag")
    # A "not modified" response (HTTP 304) confirms the tag that the request sent. `outcomes` maps each operation's
    # status words to meanings, and this response means "unchanged".
    if any("unchanged" in words.values() for words in cells.mapping.outcomes.values()):
        rows = zip(cells.ending_meanings(), cells.unchanged_tags(), tags, strict=True)
        tags = [unchanged if ending == "unchanged" else tag for ending, unchanged, tag in rows]

    # If one field of one record serves as both, a write's cell is the tag that it expected, not its new tag.
    # Without `invocations`, the request and the response share a record.
    is_echo = cells.fields("tag") == cells.fields("ifmatch") and not cells.mapping.invocations
    values = [*columns.values]
    inputs, outputs = ([values[number] for number in column] for column in (columns.input, columns.output))
    is_empty_written = any(
        input_ == "" and cells.kinds[index] in PUTS | CONDITIONAL for input_, index in zip(inputs, order, strict=True)
    )

    for row, index in enumerate(order):
        kind = cells.kinds[index]
        tag = tag_of(tags[index])
        if kind in ("put-if", "delete-if") and (condition := tag_of(conditions[index])) is not None:
            inputs[row] = condition if kind == "delete-if" else (condition, inputs[row])
        if columns.outcome[row]:  # It is not ok, so it has no output.
            continue
        if kind in ("get", "read"):
            # Recorders may write "" and tag 0 for a missing object. The cases are:
            #   content None, tag None or 0    missing
            #   content "", tag 0              missing
            #   content "", tag None           missing, unless some operation writes ""
            #   anything else                  present
            is_empty = outputs[row] == "" and (tag == 0 or not is_empty_written)
            is_missing = tag in (None, 0) and (outputs[row] is None or is_empty)
            outputs[row] = None if is_missing else (outputs[row], tag)
        elif kind in PUTS | CONDITIONAL and outputs[row] is not False:  # False is a rejected condition.
            outputs[row] = None if is_echo or kind == "delete-if" else tag

    numbers: dict[Value, int] = {None: 0}
    input_, output = (intern_values(column, values, numbers) for column in (inputs, outputs))
    return history.with_columns(replace(columns, input=input_, output=output, values=values))
