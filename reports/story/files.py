"""Tells what a server did to its files, so that it did not find a value in them after a restart.

The keys of a node's storage count as files here.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import NamedTuple, TypeAlias

from msgspec import Struct, structs

from splitbrain.histories.operation import Operation, Value

from ..words import counted
from .event_sentences import value
from .services import done_to_file
from .steps import ABSENT, Change, FileWrite, Step
from .story import Sentence, told_at
from .trace import Trace
from .values import file_tells, is_place_of, is_text, tells


class Done(NamedTuple):
    """A file operation, its step, and the change of the disk that it has made."""

    step: Step
    file: FileWrite
    change: Change


Remarks: TypeAlias = dict[int, tuple[Done, str]]
"""Some file operations by their places among all, each with a remark on its file, such as `had y = 10`."""


def file_of(change: Change) -> FileWrite:
    """The file operation behind a change of the disk."""
    is_removed = len(change.path) == 1 and change.after is ABSENT
    return change.file or FileWrite("remove" if is_removed else "write", str(change.path[0]), change.line)


def files_with(kill: Step, key: Value, it: object) -> list[str]:
    """The files that say after the kill that the key has the value. A file in a binary format says nothing here."""
    return [name for name, content in (kill.files or {}).items() if file_tells(content, key, it)]


def lasting_operations(trace: Trace, operation: Operation, kill: Step) -> Sequence[Done]:
    """The server's file operations from the request to the kill. Those of a program that a kill undid are left out."""
    begun = trace.invoked(operation)
    steps = trace.of(kill.node, begun.position if begun else 0, kill.position)
    undone: set[object] = set()
    done: list[Done] = []
    for step in reversed(steps):
        for change in (change for change in reversed(step.changes) if change.stored):
            if step.kind == "kill":
                undone.add(change.path)
            elif change.file is None or change.path not in undone:
                done.append(Done(step, file_of(change), change))
            else:
                undone.remove(change.path)  # After a restart, another operation may have the same number.
    return done[::-1]


def erased(done: Sequence[Done], operation: Operation, it: Value) -> Remarks:
    """The last operation that took the value out of a file: it has truncated, overwritten, replaced or removed it."""
    for place, each in reversed([*enumerate(done)]):
        if _erases(each, operation.key, it):
            return {place: (each, f"{_had(each)} {value(operation, it)}")}
    return {}


def erased_binary(done: Sequence[Done]) -> Remarks:
    """The last operation that gave up data in a binary format, in which the value may have been."""
    for place, each in reversed([*enumerate(done)]):
        if each.file.action != "write" and not is_text(each.file.erased):
            return {place: (each, f"{_had(each)} {counted(len(each.file.erased), 'byte')}")}
    return {}


def renamed_unsynced(done: Sequence[Done], lost: Change) -> Remarks:
    """The rename that put a file in its place, although the write `lost` to that file was not synced."""
    if lost.file is None or lost.file.action != "write":
        return {}
    for place, each in enumerate(done):
        if each.file.source == lost.file.name and is_before(lost, each.change):
            return {place: (each, "is not synced")}
    return {}


def is_before(one: Change, other: Change) -> bool:
    """Whether a program made one file operation before the other. Their paths begin with their numbers."""
    return str(one.path[0]) < str(other.path[0])


def written_without(done: Sequence[Done], operation: Operation, it: Value, kill: Step, now: object) -> Remarks:
    """The last operation that left a file without the value, or with the older one that the key has `now`."""
    files: Mapping[str, bytes] = kill.files or {}
    for place, each in reversed([*enumerate(done)]):
        content, is_renamed = files.get(each.file.name), each.file.action == "rename"
        has_older = now is not ABSENT and file_tells(content, operation.key, now)
        if has_older and (is_renamed or file_tells(each.change.after, operation.key, now)):
            return {place: (each, f"has {value(operation, now)}")}
        if is_renamed and content is not None:
            remark = f"lacks {value(operation, it)}" if is_text(content) else f"has {counted(len(content), 'byte')}"
            return {place: (each, remark)}
        if each.change.file is None and _is_older_snapshot(each, done, operation, it):
            return {place: (each, f"lacks {value(operation, it)}")}
    return {}


def sentences(remarks: Remarks) -> Iterator[Sentence]:
    """One sentence for each step, as in: s1 truncates `log` (store.py:16), which had y = 10."""
    in_order = (remarks[place] for place in sorted(remarks))
    for step, its in groupby(in_order, lambda remarked: remarked[0].step):
        phrases = (f"{done_to_file(done.file)}, which {remark}" for done, remark in its)
        yield structs.replace(told_at(step, f"{step.node} {', and '.join(phrases)}"), erases=True)


def _had(done: Done) -> str:
    return "until then had" if done.file.action in ("rename", "write") else "had"


def _erases(done: Done, key: Value, it: Value) -> bool:
    change = done.change
    if change.file is not None:
        return file_tells(change.file.erased, key, it)
    is_assigned = change.after is not ABSENT and any(is_place_of(place, key) for place in change.path)
    had_it = not change.added and tells(replace(change, after=change.before), key, it)
    return had_it and not is_assigned and not tells(change, key, it)


def _is_older_snapshot(written: Done, done: Sequence[Done], operation: Operation, it: Value) -> bool:
    """Whether a node has replaced a whole key without the value, in the step in which it erased the value elsewhere."""
    change = written.change
    is_whole = len(change.path) == 1 and not change.added and isinstance(change.after, tuple | bytes | Struct)
    if not is_whole or tells(change, operation.key, it):
        return False
    others = (each for each in done if each.step is written.step and each is not written)
    return any(_erases(each, operation.key, it) for each in others)
