"""Shows what a client sent and received during one operation. The history hides a client library's retries:

    c0 → n1  append y 50_
    n1 → c0  dropped OK
    c0       connection to n1 reset
    c0 → n1  append y 50_
    n1 → c0  OK

These are two *attempts*. The protocol is unknown, so a response is assigned to the last request on its connection, or
else to the last request to its server. That only selects and groups rows.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.support.units import MILLISECOND

from ...events.schema import KeyEventReason
from ...formatting.text import duration, keyed_request
from ...traffic.transfer import Disconnect, Transfer
from . import refs
from .observed import ExternalTimeline
from .refs import Ref, Selected
from .rejections import rejecting_servers

MAX_ATTEMPTS: Final = 5
MIN_WAIT_NS: Final = 10 * MILLISECOND
"""Requests that are closer together may be a broadcast, or the parts of one request."""


@dataclass(eq=False)
class Attempt:
    """A request, with the responses to it and the end of its connection. A failed connection has no request."""

    server: str
    time: int
    connection: int
    request: Transfer | None = None
    responses: list[Transfer] = field(default_factory=list)
    disconnect: Disconnect | None = None

    @property
    def messages(self) -> list[Transfer]:
        """The request, and the first and last response."""
        return list(dict.fromkeys(filter(None, (self.request, *self.responses[:1], *self.responses[-1:]))))


class Attempts:
    """The attempts of an operation. `carriers` are the messages that contain the value that it writes."""

    def __init__(self, observed: ExternalTimeline, operation: Operation, carriers: Collection[Transfer] = ()) -> None:
        self.operation = operation
        self._observed = observed
        self._network = observed.network
        self._carriers = carriers
        self._end = observed.failed_at if operation.completed is None else operation.completed

    @property
    def has_ambiguous_retry(self) -> bool:
        """Whether the client sent the write again after a request that arrived, but got no prompt response."""
        earlier = (attempt for attempt in self._with_value[:-1] if attempt.request)
        return any(self._has_arrived(attempt.request) and not self._is_prompt(attempt) for attempt in earlier)

    def selected(self, rank: int) -> Selected:
        reason = KeyEventReason(f"attempt of {keyed_request(self.operation)}", rank)
        has_hidden_retries = len(self._all) > max(1, len(self._raw_responses))
        if not has_hidden_retries and not any(map(self._is_informative, self._all)):
            return
        for attempt in self._shown:
            yield from ((ref, reason) for ref in self._refs(attempt))

    def final_response(self, rank: int) -> Selected:
        """Select only the last response, which may tell more than the operation's result."""
        responses = (response for attempt in self._all for response in attempt.responses)
        received = [response for response in responses if self._has_arrived(response, self._end)]
        last = max(received, key=lambda response: response.arrived, default=None)
        if last and self._has_new_words(last):
            yield refs.delivery(last), KeyEventReason(f"response to {keyed_request(self.operation)}", rank)

    def notes(self) -> Iterator[tuple[Ref, str]]:
        """Yield remarks for the first row of an attempt: its position, a timeout before it, and its repetitions."""
        if len(self._all) < 2:
            return
        for number, (previous, attempt) in enumerate(pairwise([None, *self._all]), 1):
            if attempt is None or attempt not in self._shown:
                continue
            remarks = []
            if len(self._shown) < len(self._all):
                remarks.append(f"request {number} of {len(self._all)}")
            if previous and self._has_timed_out(previous, attempt.time):
                remarks.append(f"after {duration(attempt.time - previous.time)} without a response")
            if repeats := self._shown[attempt]:
                remarks.append(f"{repeats} more like it")
            if remarks:
                yield self._refs(attempt)[0], f"({'; '.join(remarks)})"

    @cached_property
    def _all(self) -> list[Attempt]:
        """All attempts in order, including requests for other data, such as the current view."""
        client, start = self.operation.node, self.operation.invoked
        attempts = []
        by_connection: dict[tuple[str, int], Attempt] = {}
        by_server: dict[str, Attempt] = {}
        for message in self._messages():
            if message.src == client:
                attempts.append(Attempt(message.dst, message.sent, message.connection, message))
                by_connection[message.dst, message.connection] = by_server[message.dst] = attempts[-1]
            elif attempt := by_connection.get((message.src, message.connection)):
                attempt.responses.append(message)
            elif attempts and (message.dialler != client or self._has_arrived(message, self._end)):
                # A server may respond on a connection of its own, or in place of another server.
                by_server.get(message.src, attempts[-1]).responses.append(message)

        for end in self._observed.disconnects:
            if end.dialler != client or not start < end.time <= self._end:
                continue
            if attempt := by_connection.get((end.listener, end.connection)):
                attempt.disconnect = end
            elif end.never_connected:
                attempts.append(Attempt(end.listener, end.time, end.connection, disconnect=end))
        return sorted(attempts, key=lambda attempt: attempt.time)

    def _messages(self) -> list[Transfer]:
        """Return the client's messages during the operation, and later copies of its write, in the client's order."""
        client, start = self.operation.node, self.operation.invoked
        times = {}
        writes = set()
        for message in self._network.in_send_order:
            if message.src == client and start <= message.sent < self._end:
                times[message] = message.sent
                if message in self._carriers:
                    writes.add(self._network.content(message))
            elif message.src == client and message in self._carriers and self._network.content(message) in writes:
                times[message] = message.sent
            elif message.dst == client:
                # This includes a late response to an earlier operation, which the client may take for this one's.
                time = message.arrived if self._has_arrived(message, self._end) else message.sent
                if start < time <= self._end:
                    times[message] = time
        return sorted(times, key=lambda message: (times[message], message.src == client))

    @cached_property
    def _with_value(self) -> list[Attempt]:
        """The attempts that sent the value, or all attempts if the value was not recognized."""
        return [attempt for attempt in self._all if attempt.request in self._carriers] or self._all

    @cached_property
    def _shown(self) -> dict[Attempt, int]:
        """The attempts that get rows, each with the number of similar ones that it stands for."""
        if not self._all:
            return {}
        groups: defaultdict[Hashable, list[Attempt]] = defaultdict(list)
        last = self._with_value[-1]
        for attempt in self._all:
            if attempt is last or attempt.server not in self._followers:
                groups[attempt.server, self._pattern(attempt), attempt is last].append(attempt)
        repeats = {first: len(others) for first, *others in groups.values()}
        frequency = Counter(map(self._pattern, self._all))
        with_value = set(self._with_value)

        def priority(attempt: Attempt) -> tuple[int, ...]:
            """Prefer writes that may have taken effect, and then unusual responses to yet another redirect."""
            may_have_effect = attempt in with_value and self._has_arrived(attempt.request)
            return attempt is last, may_have_effect, attempt in with_value, -frequency[self._pattern(attempt)]

        best = sorted(repeats, key=priority, reverse=True)[:MAX_ATTEMPTS]
        return {attempt: repeats[attempt] for attempt in best}

    @cached_property
    def _followers(self) -> list[str]:
        """The servers whose rejections are routine. One that rejected a duplicated write may have applied it."""
        if self.operation != self._observed.missed_write:
            return []
        return rejecting_servers(self._observed.exchanges_by_operation[self.operation.index])

    @cached_property
    def _raw_responses(self) -> list[str]:
        """The responses that the report of a declared store lists anyway."""
        return [each.text for each in self._observed.run.record.responses if each.operation == self.operation.index]

    def _pattern(self, attempt: Attempt) -> Hashable:
        """Return a key that is equal for attempts that differ only in their servers and numbers."""
        messages = tuple((self._network.pattern(message), self._has_arrived(message)) for message in attempt.messages)
        return messages, self._is_prompt(attempt), attempt.disconnect and attempt.disconnect.how

    def _refs(self, attempt: Attempt) -> list[Ref]:
        shown_with_request = attempt.request and self._network.immediate_response(attempt.request)
        messages = (message for message in attempt.messages if message != shown_with_request)
        rows = [self._network.last_ref(message, self._observed.failed_at) for message in messages]
        return [*rows, refs.disconnect(attempt.disconnect)] if attempt.disconnect else rows

    def _is_informative(self, attempt: Attempt) -> bool:
        """Return whether an attempt shows more than the operation's own rows and raw responses."""
        is_complete = bool(attempt.responses) and all(self._has_arrived(each, self._end) for each in attempt.messages)
        return not is_complete or any(map(self._has_new_words, attempt.responses))

    def _has_new_words(self, response: Transfer) -> bool:
        """Return whether the response has a word that is neither in the result nor among the report's raw responses."""
        known = " ".join(
            ("ok null nil value", keyed_request(self.operation), str(self.operation.output), *self._raw_responses)
        )
        return not _words(self._network.content(response)) <= _words(known)

    def _has_timed_out(self, attempt: Attempt, retried: int) -> bool:
        has_response = any(self._has_arrived(response, retried) for response in attempt.responses)
        was_interrupted = attempt.disconnect is not None and attempt.disconnect.how != "closed locally"
        return retried < self._end and retried - attempt.time >= MIN_WAIT_NS and not (has_response or was_interrupted)

    def _is_prompt(self, attempt: Attempt) -> bool:
        return any(self._has_arrived(response, attempt.time + MIN_WAIT_NS) for response in attempt.responses)

    def _has_arrived(self, message: Transfer | None, time: int | None = None) -> bool:
        """Return whether the message was delivered by this time, or by default before the failure."""
        return message is not None and self._network.has_arrived(message, time or self._observed.failed_at)


def _words(text: str) -> set[str]:
    return set(re.findall(r"(?<!\\)[a-z]{3,}", text.lower()))
