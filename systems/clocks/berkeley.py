"""Clock synchronization without a reference clock (Gusella & Zatti, "The accuracy of the clock synchronization achieved
by TEMPO in Berkeley UNIX 4.3BSD", IEEE TSE 1989).

A master polls the members' clocks, averages their offsets without the outliers, and sends each member a correction.
Here the master is the first node, and is not elected.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ..node import Context, Message, Node
from ..own_server import Answer, Ask
from .cristian import DRIFT

PERIOD: Final = 300_000_000
"""The polling interval (nanoseconds)."""

WAIT: Final = 100_000_000
"""How long the master waits for readings (nanoseconds)."""

GAMMA: Final = 2_000_000_000
"""The maximum difference between the clocks that are averaged (nanoseconds)."""


class Poll(Message):
    """Requests a clock reading. Round numbers increase even across the master's restarts."""

    round: int


class Reading(Message):
    """A member's clock when it was polled (nanoseconds). `epoch` is its restart count."""

    round: int
    epoch: int
    clock: int


class Adjust(Message):
    """A correction and its error bound (nanoseconds). It is ignored if the member has restarted since `epoch`."""

    round: int
    epoch: int
    by: int
    error: int


class Difference(NamedTuple):
    """A member's offset from the master's clock, its error bound (nanoseconds), and the member's restart count."""

    ahead: int
    error: int
    epoch: int


class Member(Node):
    """A node with a drifting clock that starts `skew` nanoseconds off.

    After each start, it ignores clients until its first correction.
    """

    def __init__(self, skew: int) -> None:
        self.offset = skew
        """The offset added to the local clock."""
        self.polled = (0, 0)
        """The round and local time of the latest poll."""
        self.round = 0
        """The last round in which it was corrected."""
        self.error = 0
        self.since = 0
        """The local time at which the bound `error` held."""

    def role(self) -> str:
        return "member"

    def clock(self, ctx: Context) -> int:
        """Return the corrected time."""
        return ctx.now + self.offset

    def on_Poll(self, ctx: Context, src: str, msg: Poll) -> None:
        if msg.round > self.polled[0]:
            self.polled = (msg.round, ctx.now)
            ctx.send(src, Reading(msg.round, ctx.epoch, self.clock(ctx)))

    def on_Adjust(self, ctx: Context, src: str, msg: Adjust) -> None:
        if self.concerns(ctx, msg):
            self.offset += msg.by
            self.corrected(msg.round, msg.error, self.polled[1])

    def concerns(self, ctx: Context, msg: Adjust) -> bool:
        """Return whether the correction is for the latest poll of this incarnation, and has not been applied."""
        return msg.epoch == ctx.epoch and self.round < msg.round == self.polled[0]

    def corrected(self, round: int, error: int, since: int) -> None:
        """Record the round and error bound of a correction."""
        self.round, self.error, self.since = round, error, since

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        if self.round:
            age = int((ctx.now - self.since) * 2 * DRIFT / (1 - DRIFT)) + 1
            ctx.send(src, Answer(msg.number, (self.clock(ctx), self.error + age, self.round)))


class Master(Member):
    """The member that polls and corrects the others."""

    def __init__(self, skew: int, members: Sequence[str]) -> None:
        super().__init__(skew)
        self.members = tuple(members)
        self.count = 0
        self.asking = (0, 0)
        """The current round (0 if none), and the local time at its start."""
        self.differences: dict[str, Difference] = {}

    def start(self, ctx: Context) -> None:
        self.on_timer_round(ctx)

    def role(self) -> str:
        return "master"

    def on_timer_round(self, ctx: Context) -> None:
        self.count += 1
        self.asking = ((ctx.epoch << 32) + self.count, ctx.now)
        self.differences = {ctx.id: Difference(0, 0, ctx.epoch)}
        for member in self.members:
            if member != ctx.id:
                ctx.send(member, Poll(self.asking[0]))
        ctx.set_timer("conclude", WAIT)
        ctx.set_timer("round", PERIOD)

    def on_Reading(self, ctx: Context, src: str, msg: Reading) -> None:
        if msg.round == self.asking[0]:
            self.differences[src] = self.difference(ctx, msg, ctx.now - self.asking[1])

    def difference(self, ctx: Context, reading: Reading, round_trip: int) -> Difference:
        """Estimate a member's offset. The reading's age is between zero and the full round-trip time."""
        longest = round_trip * (1 + DRIFT) / (1 - DRIFT)
        ahead = reading.clock + round_trip // 2 - self.clock(ctx)
        return Difference(ahead, int(longest) - round_trip // 2 + 1, reading.epoch)

    def on_timer_conclude(self, ctx: Context) -> None:
        """Correct every member that responded, if a majority of all clocks agree."""
        number, begun = self.asking
        self.asking = (0, 0)
        agreeing = self.agreeing(self.differences)
        if 2 * len(agreeing) <= len(self.members):
            return
        average = sum(difference.ahead for difference in agreeing.values()) // len(agreeing)
        for member, difference in self.differences.items():
            if member != ctx.id:
                self.correct(
                    ctx, member, Adjust(number, difference.epoch, average - difference.ahead, difference.error)
                )
        self.offset += average
        self.corrected(number, 0, begun)

    def correct(self, ctx: Context, member: str, by: Adjust) -> None:
        """Send a correction. It is relative, so a delay does not invalidate it."""
        ctx.send(member, by)

    def agreeing(self, differences: Mapping[str, Difference]) -> dict[str, Difference]:
        """Return the largest set of clocks within GAMMA of each other, for the fault-tolerant average."""
        groups = [
            {name: each for name, each in differences.items() if 0 <= each.ahead - lowest.ahead <= GAMMA}
            for lowest in differences.values()
        ]
        return max(groups, key=len)
