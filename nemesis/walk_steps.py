"""The steps of a walk, as data. A step names no server, so it works at any position and with any seed."""

from functools import lru_cache
from typing import Literal

from msgspec import Struct
from msgspec.structs import force_setattr, replace

from splitbrain.errors import UsageError


class WalkStep(Struct, frozen=True, omit_defaults=True, repr_omit_defaults=True):
    """One step of a walk: a list of moves, such as faults, requests and waits.

    >>> from splitbrain import Outline, Plan, run
    >>> step = WalkStep("heal, isolate leader, requests 2, serve")
    >>> run("raft", plan=Plan([], Outline("10s"), steps=[step, step])).grade
    'valid'

    Args:
        moves: The moves, separated by commas: see docs/reference/faults.md#walks.
        seed: Decides the step's own random choices.
        group: The group whose servers take part. By default, it is the one that serves the key in use.
    """

    moves: str
    seed: int = 0
    group: str = ""

    def __post_init__(self) -> None:
        if not isinstance(self.moves, str):
            raise UsageError(f'WalkStep: moves is {self.moves!r:.80}: pass a string such as "isolate leader, serve"')
        if not isinstance(self.seed, int):
            raise UsageError(f"WalkStep: seed is {self.seed!r:.80}: pass an integer")

    def split(self) -> tuple[tuple[str, str], ...]:
        """Return the verb and the argument of each move."""
        return split_moves(self.moves)

    def without(self, verb: str) -> WalkStep:
        """Return the step without its moves that have this verb."""
        moves = (" ".join(move).strip() for move in self.split() if move[0] != verb)
        return replace(self, moves=", ".join(moves))


class CombinedStep(Struct, frozen=True, omit_defaults=True, repr_omit_defaults=True):
    """A way to write a step of a walk: it provokes an activity, interrupts it with a fault, and looks for damage.

    docs/reference/faults.md#other-ways-to-write-a-step lists the activities, faults and sequels.

    Args:
        activity: What the servers are made to do, such as `election`.
        fault: What interrupts them, such as `disk error`.
        sequel: How the step then looks for damage, such as `promote`.
        seed: Decides the details: the packet at which the fault begins.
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
        if isinstance(self.also, str):
            raise UsageError(f"CombinedStep: also is {self.also!r:.80}: pass a list of faults")
        force_setattr(self, "also", tuple(self.also))  # Keep the plan hashable if the caller passed a list.

    @property
    def faults(self) -> tuple[str, ...]:
        return self.fault, *self.also


class NarrowStep(Struct, frozen=True, kw_only=True, omit_defaults=True, repr_omit_defaults=True):
    """A way to write a step of a walk that changes the majority without waiting for service.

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


@lru_cache(maxsize=4096)
def split_moves(moves: str) -> tuple[tuple[str, str], ...]:
    """Turn `heal, isolate leader` into (("heal", ""), ("isolate", "leader"))."""
    words = (move.split() for move in moves.split(","))
    return tuple((verb, " ".join(argument)) for verb, *argument in filter(None, words))


def pair_name(moment: str, fault: str) -> str:
    """The name under which coverage counts a fault that began at a moment."""
    return f"{moment} + {fault}"
