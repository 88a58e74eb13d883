"""Validates, runs and describes a plan with a narrow or a combined walk."""

from collections.abc import Collection, Sequence
from itertools import cycle, islice

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.formatting.text import pluralize
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import System

from ...definition.test import Test
from ...definition.workload import Calls, Workload
from ..fault_phase import contacts_of
from ..plan_kind import PlanKind, Steering
from ..prepared_run import PreparedRun, deploy
from ..requests.pending_reads import PendingReads
from ..requests.read_only import reads_of
from .activities import ACTIVITIES
from .combined import CombinedWalker
from .faults import FAULTS_AND_CONTROLS
from .narrow import NarrowWalker
from .requests import WalkRequests
from .sequels import SEQUELS
from .walker import Walker


class WalkPlan(PlanKind):
    guards_keys = False  # The walker reads each key before it is overwritten.

    def validate(self, prepared: PreparedRun) -> None:
        plan = prepared.plan
        if not prepared.kind.is_deterministic:
            raise UsageError("a walk requires simulated mode: use --mode simulated")
        for step in plan.combined:
            _require_names("activity", [step.activity], ACTIVITIES)
            _require_names("fault", step.faults, FAULTS_AND_CONTROLS)
            _require_names("sequel", [step.sequel], SEQUELS)
            if ACTIVITIES[step.activity].family == "admin" and not prepared.system.fault_model.admin:
                raise UsageError("CombinedStep: the system has no administrative operations: declare `admin=`")
        group = plan.steps[0].group
        members = sum(group in ("", server_group) for server_group in prepared.deployment.groups.values())
        needed = 3 if plan.narrow else max(ACTIVITIES[step.activity].servers for step in plan.combined)
        if members < needed:
            where = f" in the group {group!r}" if group else ""
            raise UsageError(f"this walk requires {pluralize(needed, 'server')}{where}: increase `servers`")

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering:
        groups = deploy(system, test).groups
        model = system.fault_model.among(groups)
        # The clients of Python nodes choose their servers. Using each for one server still spreads their beliefs.
        contacts = contacts_of(test, system) if model.traced else list(islice(cycle(groups), test.clients))
        pending_reads = PendingReads(reads_of(workload, calls), contacts)
        requests = WalkRequests(calls, pending_reads, stream(test.seed, "workload", "walk"))
        walker_class = NarrowWalker if plan.narrow else CombinedWalker
        walker: Walker = walker_class(test, model, groups, plan, requests)
        return Steering(walker, walker.file_calls, walker.packets)

    def describe(self, plan: Plan, scheduled: str) -> str:
        return f"{'narrow' if plan.narrow else 'combined'} walk, {pluralize(len(plan.steps), 'step')}"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        return len(plan.steps) / max(1, len(original.steps))


def _require_names(noun: str, names: Sequence[str], table: Collection[str]) -> None:
    for name in names:
        if name not in table:
            raise UsageError(f"CombinedStep: unknown {noun} {name!r}: choose from {', '.join(table)}")
