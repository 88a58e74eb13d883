"""The schedule of a search: which runs come first, and how the later ones divide the work.

A search of external servers may end after a dozen runs, so it leaves nothing to chance: it makes each of its `first`
runs once. Then it samples. The strategy that is furthest behind its share runs next, and takes its variants in turn.

Strategies have their stored names: `walk`, `aimed` (crash points), `drawn` (random faults) and `stall` (thread
suspension). A strategy or setting that does not apply is skipped.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final, Literal

from splitbrain.reports.metrics.search_cost import RunKind

KnobRule = Literal["any", "default", "low", "mostly low"]
"""How a run sets the system's knobs (knob_choice.py)."""


@dataclass(frozen=True)
class Variant:
    """A strategy with the settings of one run."""

    kind: RunKind
    knobs: KnobRule = "any"
    appends: bool = False
    large_values: bool = False
    """They cost more, but reach compactions and file rotation."""
    is_brief: bool = False
    """Whether a crash-point run only restarts a server a few times."""
    is_crowded: bool = False
    """Whether the walks of Python code have many keys and clients. That slows them, but some bugs need it."""
    servers: int = 0
    """The cluster size, or 0 for the test's. Some bugs need two absent servers, but most show sooner with three."""
    clock_fault: bool = False
    """Whether it has undeclared time skips or clock jumps, and little else. Other runs have only declared ones."""


RANDOM: Final = Variant("drawn")
RANDOM_APPENDS: Final = Variant("drawn", appends=True)
RANDOM_LOW_KNOBS: Final = Variant("drawn", knobs="low")
WALK: Final = Variant("walk", knobs="mostly low", appends=True)
"""A short walk reaches no high threshold. The walks of Python code draw their own knobs."""
EVEN_WALK: Final = replace(WALK, servers=4)
"""External servers get an even size only if their membership can change."""
BRIEF_LARGE_VALUES: Final = Variant("aimed", knobs="default", large_values=True, is_brief=True)
ONLY_SKIPS: Final = Variant("aimed", knobs="default", clock_fault=True)
ONLY_JUMPS: Final = Variant("walk", knobs="default", clock_fault=True)
"""These follow the ordinary runs, in which a failure that needs no clock fault is certain."""


@dataclass(frozen=True, kw_only=True)
class Rotation:
    """The schedule for one type of system.

    Attributes:
        opening: The runs that precede all others. They are *independent* of earlier results (scheduler.py).
        first: The runs that follow, once each.
        later: Further variants, which only sampling reaches.
        shares: The relative work of each strategy.
        independent: The other independent runs, by their number. A test with only random faults has no others.
    """

    opening: tuple[Variant, ...] = ()
    first: tuple[Variant, ...] = ()
    later: tuple[Variant, ...] = ()
    shares: Mapping[RunKind, float]
    independent: tuple[Variant, ...] = (RANDOM, RANDOM, RANDOM_LOW_KNOBS, RANDOM, RANDOM_APPENDS)

    def independent_run(self, number: int) -> Variant:
        if number < len(self.opening):
            return self.opening[number]
        return self.independent[number % len(self.independent)]

    def without(self, variant: Variant) -> Rotation:
        first, later = (tuple(each for each in runs if each != variant) for runs in (self.first, self.later))
        return replace(self, first=first, later=later)

    def first_kinds(self, turns: Mapping[str, int]) -> list[RunKind]:
        """Return the strategies of the first runs that remain after each strategy has had this many turns."""
        kinds = [variant.kind for variant in self.first]
        return [kind for index, kind in enumerate(kinds) if kinds[:index].count(kind) >= turns.get(kind, 0)]

    def planned_run(self, kind: RunKind, turn: int) -> Variant:
        """Return a strategy's next variant. `turn` counts its planned runs."""
        variants = [variant for variant in (*self.first, *self.later) if variant.kind == kind] or [Variant(kind)]
        return variants[turn % len(variants)]


STORES: Final = Rotation(
    first=(
        *(WALK, WALK, EVEN_WALK, WALK, EVEN_WALK, WALK, EVEN_WALK),
        Variant("aimed"),
        Variant("stall"),  # If the servers have one thread, random faults replace it, and count as the run below.
        replace(WALK, appends=False),
        Variant("aimed", knobs="low"),
        Variant("drawn", knobs="default"),
        BRIEF_LARGE_VALUES,
        replace(WALK, servers=5),
        ONLY_SKIPS,
        ONLY_JUMPS,
    ),
    later=(Variant("aimed", appends=True), Variant("aimed", large_values=True), RANDOM_APPENDS, RANDOM),
    # Most storage bugs show in the first few crash-point runs, but other bugs take hundreds of steps.
    shares={"walk": 8, "aimed": 1, "drawn": 1, "stall": 1.5},
)
"""External stores that fail over."""

STORES_WITHOUT_FAILOVER: Final = Rotation(
    first=(
        Variant("aimed"),
        Variant("stall"),
        Variant("aimed", knobs="low"),
        WALK,
        Variant("drawn", knobs="default"),
        BRIEF_LARGE_VALUES,
        Variant("aimed", appends=True),
        ONLY_SKIPS,
        ONLY_JUMPS,
    ),
    later=(Variant("aimed", large_values=True), replace(WALK, appends=False), RANDOM_APPENDS, RANDOM),
    shares={"walk": 1.25, "aimed": 1, "drawn": 1, "stall": 1.5},
)
"""Single servers and leaderless stores. Most of their bugs are at crash points."""

APPLICATIONS: Final = Rotation(
    later=(
        *(RANDOM, RANDOM_LOW_KNOBS, RANDOM),
        *(Variant("aimed"), Variant("aimed"), Variant("aimed", large_values=True), ONLY_SKIPS),
    ),
    shares={"aimed": 1, "drawn": 1, "stall": 1.5},
)
"""Applications begin with random faults, because their other runs are charged extra (cost_accounting.py)."""

LABS: Final = Rotation(
    first=(WALK,) * 5,
    later=(
        replace(WALK, servers=5),
        Variant("aimed"),
        Variant("aimed"),
        Variant("aimed", large_values=True),
    ),
    shares={"aimed": 1, "drawn": 1, "walk": 2, "stall": 1.5},
)
"""Course labs. With the default faults, their kit sets the shares."""

NODES: Final = Rotation(
    # Random faults find shallow bugs within a second, and a seed alone reproduces them.
    opening=(*[RANDOM] * 7, RANDOM_LOW_KNOBS, RANDOM_APPENDS, *[RANDOM] * 11),
    first=(replace(WALK, servers=3),),
    later=(
        replace(WALK, servers=5),
        replace(WALK, servers=3, appends=False, is_crowded=True),
        *[replace(WALK, servers=3)] * 2,
        replace(WALK, servers=5, appends=False),
        replace(WALK, servers=4),
        *[replace(RANDOM_APPENDS, servers=5)] * 2,
        replace(RANDOM, servers=5),
    ),
    shares={"drawn": 1, "walk": 24},
    # Their number is odd, because planned runs may take all even numbers.
    independent=(*[RANDOM, RANDOM_APPENDS, RANDOM_APPENDS] * 4, RANDOM_LOW_KNOBS),
)
"""Python nodes and asyncio services, and all systems in real mode."""
