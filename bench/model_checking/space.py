"""Encodes a system's states and events as integers, so that the search runs without touching node objects.

Many global states share the same state of one node. `transitions(state, RECEIVE, message, clock)`, for example,
therefore runs the handler only at the first call, and caches its effects: the node's next state and the messages sent.

Each checked property (linearizability, or an invariant's *monitor*) is an *automaton* with numbered states. A
transition lists the *inputs* that automata observe, such as a response, and `step_automaton` applies one.

A global state is a row, with the same layout as in _native/search.hpp:

    row[:NODES]                       counters, such as the remaining kills
    row[NODES : NODES + nodes]        the state id of each node (node_states.py)
    row[NODES + nodes : network]      the state id of each automaton (properties.py)
    row[network:]                     the ids of the messages in flight, sorted by `_rank`
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final, NamedTuple

from splitbrain.histories.event import Invocation
from splitbrain.systems.node import Node

from ..definition.generators import Request
from ..definition.moves import Move
from ..runtimes.node_simulator.steering import Envelope
from .execution import Step, invocation
from .node_states import HandlerResult, NodeStates
from .problem import Problem
from .properties import BROKEN, InvariantAutomaton, LinearizabilityAutomaton

Row = tuple[int, ...]
Milestone = Callable[[Mapping[str, Node], int], bool]
"""A staged goal. It takes the nodes by name and the number of successful operations."""

# Row indices, from `Counter` in _native/search.hpp: the first counter that is no bound, the number of successful
# operations, and the first node.
CLOCK, SUCCEEDED, NODES = 5, 7, 10

# The kinds of events. PROMPT is a timer without a delay.
RECEIVE, FIRE, PROMPT, RESTART, INVOKE = range(5)

CACHE_ENTRY_BYTES: Final = 400
"""The approximate size of a cached transition, in bytes."""


class Transition(NamedTuple):
    """The effect of an event on one node. `inputs` is a flat sequence of (automaton index, input id) pairs."""

    state: int
    timed: bool  # The handler read the clock.
    stalls: bool  # Its disk sync does not finish, so the node must restart next.
    succeeds: bool  # It completed an operation with `ok`.
    sends: tuple[int, ...]  # message ids
    inputs: tuple[int, ...]
    step: Step


class Space:
    """The transitions of a problem, computed on demand. A *wait* advances all clocks by `tick` nanoseconds.

    A message id is `serial * nodes**2 + source * nodes + destination`. With 10 nodes, 713 is message 7, from node 1 to
    node 3. So `id % nodes` is the destination, and `id % nodes**2` the link.
    """

    def __init__(self, problem: Problem, tick: int) -> None:
        self.problem = problem
        self.nodes = len(problem.names)
        self.servers = len(problem.servers)
        self.fifo, self.reliable = problem.fault_model.fifo, problem.fault_model.reliable
        self.lasting = False
        """Whether messages stay in the network after they have arrived."""
        self.reduced = False
        """Whether deliveries that only send messages are taken at once, and covered states are left out.

        This needs lasting messages."""
        self.milestone: Milestone | None = None
        self._tick = tick
        self._states = NodeStates(problem)
        self._automata: list[InvariantAutomaton | LinearizabilityAutomaton] = [
            *(InvariantAutomaton(monitor, self._states) for monitor in problem.monitors),
            *([LinearizabilityAutomaton(problem.model)] if problem.model else []),
        ]
        self.network = NODES + self.nodes + len(self._automata)
        """The row index of the first message."""
        self._messages: dict[Hashable, int] = {}
        self._envelopes: dict[int, Envelope] = {}
        self._input_numbers: dict[Hashable, int] = {}
        self._inputs: list[object] = []
        self._excerpt = cache(lambda state: problem.excerpt(self._states.node(state)))
        self.transitions = cache(self._transitions)
        self.step_automaton = cache(self._step_automaton)

    @property
    def size(self) -> int:
        """An estimate of the bytes that the states of nodes and their transitions take."""
        return self._states.size + CACHE_ENTRY_BYTES * (
            2 * self.transitions.cache_info().currsize + self.step_automaton.cache_info().currsize // 2
        )

    def initial_row(self) -> Row:
        """The state after all nodes have started. Their start must not break an invariant."""
        automata = [0] * len(self._automata)
        for state in self._states.first[: self.servers]:
            inputs = self._monitor_inputs("start", "start", state)
            for index, input_id in zip(inputs[::2], inputs[1::2], strict=True):
                automata[index] = self.step_automaton(index, automata[index], input_id)
        messages = sorted(map(self.message_id, self._states.first_sent), key=self._rank)
        return (*[0] * NODES, *self._states.first, *automata, *messages)

    def message_id(self, envelope: Envelope) -> int:
        """The number of a message. Equal messages on a link have the same number."""
        src, dst = envelope.link.src, envelope.link.dst
        key = (src, dst, envelope.path, type(envelope.message), repr(envelope.message))
        if key not in self._messages:
            index_of = self.problem.names.index
            link = index_of(src) * self.nodes + index_of(dst)
            number = self._messages[key] = len(self._messages) * self.nodes**2 + link
            self._envelopes[number] = envelope
        return self._messages[key]

    def killable(self, *servers: int) -> int:
        """Return a bit mask of the servers that may restart in these states."""
        problem = self.problem
        # Only a fault model with a `spare` function looks at the servers' states (their excerpts).
        excerpts = (
            dict(zip(problem.servers, map(self._excerpt, servers), strict=True)) if problem.fault_model.spare else {}
        )
        return sum(1 << index for index, name in enumerate(problem.servers) if problem.may_kill(excerpts, name))

    def reached(self, succeeded: int, *nodes: int) -> bool:
        """Whether the staged goal holds."""
        assert self.milestone is not None
        nodes_by_name = dict(zip(self.problem.names, map(self._states.node, nodes), strict=True))
        return bool(self.milestone(nodes_by_name, succeeded))

    def _rank(self, message: int) -> int:
        """The key by which the network is sorted. Messages on a link that keeps their order have the same rank."""
        return message % self.nodes**2 if self.fifo else message

    def _step_automaton(self, automaton: int, state: int, input_id: int) -> int:
        return self._automata[automaton].step(state, self._inputs[input_id])

    def _transitions(self, state: int, kind: int, argument: int, clock: int) -> tuple[Transition, ...]:
        """The possible effects of a kind of event. `argument` is the number of the message or of the operation."""
        return tuple(
            self._transition(handled, subject, request, argument)
            for move, subject, request in self._events(state, kind, argument, clock * self._tick)
            for handled in self._states.handle(state, move, subject)
        )

    def _events(
        self, state: int, kind: int, argument: int, clock: int
    ) -> Iterator[tuple[Move, Envelope | Invocation | None, Request | None]]:
        """Yield each possible event of this kind as (move, the handler's message or invocation, client request)."""
        node = self._states.states[state]
        name = node.name
        if kind == RECEIVE:
            envelope = self._envelopes[argument]
            move = Move(name, "receives", type(envelope.message).__name__, envelope.link.src, clock=clock)
            yield move, envelope, None
        elif kind == RESTART:
            for keeps in range(node.disk.unsynced + 1):  # the number of unsynced writes that survive
                yield Move(name, "restarts", keeps=keeps, clock=clock), None, None
        elif kind == INVOKE:
            if node.open is not None:
                return
            for request in self.problem.choices(argument):
                yield Move(name, "invokes", clock=clock), invocation(request, argument, name), request
        else:
            for timer, delay in node.next_timers:
                if (delay == 0) == (kind == PROMPT):
                    yield Move(name, "fires", timer, clock=clock), None, None

    def _transition(
        self, handled: HandlerResult, subject: Envelope | Invocation | None, request: Request | None, argument: int
    ) -> Transition:
        move, state, sent, response, reads_clock = handled
        envelope = subject if isinstance(subject, Envelope) else None
        step = Step(move, request, envelope)
        if state is None:  # The handler raised.
            return Transition(BROKEN, reads_clock, False, False, (), (), step)
        inputs: Sequence[int] = ()
        if move.node in self.problem.servers:
            name = move.subject or "start"  # Monitors observe a message, a timer's name, or "start" for a restart.
            inputs = (
                self._monitor_inputs(argument, envelope.message, state)
                if envelope
                else self._monitor_inputs(name, name, state)
            )
        elif self.problem.model is not None:
            # A client's invocation and response go to the linearizability automaton, which is the last one.
            # `subject` is an invocation only if there is a `request`.
            events = filter(None, (request and subject, response))
            inputs = [
                item for event in events for item in (len(self._automata) - 1, self._input_id(repr(event), event))
            ]
        succeeds = response is not None and response.outcome == "ok"
        return Transition(
            state, reads_clock, move.stalls, succeeds, tuple(map(self.message_id, sent)), tuple(inputs), step
        )

    def _monitor_inputs(self, key: Hashable, event: object, state: int) -> list[int]:
        """Return `Transition.inputs` for the monitors that observe this event, after which the node is in `state`."""
        automata = [index for index, monitor in enumerate(self.problem.monitors) if type(event) in monitor.events]
        return [item for index in automata for item in (index, self._input_id((key, state), (event, state)))]

    def _input_id(self, key: Hashable, value: object) -> int:
        number = self._input_numbers.setdefault(key, len(self._inputs))
        if number == len(self._inputs):
            self._inputs.append(value)
        return number
