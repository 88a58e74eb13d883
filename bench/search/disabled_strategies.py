"""Tells the user which of their options keep a search from using a strategy.

Each option is tried alone on the test's defaults, so the notes follow the strategies' own conditions.
"""

from collections import defaultdict
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.errors import SplitbrainError
from splitbrain.nemesis.selection import SWARM
from splitbrain.reports.metrics.search_cost import RunKind
from splitbrain.support.lists import listed

from ..definition.defaults import defaults_of
from ..definition.test import Test
from ..runner.preparation import resolve
from ..runtimes.registry import runtime_kind_for
from .crash_points.planning import may_choose_faults
from .scheduler import kinds_of
from .strategies import STRATEGIES
from .suspension.planning import missing_decoder

SIZES: Final = ("rate", "servers", "clients")


def disabled_strategy_notes(test: Test) -> list[str]:
    """Return notes such as: --time disables walks."""
    if test.plan or test.requests or test.remote is not None or runtime_kind_for(test).fault_planner:
        return []
    options = _defaults_by_option(test)
    defaults = {field: value for fields in options.values() for field, value in fields.items()}
    active = kinds_of(test)
    missing = [kind for kind in _kinds_with(test, defaults) if kind not in active]

    labels: defaultdict[str, list[str]] = defaultdict(list)
    for kind in missing:
        for option, fields in options.items():
            other_defaults = {field: value for field, value in defaults.items() if field not in fields}
            if (kinds := _kinds_with(test, other_defaults)) and kind not in kinds:
                labels[option].append(STRATEGIES[kind].label)
                break
    notes = [f"{option} disables {listed(names)}" for option, names in labels.items()]
    if may_choose_faults(test) and (reason := missing_decoder()):
        notes.append(reason)
    return notes


def _defaults_by_option(test: Test) -> dict[str, dict[str, Any]]:
    """Return the fields that each option sets, with the values that restrict a search least."""
    workload = resolve(test)[0].workloads[0]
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


def _kinds_with(test: Test, fields: dict[str, Any]) -> tuple[RunKind, ...]:
    """Return no strategies if the system does not accept these values."""
    try:
        return kinds_of(replace(test, **fields))
    except SplitbrainError:
        return ()
