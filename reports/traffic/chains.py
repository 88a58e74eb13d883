"""Guesses which client operation caused each request. The guess only selects events, and is never reported.

For example, a client sends `POST /pay/7001` to a service, which sends a `SELECT` to its database, and after the reply
an `UPDATE`. Programs compute in almost no virtual time, so a request that leaves a server just after a message arrives
was most likely caused by it. This gives the *chain* POST → SELECT → UPDATE. If a server's request contains an *ID*, a
value from an operation's input such as 7001, that takes precedence over timing.

An *exchange* is a request with its reply. Its `client` is the sender, which may be a server that calls a database.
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

MAX_REACTION_NS: Final = 3 * MILLISECOND
"""The maximum delay from a message to a request that it causes, including any connection setup."""
MIN_ID_LENGTH: Final = 4
"""The minimum length of an ID. Shorter values could be counts, status codes or row numbers."""


class Chains:
    """The causal links between exchanges. `exchanges` is in send order, and excludes handshakes."""

    def __init__(
        self, exchanges: Sequence[Exchange], operations: Sequence[Operation], servers: Collection[str]
    ) -> None:
        self.exchanges = [exchange for exchange in exchanges if not exchange.is_handshake]
        self.servers = servers
        # `atoms` flattens an input into its integers and strings, as text.
        self._by_id = {id_: op for op in operations for id_ in atoms(op.input) if len(id_) >= MIN_ID_LENGTH}
        self._by_client: defaultdict[str | None, list[Operation]] = defaultdict(list)
        for operation in operations:
            self._by_client[operation.node].append(operation)
        self._causes: dict[Exchange, Exchange] = {}
        self._roots: dict[Exchange, Exchange] = {}
        self._operations: dict[Exchange, Operation | None] = {}
        for exchange, cause in _with_causes(exchanges, servers):
            if cause is not None and cause in self._roots:
                self._causes[exchange] = cause
            self._roots[exchange] = self._roots[self._causes[exchange]] if exchange in self._causes else exchange
            self._operations[exchange] = self._find_operation(exchange)

    def operation(self, exchange: Exchange) -> Operation | None:
        return self._operations[exchange]

    def root(self, exchange: Exchange) -> Exchange:
        """Return the first exchange of the chain, such as a client's request."""
        return self._roots[exchange]

    def causes(self, exchange: Exchange) -> Iterator[Exchange]:
        """Yield the exchanges that led to this one, latest first."""
        while exchange in self._causes:
            exchange = self._causes[exchange]
            if not exchange.is_handshake:
                yield exchange

    def ids(self, exchange: Exchange) -> list[str]:
        """Return the operation IDs that the exchange's request contains."""
        return sorted(word for word in request_words(exchange) if word in self._by_id)

    def _find_operation(self, exchange: Exchange) -> Operation | None:
        # A client's request belongs to the operation that the client was running.
        if exchange.client not in self.servers:
            client_operations = self._by_client[exchange.client]
            begun_count = bisect_right(client_operations, exchange.sent, key=lambda op: op.invoked)
            is_open = begun_count and exchange.sent <= (client_operations[begun_count - 1].completed or exchange.sent)
            return client_operations[begun_count - 1] if is_open else None

        # A server's request belongs to the operation whose ID it has. BEGIN has none, so search its transaction.
        id_sources = exchange.transaction if exchange is exchange.transaction[0] else [exchange]
        if id_ := next((id_ for source in id_sources for id_ in self.ids(source)), None):
            return self._by_id[id_]

        is_background = self.root(exchange).client in self.servers  # No client request began this chain.
        if is_background and len(jobs := reply_words(exchange) & self._by_id.keys()) == 1:
            return self._by_id[jobs.pop()]  # A worker has taken its next job.
        return self._operations[self._causes[exchange]] if exchange in self._causes else None


def request_words(exchange: Exchange) -> set[str]:
    """Return the numbers and words in the request."""
    return words_in((exchange.request.text, *exchange.request.parameters)) if exchange.request else set()


def reply_words(exchange: Exchange) -> set[str]:
    """Return the numbers and words in the reply's rows."""
    return words_in([cell for row in exchange.reply.rows for cell in row]) if exchange.reply else set()


def _with_causes(exchanges: Sequence[Exchange], servers: Collection[str]) -> Iterator[tuple[Exchange, Exchange | None]]:
    """Pair each exchange with the previous one of its transaction, or with a message that its sender just received."""
    arrivals: defaultdict[str, list[tuple[int, Exchange]]] = defaultdict(list)
    for exchange in exchanges:
        for node, time in ((exchange.server, exchange.arrived), (exchange.client, exchange.returned)):
            if time is not None and node in servers:
                arrivals[node].append((time, exchange))
    for node_arrivals in arrivals.values():
        node_arrivals.sort(key=lambda arrival: arrival[0])
    last_on_connection: dict[int, Exchange] = {}
    for exchange in exchanges:
        previous = last_on_connection.get(exchange.connection)
        last_on_connection[exchange.connection] = exchange
        if previous is not None and previous.transaction is exchange.transaction:
            yield exchange, previous
            continue
        node_arrivals = arrivals[exchange.client]
        arrived_count = bisect_right(node_arrivals, exchange.sent, key=lambda arrival: arrival[0])
        is_reaction = arrived_count and exchange.sent - node_arrivals[arrived_count - 1][0] <= MAX_REACTION_NS
        yield exchange, node_arrivals[arrived_count - 1][1] if is_reaction else None
