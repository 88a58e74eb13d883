"""Chooses the warm-up for an adapter, and its time limits."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.support.units import SECOND, seconds_of
from splitbrain.systems.database import Adapter
from splitbrain.systems.stores.adapter import StoreAdapter
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.system import System
from splitbrain.systems.traits import has_compound_operations, has_verified_declaration

from ...definition.catalogue import TESTS, is_users
from ...definition.test import Test
from ...definition.workload import Calls, Workload
from .lab_warm_up import LabWarmUp
from .store_warm_up import StoreWarmUp
from .warm_up import FirstSuccessWarmUp, ProbeWarmUp, WarmUp

FIRST_SUCCESS_TIMEOUT_NS: Final = 30 * SECOND
"""How long a cluster has for its first success, unless its adapter states `starts_within`."""
PER_KIND_TIMEOUT_NS: Final = 10 * SECOND
"""How long one kind of operation may fail while writes succeed, unless the adapter states `starts_within`."""


def warm_up(
    test: Test,
    system: System,
    workload: Workload,
    calls: Calls,
    promised: int | None,
    exchanges: Sequence[Exchange] = (),
) -> WarmUp | None:
    """Return the run's warm-up, or None. Only adapters with generated requests have one.

    `promised` is the system's liveness bound in nanoseconds, if it has one. `exchanges` is a live list of a declared
    store's raw responses.
    """
    if system.database is None or test.requests or workload.script or not calls.warms_up:
        return None
    if test.plan and test.plan.has_walk:  # Each of its many clients would keep retrying until the first election.
        test = replace(test, clients=min(test.clients, test.servers))
    declared_limit = 0
    if system.database.starts_within != Adapter.starts_within:  # The adapter overrides the default.
        declared_limit = round(seconds_of("starts_within", system.database.starts_within) * SECOND)
    one_try = 0 if test.workload == TESTS else test.timeout  # A test program's timeout only guards against a hang.
    time_limit = max(declared_limit or FIRST_SUCCESS_TIMEOUT_NS, promised or 0, one_try)
    if is_users(test.workload):  # a user-defined workload; `calls.faults` is its main request generator
        return FirstSuccessWarmUp(calls.faults, test.timeout, time_limit, has_compound_operations(system.fault_model))
    if not calls.probes:
        return None
    per_kind = declared_limit or PER_KIND_TIMEOUT_NS
    if isinstance(system.database, StoreAdapter):
        client = system.database.client
        warm_up_class = LabWarmUp if has_verified_declaration(system) else StoreWarmUp
        return warm_up_class(test, workload, calls.probes, promised, time_limit, per_kind, exchanges, client)
    return ProbeWarmUp(test, workload, calls.probes, promised, time_limit, per_kind)
