"""Step 1 of a run: gives a test its plan.

`test.faults` names fault types (*families*), a schedule file, or `swarm`: a random subset of the tolerated types.
`test.schedule` has handwritten faults instead. Either becomes a `Plan`, which adds the run's timing and traffic.
`test.plan` is a complete plan, and is used as it is.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.primitives import Primitive
from splitbrain.nemesis.family import OPERATIONS, STORAGE
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.planning.parameters import Parameters
from splitbrain.nemesis.planning.planner import generate_plan, plan_with
from splitbrain.nemesis.schedule_file import is_schedule_file, load_schedule
from splitbrain.nemesis.schedule_validation import validate_schedule
from splitbrain.nemesis.selection import SWARM, is_swarm, parse, primitive_of
from splitbrain.systems.groups import reports_roles
from splitbrain.systems.system import FaultModel, System
from splitbrain.systems.traits import has_compound_operations

from ..definition.test import Test
from ..runner.prepared_run import PreparedRun
from ..runtimes.capabilities import require_families, require_options, require_rejections
from ..runtimes.network_advice import network_advice
from ..runtimes.nodes.host import messages_of
from ..setup.declared_names import require_known_messages
from ..setup.setup import Setup, setup_of
from ..storage.run_directory import read_plan
from .steering import steering_of
lazy from ..runner.suite_length import suite_length


def prepare(test: Test, recorded: Plan | None = None, *, pcap: bool = False, keep_data: bool = False) -> PreparedRun:
    """Deploy fresh nodes for a run, and generate its plan, unless the test has one or one was `recorded`.

    Raises UsageError for an unknown name or an unsupported setting, and ContractError if deployment fails.
    """
    setup = setup_of(test)
    system = setup.system
    abilities = setup.kind.capabilities(test)
    require_options(abilities, test, network_advice, capture=pcap, keep_data=keep_data)
    if system.database is not None:
        for request in test.requests:
            system.database._require_request(request.f, request.key, request.input)

    plan = recorded or test.plan
    if plan is None:
        setup = with_loaded_schedule(setup)
        require_rejections(abilities, setup.test.schedule)  # Not every mode has partitions that reject connections.
        require_known_messages(setup.test, system, setup.deployment)
        families(setup)  # Raises for faults that the system or the mode cannot have.
        plan = plan_of(setup)
        steer = None
    else:
        if plan.added:  # The user added these faults with `Plan.with_fault`.
            validate_schedule(plan.faults, _node_names(setup), "plan", only=plan.added)
            _require_declared_operations(plan.faults, system.fault_model)
        steer = steering_of(setup, plan)
        require_families(abilities, _without_storage_faults(_families_of(plan.faults)), network_advice)
        require_rejections(abilities, plan.faults)
    return PreparedRun(setup.test, setup.declared, system, setup.workload, setup.kind, setup.deployment, plan, steer)


def plan_of(setup: Setup) -> Plan:
    """Return a test's plan, even if its mode is unavailable on this machine."""
    test, planner = setup.test, setup.kind.fault_planner
    if test.plan is not None:
        return test.plan
    if planner is None:
        plan = generate_plan(_planner_parameters(setup))
    else:
        plan = plan_with(test.schedule or planner.plan(setup.system, test), _planner_parameters(setup))
    return msgspec.structs.replace(plan, is_generated=not test.schedule)


def stored_plan(test: Test, directory: Path) -> Plan | None:
    """Return the plan of a stored run, or None if it is not known. Raises RunDirectoryError, or as `prepare` does.

    A run without a plan file has only its faults. The rest of its plan follows from its test.
    """
    stored = read_plan(directory)
    return plan_with(stored, _planner_parameters(setup_of(test))) if isinstance(stored, tuple) else stored


