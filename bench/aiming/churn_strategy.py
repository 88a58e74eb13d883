"""Quorum churn: the majority keeps changing in the middle of a protocol. Its plan is a *walk* of *scenes*."""

from collections.abc import Mapping, Sequence
from itertools import cycle, islice
from typing import Any

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.nemesis.aiming import tuning
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import needs_nodes
from splitbrain.reports.effort import Effort
from splitbrain.reports.words import counted
from splitbrain.systems.system import System

from ..definition.test import Test
from ..definition.workload import Calls, Workload
from ..driving.fault_phase import contacts_of
from ..driving.node_walk_course import NodeWalkCourse
from ..driving.only_reads import reads_of
from ..driving.owed_reads import OwedReads
from ..driving.preparation import Prepared, deploy
from ..driving.rounds import plain_writes
from ..driving.strategy import Steering
from ..driving.walk_course import WalkCourse
from ..driving.walk_requests import WalkRequests
from . import sizes
from .aims import is_traced
from .search_strategy import SearchState, SearchStrategy, Turn
from .walk_run import WalkRun
from .walks import can_walk, walking


class QuorumChurn(SearchStrategy):
    search_run = WalkRun
    guards_keys = False

    def applies(self, test: Test) -> bool:
        return can_walk(test)

    def next_turn(self, test: Test, state: SearchState) -> Turn:
        chosen = sizes.of_walk(test, state.earlier, state.fixed)
        scenes = min(tuning.MOST_SCENES, tuning.FIRST_SCENES * (state.earlier + 1))
        has_triggers = _is_triggered_turn(test, state.earlier)
        if has_triggers and "timeout" not in state.fixed:
            chosen["timeout"] = tuning.TRIGGERED_TIMEOUT * test.timeout
        test = walking(replace(test, **chosen), scenes, has_triggers=has_triggers)
        return Turn(test, Effort("walk", tuple(chosen.items())), tuple(sorted(state.ledger.failures_of_walks)))

    def renewed(self, test: Test, stored_plan: Mapping[str, Any]) -> Test:
        has_triggers = is_traced(test) and any("ends_at" in scene for scene in stored_plan["walk"])
        if has_triggers and "timeout" not in sizes.given(test):
            test = replace(test, timeout=tuning.TRIGGERED_TIMEOUT * test.timeout)
        return walking(test, tuning.MOST_SCENES, has_triggers=has_triggers)

    def validate(self, prepared: Prepared) -> None:
        scenes = prepared.plan.walk
        if not prepared.kind.repeatable:
            raise UsageError("quorum churn requires simulated mode: use --mode simulated")
        if prepared.system.fault_model.traced and any(map(needs_nodes, scenes)):
            raise UsageError("Scene: external programs do not support `hides`, `races` or `rule`: remove them")
        group = scenes[0].group
        members = sum(group in ("", each) for each in prepared.deployment.groups.values())
        if not members:
            raise UsageError(f"Scene: the group {group!r} does not exist: use one of the system's server groups")
        if not 3 <= members <= prepared.test.clients:
            raise UsageError(
                "quorum churn requires at least 3 servers and one client per server: increase `servers` or `clients`"
            )

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering:
        groups = deploy(system, test).groups
        if system.fault_model.traced:
            course_class, contacts = WalkCourse, contacts_of(test, system)
        else:  # Any server may respond, even if there are more servers than clients.
            course_class, contacts = NodeWalkCourse, list(islice(cycle(groups), max(test.clients, len(groups))))
        owed = OwedReads(reads_of(workload, calls), contacts)
        requests = WalkRequests(calls.faults, owed, plain_writes(calls), calls.reconfigure)
        model = system.fault_model.among(groups)
        course = course_class(test, plan.walk, model, groups, requests, first=len(plan.faults))
        return Steering(course, count=course.count)

    def describe(self, plan: Plan, scheduled: str) -> str:
        return f"quorum churn, {counted(len(plan.walk), 'step')}"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        return len(plan.walk) / max(1, len(original.walk))


def _is_triggered_turn(test: Test, earlier: int) -> bool:
    offset = earlier - tuning.FIRST_TRIGGERED
    return test.rules.has_walk_triggers and is_traced(test) and offset >= 0 and offset % tuning.TRIGGERED_EVERY == 0
