"""Pairs the decoded requests and replies of a run, and notes when each was sent and when it arrived."""

from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from .observations import Traffic
from .protocols.messages import Reply, Request
from .transfer import LATE_NS, Transfer
lazy from .protocols.conversation import Conversation


@dataclass(eq=False)
class Exchange:
    """A request from `client` and the reply from `server`. A pushed reply has no request.

    Times are nanoseconds, or None if the event never happened.

    Attributes:
        sent: When the request was sent.
        arrived: When the request arrived.
        replied: When the reply was sent.
        returned: When the reply arrived.
        transaction: All exchanges of the same transaction, or only this one.
        transfers: The transfers that carried its bytes.
    """

    connection: int
    client: str
    server: str
    request: Request | None
    sent: int
    arrived: int | None = None
    reply: Reply | None = None
    replied: int | None = None
    returned: int | None = None
    transaction: list[Exchange] = field(default_factory=list, repr=False)
    transfers: list[Transfer] = field(default_factory=list, repr=False)

    @property
    def is_handshake(self) -> bool:
        return self.request is not None and self.request.is_handshake

    @property
    def is_http(self) -> bool:
        return self.request is not None and self.request.language == "http"

    @property
    def has_succeeded(self) -> bool:
        return self.reply is not None and not self.reply.is_error

    @property
    def is_disturbed(self) -> bool:
        """Whether the request failed, was slow, or got no response."""
        return not self.has_succeeded or self.returned is None or self.returned - self.sent >= LATE_NS

    @property
    def is_left_open(self) -> bool:
        """Whether this is the last recorded statement of a transaction that is still open afterwards."""
        return self is self.transaction[-1] and self.reply is not None and self.reply.in_transaction

    @property
    def last_pieces(self) -> list[Transfer]:
        """The transfers that have completed its request and its reply."""
        return [*{transfer.src: transfer for transfer in self.transfers}.values()]

    @property
    def end(self) -> int:
        """The last recorded time at the server, or the send time if the request never arrived."""
        return self.replied or self.arrived or self.sent


def exchanges_of(traffic: Traffic) -> list[Exchange]:
    """Return the exchanges of all decodable connections, in send order."""
    connections: defaultdict[int, list[tuple[Transfer, int | None]]] = defaultdict(list)
    fates = (
        *((transfer, transfer.arrived) for transfer in traffic.transfers),
        *((transfer, None) for transfer in traffic.undelivered),
    )
    for transfer, arrived in sorted(fates, key=lambda fate: fate[0].sent):
        if transfer.connection:  # 0 is a datagram.
            connections[transfer.connection].append((transfer, arrived))
    exchanges = [exchange for transfers in connections.values() for exchange in _in_transactions([*_paired(transfers)])]
    return sorted(exchanges, key=lambda exchange: exchange.sent)


def _paired(transfers: Sequence[tuple[Transfer, int | None]]) -> Iterator[Exchange]:
    """Yield one connection's exchanges. If decoding stops, omit the pending requests, whose outcome is unknown."""
    conversation = Conversation()
    waiting: deque[Exchange] = deque()
    unfinished: defaultdict[str, list[Transfer]] = defaultdict(list)  # By sender, since its last whole message.
    for transfer, arrived in transfers:
        pieces = unfinished[transfer.src]
        pieces.append(transfer)
        # The `dialler` opened the connection.
        messages = conversation.feed(transfer.data, from_client=transfer.src == transfer.dialler)
        for message in messages:
            if isinstance(message, Request):
                exchange = Exchange(transfer.connection, transfer.src, transfer.dst, message, transfer.sent, arrived)
                waiting.append(exchange)
            else:
                if message.is_pushed:
                    waiting.appendleft(Exchange(transfer.connection, transfer.dst, transfer.src, None, transfer.sent))
                exchange = waiting[0]
                exchange.reply = message
                exchange.replied = transfer.sent
                exchange.returned = arrived
                if not message.is_partial:  # Otherwise, a longer version of the reply may replace it.
                    yield waiting.popleft()
            exchange.transfers += pieces
        if messages:
            pieces.clear()
        if conversation.is_opaque or len(transfer.data) < transfer.size:  # Undecodable, or recorded only in part.
            return
    yield from waiting


def _in_transactions(exchanges: Sequence[Exchange]) -> Sequence[Exchange]:
    """Set `transaction` on each exchange of one connection."""
    members: list[Exchange] = []
    for exchange in exchanges:
        if exchange.request is None or exchange.is_handshake:
            exchange.transaction = [exchange]
            continue
        members.append(exchange)
        exchange.transaction = members
        # Without a reply, assume that an open transaction stays open.
        is_open = exchange.reply.in_transaction if exchange.reply else len(members) > 1
        if not is_open:
            _share_results(members)
            members = []
    return exchanges


def _share_results(transaction: Sequence[Exchange]) -> None:
    """Assign each result of a Redis EXEC to its command, whose immediate reply was only QUEUED."""
    queued = [exchange for exchange in transaction if exchange.reply and exchange.reply.status == "QUEUED"]
    results = transaction[-1].reply.rows if transaction[-1].reply else ()
    if len(results) != len(queued):
        return
    for exchange, row in zip(queued, results, strict=True):
        exchange.reply = Reply("QUEUED, then", (row,), in_transaction=True)
