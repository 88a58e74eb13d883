"""The schedule of a search: which runs come first, and how the later ones divide the work.

A search of external servers may end after a dozen runs, so it leaves nothing to chance: it makes each of its `first`
runs once. Then it samples. The strategy that is furthest behind its share runs next, and takes its variants in turn.

Strategies have their stored names: `aimed` (crash points), `drawn` (random faults), `walk` (quorum churn), `dense`
(dense walks), `combined` and `narrow` (walks), `stall` (thread suspension) and `hot` (a hot key). A strategy or setting
that does not apply is skipped.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal

from splitbrain.reports.metrics.search_cost import RunKind

KnobRule = Literal["any", "default", "low", "lowest", "odd low", "even low"]
"""How a run sets the system's knobs (knob_choice.py)."""
ThemeName = Literal["failovers", "diverged logs", "recoveries", "competing leaders"]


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
    triggers: bool = False
    """Whether the churn steps of external programs wait for elections and commits, instead of counting packets."""
    diverges: bool = False
    """Whether their isolated servers always get writes, and the majority only few, so that logs keep diverging."""
    theme: ThemeName = "failovers"
    """The theme of a narrow walk (bench/dense/themes.py)."""
    servers: int = 0
    """The cluster size, or 0 for the test's. Some bugs need two absent servers, but most show sooner with three."""


RANDOM: Final = Variant("drawn")
RANDOM_APPENDS: Final = Variant("drawn", appends=True)
RANDOM_LOW_KNOBS: Final = Variant("drawn", knobs="low")
HOT_KEY: Final = Variant("hot")
BRIEF_LARGE_VALUES: Final = Variant("aimed", knobs="default", large_values=True, is_brief=True)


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
        Variant("aimed"),
        Variant("combined", knobs="lowest", appends=True),
        Variant("narrow", knobs="even low", appends=True),
        Variant("combined", knobs="default", appends=True),
        Variant("aimed", knobs="low"),
        Variant("narrow", knobs="odd low", appends=True, theme="recoveries"),
        Variant("combined", knobs="odd low", appends=True),
        Variant("stall"),  # If the servers have one thread, random faults replace it, and count as the run below.
        Variant("narrow", knobs="default", appends=True, theme="competing leaders"),
        HOT_KEY,
        BRIEF_LARGE_VALUES,
        Variant("drawn", knobs="default"),
        Variant("narrow", knobs="default", appends=True, theme="diverged logs"),
        Variant("combined", knobs="lowest", appends=True),
        Variant("combined", knobs="even low", appends=True),
        Variant("narrow", knobs="even low", appends=True, theme="recoveries"),
        Variant("narrow", appends=True, servers=5),
    ),
    later=(
        Variant("combined", knobs="low"),
        Variant("narrow", knobs="default"),
        Variant("combined", appends=True, servers=5),
        Variant("aimed", appends=True),
        Variant("aimed", large_values=True),
        RANDOM_APPENDS,
        RANDOM,
    ),
    # Most storage bugs show in the first few runs, but other bugs take hundreds of steps.
    shares={"aimed": 1, "drawn": 1, "combined": 4, "narrow": 3, "stall": 1.5, "hot": 0.25},
)
"""External stores that fail over."""

STORES_WITHOUT_FAILOVER: Final = Rotation(
    first=(
        Variant("aimed"),
        Variant("stall"),
        Variant("aimed", knobs="low"),
        Variant("combined", knobs="lowest", appends=True),
        Variant("drawn", knobs="default"),
        HOT_KEY,
        BRIEF_LARGE_VALUES,
        Variant("aimed", appends=True),
    ),
    later=(Variant("aimed", large_values=True), Variant("combined", appends=True), RANDOM_APPENDS, RANDOM),
    shares={"aimed": 1, "drawn": 1, "combined": 1, "stall": 1.5, "hot": 0.25},
)
"""Single servers and leaderless stores. Most of their bugs are at crash points."""

STORES_WITHOUT_WALKS: Final = Rotation(
    first=(
        Variant("aimed"),
        Variant("walk", knobs="low", appends=True),
        Variant("stall"),  # If the servers have one thread, random faults replace it, and count as the run below.
        Variant("walk", knobs="odd low", triggers=True),
        Variant("aimed", knobs="low"),
        Variant("drawn", knobs="default"),
        HOT_KEY,
        Variant("walk", knobs="even low", appends=True, diverges=True),
        BRIEF_LARGE_VALUES,
        Variant("walk", knobs="odd low", appends=True, diverges=True),
        Variant("walk", knobs="even low", appends=True, triggers=True),
        Variant("walk", knobs="default", diverges=True),
        Variant("walk", appends=True, servers=5),
        Variant("aimed", appends=True),
    ),
    later=(
        Variant("walk", knobs="default"),
        Variant("walk", appends=True),
        Variant("walk", triggers=True, servers=5),
        Variant("aimed", large_values=True),
        RANDOM_APPENDS,
        RANDOM,
    ),
    shares={"aimed": 1, "drawn": 1, "walk": 6, "stall": 1.5, "hot": 0.25},
)
"""Maelstrom programs, and stores during an upgrade."""

APPLICATIONS: Final = Rotation(
    later=(RANDOM, RANDOM_LOW_KNOBS, RANDOM, Variant("aimed"), Variant("aimed"), Variant("aimed", large_values=True)),
    shares={"aimed": 1, "drawn": 1, "stall": 1.5},
)
"""Applications begin with random faults, because their other runs are charged extra (cost_accounting.py)."""

LABS: Final = Rotation(
    later=(
        *[Variant("walk")] * 4,
        Variant("walk", knobs="low"),
        Variant("walk", servers=5),
        Variant("aimed"),
        Variant("aimed"),
        Variant("aimed", large_values=True),
    ),
    shares={"aimed": 1, "drawn": 1, "walk": 2, "stall": 1.5},
)
"""Course labs. With the default faults, their kit sets the shares."""

NODES: Final = Rotation(
    # Random faults find shallow bugs within a second, and a seed alone reproduces them.
    opening=(*[RANDOM] * 7, RANDOM_LOW_KNOBS, RANDOM_APPENDS, HOT_KEY, *[RANDOM] * 10),
    first=(Variant("walk", appends=True, servers=3), Variant("dense", servers=3), Variant("combined", appends=True)),
    later=(
        Variant("walk", appends=True, servers=5),
        Variant("walk", servers=3),
        Variant("walk", appends=True, servers=4),
        Variant("dense", appends=True, servers=5),
        Variant("dense", appends=True, servers=3),
        Variant("dense", appends=True, servers=3),
        Variant("dense", servers=5),
        Variant("dense", appends=True, servers=3),
        Variant("dense", appends=True, servers=4),
        Variant("drawn", appends=True, servers=5),
        Variant("drawn", appends=True, servers=5),
        Variant("drawn", servers=5),
        Variant("combined", knobs="low", appends=True),
        Variant("combined"),
    ),
    shares={"drawn": 1, "walk": 2, "dense": 24, "combined": 1},
    # Their number is odd, because planned runs may take all even numbers.
    independent=(*[RANDOM, RANDOM_APPENDS, RANDOM_APPENDS] * 4, RANDOM_LOW_KNOBS, RANDOM_APPENDS, HOT_KEY),
)
"""Python nodes and asyncio services, and all systems in real mode."""
