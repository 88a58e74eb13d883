"""Turns deletes whose answers tell if the key was there into operations that models judge.

A delete that found nothing is a read of nothing. One that found a value is a `delete-if` for any tag.
"""

from msgspec.structs import replace

from ...field_mapping import ALL, FieldMapping
from ...history import History
from ...operation import Operation

_OF_OBJECTS = frozenset(("read", "get", "write", "put", "delete", "create", "put-if", "delete-if"))


def with_telling_deletes(reading: FieldMapping, history: History) -> History:
    """The history with other operations for the deletes that have a word with the meaning `false`."""
    names, answers = reading.names, reading.answers
    telling = {f for f, kind in names.items() if kind == "delete" and "false" in answers.get(f, {}).values()}
    if not telling:
        return history
    kinds = {*names.values()}
    read = next((f for f, kind in names.items() if kind in ("read", "get")), "read" if "write" in kinds else "get")
    has_tags = bool(reading.fields.get("tag")) or not kinds.isdisjoint(("put-if", "delete-if"))
    finding = {f for f in telling if answers[f].get(ALL) == "true" and kinds <= _OF_OBJECTS}

    def reworded(each: Operation) -> Operation:
        if each.f in telling and each.outcome == "ok" and each.output is False:
            return replace(each, f=read, input=None, output=None)
        if each.f in finding and each.outcome == "ok":
            return replace(each, f="delete-if", input="*", output=None)
        return each

    operations = [*map(reworded, history)]
    if not has_tags and any(each.f == "delete-if" for each in operations):
        operations = [_without_tag(each, names.get(each.f, each.f)) for each in operations]
    return history.with_operations(operations)


def _without_tag(operation: Operation, kind: str) -> Operation:
    """The operation with an answer in which the model of objects finds no tag."""
    if kind in ("read", "get"):
        return replace(operation, output=(operation.output, None)) if type(operation.output) is tuple else operation
    return operation if type(operation.output) is bool else replace(operation, output=None)
