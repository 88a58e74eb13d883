"""Brute force for the model checker: tries every possible step after every trace, on live nodes.

It shares only `Execution` with the search. It caches no handler, skips no event and has no encoding of states.
"""

from collections import deque
from collections.abc import Hashable, Iterator
from dataclasses import replace
from typing import NamedTuple

from msgspec import structs

from splitbrain.bench.definition.moves import Move
from splitbrain.bench.model_checking.execution import Execution, Step
from splitbrain.bench.model_checking.fingerprints import fingerprint
from splitbrain.bench.model_checking.problem import Bounds, Problem


class Enumerated(NamedTuple):
    node_states: set[tuple[bytes, ...]]
    """The combinations of the nodes' fingerprints. It is incomplete if a trace fails."""
    shortest_failure: int | None
    """The number of steps of the shortest failing trace."""


def every_trace(problem: Problem, bounds: Bounds) -> Enumerated:
    """Enumerate the traces by length. A wait takes a nanosecond, and every random draw is 0."""
    node_states: set[tuple[bytes, ...]] = set()
    visited: set[Hashable] = set()
    queue: deque[tuple[list[Step], Bounds]] = deque([([], bounds)])
    while queue:
        steps, left = queue.popleft()
        execution = Execution(problem).replay(enumerate(steps, 1), punctual=False)
        assert len(execution.steps) == len(steps)
        if execution.failure:
            return Enumerated(node_states, len(steps))

        nodes = tuple(fingerprint(host.node) for host in execution.hosts.values())
        node_states.add(nodes)
        state = (nodes, left, _state_outside_nodes(execution, left))
        if state not in visited:
            visited.add(state)
            queue += (([*steps, step], rest) for step, rest in _next_steps(execution, left) if _is_allowed(rest))
    return Enumerated(node_states, None)


def _next_steps(execution: Execution, left: Bounds) -> Iterator[tuple[Step, Bounds]]:
    """Yield each event now and after a wait. A server's event may also stall its sync, if a kill is left."""
    for step, rest in _events(execution, left):
        may_stall = left.kills and step.move.verb != "restarts" and step.move.node in execution.problem.servers
        for wait in (0, 1):
            for stalls in (False, True) if may_stall else (False,):
                move = structs.replace(step.move, clock=execution.simulator.clock.time + wait, stalls=stalls)
                yield step._replace(move=move), replace(rest, waits=rest.waits - wait)


def _events(execution: Execution, left: Bounds) -> Iterator[tuple[Step, Bounds]]:
    problem, simulator = execution.problem, execution.simulator
    for name in filter(execution.may_kill, simulator.stalled or problem.servers):
        for keeps in range(execution.hosts[name].disk.unsynced + 1):
            yield Step(Move(name, "restarts", keeps=keeps)), replace(left, kills=left.kills - 1)
    if simulator.stalled:
        return

    for sent in filter(simulator.may_arrive, simulator.sent):
        move = Move(sent.link.dst, "receives", type(sent.message).__name__, sent.link.src, sent.step, sent.nth)
        duplicates = None if left.duplicates is None else left.duplicates - sent.delivered
        yield Step(move), replace(left, duplicates=duplicates)

    for name, host in execution.hosts.items():
        for timer in simulator.may_fire(host):
            delay, _ = simulator.alarms[name, timer]
            yield Step(Move(name, "fires", timer)), replace(left, timers=left.timers - (delay > 0))

    used_clients = {step.move.node for step in execution.steps if step.request}
    for name in problem.names[len(problem.servers) :][: len(used_clients) + 1]:  # Clients start in order.
        if execution.hosts[name].open is None:
            for request in problem.choices(execution.invoked):
                yield Step(Move(name, "invokes"), request), replace(left, operations=left.operations - 1)


def _is_allowed(left: Bounds) -> bool:
    return all(count is None or count >= 0 for count in vars(left).values())


def _state_outside_nodes(execution: Execution, left: Bounds) -> Hashable:
    """The disks, timers, messages and client history. The states of monitors are left out."""
    simulator = execution.simulator
    hosts = [(host.disk, host.epoch, host.open, name in simulator.stalled) for name, host in execution.hosts.items()]
    timers = [
        (name, timer, simulator.alarms[name, timer][0], arguments)
        for name, host in execution.hosts.items()
        if name not in simulator.stalled
        for timer, (_, _, _, arguments) in sorted(host.timers.items(), key=lambda item: item[1][0])
    ]
    history = [
        (step.move.node, step.request, execution.responses.get(number))
        for number, step in enumerate(execution.steps, 1)
        if step.request or number in execution.responses
    ]

    messages = [(sent.link.src, sent.link.dst, repr(sent.message), sent.delivered) for sent in simulator.sent]
    if left.duplicates is None:
        return repr((hosts, timers, history)), frozenset(message[:3] for message in messages)
    is_fifo = execution.problem.fault_model.fifo
    return repr((hosts, timers, history, sorted(messages, key=lambda message: message[:2] if is_fifo else message)))
