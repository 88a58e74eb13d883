"""Prepares a run: the system and workload that a test names, the nodes, and the plan.

`test.faults` names fault types (*families*), a schedule file, or `swarm`: a random subset of the tolerated types.
`test.schedule` has handwritten faults instead. Either becomes a `Plan`, which adds the run's timing and traffic.
`test.plan` is a complete plan, and is used as it is. A `RuntimeKind` describes the mode.
"""

import os
from collections.abc import Collection, Iterable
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
from splitbrain.nemesis.selection import SWARM, allowed, demanded, is_swarm, parse, primitive_of
from splitbrain.systems.groups import defines, reports_roles
from splitbrain.systems.system import Deployment, FaultModel, System
from splitbrain.systems.traits import clients_choose_server, has_compound_operations

from ..definition import catalogue
from ..definition.test import Test, require_within_limits
from ..definition.workload import Workload
from ..runtimes.capabilities import require_families, require_options, require_rejections
from ..runtimes.kind import RuntimeKind
from ..runtimes.network_advice import network_advice
from ..runtimes.nodes.host import messages_of
from ..runtimes.provenance import Provenance, commits_of
from ..runtimes.registry import kind_of
from .declared_names import require_known_messages
from .plan_kind import plan_kind
from .prepared_run import PreparedRun, deploy
lazy from ..definition.user_files import hashes, named_paths
lazy from .suite_length import suite_length


def prepare(
    test: Test, recorded: Plan | tuple[Fault, ...] | None = None, *, pcap: bool = False, keep_data: bool = False
) -> PreparedRun:
    """Deploy the test's nodes and generate its fault schedule, unless the test has one or one was `recorded`.

    Raises UsageError for an unknown name or an unsupported setting, and ContractError if deployment fails.
    """
    system, workload, kind = _resolved(test)
    abilities = kind.capabilities(test)
    require_options(abilities, test, network_advice, capture=pcap, keep_data=keep_data)
    if system.database is not None:
        for request in test.requests:
            system.database._require_request(request.f, request.key, request.input)
    deployment = deploy(system, test)
    plan = test.plan if recorded is None else recorded
    if plan is None:
        test = with_loaded_schedule(test, deployment)
        require_rejections(abilities, test.schedule)  # Not every mode has partitions that reject connections.
        require_known_messages(test, system, deployment)
        families(test, system, deployment, kind)  # Raises for faults that the system or the mode cannot have.
        return PreparedRun(
            test, system, workload, deployment, _generate_plan(test, system, workload, deployment, kind), kind
        )
    if not isinstance(plan, Plan):  # Releases up to 0.5 recorded only the faults.
        plan = plan_with(plan, _planner_parameters(test, system, workload, deployment, kind))
    if plan.added:  # The user added these faults with `Plan.with_fault`.
        validate_schedule(plan.faults, _node_names(test, deployment), "plan", only=plan.added)
        _require_declared_operations(plan.faults, system.fault_model)
    prepared = PreparedRun(test, system, workload, deployment, plan, kind)
    plan_kind(plan).validate(prepared)
    require_families(abilities, _without_storage_faults(_families_of(plan.faults)), network_advice)
    require_rejections(abilities, plan.faults)
    return prepared


def plan_of(test: Test) -> Plan:
    """Return a test's plan, even if its mode is unavailable on this machine. Raises as `prepare` does."""
    system, workload, kind = _resolved(test)
    return test.plan or _generate_plan(test, system, workload, deploy(system, test), kind)


def resolve(test: Test) -> tuple[System, Workload]:
    """Return the test's system and workload. Raises UsageError if a name is unknown or they are incompatible."""
    system, workload, _ = _resolved(test)
    return system, workload


def with_loaded_schedule(test: Test, deployment: Deployment) -> Test:
    """Load the test's fault schedule file, if it names one. Raises UsageError for an invalid schedule."""
    if not test.schedule and not is_schedule_file(test.faults):
        return test
    nodes = _node_names(test, deployment)
    if test.schedule:
        validate_schedule(test.schedule, nodes, "schedule")
        return test
    schedule = load_schedule(Path(test.faults), nodes)
    if not schedule:
        raise UsageError(f"{test.faults}: contains no faults: use --faults none")
    return msgspec.structs.replace(test, schedule=schedule)


def families(test: Test, system: System, deployment: Deployment, kind: RuntimeKind) -> Collection[str]:
    """Return the test's fault types and patterns.

    Raises UsageError for faults outside the system's fault model, and for requested faults that the mode lacks.
    """
    if kind.fault_planner is not None:  # A running cluster has its own fault types and planner.
        return kind.fault_planner.families(system, test)
    model = system.fault_model.among(deployment.groups)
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


