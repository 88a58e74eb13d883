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

from ..clients import client_names
from ..faults import active
from ..server_record import ServerRecord
from ..words import NO_CONNECTION, answer, clipped, counted, duration, error_of, is_timed_out, keyed_request, plain
from .contacts import Contacts
from .ending import ended
from .event_sentences import LATE, acknowledges, asks, ends, waits, with_name
from .fault_steps import Hit, Scene, deposing, hits_of, start_of, suspects
from .roles import failovers, new_leaders, role_during
from .story import MOST, Mark, Sentence, Story, by_time
from .suspects import named_operations

SYSTEM: Final = "system"
"""The lane that stands for all servers, where the server of an operation is not known."""

OPERATIONS, LEADERS = 6, 3
"""Maximum number of sentences on operations, and on new leaders before a stall."""

_UNKNOWN: Final = Contacts()


def sketch(history: History, verdicts: Sequence[Verdict], servers: ServerRecord | None) -> Story | None:
    """The finished story of the first evidence, from the history alone; None if no verdict names any operation."""
    faults = hits_of(history, servers)
    draft = draft_of_evidence(history, verdicts, servers, faults)
    return draft and ended(draft, faults)


def sketch_of_unserved(history: History, servers: ServerRecord | None, since: int | None) -> Story | None:
    """The same for a system that did not recover."""
    faults = hits_of(history, servers)
    draft = draft_of_unserved(history, servers, since, faults)
    return draft and ended(draft, faults)


def draft_of_evidence(
    history: History,
    verdicts: Sequence[Verdict],
    servers: ServerRecord | None,
    faults: Sequence[Hit],
    contacts: Contacts = _UNKNOWN,
    *,
    with_earlier: bool = False,
) -> Story | None:
    """The operations of the first evidence, with the faults and the new leaders around them.

    `with_earlier` adds the faults before these, as many as there is room for.
    """
    proofs = (evidence for verdict in verdicts for evidence in verdict.evidence)
    evidence = next(chain(proofs, named_operations(verdicts, history)), None)
    if evidence is None or not evidence.operations:
        return None
    recorded = _recorded(evidence, history)
    shown = sorted(recorded, key=lambda each: (each.index == evidence.culprit, each.outcome == "ok"))[-OPERATIONS:]
    *others, wrong = shown
    names = client_names(history.operations, history.labels)
    told = [with_name(_operation(each, names[each.process], servers, contacts), evidence) for each in shown]
    answered = told[-1].halves[1].time if told[-1].halves else wrong.completed or wrong.invoked
    told[-1] = replace(told[-1], time=answered)  # the wrong answer comes last
    held = [each for each in _held_by_stalls(history, faults, wrong) if each not in shown]
    told[:0] = (_operation(each, names[each.process], servers, contacts) for each in held)

    missed = max(others, key=lambda each: each.invoked, default=wrong)
    first, last = min(each.invoked for each in shown), max(each.completed or each.invoked for each in shown)
    leaders = [] if servers is None else failovers(servers, first, last, faults)
    if servers is not None and others:
        told += (clue for each in (missed, wrong) for clue in _clue(each, names[each.process], servers, contacts))
    server = servers.asked.get(wrong.index, "") if servers else ""
    failover = leaders[-1].time if leaders else None
    scene = Scene(first, min(missed.invoked, wrong.invoked), last, server, failover, is_alone=not others)
    chosen = dict.fromkeys((*suspects(faults, scene), *(reversed(active(faults, 0, last)) if with_earlier else ())))
    starts = [[start_of(each)] for each in chosen]
    changes = [[*map(start_of, deposing(faults, servers, each)), each] for each in reversed(leaders) if servers]
    added = _fitting([*starts[:1], *changes, *starts[1:]], max(LEADERS, MOST - len(told)))

    left_out = sum(start_of(each) not in added for each in active(faults, first, last))
    notes = (
        f"The evidence has {len(recorded):,} operations; {len(shown)} are shown." * (len(recorded) > len(shown)),
        f"The steps leave out {counted(left_out, 'other fault')} of that time." * bool(left_out),
    )
    return Story(sentences=by_time((*told, *added)), note=" ".join(filter(None, notes)))


