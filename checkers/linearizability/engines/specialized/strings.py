"""Checks a string with `put`, `append` and `get` in about linear time, if each text is written only once.

A result reveals the order of its writes. For example, `get → "a"` and `get → "ab"` force the *block* `put a, get → "a",
append b, get → "ab"`, which no other write can interrupt.

1. Group the results by the `put` that they begin with, if any.
2. Split each group's longest result into the written texts. The others must be prefixes of it, and need no splitting.
3. Check that real time allows the order of the resulting block.
4. Order the blocks (group_order.py). Two conflict if both must hold the string at the same instant.

`writers` maps each text to its write, and `finders` maps each result to the operations that returned it. The anomaly
name UNDECIDED means "stale read or lost write"; the verdict is invalid either way.
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate, pairwise

from splitbrain.histories.operation import Operation

from ....models.key_values import text
from ....models.model import Model
from ....models.stale_or_lost import UNDECIDED
from ..engine import Conflict, InapplicableError, Solution, specialist
from .group_order import Block, BlockConflict, arrange, by_call, first_disorder

Splitter = Callable[[str], list[str] | None]
"""Splits a string into written texts, or returns None if that is impossible."""


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """Return a linearization or a conflict.

    Raise InapplicableError if a text is empty or written twice, or if splitting may be ambiguous.
    """
    if model.initial != "":
        raise InapplicableError("the string is not initially empty")
    writers: dict[str, Operation] = {}
    for operation in operations:
        if operation.f != "get":
            written = text(operation)
            if not written:
                raise InapplicableError("an empty string is written")
            if written in writers:
                raise InapplicableError("a string is written twice")
            writers[written] = operation
    split, first_text = splitters(writers)
    finders: dict[str, list[Operation]] = {}
    for operation in operations:
        if operation.return_ is not None and (operation.f == "get" or _is_append_with_result(operation)):
            if not isinstance(operation.output, str):
                return Conflict("value nobody wrote", (operation,))
            finders.setdefault(operation.output, []).append(operation)
    by_put: dict[str, list[str]] = {}  # The key "" has the results that build on the initial empty string.
    for output in finders:
        head = first_text(output) if output else ""
        if head is None:
            return Conflict("value nobody wrote", (finders[output][0],))
        by_put.setdefault(head if head and writers[head].f == "put" else "", []).append(output)
    return _linearize(writers, finders, by_put, split)


def _is_append_with_result(operation: Operation) -> bool:
    return operation.f == "append" and operation.output is not None


def splitters(texts: Mapping[str, Operation]) -> tuple[Splitter, Callable[[str], str | None]]:
    """Return a function that splits a string into texts, and one that returns only its first text.

    Raise InapplicableError unless the texts are prefix-free or suffix-free.
    """
    lengths = sorted({*map(len, texts)})

    def forward(string: str) -> list[str] | None:
        parts: list[str] = []
        offset = 0
        while offset < len(string):
            part = begin(string, offset)
            if part is None:
                return None
            parts.append(part)
            offset += len(part)
        return parts

    def begin(string: str, offset: int = 0) -> str | None:
        return next((part for n in lengths if (part := string[offset : offset + n]) in texts), None)

    def backward(string: str) -> list[str] | None:
        parts: list[str] = []
        offset = len(string)
        while offset > 0:
            part = next((part for n in lengths if (part := string[max(offset - n, 0) : offset]) in texts), None)
            if part is None:
                return None
            parts.append(part)
            offset -= len(part)
        return parts[::-1]

    def begin_of_all(string: str) -> str | None:
        parts = backward(string)
        return None if parts is None else parts[0]

    # If any text is a prefix of another, it is a prefix of its successor in sorted order.
    if not any(after.startswith(before) for before, after in pairwise(sorted(texts))):
        return forward, begin
    if not any(after.startswith(before) for before, after in pairwise(sorted(each[::-1] for each in texts))):
        return backward, begin_of_all
    raise InapplicableError("a result can be split into written strings in more than one way")


def _linearize(
    writers: Mapping[str, Operation],
    finders: Mapping[str, Sequence[Operation]],
    by_put: Mapping[str, Sequence[str]],
    split: Splitter,
) -> Solution:
    """Return a linearization or a conflict. `by_put` groups the returned strings by their leading put."""
    unread_writers = dict(writers)
    blocks: list[Block] = []
    for put_text, strings in by_put.items():
        # Step 2.
        longest = max(strings, key=len)
        parts = split(longest)
        if parts is None:
            return Conflict("value nobody wrote", (finders[longest][0],))
        conflict = _wrong_parts(parts, finders[longest][0], writers, unread_writers)
        if conflict is not None:
            return conflict
        text_ends = [0, *accumulate(map(len, parts))]
        by_length: dict[int, Sequence[Operation]] = {}
        for string in strings:
            # Each result must be a prefix of the longest, and end where one of its texts ends.
            if not longest.startswith(string) or text_ends[bisect_left(text_ends, len(string))] != len(string):
                return _fork(string, longest, finders, split)
            by_length[len(string)] = finders[string]
        # Step 3. The None stands for the empty prefix, which has no writer.
        layers = _layers([None, *map(writers.__getitem__, parts)], [by_length.get(end, ()) for end in text_ends])
        if isinstance(layers, Conflict):
            return layers
        disorder = first_disorder(layers)
        if disorder is not None:
            return _disorder(*disorder, finders[longest][0])
        everything = [operation for layer in layers for operation in layer]
        # A block without a put holds the string from before the first event.
        blocks.append(Block.of(everything) if put_text else Block.of(everything, first=-1))

    # Step 4. An acknowledged write that was never read is a block of its own.
    blocks += (Block.of((writer,)) for writer in unread_writers.values() if writer.return_ is not None)
    arranged = arrange(blocks)
    return _exclusion(arranged) if isinstance(arranged, BlockConflict) else arranged


def _wrong_parts(
    parts: Sequence[str], finder: Operation, writers: Mapping[str, Operation], unseen: dict[str, Operation]
) -> Conflict | None:
    """Remove the parts from `unseen`. Return a conflict if one is repeated, or if a put is not first."""
    for i, part in enumerate(parts):
        writer = unseen.pop(part, None)
        if writer is None:
            return Conflict("duplicate append", (writers[part], finder))
        if writer.f == "put" and i:
            return Conflict("put that replaced nothing", (writer, finder))
    return None


def _layers(
    writers: Sequence[Operation | None], finders: Sequence[Sequence[Operation]]
) -> list[Sequence[Operation]] | Conflict:
    """Return alternating layers: the writer of each text, and then the reads of the prefix that ends with it."""
    layers: list[Sequence[Operation]] = []
    for writer, readers in zip(writers, finders, strict=True):
        for operation in readers:
            if operation.f == "append" and operation is not writer:
                return Conflict("append that answers another string", (operation,))
        if writer is not None:
            layers.append((writer,))
        layers.append(by_call(operation for operation in readers if operation.f == "get"))
    return layers


def _fork(string: str, longest: str, finders: Mapping[str, Sequence[Operation]], split: Splitter) -> Conflict:
    """Classify the conflict of a result that is not a prefix of the longest result with the same put."""
    parts = split(string)
    if parts is None:
        return Conflict("value nobody wrote", (finders[string][0],))
    if len({*parts}) < len(parts):
        return Conflict("duplicate append", (finders[string][0],))
    both = {*parts} & {*(split(longest) or ())}
    same_order = [part for part in parts if part in both] == [part for part in split(longest) or () if part in both]
    name = "lost write" if same_order else "appends in two orders"
    return Conflict(name, (finders[string][0], finders[longest][0]))


def _disorder(returned_first: Operation, ordered_first: Operation, finder: Operation) -> Conflict:
    """Name the conflict in which the results order two operations one way, and real time the other."""
    if ordered_first.f == "get":
        return Conflict(UNDECIDED, (returned_first, ordered_first))
    if returned_first.f == "get":
        return Conflict("read before its write", (returned_first, ordered_first))
    return Conflict("appends out of order", (returned_first, ordered_first, finder))


def _exclusion(exclusion: BlockConflict) -> Conflict:
    """Build a conflict from the first and the bounding operations of two overlapping blocks."""
    one, other = exclusion.one, exclusion.other
    involved = (one.operations[0], *one.endpoints, other.operations[0], *other.endpoints)
    return Conflict(UNDECIDED, tuple({operation.index: operation for operation in involved}.values()))
