"""The story of a violation where no messages are known: its operations, their servers, the faults and the leaders."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.linearizability.evidence.other_keys import ANOTHER_KEY, write_to_another_key
from splitbrain.checkers.verdict import Evidence, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Effect

from ..clients import client_names
from ..faults import active, spans
from ..server_record import ServerRecord
from ..words import NO_CONNECTION, answer, clipped, counted, duration, error_of, is_timed_out, keyed_request, plain
from .causes import with_again
from .contacts import Contacts
from .event_sentences import LATE, acknowledges, asks, with_name
from .fault_steps import ENDS, Scene, fault_steps, suspects, with_details
from .roles import failovers, new_leaders, role_during
from .story import MOST, UNTRIED, Mark, Sentence, Story
from .suspects import named_operations

SYSTEM: Final = "system"
"""The lane that stands for all servers, where the server of an operation is not known."""

OPERATIONS, LEADERS = 6, 3
"""Maximum number of sentences on operations, and on new leaders before a stall."""

_UNKNOWN: Final = Contacts()


def sketch(
    history: History,
    verdicts: Sequence[Verdict],
    servers: ServerRecord | None,
    effects: Sequence[Effect] = (),
    contacts: Contacts = _UNKNOWN,
    *,
    minimal: bool = False,
) -> Story | None:
    """The story of the first evidence; None if no verdict names any operation.

    `minimal` says that the failure needs all faults, so that as many are told as there is room for.
    """
    proofs = (evidence for verdict in verdicts for evidence in verdict.evidence)
    evidence = next(chain(proofs, named_operations(verdicts, history)), None)
    if evidence is None or not evidence.operations:
        return None
    recorded = _recorded(evidence, history)
    shown = sorted(recorded, key=lambda each: (each.index == evidence.culprit, each.outcome == "ok"))[-OPERATIONS:]
    *others, wrong = shown
    names, faults = client_names(history.operations, history.labels), with_details(spans(history.nemesis), effects)
    told = [_operation(each, names[each.process], servers, contacts) for each in shown]
    told = [replace(each, text=with_name(each.text, each.operation, evidence)) for each in told]
    told[-1] = replace(told[-1], time=wrong.completed or wrong.invoked)  # the wrong answer comes last

    missed = max(others, key=lambda each: each.invoked, default=wrong)
    first, last = min(each.invoked for each in shown), max(each.completed or each.invoked for each in shown)
    leaders = [] if servers is None else failovers(servers, first, last, faults)
    if servers is not None and others:
        told += (clue for each in (missed, wrong) for clue in _clue(each, names[each.process], servers, contacts))
    server = servers.asked.get(wrong.index, "") if servers else ""
    failover = leaders[-1].time if leaders else None
    scene = Scene(first, min(missed.invoked, wrong.invoked), last, server, failover, is_alone=not others)
    chosen = dict.fromkeys((*suspects(faults, scene), *(reversed(active(faults, 0, last)) if minimal else ())))
    steps = [list(fault_steps(each, faults, servers, last)) for each in chosen]
    added = _fitting([*steps[:1], *([each] for each in reversed(leaders)), *steps[1:]], MOST - len(told))

    in_story = [fault for fault, (start, *_) in zip(chosen, steps, strict=True) if start in added]
    left_out = len(set(active(faults, first, last)).difference(in_story))
    notes = (
        f"The evidence has {len(recorded):,} operations; {len(shown)} are shown." * (len(recorded) > len(shown)),
        UNTRIED * bool(in_story),
        f"The steps leave out {counted(left_out, 'other fault')} of that time." * bool(left_out),
    )
    return Story(sentences=_in_order(added, told), note=" ".join(filter(None, notes)))


def sketch_of_unserved(
    history: History, servers: ServerRecord | None, since: int | None, contacts: Contacts = _UNKNOWN
) -> Story | None:
    """The story of a system that did not recover: the server at which clients failed longest, and its last fault.

    `since` is when the first request that was not served began. None if the servers of such requests are not known.
    """
    if servers is None or since is None:
        return None
    late = [each for each in history.operations if each.invoked >= since and each.index in servers.asked]
    wasted: Counter[str] = Counter()
    for each in (each for each in late if each.outcome != "ok"):
        wasted[servers.asked[each.index]] += (each.completed or each.invoked) - each.invoked
    if not wasted:
        return None
    [(server, _)] = wasted.most_common(1)
    received = [each for each in late if servers.asked[each.index] == server]
    failed = [each for each in received if each.outcome != "ok"]
    first, faults = failed[0], spans(history.nemesis)
    request = _operation(first, client_names(history.operations, history.labels)[first.process], servers, contacts)
    hits = [each for each in active(faults, 0, first.invoked) if server in each.targets][-1:]
    steps = [step for each in hits for step in fault_steps(each, faults, servers, first.invoked)]
    began = hits[0].start if hits else first.invoked
    steps += [each for each in new_leaders(servers, faults) if began <= each.time <= first.invoked][-LEADERS:]
    name = plain(server, 40)
    note = f"From then on, {len(failed):,} of {counted(len(received), 'request')} to {name} did not succeed."
    if hits:
        note += f" The fault shown is the last that hit {name}. {UNTRIED}"
    return Story(sentences=_in_order(steps, [request]), note=note)


def _recorded(evidence: Evidence, history: History) -> list[Operation]:
    """The operations of the evidence as they were recorded, with the write of a value that belongs to another key."""
    indexes = {each.index for each in evidence.operations}
    if evidence.anomaly == ANOTHER_KEY and (write := write_to_another_key(history, evidence)):
        indexes.add(write.index)
    return [each for each in history.operations if each.index in indexes]


def _fitting(groups: Iterable[Sequence[Sentence]], room: int) -> list[Sentence]:
    """The sentences of the groups that fit whole. Earlier groups are more important."""
    kept: list[Sentence] = []
    for group in groups:
        kept += group if len(kept) + len(group) <= room else ()
    return kept


def _in_order(circumstances: Sequence[Sentence], operations: Sequence[Sentence]) -> tuple[Sentence, ...]:
    """All sentences by time. Of two faults, the end of one is told before the start of the other at the same time."""
    ordered = sorted(circumstances, key=lambda each: (each.time, not each.marks[0].label.startswith(ENDS)))
    return tuple(sorted((*with_again(ordered), *operations), key=lambda each: each.time))


def _operation(operation: Operation, client: str, servers: ServerRecord | None, contacts: Contacts) -> Sentence:
    server = "" if servers is None else plain(servers.asked.get(operation.index, ""), 40)
    text, end = f"{client} {asks(operation)}", operation.completed
    if servers is not None and server:
        text += f" at {server}{role_during(servers, server, operation.invoked, end or operation.invoked)}"
    silence, error = _silence(operation, contacts), error_of(operation)
    text += f", and {silence}" if silence else f", {'which' if server else 'and the system'} {acknowledges(operation)}"
    if operation.outcome == "fail" and not silence and end is not None and end - operation.invoked >= LATE:
        text += f" {duration(end - operation.invoked)} later"
    if error and operation.outcome != "ok":
        text += error.removeprefix(silence.removeprefix("gets ")) if _repeats(error, silence) else f": {error}"
    lane, asked = server or SYSTEM, clipped(keyed_request(operation), 44)
    request = Mark(
        time=operation.invoked, kind="message", sender=client, node=lane, label=asked, operation=operation.index
    )
    marks = [request]
    if end is not None and not silence:
        marks.append(replace(request, time=end, sender=lane, node=client, label=clipped(answer(operation, 200), 40)))
    return Sentence(time=operation.invoked, node=lane, text=text, operation=operation.index, marks=tuple(marks))


def _silence(operation: Operation, contacts: Contacts) -> str:
    """The client's experience of an operation that no server has answered for certain; "" for other operations."""
    if operation.outcome == "ok":
        return ""
    if (operation.error or "").startswith(NO_CONNECTION):
        return f"gets {NO_CONNECTION}"
    if is_timed_out(operation) or contacts.is_unanswered(operation):
        return "gets no answer"
    if operation.outcome == "info":
        return "gets no definite answer" if operation.error else "gets no answer"
    return ""


def _repeats(error: str, silence: str) -> bool:
    """Whether the error begins with the words of the sentence, as `no answer within 2 s` does."""
    return bool(silence) and error.startswith(silence.removeprefix("gets "))


def _clue(operation: Operation, client: str, servers: ServerRecord, contacts: Contacts) -> Iterator[Sentence]:
    """The step that says that the server gave its answer alone, if it did."""
    server, end = servers.asked.get(operation.index, ""), operation.completed
    if not server or end is None or operation.outcome != "ok":
        return
    name, heard = plain(server, 40), contacts.unheard_since(server, operation)
    if operation.index in servers.unconfirmed:
        text, label = f"{name} answered {client} sooner than it could have asked a majority", "without a majority"
    elif heard is not None:
        silence = f"nothing had arrived from another server for {duration(end - heard)}"
        text, label = f"{name} answered {client} on its own: {silence}", "on its own"
    else:
        return
    yield Sentence(time=end, node=name, text=text, marks=(Mark(time=end, kind="note", node=name, label=label),))
