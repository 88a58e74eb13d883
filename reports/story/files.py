"""Tells what a service did to its files, so that it did not find a value in them after a restart."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple, TypeAlias

from splitbrain.histories.operation import Operation, Value

from .event_sentences import value
from .services import done_to_file
from .steps import ABSENT, FileWrite, Step
from .story import Sentence, told_at
from .trace import Trace, file_tells, is_text


class Done(NamedTuple):
    """A file operation, its step, and the data that it wrote."""

    step: Step
    file: FileWrite
    data: object


Remarks: TypeAlias = dict[int, tuple[Done, str]]
"""Some file operations by their places among all, each with a remark on its file, such as `had y = 10`."""


def files_with(kill: Step, key: Value, it: object) -> list[str]:
    """The files that say after the kill that the key has the value. A file in a binary format says nothing here."""
    return [name for name, content in (kill.files or {}).items() if file_tells(content, key, it)]


def lasting_operations(trace: Trace, operation: Operation, kill: Step) -> Sequence[Done]:
    """The server's file operations from the request to the kill, without those that a kill has undone."""
    begun = trace.invoked(operation)
    done: dict[object, Done] = {}
    for step in trace.of(kill.node, begun.position if begun else 0, kill.position):
        for change in step.changes:
            if change.file is not None and step.kind == "kill":
                done.pop(change.path, None)
            elif change.file is not None:
                done[change.path] = Done(step, change.file, change.after)
    return [*done.values()]


def erased(done: Sequence[Done], operation: Operation, it: Value) -> Remarks:
    """The last operation that took the value out of a file: it has truncated, overwritten, replaced or removed it."""
    for place, each in reversed([*enumerate(done)]):
        if file_tells(each.file.erased, operation.key, it):
            remark = "had" if each.file.action != "rename" else "until then had"
            return {place: (each, f"{remark} {value(operation, it)}")}
    return {}


def written_without(done: Sequence[Done], operation: Operation, it: Value, kill: Step, now: object) -> Remarks:
    """The last operation that left a file without the value, or with the older one that the key has `now`."""
    files: Mapping[str, bytes] = kill.files or {}
    for place, each in reversed([*enumerate(done)]):
        content, is_renamed = files.get(each.file.name), each.file.action == "rename"
        has_older = now is not ABSENT and file_tells(content, operation.key, now)
        if has_older and (is_renamed or file_tells(each.data, operation.key, now)):
            return {place: (each, f"has {value(operation, now)}")}
        if is_renamed and content is not None and is_text(content):
            return {place: (each, f"lacks {value(operation, it)}")}
    return {}


def sentences(remarks: Remarks) -> Iterator[Sentence]:
    """One sentence for each step, as in: s1 truncates `log` (store.py:16), which had y = 10."""
    in_order = (remarks[place] for place in sorted(remarks))
    for step, its in groupby(in_order, lambda remarked: remarked[0].step):
        phrases = (f"{done_to_file(done.file)}, which {remark}" for done, remark in its)
        yield told_at(step, f"{step.node} {', and '.join(phrases)}")
