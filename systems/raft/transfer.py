"""Leadership transfer (thesis, section 3.10): a leader hands over to a member of its choice."""

from collections.abc import Sequence

from ..node import Context
from ..replicated import Data, Service, StateMachine
from .election import Election
from .messages import ELECTION, TimeoutNow


class Transfer(Election):
    """Hands over the leadership, and takes it over."""

    def __init__(self, peers: Sequence[str], machine: StateMachine, service: Service) -> None:
        super().__init__(peers, machine, service)
        self.successor: str | None = None
        """Leader: the target of a transfer. Proposals are rejected until the transfer completes or times out."""

    def transfer(self, ctx: Context, successor: str) -> bool:
        """Start a best-effort transfer to another member. Return False if this replica is not the leader."""
        if self.state == "leader" and successor in self.followers:
            self.successor = successor
            ctx.set_timer("transfer", ELECTION[-1])
            self.hand_over(ctx)
        return self.state == "leader"

    def hand_over(self, ctx: Context) -> None:
        """Tell the successor to start an election if its log is up to date."""
        if self.successor in self.followers and self.followers[self.successor].match == self.log.last:
            ctx.send(self.successor, TimeoutNow(self.term))

    def on_timer_transfer(self, ctx: Context) -> None:
        """Abandon the transfer, because the successor was not elected in time."""
        self.successor = None

    def step_down(self, ctx: Context) -> None:
        super().step_down(ctx)
        self.successor = None

    def propose(self, ctx: Context, command: Data) -> bool:
        return self.successor is None and super().propose(ctx, command)

    def on_TimeoutNow(self, ctx: Context, src: str, msg: TimeoutNow) -> None:
        if self.in_term(ctx, src, msg.term) and self.me in self.log.members:
            self.stand(ctx)
