"""Properties as automata with numbered states, which form part of the search state. State 0 is initial."""

import pickle
from collections.abc import Hashable
from typing import Any, Final

from splitbrain.checkers.models.model import Model
from splitbrain.systems.system import Broken, Monitor

from ..runtimes.node_simulator.monitors import copy_initial_state
from .configurations import Configurations
from .fingerprints import fingerprint, pickled
from .node_states import NodeStates

BROKEN: Final = 2**32 - 1
"""Stands for the state after a violation, and for the state of a node whose handler raised."""


class InvariantAutomaton:
    """The automaton of a monitor. Its input is an event and the node's state after that event."""

    def __init__(self, monitor: Monitor, nodes: NodeStates) -> None:
        self._monitor = monitor
        self._nodes = nodes
        self._states = [b""]  # The pickled monitor states, by number. Entry 0 is a placeholder.
        self._by_pickle: dict[bytes, int] = {}
        self._by_fingerprint = {fingerprint(monitor.initial, ordered=False): 0}

    def step(self, state: int, seen: Any) -> int:
        """The next state, or BROKEN."""
        event, node = seen
        before = pickle.loads(self._states[state]) if state else copy_initial_state(self._monitor.initial)
        try:
            after = self._monitor.observe(before, event, self._nodes.node(node), self._nodes.states[node].name)
        except Exception:
            return BROKEN  # Replaying the trace reports the error.
        if isinstance(after, Broken):
            return BROKEN

        data = pickled(after, f"the monitor {self._monitor.name}")
        if data not in self._by_pickle:  # Equal states can have different pickles, so the fingerprint decides.
            number = self._by_fingerprint.setdefault(fingerprint(after, ordered=False), len(self._states))
            if number == len(self._states):
                self._states.append(data)
            self._by_pickle[data] = number
            self._nodes.size += len(data) + 200
        return self._by_pickle[data]


class LinearizabilityAutomaton:
    """The linearizability automaton. Its input is an invocation or a response."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._states = [Configurations()]
        self._numbers: dict[Hashable, int] = {}

    def step(self, state: int, seen: Any) -> int:
        """The next state, or BROKEN."""
        after = self._states[state].copy()
        if not after.record(self._model, seen):
            return BROKEN
        number = self._numbers.setdefault(after.key(), len(self._states))
        if number == len(self._states):
            self._states.append(after)
        return number
