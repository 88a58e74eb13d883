"""Finds the step in which a server lost a value: it was killed, or an older value replaced the newer one."""

import dataclasses
from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value

from ..words import name, plain
from .event_sentences import begins, value, written
from .files import (
    Done,
    erased,
    erased_binary,
    file_of,
    files_with,
    is_before,
    lasting_operations,
    renamed_unsynced,
    sentences,
    written_without,
)
from .missed_messages import Fates
from .services import unsynced
from .steps import ABSENT, Change, Step
from .story import Sentence, told_at
from .trace import Trace
from .values import file_tells, mentions, tells, tells_of


def went_back(
    trace: Trace, fates: Fates, operation: Operation, it: Value, culprit: Operation, last: Step
) -> list[Sentence]:
    """How the server of the step `last` lost a value that it had given to the key already; nothing if it did not."""
    begun = trace.invoked(operation)
    given = trace.assignments(last.node, operation.key, begun.position if begun else 0, last.position)
    if written(culprit) is not None:
        given = [one for one in given if one[0] is not last]  # what the operation itself has left
    had = max((place for place, (_, change) in enumerate(given) if mentions(change.after, it)), default=None)
    if had is None:
        return _forgot(trace, fates, operation, it, last)
    older = {repr(given[0][1].before), *(repr(change.after) for _, change in given[:had])}
    killed = next((place for place, (step, _) in enumerate(given) if place > had and step.kind == "kill"), None)
    now = given[-1][1].after
    if killed is not None and (repr(now) in older or mentions(given[killed][1].before, it)):
        kill = given[killed][0]
        still = trace.knows(last.node, operation.key, it, last.position)
        return _by_kill(trace, fates, operation, it, kill, now, _killed(operation, kill, it, now, still))
    lost = next((one for one in given[had + 1 :] if _is_older(operation, one[1], older)), None)
    if lost is None or killed is not None:
        return []  # a later value has taken its place
    step, change = lost
    again = " again" if repr(change.after) in older else ""
    left = _nothing(operation) if change.after == ABSENT else f"has {value(operation, change.after)}{again}"
    text = f"{trace.server(step)} {begins(step, trace)}, and {left}"
    return [told_at(step, text)]


def lost_on_disk(
    trace: Trace, fates: Fates, operation: Operation, it: Value, server: str, last: Step
) -> list[Sentence]:
    """How a server's disk lost a value, and the later values of its key too. Nothing unless the server erased some."""
    kill = _last_loss(trace, operation, it, server, last)
    if kill is None or not any(step.sends for step in trace.of(server, kill.position, last.position)):
        return []  # It may still find the value when it is back.
    text = f"{server} is killed, and restarts without {value(operation, it)}"
    told = _by_kill(trace, fates, operation, it, kill, ABSENT, text)
    return told if len(told) > 1 else []


def _last_loss(trace: Trace, operation: Operation, it: Value, server: str, last: Step) -> Step | None:
    """The kill since which the server has given the key neither the value, nor any that had followed it there."""
    begun = trace.invoked(operation)
    recent: set[str] = set()
    kill = None
    for step, change in trace.assignments(server, operation.key, begun.position if begun else 0, last.position):
        if step.kind == "kill":
            kill = kill or (step if recent else None)
        elif change.after is ABSENT:
            continue
        elif mentions(change.after, it) or repr(change.after) in recent or (recent and kill is None):
            recent.add(repr(change.after))
            kill = None
    return kill


def _forgot(trace: Trace, fates: Fates, operation: Operation, it: Value, last: Step) -> list[Sentence]:
    """How a server lost what it had heard of before it gave it to the key; nothing if it still has it."""
    turns = [turn for turn in trace.turns(last.node, operation.key, it) if turn.step.position <= last.position]
    if not turns or turns[-1].knows or not trace.senders(last.node, operation.key, it, last.position):
        return []
    step = turns[-1].step
    done = "is killed" if step.kind == "kill" else begins(step, trace)
    text = f"{step.node} {done}, and loses {value(operation, it)}"
    return _by_kill(trace, fates, operation, it, step, ABSENT, text)


