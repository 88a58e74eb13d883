"""Recognizes Python's queues, whose `put` and `get` have the names of a store's operations.

put a, put b, get → a, get → b      a correct queue, or a register with a stale read
put a, get → a, get → a             a correct register, or a queue that delivers twice
put a, put b, get → b, get → b      a register: a queue would have to both skip and repeat an element
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from ...column_functions import distinct
from ...field_mapping import Ambiguity
from ...history import History
from ...operation import Operation, Value
from ..vocabulary import PUT_AND_GET, normalize_name, operation, parts_of, words
from .builder import MappingBuilder

PUT_AND_GET_SUBJECT: Final = "what `put` and `get` operate on"

_EXAMINED_OPERATIONS: Final = 1000
_MIN_REMOVALS: Final = 2
"""One result does not suggest a queue: `put a, put b, get → a` is the usual example of a stale read."""
_QUEUE_METHODS: Final = words("put get putnowait getnowait")


def ask_about_queues(builder: MappingBuilder, history: History) -> None:
    """Offer to check `put` and `get` as a queue or a stack, unless the file shows that they use a register."""
    if not _has_queue_methods(builder):
        return
    is_named = _names_a_queue(builder)
    if not is_named and any(distinct(history.columns.key[:_EXAMINED_OPERATIONS])):
        return
    is_long = len(history) > _EXAMINED_OPERATIONS
    removed = _count_removals(history)
    repeats, overwrites = removed is None, _has_overwritten_value(history)
    if not is_named and ((repeats and overwrites) or (not repeats and not is_long and (removed or 0) < _MIN_REMOVALS)):
        return
    is_queue = "enqueue" in builder.names.values()  # because a get has raised `Empty`
    choices = {"a queue" if is_queue else "a register": {("f", f): kind for f, kind in builder.names.items()}}
    for collection, kinds in PUT_AND_GET.items():
        choices[f"a {collection}"] = {("f", f): kinds[operation(f)] for f in builder.names}
    trusts_valid_register = (
        is_long and overwrites and not is_named
    )  # A faulty queue does not act like a register for long.
    builder.ambiguities[PUT_AND_GET_SUBJECT] = Ambiguity(
        PUT_AND_GET_SUBJECT, choices, only_excuses=is_queue or trusts_valid_register
    )
    builder.ambiguous_names += tuple(builder.names)


def count_signs_of_a_queue(history: History) -> int:
    """Count the first gets that a register cannot explain: they return null after a put, or an overwritten value.

    The count is 0 unless several elements were returned, each only once.
    """
    if (_count_removals(history) or 0) < _MIN_REMOVALS:
        return 0
    operations = [op for op in _first_operations(history) if op.outcome == "ok"]
    puts = {(op.key, op.input): op for op in operations if operation(op.f) == "put"}

    def is_stale(get: Operation) -> bool:
        source = puts.get((get.key, get.output))
        earlier = [put for put in puts.values() if put.key == get.key and put.precedes(get)]
        return any(map(source.precedes, earlier)) if source else bool(earlier) and get.output is None

    return sum(is_stale(op) for op in operations if operation(op.f) == "get")


def _has_overwritten_value(history: History) -> bool:
    """Whether one of the first gets returns a value, although none has returned the one that was put before it."""
    unread: list[Value] = []
    for op in _first_operations(history):
        if operation(op.f) == "put":
            unread.append(op.input)
        elif op.output in unread[1:] and op.output != unread[0]:
            return True
        elif op.output in unread:
            unread.remove(op.output)
    return False


def _first_operations(history: History) -> Sequence[Operation]:
    return history.at(range(min(len(history), _EXAMINED_OPERATIONS)))


def _has_queue_methods(builder: MappingBuilder) -> bool:
    if {*map(operation, builder.names)} != {"put", "get"} or any(("f", f) in builder.options for f in builder.names):
        return False
    return all(normalize_name(f.rpartition(".")[2])[0] in _QUEUE_METHODS for f in builder.names)


def _names_a_queue(builder: MappingBuilder) -> bool:
    """Whether there is an operation such as `get_nowait` or `Queue.get`, or a key such as `queue=jobs`."""
    return any({"queue", "nowait"} & {*parts_of(name)} for name in (*builder.names, *builder.fields_for("key")))


def _count_removals(history: History) -> int | None:
    """Count the elements that the first gets returned. Return None if one was returned more often than it was put."""
    operations = _first_operations(history)
    is_complete = len(operations) == len(history)
    added = Counter(op.input for op in operations if operation(op.f) == "put")
    removed = Counter[Value]()
    for op in operations:
        returns_element = operation(op.f) == "get" and op.output is not None and op.output in added
        # A get that is still waiting may receive the element of a later put.
        if returns_element and (is_complete or op.precedes(operations[-1])):
            removed[op.output] += 1
    return removed.total() if removed <= added else None
