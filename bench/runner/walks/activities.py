"""The activities of combined walks. An entry of `ACTIVITIES` meets every fault, so it must not assume any.

An activity prepares the servers, arms the interruption, and provokes them. It returns as soon as the fault is due, or
else when the servers have probably finished.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from ..controllers.stepped import Steps
from .interruption import Interruption
from .walker import Walker

ADMIN: Final = "admin"
COMPACTION: Final = "compaction"


@dataclass(frozen=True)
class Activity:
    """An activity that a step can provoke.

    Attributes:
        family: The fault type that provokes it, if any.
        servers: The size of the smallest group that has it.
        share: Its relative number of steps. It is higher for one with many states, or whose steps are cheap.
    """

    run: Callable[[Walker, Interruption], Steps]
    family: str = ""
    servers: int = 1
    share: int = 1
    needs_failover: bool = False
    needs_files: bool = False


def _write(walker: Walker, interruption: Interruption) -> Steps:
    yield from interruption.arm(walker.leader, walker.members)
    writes = [walker.write(walker.leader) for _ in range(walker.random.choice((1, 1, 2, 3)))]
    yield from walker.finish(writes, interruption.is_due)


def _election(walker: Walker, interruption: Interruption) -> Steps:
    """The leader leaves. Often another server returns just then, so that the candidates' logs differ."""
    leader, random = walker.leader, walker.random
    voters = walker.others(leader)
    if not walker.faults and random.random() < 0.5:
        yield from walker.isolate(random.choice(voters))
        yield from walker.write_until(bool, 1)
        yield from walker.sleep(walker.election_time)
    walker.heal()
    departure = random.choice(("partition", "partition", "partition", *interruption.spare_stops))
    yield from walker.inject(family=departure, on=leader, shape="isolate" if departure == "partition" else "")
    yield from interruption.arm(random.choice(walker.members), voters, packets=8)
    if not interruption.victim:
        yield from walker.sleep(walker.election_limit, interruption.is_due)


def _admin(walker: Walker, interruption: Interruption) -> Steps:
    subject = walker.leader if walker.random.random() < 0.8 else walker.random.choice(walker.members)
    operation = walker.random.choice(sorted(walker.model.admin))
    yield from interruption.arm(subject, walker.members)
    # The operations of Python nodes choose their own servers.
    target = walker.contact_for(subject) if walker.model.foreign else "all"
    yield from walker.inject(family="admin", type=operation, on=target, lasts=walker.election_time)
    yield from walker.sleep(walker.brief_time, interruption.is_due)


def _compaction(walker: Walker, interruption: Interruption) -> Steps:
    """Write until a server makes a rare file call. File calls count from there on."""
    if not walker.may_compact:
        yield from _write(walker, interruption)
        interruption.is_armed = False
        return
    compacting = walker.file_calls.compacting
    compacting.clear()
    yield from interruption.arm(walker.leader, compacting, packets=0, file_calls=12)
    yield from walker.write_to_compact(lambda: compacting)
    interruption.is_armed = bool(compacting)
    if compacting:
        yield from walker.write_until(interruption.is_due, 2)
        yield from walker.sleep(walker.brief_time, interruption.is_due)


def _catch_up(walker: Walker, interruption: Interruption) -> Steps:
    """A follower misses some writes, often so many that it needs a snapshot, and then returns."""
    random, leader = walker.random, walker.leader
    walker.heal()
    lagging = random.choice(walker.others(leader))
    if "kill" in walker.stop_families and random.random() < 2 / 3:  # A partition would only delay its messages.
        yield from walker.inject(family="kill", on=lagging)
    else:
        yield from walker.isolate(lagging)
    walker.file_calls.compacting.clear()
    if random.random() < 0.6:
        yield from walker.write_to_compact(lambda: leader in walker.file_calls.compacting)
    yield from walker.write_until(bool, 2)
    walker.heal()
    if random.random() < 0.7:  # Skip its start.
        yield from walker.await_packets(1, walker.election_time, (leader, lagging))
    yield from interruption.arm(lagging, (leader, lagging), file_calls=12)
    yield from walker.sleep(walker.brief_time * (1 if interruption.victim else 8), interruption.is_due)


def _restart(walker: Walker, interruption: Interruption) -> Steps:
    walker.heal()
    server = walker.random.choice(walker.members)
    yield from walker.inject(family="kill", on=server)
    walker.heal()
    yield from interruption.arm(server, (server, walker.leader), file_calls=6)
    if not interruption.victim:
        yield from walker.sleep(8 * walker.brief_time, interruption.is_due)


ACTIVITIES: Final = {
    "write": Activity(_write, share=2),
    "election": Activity(_election, "partition", servers=3, share=2, needs_failover=True),
    ADMIN: Activity(_admin, "admin", share=3),
    COMPACTION: Activity(_compaction, needs_files=True),
    "catch-up": Activity(_catch_up, "partition", servers=2),
    "restart": Activity(_restart, "kill"),
}