def _by_kill(
    trace: Trace, fates: Fates, operation: Operation, it: Value, step: Step, now: object, text: str
) -> list[Sentence]:
    """Why no file has the value, as far as that is known, and the step in which it was lost."""
    killed = replace(told_at(step, text), faults=fates.kills(step))
    is_on_disk = step.files is None and trace.knows(step.node, operation.key, it, step.position)
    if is_on_disk or files_with(step, operation.key, it):
        return [killed]
    done = lasting_operations(trace, operation, step)
    erasure = erased(done, operation, it) or erased_binary(done)
    undone = _undone(step, done, operation, it) if erasure or trace.has_programs else None
    if undone is None:
        return [*sentences(written_without(done, operation, it, step, now) | erasure), killed]
    data = value(operation, it) if _had_value(undone, operation, it) else ""
    told = replace(killed, text=unsynced(step.node, file_of(_as_made(undone)), data))
    if renamed := renamed_unsynced(done, undone):  # That one rename stands for those of earlier snapshots.
        erasure = {place: each for place, each in erasure.items() if each[0].file.action != "rename"}
    return [*sentences(erasure | renamed), told]


def _undone(kill: Step, done: Sequence[Done], operation: Operation, it: Value) -> Change | None:
    """Of the changes of the disk that a kill has undone, the one that best explains why the value is gone.

    That is a write of the value. Else it is the last change on which the program relied when it gave up other data,
    such as the write of a snapshot before the truncation of the log. Else it is the last change of a name.
    """
    lost = [change for change in kill.changes if change.stored and kill.kind == "kill"]
    if with_value := [change for change in lost if _had_value(change, operation, it)]:
        return with_value[0]
    if with_key := [change for change in lost if change.file is None and _had_value(change, operation, None)]:
        return with_key[-1]  # a node's write of a later value
    erasures = [each.change for each in done if each.file.erased]
    relied_on = [change for change in lost if erasures and is_before(change, erasures[-1])]
    names = [change for change in lost if change.file is not None and change.file.action not in ("write", "truncate")]
    candidates = relied_on or names
    without_creations = [change for change in candidates if file_of(change).action != "create"]
    return next(reversed(without_creations or candidates), None)


def _had_value(lost: Change, operation: Operation, it: Value) -> bool:
    """Whether a write that a kill has undone had the value; for None, any value of the key."""
    if lost.file is None:
        return tells(_as_made(lost), operation.key, it)
    return tells_of(lost.before, operation.key, it) or file_tells(lost.before, operation.key, it)


def _as_made(lost: Change) -> Change:
    """The change that a kill has undone, with the data that it had written."""
    return dataclasses.replace(lost, after=lost.before)


def _killed(operation: Operation, step: Step, it: Value, now: object, still: bool) -> str:
    """What a server had lost when it was killed, and what it has `now`. `still`: it has stored the value once."""
    without = f"{step.node} is killed, and restarts without {value(operation, it)}"
    if names := files_with(step, operation.key, it):
        return f"{without}, although its file `{plain(names[0])}` has it"
    if still and step.files is None:
        return f"{without}, although its disk has it"
    lost = "its memory and some disk writes" if any(change.stored for change in step.changes) else "its memory"
    left = _nothing(operation) if now == ABSENT else f"has {value(operation, now)} again"
    return f"{step.node} is killed, loses {lost}, and {left}"


def _is_older(operation: Operation, change: Change, older: set[str]) -> bool:
    """Whether a change takes away what was there, and does not only put something newer in its place."""
    if change.after == ABSENT or repr(change.after) in older:
        return True
    grows = operation.f == "append" and isinstance(change.before, str) and isinstance(change.after, str)
    return grows and not str(change.after).startswith(str(change.before))


def _nothing(operation: Operation) -> str:
    return "has no value any more" if operation.key is None else f"has no value for {name(operation.key)} any more"
