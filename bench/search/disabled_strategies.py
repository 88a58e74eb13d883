"""Tells the user which of their options keep a search from using a strategy.

Each option is tried alone on the test's defaults, so the notes follow the strategies' own conditions.
"""

from collections import defaultdict
from typing import Any, Final

from splitbrain.errors import SplitbrainError
from splitbrain.nemesis.selection import SWARM
from splitbrain.reports.metrics.search_cost import RunKind
from splitbrain.support.lists import listed

from ..definition.defaults import defaults_of
from ..definition.test import Test
from ..setup.setup import Setup, setup_of
from .crash_points.planning import may_choose_faults
from .scheduler import kinds_of
from .strategies import STRATEGIES
from .suspension.planning import missing_decoder

SIZES: Final = ("rate", "servers", "clients")


def disabled_strategy_notes(test: Test) -> list[str]:
    """Return notes such as: --time disables walks."""
    setup = setup_of(test)
    if test.plan or test.requests or test.remote is not None or setup.kind.fault_planner:
        return []
    options = _defaults_by_option(setup)
    defaults = {field: value for fields in options.values() for field, value in fields.items()}
    active = kinds_of(setup)
    missing = [kind for kind in _kinds_with(setup, defaults) if kind not in active]

    labels: defaultdict[str, list[str]] = defaultdict(list)
    for kind in missing:
        for option, fields in options.items():
            other_defaults = {field: value for field, value in defaults.items() if field not in fields}
            if (kinds := _kinds_with(setup, other_defaults)) and kind not in kinds:
                labels[option].append(STRATEGIES[kind].label)
                break
    notes = [f"{option} disables {listed(names)}" for option, names in labels.items()]
    if may_choose_faults(setup) and (reason := missing_decoder()):
        notes.append(reason)
    return notes


def _defaults_by_option(setup: Setup) -> dict[str, dict[str, Any]]:
    """Return the fields that each option sets, with the values that restrict a search least."""
    test, workload = setup.test, setup.system.workloads[0]
    defaults = defaults_of(test.system, workload, "simulated", test.options)
    return {
        "real mode": {"mode": "simulated", "network": defaults["network"]},
        "--beyond-tolerance": {"beyond_tolerance": False},
        "--faults": {"faults": SWARM, "schedule": ()},
        "--upgrade": {"upgrade": ""},
        "--workload": {"workload": workload},
        "--time": {"open_ended": True},
        "--operations": {"operations": defaults["operations"], "pins_operations": False},
        **{f"--{name}": {name: defaults.get(name)} for name in SIZES},
    }


def _kinds_with(setup: Setup, fields: dict[str, Any]) -> tuple[RunKind, ...]:
    """Return no strategies if the system does not accept these values."""
    try:
        return kinds_of(setup.with_changes(**fields))
    except SplitbrainError:
        return ()
