"""Asks for service again after the heal, once for each fault with the moment `served`: during it, or after it.

With every server back, a replica that is stuck for good or a store that never fails over still serves. And a damaged
disk shows only when its server starts again.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TypeAlias

from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.systems.system import System

from ..definition.generators import After, Each, Request, TimeLimit
from ..definition.test import Test
from ..definition.workload import Calls
from .liveness import AnyClientProbes, Probes
from .phase import Phase

Asked: TypeAlias = Mapping[int, Sequence[Callable[[], Request]]]
"""The requests that each thread must get an answer to."""


@dataclass(frozen=True)
class Absence:
    """A fault that takes servers away when clients were served, its trigger, and the probes during or after it."""

    fault: Fault
    trigger: Trigger
    probes: Probes | AnyClientProbes

    def phases(self) -> Iterator[Phase]:
        """The wait before the fault, the fault, and the probes after it."""
        fault, probes = self.fault, self.probes
        phase = partial(Phase, "away", deadline=probes.deadline, follows=self.trigger.follows)
        yield phase(After(self.trigger.wait, Each(())))
        if isinstance(probes, AnyClientProbes):
            yield phase(TimeLimit(fault.lasts, probes), away=fault, renews_sessions=lambda: probes.all_ask)
        else:
            yield phase(After(fault.lasts, Each(())), away=fault)
            yield phase(probes)

    def sentence(self, away: Sequence[str]) -> str:
        """The first probe that was missed, in words. The fault has hit the servers `away`."""
        missed, names = self.probes.missed[0], " and ".join(away)
        if not away:
            return missed
        if not self.fault.until_served:
            return f"{missed}, after a further {self.fault.family} of {names}"
        return f"{missed}, while {names} {'was' if len(away) == 1 else 'were'} unavailable"


def after_heal(
    test: Test,
    calls: Calls,
    plan: Sequence[Fault],
    bound: int,
    by_each: Callable[[Asked], Probes],
    reads: Sequence[Request] = (),
    *,
    backs_off: bool = False,
    key_reads: Sequence[Request] = (),
) -> tuple[Asked, list[Absence]]:
    """The probes for right after the heal, and the absences that follow them.

    The workload's probes must be answered for every client (`by_each`), but for only one while servers are away.
    Requests that the test has chosen are asked once: each absence takes one of the last, and there is no absence before
    one of them was answered. If there are `reads`, they take the place of the workload's probes.
    """
    faults = [fault for fault in plan if fault.after_heal]
    threads = range(test.clients)
    if test.requests:
        chosen = [request for request in test.requests if request.at is None]
        first = max(1, len(chosen) - len(faults))
        probes = _dealt(chosen[:first], threads)
        later = [_dealt([request], threads) for request in chosen[first:]]
    else:
        probes = _dealt(reads, threads) if reads else dict.fromkeys(threads, calls.probes)
        of_one = [partial(replace, read) for read in reads] or calls.probes
        later = [{turn % test.clients: of_one} if fault.until_served else probes for turn, fault in enumerate(faults)]

    def while_away(asked: Asked) -> AnyClientProbes:
        thread = max(asked, key=lambda thread: len(asked[thread]))
        return AnyClientProbes(
            asked[thread], thread, bound, try_timeout(test, bound), backs_off=backs_off, key_reads=key_reads
        )

    return probes, [
        Absence(fault, fault.at, while_away(asked) if fault.until_served else by_each(asked))
        for fault, asked in zip(faults, later, strict=False)
        if isinstance(fault.at, Trigger)
    ]


def try_timeout(test: Test, bound: int) -> int:
    """How long a client waits for the answer to a probe before it asks again in a new session (nanoseconds)."""
    return max(test.timeout, bound // 10)


def is_stranded(test: Test, system: System, thread: int, gone: Collection[str]) -> bool:
    """Whether the thread is a session, and the server of its `Site` is gone. It may know no other server."""
    number = thread % test.servers + 1
    has_site = system.processes is not None or system.database is not None
    return has_site and (f"s{number}" in gone or f"n{number}" in gone)


def _dealt(requests: Sequence[Request], threads: range) -> Asked:
    """The requests by thread. Requests without a thread go round."""
    dealt: dict[int, list[Callable[[], Request]]] = {thread: [] for thread in threads}
    for number, request in enumerate(requests):
        thread = number % len(threads) if request.thread is None else request.thread
        dealt[thread].append(partial(replace, request, thread=thread))
    return dealt
