"""Rewrites deletes that report whether the key existed as operations that the models can check.

A delete that found nothing becomes a read of null, and so does an append or an increment that was rejected for a
missing key. A delete that found a value becomes a `delete-if` for any tag.

The first needs an option such as `--answers delete:0=false`. The second also needs `delete:<all>=true`. A tag is an
object's version. `delete-if` needs the `objects` model, in which reads return (content, tag) and writes return a tag.
"""

from msgspec.structs import replace

from ...field_mapping import ALL, FieldMapping
from ...history import History
from ...operation import Operation
from ..vocabulary import NEED_A_KEY

_OBJECT_STORE_OPS = frozenset(("read", "get", "write", "put", "delete", "create", "put-if", "delete-if"))


def rewrite_deletes(mapping: FieldMapping, history: History) -> History:
    """Rewrite the deletes for which some response token has the meaning `false`."""
    names, meanings = mapping.names, mapping.answers  # by recorded name: its kind, and its tokens' meanings
    updates = (f for f, kind in names.items() if kind in NEED_A_KEY | {"delete"})
    reporting_absence = {f for f in updates if "false" in meanings.get(f, {}).values()}
    if not reporting_absence:
        return history
    kinds = {*names.values()}
    # Use the file's own name for reads.
    read = next((f for f, kind in names.items() if kind in ("read", "get")), "read" if "write" in kinds else "get")
    has_tags = bool(mapping.fields.get("tag")) or not kinds.isdisjoint(("put-if", "delete-if"))
    reporting_presence = {f for f in reporting_absence if meanings[f].get(ALL) == "true" and kinds <= _OBJECT_STORE_OPS}

    def reworded(op: Operation) -> Operation:
        if op.f in reporting_absence and op.outcome == "ok" and op.output is False:
            return replace(op, f=read, input=None, output=None)
        if op.f in reporting_presence and op.outcome == "ok":
            return replace(op, f="delete-if", input="*", output=None)
        return op

    operations = [*map(reworded, history)]
    if not has_tags and any(op.f == "delete-if" for op in operations):
        operations = [_without_tag(op, names.get(op.f, op.f)) for op in operations]
    return history.with_operations(operations).with_lines(history.columns.lines)


def _without_tag(operation: Operation, kind: str) -> Operation:
    """Adjust the output so that the `objects` model does not mistake any of it for a tag."""
    if kind in ("read", "get"):
        return replace(operation, output=(operation.output, None)) if type(operation.output) is tuple else operation
    return operation if type(operation.output) is bool else replace(operation, output=None)
