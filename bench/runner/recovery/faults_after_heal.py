"""Plans the faults of the recovery phase (trigger `served`), and the liveness probes during or after each.

With all servers up, clients are served even if one replica is permanently stuck or failover never works. Likewise, a
damaged disk shows only when its server restarts.

A *probe* is a request that must succeed within `bound` nanoseconds. A fault that lasts `until_served` stays active
until any one client has passed the probes. Any other fault lasts a fixed time, and then each client must pass them.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

from msgspec import Struct

from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.support.lists import listed
from splitbrain.systems.system import System

from ...definition.generators import After, Each, Request, TimeLimit
from ...definition.test import Test
from ...definition.workload import Calls
from ..phase import Phase, PhaseName
from .keyed_probes import KeyedProbes
from .liveness import AnyClientProbes, Probes

type ProbesByThread = Mapping[int, Sequence[Callable[[], Request]]]
"""For each thread, factories for the requests that must succeed."""


class Absence(Struct, frozen=True):
    """A fault that makes servers unavailable after recovery, its trigger, and the probes during or after it."""

    fault: Fault
    trigger: Trigger
    probes: Probes | AnyClientProbes

    def phases(self) -> Iterator[Phase]:
        """The wait before the fault, the fault, and the probes after it."""
        fault, probes = self.fault, self.probes
        phase = partial(Phase, PhaseName.AWAY, deadline=probes.deadline, follows=self.trigger.follows)
        yield phase(After(self.trigger.wait, Each(())))  # `Each(())` has no requests, so this only waits.
        if isinstance(probes, AnyClientProbes):
            yield phase(TimeLimit(fault.lasts, probes), away=fault, renews_sessions=lambda: probes.uses_all_clients)
        else:
            yield phase(After(fault.lasts, Each(())), away=fault)
            yield phase(probes)

    def describe_failure(self, away: Sequence[str]) -> str:
        """Describe the first missed probe. `away` lists the servers that the fault hit."""
        missed = self.probes.missed[0]
        names = listed(away)
        if not away:
            return missed
        if not self.fault.until_served:
            return f"{missed}, after a further {self.fault.family} of {names}"
        return f"{missed}, while {names} {'was' if len(away) == 1 else 'were'} unavailable"


def plan_probes(
    test: Test,
    calls: Calls,
    plan: Sequence[Fault],
    bound: int,
    for_each_client: Callable[[ProbesByThread], Probes],
    reads: Sequence[Request] = (),
    *,
    backs_off: bool = False,
    key_reads: Sequence[Request] = (),
    keyed: KeyedProbes | None = None,
) -> tuple[ProbesByThread, list[Absence]]:
    """Return the probes to run as soon as the fault phase ends, and the absences that follow them.

    The probes are `reads` if there are any, and otherwise the workload's. A shrunk test instead uses each of its
    untimed requests once. With the requests a, b, c, d and two absences, a and b come first, and the absences get c and
    d. At least one request comes first, and an absence that gets none is dropped.

    `for_each_client` builds the generator for probes that every client must pass. The keyword arguments are
    passed on to `AnyClientProbes`.
    """
    faults = [fault for fault in plan if fault.after_heal]
    threads = range(test.clients)
    if test.requests:
        untimed = [request for request in test.requests if request.at is None]
        initial_count = max(1, len(untimed) - len(faults))
        probes = _assign_to_threads(untimed[:initial_count], threads)
        probes_per_absence = [_assign_to_threads([request], threads) for request in untimed[initial_count:]]
    else:
        probes = _assign_to_threads(reads, threads) if reads else dict.fromkeys(threads, calls.probes)
        # `partial(replace, read)` is a factory for copies of the read.
        single_client_probes = [partial(replace, read) for read in reads] or calls.probes
        probes_per_absence = [
            {turn % test.clients: single_client_probes} if fault.until_served else probes
            for turn, fault in enumerate(faults)
        ]

    def while_away(by_thread: ProbesByThread) -> AnyClientProbes:
        # Only one thread has probes here. It tries first, and the others join if it is not served.
        thread = max(by_thread, key=lambda thread: len(by_thread[thread]))
        return AnyClientProbes(
            by_thread[thread],
            thread,
            bound,
            attempt_timeout(test, bound),
            backs_off=backs_off,
            key_reads=key_reads,
            keyed=keyed,
        )

    return probes, [
        Absence(fault, fault.at, while_away(by_thread) if fault.until_served else for_each_client(by_thread))
        for fault, by_thread in zip(faults, probes_per_absence, strict=False)
        if isinstance(fault.at, Trigger)
    ]


def attempt_timeout(test: Test, bound: int) -> int:
    """Return how long a client waits for a probe's response before retrying in a new session (nanoseconds)."""
    return max(test.timeout, bound // 10)


def is_stranded(test: Test, system: System, thread: int, gone: Collection[str]) -> bool:
    """Return whether the thread's client was assigned to a server in `gone`. It may know no other server."""
    # Clients of external programs are assigned round-robin: thread 0 to s1 (or n1), and so on.
    number = thread % test.servers + 1
    has_site = system.processes is not None or system.database is not None
    return has_site and (f"s{number}" in gone or f"n{number}" in gone)


def _assign_to_threads(requests: Sequence[Request], threads: range) -> ProbesByThread:
    """Group requests by thread, assigning them round-robin if they name none."""
    by_thread: dict[int, list[Callable[[], Request]]] = {thread: [] for thread in threads}
    for number, request in enumerate(requests):
        thread = number % len(threads) if request.thread is None else request.thread
        by_thread[thread].append(partial(replace, request, thread=thread))
    return by_thread
