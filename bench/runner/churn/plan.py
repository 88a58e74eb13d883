"""Validates, runs and describes a plan with quorum churn."""

from collections.abc import Sequence
from itertools import cycle, islice

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.scene import Scene, node_only_fields
from splitbrain.nemesis.search_tuning import LAB_MESSAGE_FAULTS
from splitbrain.reports.formatting.text import pluralize
from splitbrain.systems.system import System

from ...definition.test import Test
from ...definition.workload import Calls, Workload
from ..fault_phase import contacts_of
from ..plan_kind import PlanKind, Steering
from ..prepared_run import PreparedRun, deploy
from ..requests.pending_reads import PendingReads
from ..requests.read_only import reads_of
from ..requests.scenario import plain_writes
from .controller import ChurnController
from .lab_controller import LabChurnController
from .node_controller import NodeChurnController
from .requests import ChurnRequests


class ChurnPlan(PlanKind):
    guards_keys = False  # The controller schedules its own reads before keys are overwritten.

    def validate(self, prepared: PreparedRun) -> None:
        scenes = prepared.plan.walk
        if not prepared.kind.is_deterministic:
            raise UsageError("quorum churn requires simulated mode: use --mode simulated")
        for scene in scenes:
            _require_support(scene, prepared.system)
        group = scenes[0].group  # The first step names the server group for the whole run; "" means all servers.
        members = sum(group in ("", server_group) for server_group in prepared.deployment.groups.values())
        if not members:
            raise UsageError(f"Scene: the group {group!r} does not exist: use one of the system's server groups")
        if not 3 <= members <= prepared.test.clients:
            raise UsageError(
                "quorum churn requires at least 3 servers and one client per server: increase `servers` or `clients`"
            )

    def steering(self, test: Test, system: System, workload: Workload, calls: Calls, plan: Plan) -> Steering:
        groups = deploy(system, test).groups
        controller_class: type[ChurnController]
        contacts: Sequence[str]
        if system.lab:  # Each client remembers a leader of its own.
            controller_class = LabChurnController
            contacts = [f"c{thread}" for thread in range(test.clients)]
        elif system.fault_model.traced:
            controller_class = ChurnController
            contacts = contacts_of(test, system)  # the server of each client thread
        else:  # Any server may respond, even if there are more servers than clients.
            controller_class = NodeChurnController
            contacts = list(islice(cycle(groups), max(test.clients, len(groups))))
        pending_reads = PendingReads(reads_of(workload, calls), contacts)
        requests = ChurnRequests(calls.faults, pending_reads, plain_writes(calls), calls.reconfigure)
        model = system.fault_model.among(groups)
        controller = controller_class(test, plan, model, groups, requests)
        return Steering(controller, packets=controller.packet_count)

    def describe(self, plan: Plan, scheduled: str) -> str:
        return f"quorum churn, {pluralize(len(plan.walk), 'step')}"

    def relative_length(self, plan: Plan, original: Plan, effects: Sequence[Effect]) -> float:
        return len(plan.walk) / max(1, len(original.walk))


def _require_support(scene: Scene, system: System) -> None:
    """Raise UsageError if the system's controller would ignore a field of the step."""
    if system.lab:
        unsupported = [name for name in node_only_fields(scene) if name != "message_faults"]
        unsupported += [name for name in scene.message_faults if name not in LAB_MESSAGE_FAULTS]
        unsupported += [name for name in ("ends_at", "keeps_key") if getattr(scene, name) != getattr(Scene(), name)]
        if unsupported:
            raise UsageError(f"Scene: course labs do not support `{unsupported[0]}`: remove it")
    elif scene.keeps_clients:
        raise UsageError("Scene: only course labs support `keeps_clients`: remove it")
    elif system.fault_model.traced and (unsupported := node_only_fields(scene)):
        raise UsageError(f"Scene: external programs do not support `{unsupported[0]}`: remove it")
