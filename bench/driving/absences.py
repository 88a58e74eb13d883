"""Asks for service after the heal while servers are away, once for each fault with the moment `served`.

With every server back, a replica that is stuck for good or a store that never fails over still serves.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TypeAlias

from ...nemesis.fault import Fault, Trigger
from ..definition.generators import Request
from ..definition.test import Test
from ..definition.workload import Calls
from .liveness import Probes

Asked: TypeAlias = Mapping[int, Sequence[Callable[[], Request]]]
"""The requests that each thread must get an answer to."""


@dataclass(frozen=True)
class Absence:
    """A fault that takes servers away `wait` nanoseconds after clients were served, and the probes meanwhile."""

    fault: Fault
    wait: int
    probes: Probes

    def sentence(self, away: Sequence[str]) -> str:
        """The first probe that was missed while these servers were away, in words."""
        when = f"while {' and '.join(away)} {'was' if len(away) == 1 else 'were'} away" if away else "later"
        return f"{self.probes.missed[0]}, {when}"


def after_heal(test: Test, calls: Calls, plan: Sequence[Fault], bound: int) -> tuple[Asked, list[Absence]]:
    """The probes for right after the heal, and the absences that follow them.

    The workload's probes are asked by every client, and then by one client in each absence. Requests that the test has
    chosen are asked once: each absence takes one of the last, and there is no absence before one of them was answered.
    """
    faults = [fault for fault in plan if fault.after_heal]
    threads = range(test.clients)
    if test.requests:
        chosen = [request for request in test.requests if request.at is None]
        first = max(1, len(chosen) - len(faults))
        probes = _dealt(chosen[:first], threads)
        later = [_dealt([request], threads) for request in chosen[first:]]
    else:
        probes = dict.fromkeys(threads, calls.probes)
        later = [{**dict.fromkeys(threads, ()), turn % test.clients: calls.probes} for turn in range(len(faults))]
    return probes, [
        Absence(fault, fault.at.wait, Probes(asked, bound))
        for fault, asked in zip(faults, later, strict=False)
        if isinstance(fault.at, Trigger)
    ]


def _dealt(requests: Sequence[Request], threads: range) -> Asked:
    """The requests by thread. Requests without a thread go round."""
    dealt: dict[int, list[Callable[[], Request]]] = {thread: [] for thread in threads}
    for number, request in enumerate(requests):
        thread = number % len(threads) if request.thread is None else request.thread
        dealt[thread].append(partial(replace, request, thread=thread))
    return dealt