def draft_of_unserved(
    history: History,
    servers: ServerRecord | None,
    since: int | None,
    faults: Sequence[Hit],
    contacts: Contacts = _UNKNOWN,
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
    first = failed[0]
    request = _operation(first, client_names(history.operations, history.labels)[first.process], servers, contacts)
    hits = [each for each in active(faults, 0, first.invoked) if server in each.targets]
    harmful = [each for each in hits if each.harms_files]
    steps = [start_of(each) for each in dict.fromkeys((*harmful[-1:], *hits[-1:]))]
    began = hits[-1].start if hits else first.invoked
    steps += [each for each in new_leaders(servers, faults) if began <= each.time <= first.invoked][-LEADERS:]
    name = plain(server, 40)
    note = f"From then on, {len(failed):,} of {counted(len(received), 'request')} to {name} did not succeed."
    if hits:
        note += f" No later fault hit {name} before that request."
    return Story(sentences=by_time((*steps, request)), note=note)


def _recorded(evidence: Evidence, history: History) -> list[Operation]:
    """The operations of the evidence as they were recorded, with the write of a value that belongs to another key."""
    indexes = {each.index for each in evidence.operations}
    if evidence.anomaly == ANOTHER_KEY and (write := write_to_another_key(history, evidence)):
        indexes.add(write.index)
    return [each for each in history.operations if each.index in indexes]


def _held_by_stalls(history: History, faults: Sequence[Hit], wrong: Operation) -> Iterator[Operation]:
    """The operations that the threads at the failure's place may have served.

    A read that fills a cache too late gets a right answer itself, so no evidence has it.
    """
    for stall in (each for each in faults if each.family == "stall" and each.place and each.stop):
        halfway = (stall.start + (stall.stop or 0)) // 2
        begun = (each for each in history.operations if each.key == wrong.key and each.invoked <= stall.start)
        yield from [each for each in begun if (each.completed or 0) > halfway][-1:]


def _fitting(groups: Iterable[Sequence[Sentence]], room: int) -> list[Sentence]:
    """The sentences of the groups that fit whole. Earlier groups are more important."""
    kept: list[Sentence] = []
    for group in groups:
        new = [each for each in group if each not in kept]
        kept += new if len(kept) + len(new) <= room else ()
    return kept


def _operation(operation: Operation, client: str, servers: ServerRecord | None, contacts: Contacts) -> Sentence:
    server = "" if servers is None else plain(servers.asked.get(operation.index, ""), 40)
    end, silence = operation.completed, _silence(operation, contacts)
    named = server + role_during(servers, server, operation.invoked, end or operation.invoked) if servers else ""
    outcome = _outcome(operation, silence)
    who = "and" if silence else "which" if server else "and the system"
    text = f"{client} {asks(operation)}{named and f' at {named}'}, {who} {outcome}"
    lane, asked = server or SYSTEM, clipped(keyed_request(operation), 44)
    request = Mark(
        time=operation.invoked, kind="message", sender=client, node=lane, label=asked, operation=operation.index
    )
    whole = Sentence(time=operation.invoked, node=lane, text=text, operation=operation.index, marks=(request,))
    if end is None or silence:
        return whole
    # If only the client's time is known, a fault may have hit the server since it answered.
    sent = contacts.answered_at(server, operation)
    source = f": {server}" if sent else f" with a reply{server and f' from {server}'}, which"
    reply = replace(request, time=sent or end, sender=lane, node=client, label=clipped(answer(operation, 200), 40))
    halves = (
        Sentence(time=operation.invoked, node=client, text=waits(client, operation, named)),
        Sentence(time=reply.time, node=lane if sent else client, text=f"{ends(client, operation)}{source} {outcome}"),
    )
    return replace(whole, marks=(request, reply), halves=halves)


def _outcome(operation: Operation, silence: str) -> str:
    """Such as `acknowledges it`, `refuses 2 s later: no leader` or `gets no answer`."""
    text, error = silence or acknowledges(operation), error_of(operation)
    took = (operation.completed or operation.invoked) - operation.invoked
    if operation.outcome == "fail" and not silence and took >= LATE:
        text += f" {duration(took)} later"
    if error and operation.outcome != "ok":
        text += error.removeprefix(silence.removeprefix("gets ")) if _repeats(error, silence) else f": {error}"
    return text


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
    end = contacts.answered_at(server, operation) or end
    name, heard = plain(server, 40), contacts.unheard_since(server, operation)
    if operation.index in servers.unconfirmed:
        text, label = f"{name} answered {client} sooner than it could have asked a majority", "without a majority"
    elif heard is not None:
        silence = f"nothing had arrived from another server for {duration(end - heard)}"
        text, label = f"{name} answered {client} on its own: {silence}", "on its own"
    else:
        return
    yield Sentence(time=end, node=name, text=text, marks=(Mark(time=end, kind="note", node=name, label=label),))
