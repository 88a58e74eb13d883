"""Turns a failing execution into an ordinary test, and describes an exploration for the terminal."""

from collections.abc import Iterator
from dataclasses import replace

from msgspec import structs

from splitbrain.nemesis.fault import Fault
from splitbrain.reports.formatting.labels import verdict_label
from splitbrain.reports.formatting.text import format_value, pluralize
from splitbrain.reports.terminal.line import Line
from splitbrain.support.units import MILLISECOND, SECOND

from ..definition.moves import times
from ..definition.test import Test
from .breadth_first import EXHAUSTED, STOPPED
from .execution import CRASH, Execution, Step
from .exploration import ExplorationResult
from .problem import LINEARIZABLE, Problem


def as_test(execution: Execution) -> Test:
    """A test that follows the trace. If the nodes survive the trace, they must then serve one more operation."""
    problem, steps = execution.problem, execution.steps
    # The simulator replays deliveries and timers from `trace`. The runner performs invocations and restarts, so these
    # become requests and kills at the times of their steps, which are at least 1 ms apart. Client `c2` is thread 2.
    *due, end = times([step.move for step in steps])
    timed = list(zip(due, steps, strict=True))
    requests = [replace(step.request, thread=int(step.move.node[1:]), at=at) for at, step in timed if step.request]
    restarts = [(at, step.move.node) for at, step in timed if step.move.verb == "restarts"]
    clients = [int(step.move.node[1:]) for step in steps if step.move.node not in problem.servers]
    addressed = [
        int(envelope.link.dst[1:]) for envelope in execution.simulator.sent if envelope.link.dst not in problem.servers
    ]
    return structs.replace(
        problem.test,
        trace=tuple(str(step.move) for step in steps),
        requests=(*requests, *problem.choices(len(requests))[:1]),
        schedule=tuple(
            Fault(unit=unit, family="kill", at=at, lasts=MILLISECOND // 2, on=name)
            for unit, (at, name) in enumerate(restarts)
        ),
        faults="none",
        clients=max((0, *clients, *addressed)) + 1,
        time=end + MILLISECOND,
        timeout=end + 5 * SECOND,
        stop_on_violation=problem.stops_on_violation,
    )


def format_result(problem: Problem, explored: ExplorationResult) -> Iterator[Line]:
    """The verdict with the extent of the search, or with the failing trace."""
    if explored.failed is not None:
        yield from _format_failure(explored.failed, explored)
        return

    verdict = explored.verdict
    sentence = {
        "exhausted": "no violation within the bounds",
        "vacuous": "no operation completes within the bounds: raise --timers or --operations",
        "out of time": "no violation found, but the search is incomplete: raise --for, or lower the bounds",
        "out of memory": "no violation found, but the search is incomplete: raise --memory, or lower the bounds",
    }.get(verdict, "no violation found, but the search is incomplete")
    if explored.unreached:
        sentence = f"--first {explored.unreached!r} was not reached: pass a role, answered=N or module:function"
    yield Line(f"{verdict_label(verdict)}  {sentence}", "good" if verdict == "exhausted" else "unsure")

    yield Line(f"  properties  {', '.join(problem.property_names)}")
    yield Line(
        f"  nodes       {' '.join(problem.names)}; operations: {', '.join(request.f for request in problem.choices(0))}"
    )
    if explored.staged:
        yield Line(f"  first       {explored.staged} steps to meet the --first conditions")

    done = [bounds for bounds, searched in explored.searches if searched.status == EXHAUSTED]
    for bounds, searched in explored.searches:
        figures = f"{searched.states:,} states, {pluralize(searched.succeeded, 'operation')} completed"
        if searched.status == STOPPED:
            # With unlimited duplicates the search may be reduced, and its depth then guarantees nothing.
            complete = "" if bounds.duplicates is None else f", complete up to {searched.depth} steps"
            yield Line(f"  unfinished  {bounds}: {figures}{complete}")
        elif not any(other != bounds and other.includes(bounds) for other in done):
            yield Line(f"  {'exhausted' if searched.succeeded else 'too tight':10}  {bounds}: {figures}")
    if explored.walks:
        figures = f"{explored.steps:,} steps, {explored.succeeded:,} operations completed"
        yield Line(f"  walks       {explored.walks:,} with {figures}")
    elif verdict == "interrupted" or explored.unreached:
        yield Line(f"  stopped at  {explored.progress}")
    yield Line(f"  time        {explored.seconds:.1f} s of CPU time", "dim")


def _format_failure(failed: Execution, explored: ExplorationResult) -> Iterator[Line]:
    effect = {LINEARIZABLE: "violates linearizability", CRASH: "ends in an exception"}
    broken = effect.get(failed.failure, f"violates the invariant {failed.failure}")
    yield Line(f"FOUND  a trace of {pluralize(len(failed.steps), 'step')} {broken}", "bad")
    after = f" after the first {explored.staged} steps" if explored.staged else ""
    bounds = explored.shortest
    yield Line(f"No shorter trace fails with {bounds}{after}." if bounds else "A shorter trace may exist.", "dim")
    if not failed.punctual:
        yield Line(
            "A timer fires early in this trace. If the system relies on its clocks, use --search walks.", "unsure"
        )

    clock = 0
    delivered = set()
    for number, step in enumerate(failed.steps, 1):
        text = _format_step(step) + (" again" if step.envelope and step.envelope in delivered else "")
        if response := failed.responses.get(number):
            text += f", and returns {format_value(response.output) if response.outcome == 'ok' else response.outcome}"
        if step.move.stalls:
            text += ", but its sync does not finish"
        if step.move.clock != clock:
            text += f" (clock: {step.move.clock // MILLISECOND:,} ms)"
        clock = step.move.clock
        delivered.add(step.envelope)
        yield Line(f"{number:4}. {text}")


def _format_step(step: Step) -> str:
    move, request, envelope = step
    if envelope is not None:
        message = repr(envelope.message)
        return f"{move.node} receives from {move.src}: {message if len(message) <= 150 else message[:149] + '…'}"
    if request is not None:
        arguments = ", ".join(format_value(value) for value in (request.key, request.input) if value is not None)
        return f"{move.node} invokes {request.f}({arguments})"
    if move.verb == "fires":
        return f"{move.node}: timer {move.subject} fires"
    surviving = f" with {pluralize(move.keeps, 'unsynced write')}" if move.keeps else ""
    return f"{move.node} is killed and restarts{surviving}"
