"""Reads without log entries (thesis, section 6.4): a leader that still leads has every committed write."""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Protocol, cast

from ..node import Context
from ..replicated import Data, Service, StateMachine
from .membership import Membership


class ReadService(Service, Protocol):
    """A service that reads its machine without commands."""

    def readable(self, ctx: Context, request: Any) -> None:
        """Serve the read now. The state machine has applied every entry that was committed when the read arrived."""
        ...


@dataclass
class Read:
    """A read that waits until a majority acknowledges message number `asked` or later, and `index` is applied."""

    asked: int
    index: int
    request: Data


class Reads(Membership):
    """Serves a read once a majority has confirmed that this replica was still the leader when the read arrived."""

    def __init__(self, peers: Sequence[str], machine: StateMachine, service: Service) -> None:
        super().__init__(peers, machine, service)
        self.reads: deque[Read] = deque()

    def read(self, ctx: Context, request: Data) -> bool:
        """Queue a read, and call `ReadService.readable` once it is safe. Return False if this is not the leader."""
        if self.state == "leader":
            self.asked = self.confirming()
            self.reads.append(Read(self.asked, self.sufficient(), request))
            self.replicate(ctx)
            self.serve(ctx)
        return self.state == "leader"

    def confirming(self) -> int:
        """Return the next message number. Only responses from that number on can confirm the leadership as of now."""
        return self.sent + 1

    def sufficient(self) -> int:
        """Return the read index, which covers every entry that is committed now.

        A new leader knows which earlier entries are committed only after committing the first entry of its term.
        """
        return max(self.commit, self.first)

    def confirmed(self) -> int:
        """Return the highest message number that a majority has acknowledged."""
        return self.known_to_majority(self.asked, [follower.answered for follower in self.followers.values()])

    def serve(self, ctx: Context) -> None:
        """Serve the queued reads that are confirmed and whose read index has been applied."""
        confirmed = self.confirmed()
        while self.reads and self.reads[0].asked <= confirmed and self.reads[0].index <= self.applied:
            cast(ReadService, self.service).readable(ctx.outer, self.reads.popleft().request)

    def step_down(self, ctx: Context) -> None:
        super().step_down(ctx)
        self.reads.clear()
