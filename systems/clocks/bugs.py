"""Planted bugs for the clock systems."""

from collections.abc import Callable, Mapping

from ..node import Context, Node
from ..system import Bug
from .berkeley import Adjust, Difference, Master, Member, Reading
from .broadcast import Post, Process
from .cristian import Cristian, Sample, Time

# Causal broadcast


class StandingClock(Process):
    """Does not advance its Lamport clock when it delivers another process's post."""

    def accept(self, post: Post) -> None:
        before = self.lamport
        super().accept(post)
        if post.origin != self.me:
            self.lamport = before


class TakesOver(Process):
    """Copies a delivered post's vector clock instead of merging it."""

    def accept(self, post: Post) -> None:
        super().accept(post)
        own = self.vector[self.me]
        self.vector = tuple(own if member == self.me else count for member, count in enumerate(post.vector))


class DeliversAtOnce(Process):
    """Delivers posts on arrival."""

    def is_ready(self, post: Post) -> bool:
        return all((post.origin, post.number) != (each.origin, each.number) for each in self.delivered)


class SenderOnly(Process):
    """Waits for the earlier posts of the sender, but not for those of others."""

    def is_ready(self, post: Post) -> bool:
        return post.number == self.vector[post.origin] + 1


class Unsynced(Process):
    """Sends posts and responses without syncing, so it reuses post numbers after a restart."""

    def broadcast(self, ctx: Context, value: object) -> None:
        vector = tuple(count + (member == self.me) for member, count in enumerate(self.vector))
        post = Post(self.me, vector[self.me], value, self.lamport + 1, vector)  # type: ignore[arg-type]
        self.deliver(ctx, post)
        for member in self.others():
            ctx.send(member, post)


# Cristian


class WholeRoundTrip(Cristian):
    """Adds the full round-trip time instead of half."""

    def estimate(self, ctx: Context, time: int, round_trip: int) -> Sample:
        right = super().estimate(ctx, time, round_trip)
        return right._replace(time=time + round_trip)


class AnyAnswer(Cristian):
    """Matches a late response to its latest query, which underestimates the round-trip time."""

    def answers(self, msg: Time) -> bool:
        return True


class ForgetsDrift(Cristian):
    """Does not increase its error bound as the sample ages."""

    def growth(self, age: int) -> int:
        return 0


# Berkeley


class AppliesTwice(Member):
    """Applies duplicate corrections again."""

    def concerns(self, ctx: Context, msg: Adjust) -> bool:
        return msg.epoch == ctx.epoch and msg.round >= self.round


class AveragesAll(Master):
    """Averages all clocks, however wrong one is."""

    def agreeing(self, differences: Mapping[str, Difference]) -> dict[str, Difference]:
        return dict(differences)


class FullTrip(Master):
    """Adds the whole round trip to what the others' clocks showed."""

    def difference(self, ctx: Context, reading: Reading, round_trip: int) -> Difference:
        right = super().difference(ctx, reading, round_trip)
        return right._replace(ahead=right.ahead + round_trip - round_trip // 2)


class LateReadings(Master):
    """Counts a reading from an earlier round in the current one."""

    def on_Reading(self, ctx: Context, src: str, msg: Reading) -> None:
        self.differences[src] = self.difference(ctx, msg, ctx.now - self.asking[1])


Planted = Mapping[str, tuple[Callable[..., Node], Bug]]

CAUSAL: Planted = {
    bug.name: (make, bug)
    for make, bug in (
        (
            StandingClock,
            Bug(
                "standing-clock",
                "The Lamport clock does not advance when a message is received, so a later event can have a smaller "
                "timestamp (Lamport 1978: rule IR2).",
            ),
        ),
        (
            TakesOver,
            Bug(
                "takes-over",
                "A received vector clock replaces the local one instead of being merged with it, so entries are lost "
                "(Mattern 1989: the supremum; a classic mistake).",
            ),
        ),
        (
            DeliversAtOnce,
            Bug(
                "delivers-at-once",
                "Posts are delivered on arrival, so a reply can precede the post it refers to (Birman, Schiper & "
                "Stephenson 1991: the delay rule).",
            ),
        ),
        (
            SenderOnly,
            Bug(
                "sender-only",
                "A post waits only for earlier posts from the same sender, which gives FIFO order instead of causal "
                "order (Birman, Schiper & Stephenson 1991, section 5.1: half of the delay rule).",
            ),
        ),
        (
            Unsynced,
            Bug(
                "unsynced",
                "A post is sent before it is on disk, so its sequence number is reused after a crash (NATS 2.12.1, "
                "found by Jepsen: acknowledged before fsync).",
            ),
        ),
    )
}
"""The node factory and the description of each bug, by name."""

CRISTIAN: Planted = {
    bug.name: (make, bug)
    for make, bug in (
        (
            WholeRoundTrip,
            Bug(
                "whole-round-trip",
                "The client adds the full round-trip time to the server's time instead of half, so its error exceeds "
                "the bound (a classic mistake; Cristian 1989, section 3).",
            ),
        ),
        (
            AnyAnswer,
            Bug(
                "any-answer",
                "A late response is matched to the latest request, so the round-trip time is underestimated (RFC "
                "5905: why NTP compares the origin timestamp).",
            ),
        ),
        (
            ForgetsDrift,
            Bug(
                "forgets-drift",
                "The error bound does not grow between samples (YugaByte DB and CockroachDB, found by Jepsen: clocks "
                "trusted beyond their bound).",
            ),
        ),
    )
}
"""The node factory and the description of each bug, by name."""

BERKELEY: Planted = {
    bug.name: (make, bug)
    for make, bug in (
        (
            AppliesTwice,
            Bug(
                "applies-twice",
                "A duplicated correction is applied twice (relative changes are not idempotent under at-least-once "
                "delivery).",
            ),
        ),
        (
            AveragesAll,
            Bug(
                "averages-all",
                "An outlier is included in the average and skews the other clocks (Gusella & Zatti 1989: the "
                "fault-tolerant average).",
            ),
        ),
        (
            FullTrip,
            Bug(
                "full-trip",
                "The full round-trip time is added to a remote clock reading instead of half (a classic mistake; "
                "Gusella & Zatti 1989, section III).",
            ),
        ),
        (
            LateReadings,
            Bug(
                "late-readings",
                "A late reading, taken before the clock was corrected, is counted in the current round (RFC 5905: "
                "why responses identify their request).",
            ),
        ),
    )
}
"""The member or master factory and the description of each bug, by name."""
