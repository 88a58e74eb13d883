"""The schedule of planners up to 9, so that their searches and resumed campaigns make the same runs as before."""

from dataclasses import dataclass
from typing import Final

from splitbrain.reports.metrics.search_cost import RunKind
from splitbrain.systems.random_streams import stream
from splitbrain.systems.traits import clients_choose_server

from ..definition.test import Test
from ..runner.preparation import resolve
from .crash_points.planning import is_traced
from .rotation import RANDOM, Rotation, Variant

SHARES: Final[dict[RunKind, float]] = {"aimed": 1, "drawn": 1, "walk": 2, "dense": 24, "stall": 1.5}
NODE_SERVERS: Final = {"walk": (3, 5, 3, 4), "dense": (3, 5, 3, 3, 5, 3, 4), "drawn": (5,)}


def former_rotation(test: Test) -> Rotation:
    """`test` has the first seed of the search."""
    return _FormerRotation(opening=() if is_traced(test) else (RANDOM,) * 20, shares=SHARES, test=test)


@dataclass(frozen=True, kw_only=True)
class _FormerRotation(Rotation):
    test: Test

    def independent_run(self, number: int) -> Variant:
        return Variant("drawn", appends=self._has_appends(number))

    def planned_run(self, kind: RunKind, turn: int, number: int) -> Variant:
        test = self.test
        if not is_traced(test):
            sizes = NODE_SERVERS[kind]
            return Variant(kind, appends=self._has_appends(number), servers=sizes[turn % len(sizes)])
        if kind == "walk":
            may_trigger = test.rules.has_walk_triggers and not clients_choose_server(resolve(test)[0])
            is_large = turn >= 5 and turn % 3 == 2
            return Variant(kind, triggers=may_trigger and turn >= 3 and turn % 2 == 1, servers=5 if is_large else 0)
        coin = stream(test.seed + number, "nemesis", "values").random()
        return Variant(kind, large_values=kind == "aimed" and turn >= 2 and coin < 1 / 2)

    def _has_appends(self, number: int) -> bool:
        return 0 < len(self.opening) <= number and number % 3 > 0
