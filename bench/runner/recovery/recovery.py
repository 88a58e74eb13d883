"""Checks liveness: once fault injection has ended (the *heal*), the system must serve its clients again in time.

For example, a replicated register promises to recover within 10 s. `Recovery.phases` gives the runner these phases:

    probes   Each client retries each type of operation (a *probe*), and must succeed within 10 s.
    away     The plan may have further faults (*absences*). For example, n1 is down until some client has
             passed the probes (`until_served`), which shows that the other servers have recovered too.
    final    The workload's final requests, such as a read of each key. A failed read must succeed within 10 s.
    writes   Each key that has not accepted a write since the last fault must accept one within 10 s.

Maelstrom's workloads send their probes last, because an update could repair what the final reads should find.

`Recovery.liveness` then gives the verdict. A client whose assigned server is gone is *stranded*, and need not succeed.
If external servers serve no client for a whole bound, the verdict is known, and the runner skips the rest (`is_stuck`).

In a shrunk test, `test.requests` replaces all these requests.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from statistics import median_low
from typing import Final

from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value
from splitbrain.nemesis.family import PERMANENT
from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.reports.model.record import Liveness
from splitbrain.support.lists import listed
from splitbrain.support.units import SECOND
from splitbrain.systems.system import System
from splitbrain.systems.traits import (
    expects_patient_clients,
    has_verified_declaration,
    may_drop_requests,
    replaces_clients,
    servers_per_client,
)

from ...checking.runs.unread_keys import format_keys
from ...definition.catalogue import TESTS
from ...definition.generators import After, Each, Request
from ...definition.recorded_walk import is_reduced
from ...definition.test import Test
from ...definition.workload import Calls, Workload
from ..controllers.plan_clock import NEVER
from ..patient_clients import ExtendedTimeouts
from ..phase import Phase, PhaseName
from .faults_after_heal import Absence, ProbesByThread, attempt_timeout, is_stranded, plan_probes
from .final import FinalRequests
from .final_reads import FinalReads
from .final_writes import FinalWrites
from .keyed_probes import KeyedProbes
from .liveness import AnyClientProbes, Probes

PROGRAM_ATTEMPTS: Final = 3
"""A test program that hangs after the heal is stopped early enough to leave time for this many attempts."""
REPLACED_CLIENTS: Final = "unlike in the course, clerks that time out are replaced: check if a server waits for one"


class Recovery:
    """Builds the phases after the heal, and decides whether the system served its clients in them.

    Args:
        reads: If there are any, clients send only these until the absences (faults_after_heal.py) are over.
        units: The faults started so far. The runner keeps this up to date.
        extended_timeouts: Tracks the operations that were still open at the heal. The runner updates it too.
        key_reads: A read for each key, which must succeed before a probe may overwrite that key.
    """

    def __init__(
        self,
        test: Test,
        system: System,
        workload: Workload,
        calls: Calls,
        plan: Sequence[Fault],
        reads: Sequence[Request],
        units: Mapping[int, Unit],
        extended_timeouts: ExtendedTimeouts,
        key_reads: Sequence[Request],
    ) -> None:
        # The system's liveness bound. None if it has none, or if the faults may exceed its fault model.
        self.promised = None if test.beyond_tolerance else system.fault_model.liveness
        self.bound = test.timeout if self.promised is None else self.promised
        """How long after the heal a client may have to wait (nanoseconds)."""
        self.succeeded_functions: set[str] = set()
        """The kinds of operations that were ok at least once in the run."""
        # Whether each operation runs one of an application's test programs.
        self._runs_programs = test.workload == TESTS
        self._program_durations: dict[str, list[int]] = {}
        """How long the test programs of an application have taken."""
        self._test = test
        if self.promised is not None:  # Each of a client's servers gets probes.
            rounds = servers_per_client(system, test.servers, test.clients)
            calls = replace(calls, probes=calls.probes * rounds, _last_probes=calls._last_probes * rounds)
        self._calls = calls
        self._units = units
        self._extended_timeouts = extended_timeouts
        self._threads = range(test.clients)
        self._is_stranded = partial(is_stranded, test, system)
        # Clients of external programs (`foreign`) hold connections, so a new client may succeed where one hangs.
        has_sessions = system.processes is not None or system.fault_model.foreign
        self._drops_requests = may_drop_requests(system) and self.promised is not None
        self._attempt_timeout = attempt_timeout(test, self.bound) if has_sessions or self._drops_requests else None
        # `sockets` and `traced` mean simulated asyncio services and simulated external programs.
        self._backs_off = system.fault_model.sockets or system.fault_model.traced
        self._stops_when_stuck = system.fault_model.foreign and self.promised is not None
        self._may_choose_workload = not has_verified_declaration(system)
        self._replaces_patient_clients = expects_patient_clients(system) and replaces_clients(system)
        self._first_unfinished_at = NEVER
        self._slow = _only_final(calls) if test.requests else set()
        self._key_reads = () if test.requests else key_reads
        self._keyed: KeyedProbes | None = None
        self._final_reads: FinalReads | None = None
        self._final_writes: FinalWrites | None = None
        if self.promised is not None and not test.requests:
            self._keyed = KeyedProbes(workload, calls, test.keys)
            self._final_writes = FinalWrites(self._keyed.write_to, test.keys, self._probes_for_keys)

        probes, self._absences = plan_probes(
            test,
            calls,
            plan,
            self.bound,
            self._probes_for_each_client,
            reads,
            backs_off=self._backs_off,
            key_reads=self._key_reads,
            keyed=self._keyed,
        )
        self._last_probes: Probes | None = None
        if calls._last_probes and self.promised is not None and not test.requests:
            self._last_probes = self._probes_for_each_client(dict.fromkeys(self._threads, calls._last_probes))
        self._has_probes = any(probes.values()) or self._last_probes is not None
        self._probes = [self._probes_for_each_client(probes)]
        """The probes right after the heal. If these only read, the workload's own follow after the absences."""
        if reads:
            self._probes.append(self._probes_for_each_client(dict.fromkeys(self._threads, calls.probes)))

    def completed(self, thread: int, op: Invocation, completion: Completion) -> None:
        if self._final_writes is not None:
            self._final_writes.record(thread, op, completion)
        if completion.outcome != "ok":
            self._first_unfinished_at = min(self._first_unfinished_at, completion.time)
            return
        self.succeeded_functions.add(op.f)
        if self._runs_programs:
            self._program_durations.setdefault(op.f, []).append(completion.time - op.time)

    def healed(self, now: int) -> None:
        if self._final_writes is not None:
            self._final_writes.healed(now)

    def begin(self) -> None:
        """Extend the bound so that each client can run the slowest test program, which is not a slow recovery."""
        if self._runs_programs and self.bound:
            slowest = max(map(median_low, self._program_durations.values()), default=0)
            # The next multiple of the bound: 3 attempts by 2 clients at 4 s each turn 10 s into 30 s.
            self.bound *= 1 + PROGRAM_ATTEMPTS * len(self._threads) * slowest // self.bound
            self._probes[0].set_limits(self.bound, min(self._test.timeout, self.bound // PROGRAM_ATTEMPTS))

    def phases(self, is_read: Callable[[Invocation], bool]) -> list[Phase]:
        """The probes, the absences, the workload's final requests, and the final writes."""
        calls = self._calls
        probes, *postponed_probes = self._probes
        absence_phases = [phase for absence in self._absences for phase in absence.phases()]
        if self._test.requests:
            return [Phase(PhaseName.PROBES, After(calls.settle, probes), probes.deadline), *absence_phases]
        if postponed_probes:  # The first probes only read, so the workload's own are still to come.
            absence_phases.append(Phase(PhaseName.PROBES, postponed_probes[0], postponed_probes[0].deadline))
        elif calls.final and any(absence.fault.until_served for absence in self._absences):
            # The final requests have few tries, so each client first finds the servers that have come back.
            reconnects = self._probes_for_each_client(dict.fromkeys(self._threads, calls.probes[:1]))
            absence_phases.append(Phase(PhaseName.AWAY, reconnects, reconnects.deadline))

        # Failed final reads are retried: until the timeout if the system promises to recover, and otherwise briefly.
        final = Each(calls.final) if isinstance(calls.final, tuple) else calls.final
        timeout = max(self._test.timeout, self.bound)
        if self.promised is not None:
            final = self._final_reads = FinalReads(
                final,
                is_read,
                timeout,
                has_failed=lambda: self.first_failure() is not None,
                must_succeed=self._must_succeed,
            )
        else:
            final = FinalRequests(final, is_read, timeout)
        if self._drops_requests:
            timeout = self._test.timeout  # A longer wait would only delay the retry.
        phases = [
            Phase(PhaseName.PROBES, probes, probes.deadline),
            *absence_phases,
            Phase(PhaseName.FINAL, After(calls.settle, final), lambda thread, now: now + timeout),
        ]
        if writes := self._final_writes:
            phases.append(
                Phase(PhaseName.WRITES, writes, writes.deadline, renews_sessions=lambda: writes.probes.uses_all_clients)
            )
        if self._last_probes is not None:
            phases.append(Phase(PhaseName.LAST_PROBES, self._last_probes, self._last_probes.deadline))
        return phases

    def plan_final_writes(self) -> bool:
        """Prepare the `writes` phase, and return whether it has any requests."""
        return self._final_writes is not None and self._final_writes.plan()

    @property
    def remaining_clients(self) -> tuple[int, ...]:
        """The threads that must be served, because their own server has not failed permanently."""
        failed = self._failed_servers()
        return tuple(thread for thread in self._threads if not self._is_stranded(thread, failed))

    @property
    def is_stuck(self) -> bool:
        """Whether liveness has failed, and no client was served for a whole bound."""
        of_failed_absences = (absence.probes for absence in self._absences if self._has_failed(absence))
        return any(isinstance(probes, Probes) and probes.is_stuck for probes in (*self._probes, *of_failed_absences))

    def liveness(self, *, has_lost_servers: bool, is_over: bool) -> Liveness:
        """The verdict so far. `is_over` says whether the run came to the end of all probes."""
        if has_lost_servers:
            return _not_checked("not checked: servers were lost")
        if self.promised is None:
            return _not_checked("not checked: the system declares no `liveness` bound")
        if (unserved := self.first_failure()) is not None:
            return unserved
        if not self._has_probes and self._runs_programs:
            return _not_checked("in this run, only the checks test the recovery")
        if not self._has_probes:
            return _not_checked("the workload has no requests that test the recovery")
        if not is_over:
            return _not_checked("the run ended before liveness was checked")
        # `first_failure` ignored these missed probes, because every client was stranded.
        if missed := next((absence for absence in self._absences if absence.probes.missed), None):
            gone = listed(self._units[missed.fault.unit].nodes)
            return _not_checked(f"not checked: all clients depend on {gone}, which was unavailable; use more --clients")
        away = [" ".join(unit.nodes) for unit in self._units.values() if unit.fault.until_served and unit.nodes]
        also = f"; the system also stayed available without {', then without '.join(away)}" if away else ""
        who = (
            "every client of a remaining server" if any(probes.stranded for probes in self._probes) else "every client"
        )
        sentence = f"{who} was served within {self.bound / SECOND:g} s after the faults ended{also}"
        return Liveness(promised=True, met=True, sentence=sentence)

    def first_failure(self) -> Liveness | None:
        """The first failure to serve clients after the heal, if there was one."""
        since: int | None
        notes: list[str] = []
        if self._extended_timeouts.first_timed_out is not None:
            sentence = self._extended_timeouts.describe_failure(self.bound)
            since = self._extended_timeouts.first_timed_out.time
            reason = f"pending {self._extended_timeouts.first_timed_out.f}"
        elif probes := next((each for each in (*self._probes, self._last_probes) if each and each.missed), None):
            sentence, *notes = *probes.missed, *self._hints(probes)
            since = probes.since
            reason = probes.reason
        elif failed := next(filter(self._has_failed, self._absences), None):
            sentence = failed.describe_failure(self._units[failed.fault.unit].nodes)
            since = failed.probes.since
            reason = f"{failed.probes.reason} after {failed.fault.family}"
        elif read := self._final_reads and self._final_reads.missed:
            sentence = read.describe(self.bound)
            since = read.since
            reason = read.reason
        elif writes := self._missed_final_write():
            (sentence,) = writes.missed
            since = writes.since
            reason = writes.reason
        else:
            return None
        if self._replaces_patient_clients and since is not None and self._first_unfinished_at <= since:
            notes.append(REPLACED_CLIENTS)
        return Liveness(
            promised=True,
            met=False,
            sentence="; ".join((sentence, *notes)),
            since=since,
            reason=reason,
            summary=sentence,
            notes=tuple(notes),
        )

    def _hints(self, probes: Probes) -> Iterator[str]:
        """Yield facts that help to explain the missed probes."""
        # A shrunk run has too few operations to show that any kind never works.
        is_shrunk = is_reduced(self._test)
        unserved = [] if is_shrunk else sorted(probes.kinds - self.succeeded_functions)
        if not self.succeeded_functions and not is_shrunk:
            yield "no operation ever succeeded"
        elif unserved:
            advice = " (if that is unsupported, choose another --workload)" if self._may_choose_workload else ""
            yield f"no {' or '.join(unserved)} ever succeeded{advice}"
        elif self._keyed is not None and probes.has_passed_any and None not in probes.missed_keys:
            yield f"affected {format_keys(list(probes.missed_keys))}"
        if error := probes.most_common_error:
            yield f"most common client error: {error}"

    def _has_failed(self, absence: Absence) -> bool:
        """Return whether probes were missed, although some client's own server was still available."""
        if not absence.probes.missed:
            return False
        away = self._units[absence.fault.unit].nodes if absence.fault.until_served else ()
        return not self._are_all_stranded(away)

    def _probes_for_each_client(self, by_thread: ProbesByThread) -> Probes:
        """Return probes that must succeed for each client, unless its own server has failed permanently."""

        def is_stranded(thread: int) -> bool:
            return self._is_stranded(thread, self._failed_servers())

        return Probes(
            by_thread,
            self.bound,
            self._attempt_timeout,
            is_stranded,
            backs_off=self._backs_off,
            slow=self._slow,
            key_reads=self._key_reads,
            keyed=self._keyed,
            stops_when_stuck=self._stops_when_stuck,
        )

    def _probes_for_keys(self, writes: Mapping[Value, Callable[[], Request]], first_thread: int) -> AnyClientProbes:
        """Return probes that must succeed for any one client. Each key has the whole bound."""
        timeout = self._attempt_timeout or self.bound
        return AnyClientProbes(
            list(writes.values()), first_thread, self.bound, timeout, keys=list(writes), backs_off=self._backs_off
        )

    def _must_succeed(self, request: Request, thread: int) -> bool:
        """Whether a final read does not depend on a server that has failed permanently. Its input may name one."""
        failed = self._failed_servers()
        return request.input not in failed and not self._is_stranded(thread, failed)

    def _missed_final_write(self) -> AnyClientProbes | None:
        if self._final_writes is None or not self._final_writes.probes.missed:
            return None
        return None if self._are_all_stranded() else self._final_writes.probes

    def _are_all_stranded(self, away: Sequence[str] = ()) -> bool:
        return all(self._is_stranded(thread, (*away, *self._failed_servers())) for thread in self._threads)

    def _failed_servers(self) -> list[str]:
        """The servers that are permanently down. Unlike a kill, a `crash` fault is never followed by a restart."""
        return [node for unit in self._units.values() if unit.fault.family in PERMANENT for node in unit.nodes]


def _only_final(calls: Calls) -> set[str]:
    """Return the operation types that are final requests but not probes. A shrunk test must keep their timeouts."""
    final = {request.f for request in calls.final} if isinstance(calls.final, tuple) else set()
    return final and final - {probe().f for probe in calls.probes}


def _not_checked(reason: str) -> Liveness:
    return Liveness(promised=False, met=False, sentence=reason)
