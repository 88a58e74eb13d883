"""Builds the happens-before relation of a simulated run as a networkx graph. This module is loaded only on request."""

from collections.abc import Iterable

import networkx as nx

from splitbrain.errors import ContractError, UsageError
from splitbrain.histories.event import Invocation
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.trace.steps import Step

from ..checking.runs.live_check import LiveChecker
from ..runner.prepared_run import PreparedRun
from .rerun import replay_with_steps


def happens_before(prepared: PreparedRun, record: RunRecord) -> nx.DiGraph[int]:
    """Repeat a run with every step recorded, and return the graph that `RunResult.happens_before` describes."""
    test = prepared.test
    # Steps can be recorded only for Python nodes in this process.
    if prepared.kind.inspect is None:
        raise UsageError("happens_before() needs a simulated run of Python nodes or services: read its trace instead")
    if record.grade == "interrupted":
        raise UsageError("happens_before() needs a complete run, but this one was interrupted: run the test again")
    live_checker = (
        LiveChecker(prepared.workload.checkers, bool(prepared.system.monitors)) if test.stop_on_violation else None
    )
    # No time limit, and no windows in which state changes are recorded: the graph needs only the steps.
    runtime, _ = replay_with_steps(prepared, live_checker, lambda: None, windows=())
    if runtime.record().trace.hash != record.event_log:
        raise ContractError(
            f"happens_before() reruns the test, and the rerun of {test.system} differed: "
            "`splitbrain replay` of a saved run shows where"
        )
    return _graph(runtime.observed.steps)


def _graph(steps: Iterable[Step]) -> nx.DiGraph[int]:
    """Link each step to the previous step of its node, and each delivery to the step that sent the message."""
    graph: nx.DiGraph[int] = nx.DiGraph()
    latest: dict[str, int] = {}
    for step in steps:
        if step.kind in ("drop", "hold"):  # these happen in the network, and the node does not see them
            continue
        graph.add_node(
            step.position,
            node=step.node,
            time=step.time,
            kind=step.kind,
            subject=step.subject,
            operation=_operation(step),
        )
        if step.node in latest:
            graph.add_edge(latest[step.node], step.position, kind="node")
        if step.kind == "deliver" and step.caused_by is not None:
            graph.add_edge(step.caused_by, step.position, kind="message")
        latest[step.node] = step.position
    return graph


def _operation(step: Step) -> int | None:
    """Return the index of the operation that a step invokes or completes. A completion's subject starts with it."""
    match step.kind, step.subject:
        case ("invoke", Invocation(operation=number)) | ("complete", (int() as number, *_)):
            return number
    return None
