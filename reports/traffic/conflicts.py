"""Finds conflicts and read-modify-write races between exchanges on the same rows or keys.

An *exchange* is a request with its reply. `Chains` guesses which earlier exchanges caused it.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from .accesses import accesses_of
from .chains import Chains
from .exchanges import Exchange

MAX_LOOKBACK: Final = 20
"""How far to search back from a write: this many causes for its read, and this many writes for a rival."""


class Lifetime(NamedTuple):
    start: int
    end: int


class Race(NamedTuple):
    """A `write` came after a `read` of the same rows, but the `rival` changed them in between."""

    read: Exchange
    rival: Exchange
    write: Exchange

    @property
    def loses_update(self) -> bool:
        return conflict(self.rival, self.write) and any(access.overwrites for access in accesses_of(self.write.request))


def conflict(one: Exchange, other: Exchange) -> bool:
    """Return whether both exchanges may touch the same row or key, and at least one writes it."""
    pairs = ((a, b) for a in accesses_of(one.request) for b in accesses_of(other.request))
    return one.server == other.server and any(a.conflicts_with(b) for a, b in pairs)


def writes(exchange: Exchange) -> bool:
    """Return whether the request tries to change rows or keys."""
    return any(access.writes for access in accesses_of(exchange.request))


def has_changed(exchange: Exchange) -> bool:
    """Return whether the exchange is a write that affected a row, in a transaction that is known to have committed."""
    last = exchange.transaction[-1]
    if not (exchange.reply and last.reply and last.request and exchange.has_succeeded and last.has_succeeded):
        return False
    # No row was affected: `INSERT 0 0` in PostgreSQL, `OK, 0 affected` in MySQL, or a nil reply in Redis.
    has_missed = re.search(r"^[A-Z 0]+ 0$|, 0 affected", exchange.reply.status) or last.reply.rows == ((None,),)
    is_undone = last.reply.in_transaction or "ROLLBACK" in (last.reply.status, last.request.verb)
    return not has_missed and not is_undone and writes(exchange)


def lifetime(exchange: Exchange) -> Lifetime:
    """Return the start and end times of the exchange's transaction."""
    return Lifetime(exchange.transaction[0].sent, exchange.transaction[-1].end)


def read_before(write: Exchange, chains: Chains) -> Exchange | None:
    """Return the earlier read of the same rows on which the write is probably based."""
    for cause in islice(chains.causes(write), MAX_LOOKBACK):
        if conflict(cause, write):
            return None if writes(cause) else cause
    return None


def races(changes: Sequence[Exchange], chains: Chains) -> Iterator[Race]:
    """Yield the races among the writes in `changes`."""
    ordered = sorted(changes, key=lambda write: write.end)
    for index, write in enumerate(ordered):
        if (read := read_before(write, chains)) is not None:
            for rival in ordered[max(0, index - MAX_LOOKBACK) : index]:
                # The rival committed after the read, so the read cannot have seen its write.
                is_unseen = rival.transaction is not write.transaction and lifetime(rival).end > read.end
                if is_unseen and conflict(read, rival) and not _has_waited(read):
                    yield Race(read, rival, write)


def _has_waited(read: Exchange) -> bool:
    """Return whether the read locks its rows. It then sees a rival's commit, even if that commit's reply is later."""
    return len(read.transaction) > 1 and read.request is not None and "FOR UPDATE" in read.request.text.upper()
