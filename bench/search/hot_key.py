"""Hot-key runs: one client writes a key that all others keep reading, while messages are late or lost.

This finds the bugs that need no failover, but two reads during one write. In a majority register whose reads do not
write back, the first read finds the new value at one replica, and the second then asks only the others.
"""

from typing import Any

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.nemesis.planning.schedule import upgrades
from splitbrain.nemesis.selection import allowed, is_swarm
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.support.units import MILLISECOND, SECOND

from ..definition.test import Test
from ..dense.planning import has_plain_requests
from ..pipeline.run import RunResult
from ..runner.preparation import resolve, selected_families
from ..runner.prepared_run import deploy
from .churn.planning import is_store
from .churn.run import has_tested_little
from .crash_points.planning import leaves_faults_open
from .resized_run import ResizedRun
from .search_strategy import PlannedRun, SearchState, SearchStrategy
from .sizes import explicit_sizes


class HotKeyRun(ResizedRun):
    def _decide(self, result: RunResult) -> None:
        """A system may be too slow for this load. That is no fault of the user's test, so run that instead."""
        if has_tested_little(result):
            self.effort = SearchCost("drawn")
            result = self._record_coverage(self._run(replace(result.test, plan=None)))
        self._conclude(result)


class HotKey(SearchStrategy):
    label = "hot-key runs"
    search_run = HotKeyRun

    def applies(self, test: Test) -> bool:
        if not leaves_faults_open(test) or min(test.servers, test.clients) < 2 or "rate" in explicit_sizes(test):
            return False
        return is_store(test) and has_plain_requests(test) and bool(_network_faults(test))

    def plan_run(self, test: Test, state: SearchState) -> PlannedRun:
        return PlannedRun(with_hot_key(test), SearchCost("hot"))


def with_hot_key(test: Test) -> Test:
    faults = _network_faults(test)
    if test.upgrade:
        system, _ = resolve(test)
        faults += upgrades([*deploy(system, test).servers], SECOND, len(faults), system.fault_model.tempo)
    operations = search_tuning.HOT_OPERATIONS
    if test.has_explicit_operations:
        operations = min(operations, test.operations)
    return replace(test, plan=Plan(faults, Outline(test.time), hot_operations=operations))


def _network_faults(test: Test) -> tuple[Fault, ...]:
    """Return delays and losses for the whole run and all links, as far as the test and the system allow them."""
    system, _ = resolve(test)
    model = system.fault_model.among(deploy(system, test).groups)
    selected = selected_families(test)
    longest = min(search_tuning.HOT_DELAY_NS, int(test.timeout * search_tuning.HOT_TIMEOUT_SHARE))
    settings: dict[str, dict[str, Any]] = {
        "messages.delay": {"rate": search_tuning.HOT_DELAY_RATE, "delay": longest},
        "messages.loss": {"rate": search_tuning.HOT_LOSS_RATE},
    }
    if model.foreign:
        # Every packet is delayed, so that delay only varies their order. A lost one is late, because TCP resends it.
        settings = {
            "packets.delay": {"delay": longest // 8, "jitter": longest // 8},
            "packets.loss": {"rate": search_tuning.HOT_PACKET_LOSS_RATE},
        }
        if is_swarm(test.faults) and "partition" in selected:  # A system that survives partitions must survive these.
            selected.update(allowed(model))
    families = [family for family in settings if family in selected]
    return tuple(
        Fault(unit=unit, family=family, at=MILLISECOND, lasts=test.time, **settings[family])
        for unit, family in enumerate(families)
    )
