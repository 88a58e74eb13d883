"""A dense walk as data. A step names servers only by role, so it works at any position and with any seed."""

from typing import Literal

from msgspec import Struct

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.search_tuning import MessageFaultSettings

Start = Literal["unsynced", "sent", "delivered"]
Change = Literal["none", "actor", "leader", "other", "heal", "bridge"]
Departure = Literal["isolate", "separate", "deaf", "mute", "pause", "kill", "messages.hold"]
Restart = Literal["nobody", "actor", "survivor", "all"]
Ending = Literal["election", "response", "rare", "operations"]


class Step(Struct, frozen=True, kw_only=True):
    """A few faults and requests, in the order of these fields. The *actor* is the server that ended the last step.

    Attributes:
        seed: Seeds the step's own random choices, so that removing another step does not change them.
        group: The server group that takes part.
        start: How far the actor's last handler gets first. Its writes are still `unsynced`, its messages have been
            `sent`, or some of them have been `delivered`.
        loses_quorum: Whether all servers but the leader are down for the failover time.
        change: All absent servers return, and a minority with the `actor`, the `leader` or an `other` server leaves.
            With `heal`, nobody leaves. With `bridge`, two majorities share one server.
        departure: How servers leave: a partition shape or a fault type. `separate` isolates each of them alone.
        restart: Who restarts. A `survivor` is in both the old and the new majority.
        restart_fault: The fault type of that restart.
        races: Whether the group is paused until its timers are due, so that several servers start an election at once.
        administers: Whether an administrative operation is requested.
        requests: The number of requests, as far as clients are idle.
        hides: Whether later requests cannot reach the absent servers. Otherwise retries give both sides equal logs.
        restarts_replier: Whether a server restarts just after an uncommon reply, such as a vote.
        ending: The event that ends the step (endings.py), unless its time runs out first.
        operations: The number of further requests, each of which follows a completion.
    """

    seed: int
    group: str
    start: Start = "sent"
    loses_quorum: bool = False
    change: Change = "none"
    departure: Departure = "isolate"
    restart: Restart = "nobody"
    restart_fault: Family = "kill"
    races: bool = False
    administers: bool = False
    requests: int = 0
    hides: bool = False
    restarts_replier: bool = False
    ending: Ending = "response"
    operations: int = 0


class Walk(Struct, frozen=True, kw_only=True):
    """`seed` seeds the simulator. The `message_faults` last for all steps. For `overwrites`, see chains.py."""

    seed: int
    keys: int
    overwrites: bool
    message_faults: tuple[MessageFaultSettings, ...]
    steps: tuple[Step, ...]
