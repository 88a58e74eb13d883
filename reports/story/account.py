"""Tells how evidence came about: which servers served its operations, and what those did not know, lost or did twice.

Each sentence says what one step of the run did, or what became of a message. What a system ought to have done is not
known here.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.lists import listed

from ..implied_values import shown
from ..words import answer, clipped, show
from .event_sentences import (
    ASKS,
    GIVES,
    MOVES,
    SHOWN,
    acknowledges,
    asks,
    denied,
    ends,
    invoked_operation,
    kind,
    payload,
    value,
    waits,
    with_name,
    written,
)
from .extra_effects import moved_twice, repeated, took_effect, written_again
from .interleaved import halfway, rounds
from .leaders import leaders
from .lost import lost_on_disk, went_back
from .missed_messages import Fates
from .replies import in_words, messages_about, replied
from .services import is_packet
from .state_changes import describe
from .steps import ABSENT, Step
from .story import Sentence, shortened, told_at
from .trace import Trace, Turn
from .values import mentions

MISSING: Final = 3
"""How many operations are told of that the answer does not show."""


class Account:
    """Tells how some evidence came about."""

    def __init__(self, trace: Trace, fates: Fates) -> None:
        self._trace = trace
        self._fates = fates
        self._messages: dict[int, None] = {}

    @property
    def messages(self) -> tuple[int, ...]:
        """The positions of the messages that took part in what was told."""
        return tuple(sorted({*self._messages, *self._fates.messages}))

    def of(self, evidence: Evidence) -> tuple[Sentence, ...]:
        """The sentences, in the order of time; none if the operation to look at first was never answered."""
        culprit = next((each for each in evidence.operations if each.index == evidence.culprit), None)
        if culprit is None:
            return ()
        if mistaken := tuple(self._mistaken(culprit)):
            return mistaken
        route = self._route(culprit)
        if not route:
            return ()
        if told := rounds(self._trace, culprit):
            return shortened(told)
        others = [each for each in evidence.operations if each is not culprit]
        done = [each for each in others if not denied(each)]
        seen = shown(culprit)
        in_it = [each for each in done if seen is not None and self._is_in(each, seen.value)]
        found = list(self._twice(evidence.operations, culprit, route[-1]))
        # What was done twice explains itself.
        missing = [] if found else [each for each in done if each not in in_it and each.outcome == "ok"]
        missing = sorted(missing, key=lambda each: each.completed or 0)[-MISSING:]
        found += [self._known(each) for each in in_it[-1:]]
        found += [self._operation(each) for each in others if each in missing or denied(each)]
        found += self._causes(others, missing, culprit, route[-1])
        answered = self._answer(culprit, missing, route)
        kept = shortened([each for each in found if each is not None], 1)
        named = (with_name(each, evidence) for each in (*kept, answered))
        return tuple(sorted(named, key=lambda sentence: sentence.order))

    def _twice(self, operations: Sequence[Operation], culprit: Operation, last: Step) -> Iterator[Sentence | None]:
        """What was done more than once, or although it was refused."""
        for each in operations:
            it = self._written(each)
            if again := [*repeated(self._trace, self._fates, each, it, last)]:
                yield from again
                yield None if each is culprit else self._known(each)
            elif denied(each):
                yield from took_effect(self._trace, self._fates, each, it, last)

    def _causes(
        self, others: Sequence[Operation], missing: Sequence[Operation], culprit: Operation, last: Step
    ) -> Iterator[Sentence]:
        """Why the server that answered did not know of what is missing, and who led."""
        before = [each for each in missing if all(step.position < last.position for step in self._trace.route(each))]
        causes = [each for one in before for each in self._missed(one, culprit, last)]
        causes += [each for one in missing for each in halfway(self._trace, one, culprit)]
        causes += [each for one in others for each in moved_twice(self._trace, self._fates, one, last)]
        seen = shown(culprit)
        for one in others:
            it = self._written(one)
            if seen is not None and it is not None and mentions(seen.value, it):
                causes += written_again(self._trace, self._fates, one, it, last)
        yield from causes
        if not causes:
            yield from self._restarted(others, last)
        served = [step for each in others for step in self._trace.route(each)[-1:]]
        yield from leaders(self._trace, served, last)

    # The operations before

    def _operation(self, operation: Operation) -> Sentence | None:
        begun, route = self._trace.invoked(operation), self._route(operation)
        if begun is None:
            return None
        if not route:
            text = f"{begun.node} {asks(operation)}, {self._unanswered(operation)}"
            return replace(told_at(begun, text), aside=True, operation=operation.index)
        if told := self._by_quorum(operation, begun):
            return told
        last = route[-1]
        sends, when = self._spread(operation, begun, last)
        came = last if denied(operation) else self._trace.request(operation) or last
        told = self._served(operation, begun, route, f"{sends}{acknowledges(operation)}{when}", came)
        return replace(told, node=last.node)

    def _by_quorum(self, operation: Operation, begun: Step) -> Sentence | None:
        """The sentence on an operation whose result no single server gave; None for other operations."""
        replies = self._trace.quorum(operation)
        if not replies:
            return None
        senders: dict[str, list[str]] = {}
        for step in replies:
            what = payload(step.subject) or kind(step.subject) + clipped(describe(step.subject), SHOWN)
            senders.setdefault(what, []).append(step.src)
        got = listed([f"{what} from {listed(nodes)}" for what, nodes in senders.items()])
        result = f"gets {got}, and has the result: {clipped(answer(operation), SHOWN)}"
        whole = told_at(replies[-1], f"{begun.node} {asks(operation)}, {result}")
        end = replace(whole, text=f"{ends(begun.node, operation)}: {begun.node} {result}")
        return replace(whole, operation=operation.index, halves=(told_at(begun, waits(begun.node, operation)), end))

    def _unanswered(self, operation: Operation) -> str:
        """How an operation ended that no message of a server completed."""
        return "and gets no answer in time" if operation.outcome == "info" else f"with the result: {answer(operation)}"

    def _served(self, operation: Operation, begun: Step, route: Sequence[Step], deed: str, at: Step) -> Sentence:
        """The sentence on an operation and the `deed` of its last server, such as `answers 8`, told `at` a step."""
        first, last = self._trace.request(operation), route[-1]
        request = told_at(begun, waits(begun.node, operation))
        through = f" through {first.node}" if first is not None and first.node != last.node else ""
        # Steps between the halves may tell what became of the messages.
        by_then = f"has sent {deed.removeprefix('sends ')}" if deed.startswith("sends ") else deed
        end = told_at(last, f"{ends(begun.node, operation)}{through}: {self._trace.server(last)} {by_then}")
        whole = told_at(at, f"{self._asked_at(operation, begun, route)} {deed}")
        return replace(whole, operation=operation.index, halves=(request, end))

    def _asked_at(self, operation: Operation, begun: Step, route: Sequence[Step]) -> str:
        """Who asked for what, and who answers: `c1 reads x at s2, which`, or `c1 reads x through s2, and s1`."""
        first, last = self._trace.request(operation), route[-1]
        if first is None:
            return f"{begun.node} {asks(operation)}, and {self._trace.server(last)}"
        if first.node == last.node:
            return f"{begun.node} {asks(operation)} at {self._trace.server(last)}, which"
        return f"{begun.node} {asks(operation)} through {self._trace.server(first)}, and {self._trace.server(last)}"

    def _known(self, operation: Operation) -> Sentence | None:
        """An operation whose effect was seen: it only says where the value comes from."""
        begun, route = self._trace.invoked(operation), self._route(operation)
        if begun is None:
            return None
        if not route:
            return self._operation(operation)
        if told := self._by_quorum(operation, begun):
            return replace(told, aside=True)
        came = self._trace.request(operation) or route[-1]
        return replace(self._served(operation, begun, route, acknowledges(operation), came), aside=True)

    def _spread(self, operation: Operation, begun: Step, last: Step) -> tuple[str, str]:
        """Whom servers told of what was written before they answered, and who had heard of it by then."""
        it = self._written(operation)
        if it is None:
            return "", ""
        if self._trace.is_overheard:
            return self._consulted(operation, it, begun, last)
        sent: dict[str, dict[str, None]] = {}
        fates: list[Step] = []
        for step in self._trace.of(last.node, begun.position, last.position):
            for dst, message in step.sends:
                if dst in self._trace.servers and dst != last.node and self._trace.tells(message, operation.key, it):
                    sent.setdefault("it" if is_packet(message) else kind(message), {})[dst] = None
                    fates += self._trace.fates(step, dst, message)
        self._messages |= dict.fromkeys(fate.position for fate in fates)
        told = " and ".join(f"{what} to {listed(sorted(nodes))}" for what, nodes in list(sent.items())[:2])
        left = self._left(last, begun.node)
        knowing = [node for node in self._trace.servers if node != last.node and self._knows(node, operation, left)]
        delivered = {fate.node for fate in fates if fate.kind == "deliver" and fate.position <= left}
        reached = [node for node in knowing if node in delivered]
        if reached:
            when = f" after it has reached {listed(reached)}"
        else:
            when = " before any other server has it" if told and not knowing else ""
        return f"sends {told} and " if told else "", when

    def _consulted(self, operation: Operation, it: Value, begun: Step, last: Step) -> tuple[str, str]:
        """Whom a server told of a value before it answered, and what these said, where only messages are known."""
        messages = list(messages_about(self._trace, operation.key, it, begun, last))
        for each in messages:
            self._messages |= dict.fromkeys(step.position for step in (each.fate, each.reply) if step is not None)
        return in_words(messages)

    def _route(self, operation: Operation) -> tuple[Step, ...]:
        """The servers' steps that served the operation, from the first that was told what is asked."""
        route = self._trace.route(operation)
        self._messages |= dict.fromkeys(step.position for step in self._trace.chain(operation))
        it = self._written(operation)
        first = next((n for n, step in enumerate(route) if self._trace.tells(step.subject, operation.key, it)), 0)
        return route[first:]

    def _left(self, step: Step, client: str) -> int:
        """The position of the last step before the answer left: it may have waited for a sync."""
        sent = [
            fate.sent for dst, message in step.sends if dst == client for fate in self._trace.fates(step, dst, message)
        ]
        return self._trace.at(min(sent)) if sent else step.position

    def _missed(self, operation: Operation, culprit: Operation, last: Step) -> Iterator[Sentence]:
        """Why the server that answered did not know what an operation had written."""
        it = self._written(operation)
        if it is None:
            if operation.f not in MOVES | ASKS:
                yield from self._fates.of_request(operation, last)
            return
        trace = self._trace
        turns = trace.turns(last.node, operation.key, it)
        has_known = bool(turns) and turns[0].step.position <= last.position
        if has_known and (back := went_back(trace, self._fates, operation, it, culprit, last)):
            yield from back
            return
        for server in sorted(trace.servers, key=lambda server: server != last.node):
            if lost := lost_on_disk(trace, self._fates, operation, it, server, last):
                yield from lost
                break
        if all(step.node != last.node for step in trace.route(operation)[-1 if trace.has_programs else 0 :]):
            senders = trace.senders(last.node, operation.key, it, last.position)
            # A server may also have a value from a message in a format that cannot be read here.
            if not has_known or (senders and senders.isdisjoint(trace.servers)):
                yield from self._fates.of(operation, it, last)

    # The operation to look at first

    def _restarted(self, others: Sequence[Operation], last: Step) -> Iterator[Sentence]:
        """Whether the server was killed since it answered the others."""
        first = min((step.position for each in others for step in self._trace.route(each)[-1:]), default=last.position)
        killed = self._trace.killed(last.node, first, last.position)
        if killed is not None:
            yield replace(told_at(killed, f"{killed.node} is killed"), faults=self._fates.kills(killed), aside=True)

    def _answer(self, culprit: Operation, missing: Sequence[Operation], route: Sequence[Step]) -> Sentence:
        begun, last = self._trace.invoked(culprit), route[-1]
        assert begun is not None
        if told := self._by_quorum(culprit, begun):
            return told
        lacking = [each for each in missing if not mentions(culprit.output, written(each))]
        heard = [each for each in missing[-1:] if each in lacking and self._has_received(each, last)]
        though = self._although(heard[-1], last) if heard else ""
        sends, when, seen = "", "", shown(culprit)
        if self._trace.is_overheard:
            though += replied(self._trace, culprit.key, self._written(heard[-1]), last) if heard else ""
            if seen is not None and culprit.key is not None:
                sends, when = self._consulted(culprit, seen.value, begun, last)
        lacks = [show(each.input, 20) for each in lacking if each.f in GIVES]
        without = f", without {listed(lacks)}" if lacks and isinstance(culprit.output, tuple) else ""
        deed = f"{sends}{self._found(culprit, last)}{acknowledges(culprit)}{when}{without}{though}"
        return self._served(culprit, begun, route, deed, last)

    def _has_received(self, operation: Operation, last: Step) -> bool:
        """Whether the server of a step has the value of the operation, and has served it or got it from a server."""
        if not self._knows(last.node, operation, last.position):
            return False
        senders = self._trace.senders(last.node, operation.key, self._written(operation), last.position)
        has_served = any(step.node == last.node for step in self._trace.route(operation))
        return bool(senders) and (has_served or not senders.isdisjoint(self._trace.servers))

    def _although(self, missed: Operation, last: Step) -> str:
        """That the answering server had received a newer value, and whether it had applied it to the key."""
        it = self._written(missed)
        applied = {
            node
            for node in self._trace.servers
            for _, change in self._trace.assignments(node, missed.key, 0, last.position)
            if mentions(change.after, it)
        }
        if applied and last.node not in applied:
            return f": it has received {value(missed, it)}, but has not applied it"
        return f", although it has received {value(missed, it)}"

    def _found(self, culprit: Operation, last: Step) -> str:
        """What the server had when it carried out an operation that asks for what it replaces."""
        if denied(culprit) or not isinstance(culprit.input, tuple) or written(culprit) is None:
            return ""
        begun = self._trace.invoked(culprit)
        given = self._trace.assignments(last.node, culprit.key, begun.position if begun else 0, last.position)
        had = next((change.before for _, change in reversed(given) if not change.stored), None)
        if had is None:
            return ""
        return "has no value then and " if had is ABSENT else f"has {value(culprit, had)} then and "

    def _mistaken(self, culprit: Operation) -> Iterator[Sentence]:
        """A client took the answer to something else for the answer to this operation."""
        begun, origin = self._trace.invoked(culprit), self._trace.former(culprit)
        if begun is None or origin is None or not isinstance(origin.subject, Invocation):
            return
        yield told_at(origin, f"{origin.node} {asks(invoked_operation(origin.subject))}")
        yield told_at(begun, f"Later {begun.node} {asks(culprit)}")
        text = f"{begun.node} gets the answer to its earlier request, and uses it for the later one: {answer(culprit)}"
        yield Sentence(time=culprit.completed or begun.time, node=begun.node, text=text, operation=culprit.index)

    # Values

    def _knows(self, node: str, operation: Operation, position: int) -> bool:
        it = self._written(operation)
        return it is not None and self._trace.knows(node, operation.key, it, position)

    def _is_in(self, operation: Operation, seen: Value) -> bool:
        it = self._written(operation)
        return it is not None and mentions(seen, it)

    def _written(self, operation: Operation) -> Value:
        """By what the operation is known to servers: what it writes, or the first part of that.

        None if servers had heard of the same before: then nobody can tell which of them is meant.
        """
        it, begun = written(operation), self._trace.invoked(operation)
        if isinstance(it, tuple) and it and not self._turns(operation, it):
            it = it[0]
        known = begun is not None and any(turn.step.position < begun.position for turn in self._turns(operation, it))
        return None if known else it

    def _turns(self, operation: Operation, it: Value) -> Sequence[Turn]:
        """When any server came to know of a value of the operation's key, or forgot it."""
        if it is None:
            return ()
        return [turn for server in self._trace.servers for turn in self._trace.turns(server, operation.key, it)]