def with_loaded_schedule(setup: Setup) -> Setup:
    """Load the test's fault schedule file, if it names one. Raises UsageError for an invalid schedule."""
    test = setup.test
    if test.schedule:
        validate_schedule(test.schedule, _node_names(setup), "schedule")
    if test.schedule or not is_schedule_file(test.faults):
        return setup
    schedule = load_schedule(Path(test.faults), _node_names(setup))
    if not schedule:
        raise UsageError(f"{test.faults}: contains no faults: use --faults none")
    return replace(setup, test=msgspec.structs.replace(test, schedule=schedule))


def families(setup: Setup) -> Collection[str]:
    """Return the test's fault types and patterns.

    Raises UsageError for faults outside the system's fault model, and for requested faults that the mode lacks.
    """
    test, kind, model = setup.test, setup.kind, setup.fault_model
    if kind.fault_planner is not None:  # A running cluster has its own fault types and planner.
        return kind.fault_planner.families(setup.system, test)
    expand = partial(parse, model=model, beyond_tolerance=test.beyond_tolerance)
    in_schedule = _families_of(test.schedule)
    names = in_schedule or expand(test.faults)
    implied = expand(SWARM) if not in_schedule and is_swarm(test.faults) else ()
    named = [name for name in names if name not in implied]
    require_families(kind.capabilities(test), [*named, *_without_storage_faults(implied)], network_advice)

    request_faults = [name for name in names if primitive_of(name) is Primitive.REQUESTS]
    if request_faults and not has_compound_operations(model):
        raise UsageError(f"faults: {', '.join(request_faults)}: {Primitive.REQUESTS.value}")
    _require_declared_operations(test.schedule, model)
    if "stall" in in_schedule:
        expand("stall")  # Raises if the fault model excludes it.
    return names


def _require_declared_operations(schedule: Iterable[Fault], model: FaultModel) -> None:
    for fault in schedule:
        if model.admin and fault.family in OPERATIONS and fault.type not in ("", *model.admin):
            raise UsageError(f"fault {fault.unit}: no operation {fault.type!r}: choose from {', '.join(model.admin)}")


def _families_of(faults: Iterable[Fault]) -> Collection[str]:
    return dict.fromkeys(fault.family for fault in faults).keys()


def _without_storage_faults(names: Iterable[str]) -> list[str]:
    """A mode without simulated disks turns these types into kills. It refuses them only if the user names them."""
    return [name for name in names if name not in STORAGE]


def _node_names(setup: Setup) -> list[str]:
    return [*setup.deployment.servers, *(f"c{thread}" for thread in range(setup.test.clients))]


def _suite_length(setup: Setup) -> int | None:
    """The nanoseconds that an application's test suite takes without faults, or None for other workloads."""
    measure_suite = setup.workload.measure_suite
    alone = measure_suite(setup.test) if measure_suite else None
    return None if alone is None else suite_length(alone, prepare)


def _expects_roles(system: System) -> bool:
    database = system.database
    if database is None:
        return system.fault_model.leaders
    return reports_roles(database) or database._rejects_as_follower


def _planner_parameters(setup: Setup) -> Parameters:
    test, system, workload, deployment = setup.test, setup.system, setup.workload, setup.deployment
    suite = _suite_length(setup)
    return Parameters(
        seed=test.seed,
        faults=test.faults,
        schedule=test.schedule,
        beyond_tolerance=test.beyond_tolerance,
        has_upgrade=bool(test.upgrade),
        servers=test.servers,
        operations=test.operations,
        rate=test.rate,
        has_requests=bool(test.requests),
        time=max(test.time, workload.lasts(test)),
        timeout=test.timeout,
        open_ended=test.open_ended,
        expected_time=suite or workload.lasts(test),
        suite=suite,
        sudden_ends=workload.sudden_ends,
        model=system.fault_model,
        names=tuple(deployment.servers),
        groups=deployment.groups,
        messages=messages_of({**deployment.servers, "a client": deployment.client}),
        is_service=deployment.platform is not None,
        reports_roles=_expects_roles(system),
        is_inspected=setup.kind.inspect is not None,
        can_reset=system.database is not None and setup.kind.capabilities(test).can_reset,
    )
