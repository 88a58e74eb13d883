"""Validates and describes a plan with a hot key."""

from splitbrain.errors import UsageError
from splitbrain.nemesis.plan import Plan

from .plan_kind import PlanKind
from .prepared_run import PreparedRun
from .requests.read_only import reads_of
from .requests.scenario import plain_writes


class HotKeyPlan(PlanKind):
    guards_keys = False  # Its only key is read all the time.

    def validate(self, prepared: PreparedRun) -> None:
        calls = prepared.workload.calls_of(prepared.test)
        if not (reads_of(prepared.workload, calls) and plain_writes(calls)):
            raise UsageError("a hot key requires reads and writes of single keys: use the workload register or kv")

    def describe(self, plan: Plan, scheduled: str) -> str:
        return "late and lost messages"
