"""Guesses for which operation each exchange was made. The guess only chooses steps, and no step states it.

Programs compute in almost no virtual time. So a request that leaves a server just after a message has arrived there
was most likely caused by that message. An ID in the request itself counts for more.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.support.units import MILLISECOND

from ..formatting.named_values import atoms
from .exchanges import Exchange
from .formatting import words_in

REACTION: Final = 3 * MILLISECOND
"""The longest time from a message to a request that it causes. A new connection takes a part of it."""
SHORTEST_ID: Final = 4
"""Shorter numbers are also counts, statuses and numbers of rows."""


class Chains:
    """`exchanges` are those that are no handshakes, in the order of sending."""

    def __init__(
        self, exchanges: Sequence[Exchange], operations: Sequence[Operation], servers: Collection[str]
    ) -> None:
        self.exchanges = [each for each in exchanges if not each.is_handshake]
        self.servers = servers
        self._by_id = {id_: each for each in operations for id_ in atoms(each.input) if len(id_) >= SHORTEST_ID}
        self._by_client: defaultdict[str | None, list[Operation]] = defaultdict(list)
        for operation in operations:
            self._by_client[operation.node].append(operation)
        self._causes: dict[Exchange, Exchange] = {}
        self._roots: dict[Exchange, Exchange] = {}
        self._operations: dict[Exchange, Operation | None] = {}
        for each, cause in _with_causes(exchanges, servers):
            if cause is not None and cause in self._roots:
                self._causes[each] = cause
            self._roots[each] = self._roots[self._causes[each]] if each in self._causes else each
            self._operations[each] = self._find_operation(each)

    def operation(self, exchange: Exchange) -> Operation | None:
        return self._operations[exchange]

    def root(self, exchange: Exchange) -> Exchange:
        """The first exchange of its chain, such as the request of a client."""
        return self._roots[exchange]

    def causes(self, exchange: Exchange) -> Iterator[Exchange]:
        """The exchanges that led to it, the latest first."""
        while exchange in self._causes:
            exchange = self._causes[exchange]
            if not exchange.is_handshake:
                yield exchange

    def ids(self, exchange: Exchange) -> list[str]:
        """The IDs of operations that its request carries."""
        return sorted(word for word in asked_words(exchange) if word in self._by_id)

    def _find_operation(self, exchange: Exchange) -> Operation | None:
        if exchange.client not in self.servers:
            own = self._by_client[exchange.client]
            place = bisect_right(own, exchange.sent, key=lambda each: each.invoked)
            is_open = place and exchange.sent <= (own[place - 1].completed or exchange.sent)
            return own[place - 1] if is_open else None
        telling = exchange.transaction if exchange is exchange.transaction[0] else [exchange]  # BEGIN has no ID.
        if id_ := next((id_ for each in telling for id_ in self.ids(each)), None):
            return self._by_id[id_]
        is_background = self.root(exchange).client in self.servers
        if is_background and len(jobs := answered_words(exchange) & self._by_id.keys()) == 1:
            return self._by_id[jobs.pop()]  # A worker has taken its next job.
        return self._operations[self._causes[exchange]] if exchange in self._causes else None


def asked_words(exchange: Exchange) -> set[str]:
    """The numbers and words of its request."""
    return words_in((exchange.request.text, *exchange.request.parameters)) if exchange.request else set()


def answered_words(exchange: Exchange) -> set[str]:
    """The numbers and words in the rows of its reply."""
    return words_in([cell for row in exchange.reply.rows for cell in row]) if exchange.reply else set()


def _with_causes(exchanges: Sequence[Exchange], servers: Collection[str]) -> Iterator[tuple[Exchange, Exchange | None]]:
    arrivals: defaultdict[str, list[tuple[int, Exchange]]] = defaultdict(list)
    for each in exchanges:
        for node, time in ((each.server, each.arrived), (each.client, each.returned)):
            if time is not None and node in servers:
                arrivals[node].append((time, each))
    for own in arrivals.values():
        own.sort(key=lambda arrival: arrival[0])
    latest: dict[int, Exchange] = {}
    for each in exchanges:
        before, latest[each.connection] = latest.get(each.connection), each
        if before is not None and before.transaction is each.transaction:
            yield each, before
            continue
        own = arrivals[each.client]
        place = bisect_right(own, each.sent, key=lambda arrival: arrival[0])
        is_reaction = place and each.sent - own[place - 1][0] <= REACTION
        yield each, own[place - 1][1] if is_reaction else None
