"""Finds operations of the evidence that took effect twice, or took effect although they were refused."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value

from ..words import request
from .event_sentences import MOVES, begins, denied, does, kind, value
from .interleaved import carries_out
from .missed_messages import Fates
from .resent_requests import resend
from .services import is_packet
from .steps import ABSENT, Step
from .story import Sentence, told_at
from .trace import Trace
from .values import mentions, occurrences


def repeated(trace: Trace, fates: Fates, operation: Operation, it: Value, last: Step) -> Iterator[Sentence]:
    """That an operation was carried out more than once up to the step `last`, and why."""
    begun = trace.invoked(operation)
    if it is None or begun is None or denied(operation) or operation.f in ("put", "write", "cas"):
        return  # To write the same once more changes nothing.
    nodes = (last.node, *(node for node in trace.servers if node != last.node))
    done = next((done for node in nodes if len(done := _times(trace, node, operation, it, begun, last)) > 1), ())
    if done:
        yield from _again(trace, fates, operation, it, begun, done[1])
        times = "once more" if len(done) == 2 else f"{len(done) - 1} times more"
        yield replace(told_at(done[1], f"{trace.server(done[1])} {does(operation)} {times}"), repeats=operation.index)


def written_again(trace: Trace, fates: Fates, operation: Operation, it: Value, last: Step) -> Iterator[Sentence]:
    """That a server went back to a value that had been replaced, since the request came once more."""
    begun = trace.invoked(operation)
    if begun is None or operation.f not in ("put", "write"):
        return
    for node in trace.servers:
        had = replaced = False
        for step, change in trace.assignments(node, operation.key, begun.position, last.position):
            if step.kind in ("kill", "start"):
                break  # What the disk has comes back by itself.
            if change.stored:
                continue
            has = mentions(change.after, it)
            if has and replaced:
                if again := [*_again(trace, fates, operation, it, begun, step)]:
                    text = f"{trace.server(step)} has {value(operation, it)} again"
                    yield from (*again, told_at(step, text))
                    return
                break
            had, replaced = had or has, replaced or (had and not has)


def took_effect(trace: Trace, fates: Fates, operation: Operation, it: Value, last: Step) -> Iterator[Sentence]:
    """How an operation was carried out that was refused in the end."""
    begun = trace.invoked(operation)
    if it is None or begun is None:
        return
    until = (trace.route(operation) or (last,))[-1]
    given = (
        step
        for node in (until.node, *trace.servers)
        for step, change in trace.assignments(node, operation.key, begun.position, until.position)
        if mentions(change.after, it) and step.kind != "kill" and step is not until
    )
    first = next(given, None)
    if first is not None:
        text = f"{trace.server(first)} {begins(first, trace)}, and has {value(operation, it)}"
        yield told_at(first, text)
        yield from _again(trace, fates, operation, it, begun, until)


def moved_twice(trace: Trace, fates: Fates, operation: Operation, last: Step) -> Iterator[Sentence]:
    """That a server carried out what changes numbers, such as a transfer, twice, or though it was refused."""
    begun = trace.invoked(operation)
    if begun is None or operation.f not in MOVES:
        return
    for node in trace.servers:
        steps = [step for step in trace.led_to(begun, node) if step.position <= last.position and step.kind != "kill"]
        done = [step for step in steps if carries_out(step, operation)]
        if len(done) == 1 and not _may_be_of_others(trace, operation, begun, last):
            alike = (step for step in trace.of(node, begun.position, last.position) if _by(step) == _by(done[0]))
            done = list(alike)
        more = " once more" if len(done) > 1 else ""
        if more or (done and denied(operation)):
            refusal = trace.route(operation)[-1:] if denied(operation) else ()
            yield from _again(trace, fates, operation, None, begun, *(refusal or (last,)))
            text = f"{node} carries out {begun.node}'s {request(operation, 40)}{more}"
            yield replace(told_at(done[-1], text), repeats=operation.index if more else None)
            return


def _may_be_of_others(trace: Trace, operation: Operation, begun: Step, last: Step) -> bool:
    """Whether what a server did for the operation can be mistaken for what it did for another one of that time."""
    mine = operation.input if isinstance(operation.input, tuple) else (operation.input,)
    return any(
        other.operation != operation.index
        and other.f == operation.f
        and (not isinstance(other.input, tuple) or sum(a == b for a, b in zip(mine, other.input, strict=False)) > 1)
        for other in trace.meanwhile(begun.position, last.position)
    )


def _by(step: Step) -> dict[tuple[object, ...], int]:
    """By how much a step has changed which numbers in memory."""
    return {
        change.path: change.after - change.before
        for change in step.changes
        if not change.stored and isinstance(change.before, int) and isinstance(change.after, int)
    }


def _times(trace: Trace, node: str, operation: Operation, it: Value, begun: Step, last: Step) -> Sequence[Step]:
    """The steps in which a server did what the operation asks for.

    What it does again since it had forgotten it does not count: that leads from the same text to the same one.
    """
    done: list[Step] = []
    seen: set[tuple[str, str]] = set()
    for step, change in trace.assignments(node, operation.key, begun.position, last.position):
        before, after = change.before, change.after
        if change.stored:
            continue
        if isinstance(it, str) and isinstance(after, str) and after != ABSENT:
            old = before if isinstance(before, str) and before != ABSENT else ""
            grown = after[len(old) :] if after.startswith(old) else ""
            is_new = (old, after) not in seen and step.kind != "start" and (old != "" or grown == it)
            if is_new and occurrences(grown, it):
                done.append(step)
                seen.add((old, after))
        elif step.kind == "kill" and not isinstance(it, str):
            if len(done) > 1:
                break
            done.clear()
        elif isinstance(before, tuple) and isinstance(after, tuple) and _count(after, it) > _count(before, it):
            done.append(step)
    return done


def _again(trace: Trace, fates: Fates, operation: Operation, it: Value, begun: Step, until: Step) -> Iterator[Sentence]:
    """How a request came to a server for the second time, and whether that was killed since the first."""
    came = [
        step
        for node in trace.servers
        for step in trace.of(node, begun.position, until.position)
        if step.src == begun.node
        and step.kind == "deliver"
        and (step in trace.led_to(begun, node) if it is None else trace.tells(step.subject, operation.key, it))
    ]
    if (found := resend(trace, came)) is None:
        return
    first, again, client = found.first, found.again, begun.node
    if killed := trace.killed(again.node, first.position, again.position):
        yield replace(told_at(killed, f"{killed.node} is killed"), faults=fates.kills(killed), aside=True)
    what = "request" if is_packet(again.subject) else kind(again.subject)
    if first.node != again.node:
        text = f"{trace.server(again)} gets the {what} that {client} has also sent to {first.node}"
    else:
        why = f"{client} has sent it again{', since no answer came' * found.unanswered}"
        why = "the network delivers it twice" if found.is_copy else why
        text = f"{trace.server(again)} gets the same {what} from {client} once more: {why}"
    yield replace(told_at(again, text), aside=True)


def _count(things: tuple[object, ...], it: Value) -> int:
    return sum(mentions(each, it) for each in things)
