"""The steps of a walk, as data. A step names no server, so it works at any position and with any seed."""

from typing import Literal

from msgspec import Struct
from msgspec.structs import force_setattr


class CombinedStep(Struct, frozen=True, omit_defaults=True, repr_omit_defaults=True):
    """One step of a combined walk: it provokes an activity, interrupts it with a fault, and looks for damage.

    docs/explanation/search.md#combined-walks lists the activities and faults. The sequels are `read elsewhere`,
    `promote` and `none`.

    Args:
        activity: What the servers are made to do, such as `election`.
        fault: What interrupts them, such as `disk error`.
        sequel: How the step then looks for damage, such as `promote`.
        seed: Decides the details: the victim, and the packet or file call at which the fault begins.
        group: The group whose servers take part, in a system with several. The first step decides for its whole run.
        also: Further faults that meet the activity. They take no server away, and so can accompany any other.
    """

    activity: str
    fault: str
    sequel: str
    seed: int
    group: str = ""
    also: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        force_setattr(self, "also", tuple(self.also))  # Keep the plan hashable if the caller passed a list.

    @property
    def faults(self) -> tuple[str, ...]:
        return self.fault, *self.also


class NarrowStep(Struct, frozen=True, kw_only=True, omit_defaults=True, repr_omit_defaults=True):
    """One step of a narrow walk, which changes the majority without waiting for service.

    The *actor* is the server at which the previous step ended.

    Args:
        seed: Decides the step's own random choices.
        change: All absent servers return, and a minority with the `actor`, the `leader` or an `other` server is
            isolated. With `bridge`, two majorities share one server.
        restart: Who restarts: `nobody`, the `actor`, `all`, or a `survivor`, which is in the old and the new majority.
        loses_power: Whether that restart loses unsynced writes.
        races: Whether several servers are made to start an election at once.
        requests: The number of requests that follow the change.
        restarts_replier: Whether a server restarts just after it has replied to a peer, for example with a vote.
        ending: The step ends as a server wins an `election`, sends a `response` or makes a `rare` file call, such as a
            rename, or else after its `operations`.
        operations: The most operations that complete before a `rare` or `operations` ending.
        group: As in `CombinedStep`.
    """

    seed: int
    change: Literal["actor", "leader", "other", "bridge"] = "actor"
    restart: Literal["nobody", "actor", "survivor", "all"] = "nobody"
    loses_power: bool = False
    races: bool = False
    requests: int = 0
    restarts_replier: bool = False
    ending: Literal["election", "response", "rare", "operations"] = "response"
    operations: int = 0
    group: str = ""


class StepRecord(Struct, frozen=True):
    """A step that a run has begun at the time `started` (nanoseconds).

    `units` has the id of each fault that met a combined step's activity, by its name in the step.
    """

    started: int
    units: dict[str, int] = {}


def pair_name(activity: str, fault: str) -> str:
    """The name under which coverage counts this combination."""
    return f"{activity} + {fault}"
