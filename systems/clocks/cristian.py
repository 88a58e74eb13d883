"""Synchronization with a time server (Cristian, "Probabilistic clock synchronization", Distributed Computing 1989).

The server reads its clock at some point between request and response. Adding half the round-trip time gives an estimate
that is off by at most that half. The error then grows with the clock's drift.
"""

from typing import Final, NamedTuple

from ..node import Context, Message, Node
from ..own_server import Answer, Ask

PERIOD: Final = 100_000_000
"""How often the server is asked (nanoseconds)."""

DRIFT: Final = 0.01
"""The maximum clock drift, as a fraction of the elapsed time."""


class Query(Message):
    """Requests the server's time."""

    number: int


class Time(Message):
    """The server's time when it handled the query (nanoseconds)."""

    number: int
    time: int


class Sample(NamedTuple):
    """The estimated time and its error bound at the local time `at` (all in nanoseconds)."""

    time: int
    error: int
    at: int


class TimeServer(Node):
    """The reference clock."""

    def role(self) -> str:
        return "time server"

    def on_Query(self, ctx: Context, src: str, msg: Query) -> None:
        ctx.send(src, Time(msg.number, ctx.now))


class Cristian(Node):
    """A node with a drifting clock that estimates the true time. It ignores clients until it has a sample."""

    def __init__(self, server: str) -> None:
        self.server = server
        self.count = 0
        self.asked = (0, 0)
        """The number and local send time of the latest query."""
        self.sample: Sample | None = None

    def start(self, ctx: Context) -> None:
        self.on_timer_poll(ctx)

    def role(self) -> str:
        return "client of the time server"

    def on_timer_poll(self, ctx: Context) -> None:
        self.count += 1
        self.asked = ((ctx.epoch << 32) + self.count, ctx.now)
        ctx.send(self.server, Query(self.asked[0]))
        ctx.set_timer("poll", PERIOD)

    def on_Time(self, ctx: Context, src: str, msg: Time) -> None:
        if self.answers(msg):
            sample = self.estimate(ctx, msg.time, ctx.now - self.asked[1])
            if self.sample is None or sample.error < self.reading(ctx, self.sample)[1]:
                self.sample = sample

    def answers(self, msg: Time) -> bool:
        """Return whether this responds to the latest query, the only one whose round-trip time is known."""
        return msg.number == self.asked[0]

    def estimate(self, ctx: Context, time: int, round_trip: int) -> Sample:
        """Build a sample. The server's timestamp is at most one round trip old, as measured by a drifting clock."""
        return Sample(time + round_trip // 2, int(round_trip / (1 - DRIFT)) - round_trip // 2 + 1, ctx.now)

    def reading(self, ctx: Context, sample: Sample) -> tuple[int, int]:
        """Extrapolate the current time and its error bound from a sample."""
        age = ctx.now - sample.at
        return sample.time + age, sample.error + self.growth(age)

    def growth(self, age: int) -> int:
        """Return the maximum error that drift adds in `age` nanoseconds."""
        return int(age * DRIFT / (1 - DRIFT)) + 1

    def on_Ask(self, ctx: Context, src: str, msg: Ask) -> None:
        if self.sample is not None:
            ctx.send(src, Answer(msg.number, self.reading(ctx, self.sample)))
