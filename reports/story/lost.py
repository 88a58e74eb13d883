"""Finds the step in which a server lost a value: it was killed, or an older value replaced the newer one."""

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value

from ..words import name, plain
from .event_sentences import begins, value, written
from .files import erased, files_with, lasting_operations, sentences, written_without
from .missed_messages import Fates
from .services import unsynced
from .steps import ABSENT, Change, Step
from .story import Sentence, told_at
from .trace import Trace, mentions, tells_of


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
    if files_with(step, operation.key, it):
        return [killed]
    done = lasting_operations(trace, operation, step)
    if told := _unsynced(fates, operation, it, step):
        return [*sentences(erased(done, operation, it)), told]
    return [*sentences(written_without(done, operation, it, step, now) | erased(done, operation, it)), killed]


def _unsynced(fates: Fates, operation: Operation, it: Value, step: Step) -> Sentence | None:
    """The sentence on a kill that took the value from a service's file, or a name from its directory."""
    lost = [change for change in step.changes if change.file is not None and step.kind == "kill"]
    data = [change for change in lost if tells_of(change.before, operation.key, it)]
    names = [change for change in lost if change.file is not None and change.file.action not in ("write", "truncate")]
    if not data and not names:
        return None
    text = unsynced(step.node, data, value(operation, it)) if data else unsynced(step.node, names[-1:])
    return replace(told_at(step, text), faults=fates.kills(step))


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
