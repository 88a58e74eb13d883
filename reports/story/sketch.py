"""The story of a violation where no messages are known: its operations, their servers, the faults and the leaders."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster import PRIMARY_ROLES
from splitbrain.support.units import MILLISECOND

from ..clients import client_names
from ..faults import Span, active, spans
from ..server_record import ServerRecord
from ..words import answer, clipped, counted, keyed_request, plain
from .causes import of_fault, with_again
from .event_sentences import acknowledges, asks, with_name
from .story import Mark, Sentence, Story
from .suspects import named_operations

SYSTEM: Final = "system"
"""The lane that stands for all servers, where the server of an operation is not known."""

OPERATIONS, FAULTS = 6, 2
"""Maximum number of sentences of each kind."""

ROLE_LAG: Final = 500 * MILLISECOND
"""Real servers are asked for their roles a few times a second, so a change of role may be noticed this much later."""


def sketch(history: History, verdicts: Sequence[Verdict], servers: ServerRecord | None) -> Story | None:
    """The story of the first evidence; None if no verdict names any operation."""
    proofs = (evidence for verdict in verdicts for evidence in verdict.evidence)
    evidence = next(chain(proofs, named_operations(verdicts, history)), None)
    if evidence is None or not evidence.operations:
        return None
    indexes = {each.index for each in evidence.operations}
    recorded = [each for each in history.operations if each.index in indexes]
    shown = sorted(recorded, key=lambda each: (each.index == evidence.culprit, each.outcome == "ok"))[-OPERATIONS:]
    names = client_names(history.operations, history.labels)
    first, last = min(each.invoked for each in shown), max(each.completed or each.invoked for each in shown)
    during = active(spans(history.nemesis), first, last)
    leaders = [] if servers is None else _failovers(servers, first, last, during)
    at_failover = [each for each in during if leaders and active([each], leaders[0].time, leaders[0].time)]
    chosen = sorted(during, key=lambda each: each in at_failover[-1:])[-FAULTS:]
    chosen.sort(key=lambda each: each.start)
    faults = [_fault(each) for each in chosen]
    told = [*with_again(faults), *leaders, *(_operation(each, names[each.process], servers) for each in shown)]
    told = [replace(each, text=with_name(each.text, each.operation, evidence)) for each in told]
    told[-1] = replace(told[-1], time=shown[-1].completed or shown[-1].invoked)  # the wrong answer comes last
    notes = (
        f"The evidence has {len(recorded):,} operations; {len(shown)} are shown." * (len(recorded) > len(shown)),
        "The faults shown were active at that time; it is not known whether the failure needs them." * bool(faults),
        f"{counted(len(during), 'fault')} were active in all." * (len(during) > len(faults)),
    )
    return Story(sentences=tuple(sorted(told, key=lambda each: each.time)), note=" ".join(filter(None, notes)))


def sketch_of_unserved(history: History, servers: ServerRecord | None, since: int | None) -> Story | None:
    """The story of a system that did not recover: the server at which most requests failed, and its last fault.

    `since` is when the first request that was not served began. None if the servers of such requests are not known.
    """
    if servers is None or since is None:
        return None
    late = [each for each in history.operations if each.invoked >= since and each.index in servers.asked]
    failures = Counter(servers.asked[each.index] for each in late if each.outcome != "ok")
    if not failures:
        return None
    [(server, failed)] = failures.most_common(1)
    received = [each for each in late if servers.asked[each.index] == server]
    first = next(each for each in received if each.outcome != "ok")
    request = _operation(first, client_names(history.operations, history.labels)[first.process], servers)
    if first.error:
        request = replace(request, text=f"{request.text}: {plain(first.error)}")
    hits = [each for each in active(spans(history.nemesis), 0, first.invoked) if server in each.targets]
    name = plain(server, 40)
    note = f"From then on, {failed:,} of {counted(len(received), 'request')} to {name} did not succeed."
    if hits:
        note += f" The fault shown is the last that hit {name}; it is not known whether the failure needs it."
    return Story(sentences=(*map(_fault, hits[-1:]), request), note=note)


def _fault(span: Span) -> Sentence:
    return replace(of_fault(span.start, span.family, span.detail or " ".join(span.targets), ()), aside=True)


def _operation(operation: Operation, client: str, servers: ServerRecord | None) -> Sentence:
    server = "" if servers is None else plain(servers.asked.get(operation.index, ""), 40)
    text, end = f"{client} {asks(operation)}", operation.completed
    if servers is not None and server:
        text += f" at {server}{_role(servers, server, operation)}"
    if operation.outcome == "info":
        text += ", and gets no answer"
    else:
        text += f", {'which' if server else 'and the system'} {acknowledges(operation)}"
    lane, asked = server or SYSTEM, clipped(keyed_request(operation), 44)
    request = Mark(
        time=operation.invoked, kind="message", sender=client, node=lane, label=asked, operation=operation.index
    )
    marks = [request]
    if end is not None and operation.outcome != "info":
        marks.append(replace(request, time=end, sender=lane, node=client, label=clipped(answer(operation, 200), 40)))
    return Sentence(time=operation.invoked, node=lane, text=text, operation=operation.index, marks=tuple(marks))


def _role(servers: ServerRecord, server: str, operation: Operation) -> str:
    """The role in brackets, if the server had it during the whole operation."""
    end = operation.completed or operation.invoked
    roles = (each for each in servers.roles if each.server == server and each.start <= operation.invoked)
    span = next((each for each in roles if each.role and end <= each.end), None)
    if span is None:
        return ""
    may_have_changed = span.end < end + ROLE_LAG
    return f" ({'last seen as ' * may_have_changed}{plain(span.role, 40)})"


def _failovers(servers: ServerRecord, first: int, last: int, faults: Sequence[Span]) -> list[Sentence]:
    """The first and the last change of leader between two times, or else the last one under a fault of that time."""
    changes = list(_leaders(servers))
    between = [each for each in changes if first < each.time <= last]
    before = [each for each in changes if any(fault.start <= each.time <= first for fault in faults)]
    return list(dict.fromkeys((*between[:1], *between[-1:]))) or before[-1:]


def _leaders(servers: ServerRecord) -> Iterator[Sentence]:
    """Each report of a leader that is not the one who reported last. A leader has no span while it does not answer."""
    before = ""
    for span in sorted(servers.roles, key=lambda each: each.start):
        if span.role in PRIMARY_ROLES and span.server != before:
            mark = Mark(time=span.start, kind="note", node=span.server, label=span.role)
            text = f"{span.server} reports that it is {span.role}{before and f', after {before}'}"
            yield Sentence(time=span.start, node=span.server, text=text, marks=(mark,))
            before = span.server