def selected_families(test: Test) -> set[str]:
    """Return the fault types that a search may inject: the test selects them, and the system tolerates them."""
    system, _ = resolve(test)
    model = system.fault_model.among(deploy(system, test).groups)
    selected = set(parse(test.faults, model))
    if is_swarm(test.faults):  # The test has the default `--faults`.
        selected.update(("kill", "pause", "power"))
        if clients_choose_server(system):  # Lost and late responses test their retries.
            selected.update(("packets.reset", "links.hold"))
    if not model.traced:
        # Add the selected fault types that test stronger guarantees, such as `old-messages`.
        selected.update(demanded(test.faults, model))
    # A Maelstrom program needs no power failures: a kill already loses its unsynced writes.
    if system.database is None:
        selected.discard("power")
    return selected.intersection(allowed(model))


def provenance_of(test: Test) -> Provenance:
    """The code that a run of the test would depend on here and now. Raises as `resolve` does."""
    system, _, kind = _resolved(test)
    of_runtime = kind.provenance(system, test)
    python_path = "" if catalogue.bundled(test.system) else os.environ.get("PYTHONPATH", "")
    paths = named_paths(test)
    commits = of_runtime.commits if "system" in of_runtime.commits else commits_of([*map(Path, paths)])
    return msgspec.structs.replace(
        of_runtime, commits=commits, files=hashes(test), paths=paths, python_path=python_path
    )


def _resolved(test: Test) -> tuple[System, Workload, RuntimeKind]:
    require_within_limits(test)
    system = catalogue.system(test.system, test.mode, test.workload, test.options)
    workload = catalogue.workload(test.workload, system)
    # A user's workload is named `module:attribute`, and may run on any system.
    if ":" not in test.workload and test.workload not in catalogue.supported_workloads(system):
        raise UsageError(
            f"{system.name} does not support the workload {test.workload}: "
            f"choose {' or '.join(catalogue.supported_workloads(system))}, or pass your own as module:attribute"
        )
    has_own_checks = system.database and any(defines(system.database, method) for method in ("checks", "differences"))
    if not workload.checkers and not has_own_checks:
        raise UsageError(f"the workload {test.workload} has no checkers: add at least one to `checkers`")
    if test.bug is not None:
        catalogue.bug(system, test.bug)
    for name, value in test.options:
        catalogue.require_option(system, test.workload, name, value)
    kind = kind_of(system, test)
    return kind.adapt_system(system, test), workload.of(test, system.level(dict(test.options))), kind


def _require_declared_operations(schedule: Iterable[Fault], model: FaultModel) -> None:
    for fault in schedule:
        if model.admin and fault.family in OPERATIONS and fault.type not in ("", *model.admin):
            raise UsageError(f"fault {fault.unit}: no operation {fault.type!r}: choose from {', '.join(model.admin)}")


def _families_of(faults: Iterable[Fault]) -> Collection[str]:
    return dict.fromkeys(fault.family for fault in faults).keys()


def _without_storage_faults(names: Iterable[str]) -> list[str]:
    """A mode without simulated disks turns these types into kills. It refuses them only if the user names them."""
    return [name for name in names if name not in STORAGE]


def _node_names(test: Test, deployment: Deployment) -> list[str]:
    return [*deployment.servers, *(f"c{thread}" for thread in range(test.clients))]


def _generate_plan(test: Test, system: System, workload: Workload, deployment: Deployment, kind: RuntimeKind) -> Plan:
    parameters = _planner_parameters(test, system, workload, deployment, kind)
    if kind.fault_planner is None:
        return generate_plan(parameters)
    return plan_with(test.schedule or kind.fault_planner.plan(system, test), parameters)


def _suite_length(test: Test, workload: Workload) -> int | None:
    """The nanoseconds that an application's test suite takes without faults, or None for other workloads."""
    alone = workload.measure_suite(test) if workload.measure_suite else None
    if alone is None:
        return None
    return suite_length(alone, prepare)


def _expects_roles(test: Test, system: System) -> bool:
    database = system.database
    if database is None:
        return system.fault_model.leaders
    return reports_roles(database) or database._rejects_as_follower


def _planner_parameters(
    test: Test, system: System, workload: Workload, deployment: Deployment, kind: RuntimeKind
) -> Parameters:
    database = system.database
    suite = _suite_length(test, workload)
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
        reports_roles=_expects_roles(test, system),
        is_inspected=kind.inspect is not None,
        can_reset=database is not None and kind.capabilities(test).can_reset,
    )
