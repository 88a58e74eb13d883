"""Chooses how a run is steered: by its fault schedule, by a walk, or by crash-point injection."""

from splitbrain.errors import UsageError
from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.plan import Plan
from splitbrain.systems.random_streams import stream

from ..definition.workload import Calls
from ..runner.prepared_run import PreparedRun, Steer, Steering
from ..runner.requests.read_only import reads_of
from ..setup.setup import Setup
lazy from ..runner.crash_points.controller import CrashPointController
lazy from ..runner.crash_points.requests import CrashPointRequests
lazy from ..walks.translation import steps_of
lazy from ..walks.validation import require_valid_walk
lazy from ..walks.walker import Walker


def steering_of(setup: Setup, plan: Plan) -> Steer | None:
    """Return None if the run follows the plan's fault schedule. Raises UsageError if the plan does not fit the test."""
    if plan.has_walk:
        require_valid_walk(setup, plan)
        return _walk
    if (plan.aim or plan.stalls) and not setup.is_traced:
        strategy = "crash-point injection" if plan.aim else "thread suspension"
        raise UsageError(f"{strategy} requires an external program in simulated mode: use --mode simulated")
    return _crash_points if plan.aim else None


def _walk(prepared: PreparedRun, calls: Calls) -> Steering:
    first_unit = 1 + max((fault.unit for fault in prepared.plan.faults), default=-1)
    walker = Walker(prepared, calls, steps_of(prepared.plan), first_unit)
    return Steering(walker, walker.moments, walker.moments)


def _crash_points(prepared: PreparedRun, calls: Calls) -> Steering:
    test, workload, plan = prepared.test, prepared.workload, prepared.plan
    assert plan.aim is not None
    pace = max(search_tuning.REQUEST_INTERVAL_NS, workload.pace(test))
    requests = CrashPointRequests(calls.faults, reads_of(workload, calls), pace, stream(test.seed, "workload", "pace"))
    model = prepared.system.fault_model
    controller = CrashPointController(test, plan.aim, model, requests, first_unit=len(plan.faults))
    return Steering(controller, controller.selector)
