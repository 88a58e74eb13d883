"""The input of a search: the nodes, the operations that clients may request, the goals, and the bounds.

A *goal* is a property to check: linearizability, or a *monitor* (an invariant of the system). A workload's *probes* are
request factories, one per operation type. `calls.faults` is its main request generator.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from splitbrain.checkers.checker import StreamedChecker
from splitbrain.checkers.models.model import Model
from splitbrain.errors import UsageError
from splitbrain.histories.value import to_key, to_value
from splitbrain.systems.node import Node
from splitbrain.systems.random_streams import stream

from ..definition.catalogue import is_solution
from ..definition.generators import Context, Request
from ..definition.test import Test
from ..definition.workload import Calls
from ..setup.setup import Setup, setup_of

LINEARIZABLE: Final = "linearizable"
INVARIANTS: Final = "invariants"
MAX_NODES: Final = 30


@dataclass(frozen=True)
class Bounds:
    """The maximum number of each kind of event in a trace. `duplicates` None: every message may arrive again and again.

    A wait advances all clocks. Timers without a delay are not counted.
    """

    operations: int = 1
    timers: int = 1
    kills: int = 0
    duplicates: int | None = 0
    waits: int = 0

    def includes(self, other: Bounds) -> bool:
        """Whether every trace within the other bounds is within these."""
        pairs = zip(vars(self).values(), vars(other).values(), strict=True)
        return all(mine is None or (theirs is not None and theirs <= mine) for mine, theirs in pairs)

    def __str__(self) -> str:
        return ", ".join(
            f"any number of {name}" if count is None else f"{count} {name[:-1] if count == 1 else name}"
            for name, count in vars(self).items()
        )


class Problem:
    """A test prepared for a search. `goals` are checked (default: all), and clients request `kinds` (default: all).

    Raises UsageError if the system cannot be explored, or has no such goal or kind of operation.
    """

    def __init__(self, test: Test, goals: Collection[str] = (), kinds: Collection[str] = ()) -> None:
        self.test, self.goals, self.kinds = test, goals, kinds
        setup = setup_of(test)
        _require_copyable_nodes(setup)
        self.system, self.deployment, workload = setup.system, setup.deployment, setup.workload

        self.servers = tuple(self.deployment.servers)
        self.names = (*self.servers, *(f"c{thread}" for thread in range(test.clients)))
        if len(self.names) > MAX_NODES:
            raise UsageError(
                f"explore supports at most {MAX_NODES} nodes, not {len(self.names)}: use fewer servers or clients"
            )

        # Another checker can take part by offering an equivalent model, as that of the ping workload does.
        models = [
            getattr(checker, "model" if checker.name == LINEARIZABLE else "as_model", None)
            for checker in workload.checkers
        ]
        self._choose_goals(next((model for model in models if isinstance(model, Model)), None))
        has_live_checker = any(isinstance(checker, StreamedChecker) for checker in workload.checkers)
        self.stops_on_violation = self.monitors == self.system.monitors and (has_live_checker or bool(self.monitors))
        """Whether a run can stop at the first violation without missing a goal."""

        self.fault_model = setup.fault_model
        tolerances = {name: self.fault_model.tolerance(group) for name, group in setup.groups.items()}
        self.killable_servers = tuple(name for name in self.servers if tolerances[name].kill)
        has_link_guarantees = self.fault_model.fifo or self.fault_model.reliable
        # `cut` means that a group tolerates network faults.
        self.allows_duplicates = not has_link_guarantees and all(tolerance.cut for tolerance in tolerances.values())
        """Whether the fault model lets a message arrive twice."""

        # Two equal copies, so that this sampling does not use up the values of the search's requests.
        self._calls, sample_calls = (workload.calls(test, stream(test.seed, "workload", "calls")) for _ in range(2))
        sampled_types = {request.f for request in self._sample(sample_calls)}
        self._unprobed = sampled_types - {probe().f for probe in sample_calls.probes}
        """The operation types that the workload's probes do not cover, which must be sampled from its generator."""
        self._choices: list[tuple[Request, ...]] = []
        self.choices(0)  # Raises now for an unknown operation type.

    @property
    def property_names(self) -> tuple[str, ...]:
        """The names of the goals."""
        return (*([LINEARIZABLE] if self.model else []), *(monitor.name for monitor in self.monitors))

    def choices(self, number: int) -> tuple[Request, ...]:
        """Return the candidate requests for operation `number`: one per selected operation type."""
        while len(self._choices) <= number:
            requests = [probe() for probe in self._calls.probes]
            if self._unprobed:
                requests += [request for request in self._sample(self._calls) if request.f in self._unprobed]
            by_kind = {
                request.f: Request(request.f, to_key(request.key), to_value(request.input)) for request in requests
            }
            if not self._choices and (unknown := sorted({*self.kinds} - {*by_kind})):
                raise UsageError(f"the workload has no operation {unknown[0]}: choose from {', '.join(by_kind)}")
            self._choices.append(tuple(request for f, request in by_kind.items() if not self.kinds or f in self.kinds))
        return self._choices[number]

    def excerpt(self, node: Node) -> object:
        """The part of a server's state that decides whether servers may be killed."""
        return node if self.fault_model.excerpt is None else self.fault_model.excerpt(node)

    def may_kill(self, excerpts: Mapping[str, object], name: str) -> bool:
        """Whether the system promises to survive a restart of this server now."""
        # `spare` is the system's own test of whether a server may lose its memory, given the states of all.
        return name in self.killable_servers and (
            self.fault_model.spare is None or self.fault_model.spare(excerpts, name)
        )

    def _sample(self, calls: Calls) -> list[Request]:
        """Generate enough requests to include the workload's rare operation types."""
        threads = tuple(range(self.test.clients))
        steps = [calls.faults.next(Context(0, threads, threads)) for _ in range(200)]
        return [step for step in steps if isinstance(step, Request)]

    def _choose_goals(self, model: Model | None) -> None:
        monitors, test = self.system.monitors, self.test
        known = [LINEARIZABLE] if model else []
        if monitors:
            known += [INVARIANTS, *(monitor.name for monitor in monitors)]
        if not known:
            raise UsageError(
                f"{test.system} has no invariants, and the workload {test.workload} has no linearizability checker: "
                "add a monitor to the system, or choose another --workload"
            )
        for goal in self.goals:
            if goal not in known:
                raise UsageError(f"{test.system} has no property {goal!r}: choose from {', '.join(known)}")
        goals = self.goals or known
        self.model = model if LINEARIZABLE in goals else None
        self.monitors = tuple(monitor for monitor in monitors if INVARIANTS in goals or monitor.name in goals)


def _require_copyable_nodes(setup: Setup) -> None:
    name = setup.test.system
    if setup.kind.inspect is None or setup.deployment.platform:
        commands = "`splitbrain lab search`" if is_solution(name) else "`splitbrain run` or `splitbrain campaign`"
        raise UsageError(
            f"{name} does not run as splitbrain.Node objects here, so its state cannot be copied: "
            f"test it with {commands}"
        )
