"""The default settings of a test, the same from Python as on the command line."""

import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from splitbrain.errors import SplitbrainError
from splitbrain.support.loading import resolve
from splitbrain.support.units import SECOND
from splitbrain.systems.database import Adapter
from splitbrain.systems.maelstrom import is_maelstrom, timeout_override
from splitbrain.systems.mode_names import RUNNING
lazy from splitbrain.systems.system import System

from . import catalogue
from .dates import SEEDED, default_date
from .network_names import AUTO

GENERAL: Final[Mapping[str, object]] = {
    "mode": "simulated",
    "network": "loopback",
    "servers": 3,
    "clients": 5,
    "keys": 3,
    "operations": 100,
    "time": 20 * SECOND,
    "timeout": SECOND,
    "date": SEEDED,
}
"""The defaults that apply unless the system overrides them."""


REAL_TIME: Final[Mapping[str, object]] = {"operations": 300}
"""Real processes take a second to restart, so fault injection must last longer."""

UNCAPPED_OPERATIONS: Final = 1_000_000
"""The default of `operations` for a test with an explicit `time`. It only bounds the memory of a run."""

MAX_SIMULATED_RATE: Final = 50
"""The highest default rate of a simulated database. Operations cost CPU time there, and few suffice to show a bug."""


def defaults_of(
    system: str, workload: str | None = None, mode: str | None = None, options: Iterable[tuple[str, str]] = ()
) -> Mapping[str, object]:
    """Return the defaults for this system, workload and mode, keyed by `Test` field.

    An unknown system gets GENERAL. The error is reported when the test runs.
    """
    date = default_date()
    with suppress(SplitbrainError):
        tested = catalogue.system(system, mode, workload, options)
        mode = mode or _default_mode(tested)
        if mode != "simulated" and tested.processes is not None:
            # Outside the simulator, an equivalent system made of programs replaces this one.
            tested = tested.processes
        defaults: dict[str, object] = {
            **GENERAL,
            "workload": tested.workloads[0] if tested.workloads else None,
            "mode": mode,
            "network": _network(tested.database, mode) if tested.database else GENERAL["network"],
            "servers": tested.servers,
        }

        # Each step overrides the earlier ones.
        if mode != "simulated":
            defaults.update(REAL_TIME)
        defaults.update(tested.defaults)
        if tested.database and mode == "simulated":
            defaults.update(_capped_rate(tested.defaults))
            # The user's servers may have certificates, which are valid only around the current date.
            if not catalogue.bundled(system):
                defaults["date"] = date
        if is_maelstrom(system):
            defaults.update(timeout_override(workload))
        return defaults
    return {**GENERAL, "workload": None}


def _default_mode(system: System) -> str:
    """Return the mode that the system declares, or else the simulator if that can run it."""
    if system.cluster:
        return RUNNING
    return system.mode or ("real" if system.database and system.database.shares_memory else "simulated")


def _capped_rate(defaults: Mapping[str, int]) -> Mapping[str, int]:
    return {"rate": min(defaults["rate"], MAX_SIMULATED_RATE)} if "rate" in defaults else {}


def _network(database: Adapter, mode: str) -> str:
    if mode == "remote":
        return "nftables"
    return "proxies" if database.shares_memory else AUTO


def best_network(system: str, workload: str | None, mode: str, options: Iterable[tuple[str, str]]) -> str:
    """Resolve the network `auto` for a test with these fields."""
    if mode != "real" or not sys.platform.startswith("linux"):
        return "loopback"
    # Only external servers have a default network other than loopback.
    is_external = defaults_of(system, workload, mode, options)["network"] != GENERAL["network"]
    best: str = resolve(catalogue.BEST_NETWORK)(external=is_external)
    return best
