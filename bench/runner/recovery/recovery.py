"""The ending of every run. Once fault injection is over (the *heal*), the system must serve its clients again in time.

For example, a replicated register promises to recover within 10 s. `Recovery.phases` gives the runner these phases:

    probes    Each client retries each type of operation (a *probe*), and must succeed within 10 s.
    compare   The replicas must be equal, before a further fault can repair one.
    away      Some client must be served while servers are absent, and then all servers restart (closing_faults.py).
    final     The workload's final requests, such as a read of each key. A failed read must succeed within 10 s.
    writes    Each key that has not accepted a write since the last fault must accept one within 10 s.

Maelstrom's workloads send their probes last, because an update could repair what the final reads should find.

`Recovery.liveness` then gives the verdict. A client whose assigned server is gone is *stranded*, and need not succeed.
If external servers serve no client for a whole bound, the verdict is known, and the rest is skipped.

A test with fixed requests has only its own probes, which are those without a time.

The methods that yield phases are coroutines: read `yield from` as `await`.
"""

from collections.abc import Generator, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from statistics import median_low
from typing import Final, NamedTuple

from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value
from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.reports.model.record import Liveness
from splitbrain.support.lists import listed
from splitbrain.support.units import NEVER, SECOND
from splitbrain.systems.traits import (
    expects_patient_clients,
    has_verified_declaration,
    may_drop_requests,
    replaces_clients,
    servers_per_client,
)

from ...checking.runs.unread_keys import format_keys
from ...definition.catalogue import TESTS, is_users
from ...definition.generators import After, Each, Request
from ...definition.recorded_walk import is_reduced
from ...definition.workload import Calls
from ..patient_clients import ExtendedTimeouts
from ..phase import Phase, PhaseName
from ..prepared_run import PreparedRun
from ..requests.read_only import reads_of
from ..watch.progress_watch import ProgressWatch
from .closing_faults import ClosingFaults
from .final_reads import FinalReads
from .final_writes import FinalWrites
from .keyed_probes import KeyedProbes
from .liveness import AnyClientProbes, LastProbes, Probe, Probes
from .spare_key import compares_replicas, with_spare_key

PROGRAM_ATTEMPTS: Final = 3
"""A test program that hangs after the heal is stopped early enough to leave time for this many attempts."""
REPLACED_CLIENTS: Final = "unlike in the course, clerks that time out are replaced: check if a server waits for one"

type Phases = Iterator[Phase]
type FaultPhases = Generator[Phase, None, Unit]


class _Requirement(NamedTuple):
    """Probes that must not be missed, and the fault during or after which they run."""

    probes: Probes | AnyClientProbes
    fault: Unit | None = None


class Recovery:
    """Yields the phases after the heal, and decides whether the system served its clients in them.

    Args:
        units: The faults started so far. The runner keeps this up to date.
        extended_timeouts: Tracks the operations that were still open at the heal. The runner updates it too.
    """

    def __init__(
        self,
        prepared: PreparedRun,
        calls: Calls,
        watch: ProgressWatch,
        units: Mapping[int, Unit],
        extended_timeouts: ExtendedTimeouts,
    ) -> None:
        test, system = prepared.test, prepared.system
        self.bound = test.timeout if watch.bound is None else watch.bound
        """How long after the heal a client may have to wait (nanoseconds)."""
        self.violation: Liveness | None = None
        """The violation that `ProgressWatch` has found, which ends the run."""
        self.has_lost_servers = False
        self._prepared = prepared
        self._test = test
        self._watch = watch
        self._availability = watch.availability
        self._promises = watch.bound is not None
        self._units = units
        self._extended_timeouts = extended_timeouts
        self._threads = range(test.clients)
        self._closing_faults = ClosingFaults(prepared, watch, units)
        self._untimed = [request for request in test.requests if request.at is None]
        self._is_fixed = bool(self._untimed) or is_reduced(test)
        self._key_reads = () if self._is_fixed else reads_of(prepared.workload, calls)
        self._slow = _only_final(calls) if self._is_fixed else set()
        self.use(calls)
        # After outages, writes could hide a lost value that only the next failover shows.
        outline = prepared.plan.outline
        has_outages = outline.scenarios or any(fault.outage for fault in prepared.plan.faults)
        self._reads_first = bool(self._key_reads and outline.reads_first and has_outages)

        self._runs_programs = test.workload == TESTS  # Each operation runs one of an application's test programs.
        self._program_durations: dict[str, list[int]] = {}
        self._succeeded_functions: set[str] = set()
        self._used_keys: set[Value] = set()
        self._first_unfinished_at = NEVER
        # Clients of external programs (`foreign`) hold connections, so a new client may succeed where one hangs.
        has_sessions = system.processes is not None or system.fault_model.foreign
        self._drops_requests = may_drop_requests(system) and self._promises
        self._attempt_timeout = max(test.timeout, self.bound // 10)
        self._renews_sessions = has_sessions or self._drops_requests
        # `sockets` and `traced` mean simulated asyncio services and simulated external programs.
        self._backs_off = system.fault_model.sockets or system.fault_model.traced

        self._absences: dict[tuple[str, ...], None] = {}
        self._requirements: list[_Requirement] = []
        self._final_reads: FinalReads | None = None
        self._final_writes = FinalWrites(lambda key: self._keyed.write_to(key), test.keys)

    def use(self, calls: Calls) -> None:
        """Take the requests from these calls."""
        self._calls = calls
        self._keyed = KeyedProbes(self._prepared.workload, calls, self._test.keys)

    def completed(self, thread: int, op: Invocation, completion: Completion) -> None:
        self._final_writes.record(thread, op, completion)
        self._used_keys.add(op.key)
        if completion.outcome != "ok":
            self._first_unfinished_at = min(self._first_unfinished_at, completion.time)
            return
        self._succeeded_functions.add(op.f)
        if self._runs_programs:
            self._program_durations.setdefault(op.f, []).append(completion.time - op.time)

    def healed(self, now: int) -> None:
        self._final_writes.healed(now)

    def last_probes(self, outage: Unit | None) -> LastProbes | None:
        """Return the probes that decide on a suspicion of `ProgressWatch`, if the workload has any."""
        probes = self._probes_without(outage) if outage else self._calls.probes or self._calls._last_probes
        timeout = self._test.timeout if outage else self._attempt_timeout
        # If no request has ever succeeded, the timeout may be too short. The ending is more patient.
        return LastProbes(probes[0], timeout) if probes and self._succeeded_functions else None

    def phases(self, first_fault_id: int) -> Phases:
        """Yield each phase once the one before has ended."""
        if self._runs_programs and self.bound:
            # The next multiple of the bound: 3 attempts by 2 clients at 4 s each turn 10 s into 30 s.
            slowest = max(map(median_low, self._program_durations.values()), default=0)
            self.bound *= 1 + PROGRAM_ATTEMPTS * len(self._threads) * slowest // self.bound
            self._attempt_timeout = min(self._test.timeout, self.bound // PROGRAM_ATTEMPTS)
        if self._prepared.plan.outline.ends_with_checks:  # An application's checks follow the faults directly.
            self.use(Calls(self._calls.faults, probes=()))
        yield from (self._fixed_phases if self._is_fixed else self._usual_phases)(first_fault_id)

    @property
    def remaining_clients(self) -> tuple[int, ...]:
        """The threads that must be served, because their own server has not failed permanently."""
        return tuple(thread for thread in self._threads if not self._is_stranded(thread))

    def liveness(self, *, is_over: bool) -> Liveness:
        """The verdict so far. `is_over` says whether the run came to the end of all probes."""
        if self.has_lost_servers:
            return _not_checked("not checked: servers were lost")
        if not self._promises:
            return _not_checked("not checked: the system declares no `liveness` bound")
        if (unserved := self.first_failure()) is not None:
            return unserved
        has_probes = self._untimed if self._is_fixed else self._calls.probes or self._calls._last_probes
        if not has_probes and self._runs_programs:
            return _not_checked("in this run, only the checks test the recovery")
        if not has_probes:
            return _not_checked("the workload has no requests that test the recovery")
        if not is_over:
            return _not_checked("the run ended before liveness was checked")
        if gone := next((away for away in self._absences if away and self._strands_all(away)), None):
            reason = f"all clients depend on {listed(gone)}, which was unavailable; use more --clients"
            return _not_checked(f"not checked: {reason}")
        names = [" ".join(away) for away in self._absences if away]
        also = f"; the system also stayed available without {', then without '.join(names)}" if names else ""
        has_stranded = any(isinstance(probes, Probes) and probes.stranded for probes, _ in self._requirements)
        who = "every client of a remaining server" if has_stranded else "every client"
        sentence = f"{who} was served within {self.bound / SECOND:g} s after the faults ended{also}"
        return Liveness(promised=True, met=True, sentence=sentence)

    def first_failure(self) -> Liveness | None:
        """The first failure to serve clients, if there was one."""
        if self.violation is not None:
            return self.violation
        since: int | None
        notes: list[str] = []
        if pending := self._extended_timeouts.first_timed_out:
            sentence = self._extended_timeouts.describe_failure(self.bound)
            since, reason = pending.time, f"pending {pending.f}"
        elif missed := next((each for each in self._requirements if each.probes.missed), None):
            sentence, *notes = self._describe(missed)
            since = missed.probes.since
            reason = missed.probes.reason + (f" after {missed.fault.fault.family}" if missed.fault else "")
        elif read := self._final_reads and self._final_reads.missed:
            sentence, since, reason = read.describe(self.bound), read.since, read.reason
        else:
            return None
        system = self._prepared.system
        has_replaced_clients = replaces_clients(system) and since is not None and self._first_unfinished_at <= since
        if has_replaced_clients and expects_patient_clients(system):
            notes.append(REPLACED_CLIENTS)
        return Liveness.violated(sentence, notes, since=since, reason=reason)

    # The phases

    def _usual_phases(self, first_fault_id: int) -> Phases:
        if self._reads_first:  # One client shows that writes work, and leaves most values as they are.
            yield self._each_client(self._round_robin(self._key_reads))
        yield from self._serve(self.remaining_clients[:1] if self._reads_first else self._threads)

        # A read is enough to wait for restarted servers, and hides nothing.
        reconnect = _repeated(self._key_reads[:1]) or self._calls.probes[:1]
        last_fault = None
        # Final reads that need time to `settle` compare the replicas, which a restart could bring up to date.
        faults = self._closing_faults.faults(first_fault_id, may_restart=not self._calls.settle)
        checkable_faults = faults if self._calls.probes else ()
        for fault in checkable_faults:
            if last_fault is None and self._goes_on:
                yield Phase(PhaseName.COMPARE, Each(()), self._deadline)
                yield from self._write_keys(self._final_writes.of_failed_keys(), PhaseName.PROBES)
            if not self._goes_on:
                break
            last_fault = yield from self._closing_fault(fault, () if fault.until_served else reconnect)
        if self._goes_on and (last_fault or self._reads_first):
            # The final requests have few tries, so each client first finds the servers that have come back.
            probes = self._calls.probes if self._reads_first else reconnect
            yield self._each_client(dict.fromkeys(self._threads, probes), last_fault)
        if not self._is_stuck:
            yield from self._final_phases()

    def _fixed_phases(self, first_fault_id: int) -> Phases:
        """Use each request once. With a, b, c, d and two scheduled faults, a and b come first, and each fault gets one.

        At least one request comes first, and a fault that gets none is dropped.
        """
        first_count = max(1, len(self._untimed) - self._closing_faults.scheduled_count)
        first = self._each_client(self._round_robin(self._untimed[:first_count]))
        yield Phase(first.name, After(self._calls.settle, first.generator), first.deadline)
        faults = self._closing_faults.faults(first_fault_id)
        for request, fault in zip(self._untimed[first_count:], faults, strict=False):
            if self._goes_on:
                yield from self._closing_fault(fault, _repeated([request]))

    def _serve(self, threads: Sequence[int]) -> Phases:
        """Each of these clients passes the workload's probes, at each of its servers."""
        test, system, calls = self._test, self._prepared.system, self._calls
        if compares_replicas(system):
            used_keys = self._used_keys.union(read.key for read in self._key_reads)
            self.use(with_spare_key(calls, used_keys, self._keyed.replaces_value))
        yield self._each_client(self._at_each_server(self._calls.probes, threads))
        if self._calls is not calls and is_users(test.workload) and self._requirements[-1].probes.missed:
            self._requirements.pop()  # The system may accept only the workload's own keys.
            self.use(calls)
            yield self._each_client(self._at_each_server(calls.probes, threads))

    def _closing_fault(self, fault: Fault, probes: Sequence[Probe], *, is_repeated: bool = False) -> FaultPhases:
        """Run the fault and its probes. Without `probes`, the servers that it takes away decide on them."""
        assert isinstance(fault.at, Trigger)
        yield self._away(After(fault.at.wait, Each(())))  # `Each(())` has no requests, so this only waits.
        roles = self._watch.status().roles()
        yield Phase(PhaseName.AWAY, Each(()), self._deadline, begins=fault)
        unit, availability = self._units[fault.unit], self._availability
        if not fault.until_served:
            yield self._away(After(fault.lasts, Each(())), ends=fault)
            yield self._any_client(probes, self.bound, required_by=unit)
            return unit

        # A replica may still be catching up, unless the `Tolerance` rules that out. So if the first try is slow, the
        # absence is repeated in a healthy cluster. It is then an outage, which `ProgressWatch` limits.
        away = availability.taken_by(unit)
        probes = probes or self._probes_without(unit)
        if not probes:  # Nothing is promised yet. A write that succeeds now must also succeed after the restart.
            yield self._any_client(self._calls.probes, self._test.timeout, away)
            yield self._away(Each(()), ends=fault)
            return unit
        is_final = is_repeated or self._watch.outage is not None
        if is_final:
            attempt = self._any_client(probes, self.bound + 2 * availability.limit, away, required_by=unit)
        elif availability.is_in_tolerance(away):
            attempt = self._any_client(probes, self.bound, away, required_by=unit)
        else:
            attempt = self._any_client(probes, availability.limit, away)
        yield attempt
        yield self._away(Each(()), ends=fault)
        self._absences[away] = None
        assert isinstance(attempt.generator, AnyClientProbes)
        if away and not is_final and attempt.generator.longest_wait >= availability.limit and self._goes_on:
            yield self._each_client(dict.fromkeys(self._threads, probes[:1]), unit)
            if self._goes_on:
                yield from self._closing_fault(self._closing_faults.repeated(unit, roles), probes, is_repeated=True)
        return unit

    def _final_phases(self) -> Phases:
        """Failed final reads are retried: for the bound if the system promises to recover, and otherwise briefly."""
        calls, is_read = self._calls, self._prepared.workload.changes_nothing
        final = Each(calls.final) if isinstance(calls.final, tuple) else calls.final
        timeout = max(self._test.timeout, self.bound)
        final = self._final_reads = FinalReads(
            final, is_read, timeout, lambda: self._promises and self.first_failure() is not None, self._must_succeed
        )
        if self._drops_requests:
            timeout = self._test.timeout  # A longer wait would only delay the retry.
        yield Phase(PhaseName.FINAL, After(calls.settle, final), lambda thread, now: now + timeout)

        if not (self._promises and self._goes_on):
            return
        writes = self._final_writes.of_failed_keys() | self._final_writes.of_untried_keys()
        yield from self._write_keys(writes, PhaseName.WRITES)
        if calls._last_probes and self._goes_on:
            yield self._each_client(self._at_each_server(calls._last_probes, self._threads), name=PhaseName.LAST_PROBES)

    def _write_keys(self, writes: Mapping[Value, Probe], name: PhaseName) -> Phases:
        """Each key must accept its write from any client."""
        if not (writes and self.remaining_clients):
            return
        probes = AnyClientProbes(
            [*writes.values()],
            self._final_writes.last_served_thread,
            self.bound,
            self._attempt_timeout if self._renews_sessions else self.bound,
            keys=[*writes],
            backs_off=self._backs_off,
            key_reads=() if name == PhaseName.WRITES else self._key_reads,
        )
        self._requirements.append(_Requirement(probes))
        yield Phase(name, probes, probes.deadline, renews_sessions=lambda: probes.uses_all_clients)

    # Their parts

    def _each_client(
        self, by_thread: Mapping[int, Sequence[Probe]], after: Unit | None = None, name: PhaseName = PhaseName.PROBES
    ) -> Phase:
        """Return probes that must succeed for each client, unless its own server has failed permanently."""
        has_timeout = self._renews_sessions or self._runs_programs
        probes = Probes(
            by_thread,
            self.bound,
            self._attempt_timeout if has_timeout else None,
            self._is_stranded,
            backs_off=self._backs_off,
            slow=self._slow,
            key_reads=self._key_reads,
            keyed=self._keyed if self._promises and not self._is_fixed else None,
            stops_when_stuck=self._prepared.fault_model.foreign and self._promises,
        )
        self._requirements.append(_Requirement(probes, after))
        return Phase(name, probes, probes.deadline)

    def _any_client(
        self, probes: Sequence[Probe], bound: int, away: Sequence[str] = (), required_by: Unit | None = None
    ) -> Phase:
        """Return probes that must succeed for one client. The clients of the present servers take turns to begin."""
        threads = [each for each in self.remaining_clients if not self._availability.is_stranded(each, away)]
        generator = AnyClientProbes(
            probes if threads else (),
            threads[len(self._units) % len(threads)] if threads else 0,
            bound,
            self._attempt_timeout,
            alone_for=min(self._test.timeout, self._availability.limit // 3),
            backs_off=self._backs_off,
            key_reads=self._key_reads,
            keyed=None if self._is_fixed else self._keyed,
        )
        if required_by is not None:
            self._requirements.append(_Requirement(generator, required_by))
        return Phase(
            PhaseName.AWAY,
            generator,
            generator.deadline,
            renews_sessions=lambda: generator.uses_all_clients,
            awaits_responses=False,
        )

    def _away(self, generator: After | Each, ends: Fault | None = None) -> Phase:
        """An absent server responds only once it is back, so a fault ends without waiting for that."""
        return Phase(PhaseName.AWAY, generator, self._deadline, ends=ends, awaits_responses=ends is None)

    def _probes_without(self, absence: Unit) -> Sequence[Probe]:
        away = self._availability.taken_by(absence)
        if self._availability.is_declared(away):
            return _repeated(self._key_reads) if self._reads_first else self._calls.probes
        writes = map(self._final_writes.write_factory, self._availability.keys_written_without(away))
        return [*filter(None, writes)][: self._test.keys]

    def _at_each_server(self, probes: Sequence[Probe], threads: Sequence[int]) -> Mapping[int, Sequence[Probe]]:
        test = self._test
        rounds = servers_per_client(self._prepared.system, test.servers, test.clients) if self._promises else 1
        return {thread: [*probes] * rounds if thread in threads else [] for thread in self._threads}

    def _round_robin(self, requests: Sequence[Request]) -> Mapping[int, Sequence[Probe]]:
        """Group requests by thread, assigning them in turn if they name none."""
        by_thread: dict[int, list[Probe]] = {thread: [] for thread in self._threads}
        for number, request in enumerate(requests):
            thread = number % len(self._threads) if request.thread is None else request.thread
            by_thread[thread].append(partial(replace, request, thread=thread))
        return by_thread

    def _deadline(self, thread: int, now: int) -> int:
        return now + self._test.timeout

    # The verdict

    @property
    def _goes_on(self) -> bool:
        """Liveness is tested no further once it has failed, or cannot be checked."""
        return not self.has_lost_servers and self.first_failure() is None

    @property
    def _is_stuck(self) -> bool:
        """Whether liveness has failed, and no client was served for a whole bound."""
        is_stuck = any(isinstance(probes, Probes) and probes.is_stuck for probes, _ in self._requirements)
        return is_stuck and not self.has_lost_servers

    def _describe(self, missed: _Requirement) -> Sequence[str]:
        """Return the sentence for the first missed probe, followed by notes."""
        probes, fault = missed
        away = self._availability.taken_by(fault) or fault.nodes if fault else ()
        if fault is None or not away:
            return (*probes.missed, *(self._hints(probes) if isinstance(probes, Probes) else ()))
        if fault.fault.until_served and isinstance(probes, AnyClientProbes):
            context = f"while {listed(away)} {'was' if len(away) == 1 else 'were'} unavailable"
        else:
            context = f"after a further {fault.fault.family} of {listed(away)}"
        return (f"{probes.missed[0]}, {context}", *self._availability.suspects(away))

    def _hints(self, probes: Probes) -> Iterator[str]:
        """Yield facts that help to explain the missed probes."""
        # A shrunk run has too few operations to show that any kind never works.
        is_shrunk = is_reduced(self._test)
        unserved = [] if is_shrunk else sorted(probes.kinds - self._succeeded_functions)
        if not self._succeeded_functions and not is_shrunk:
            yield "no operation ever succeeded"
        elif unserved:
            may_choose = not has_verified_declaration(self._prepared.system)
            advice = " (if that is unsupported, choose another --workload)" if may_choose else ""
            yield f"no {' or '.join(unserved)} ever succeeded{advice}"
        elif not self._is_fixed and probes.has_passed_any and None not in probes.missed_keys:
            yield f"affected {format_keys(list(probes.missed_keys))}"
        if error := probes.most_common_error:
            yield f"most common client error: {error}"

    def _must_succeed(self, request: Request, thread: int) -> bool:
        """Whether a final read does not depend on a server that has failed permanently. Its input may name one."""
        return self._promises and request.input not in [*self._watch.crashed] and not self._is_stranded(thread)

    def _is_stranded(self, thread: int) -> bool:
        return self._availability.is_stranded(thread, self._watch.crashed)

    def _strands_all(self, away: Sequence[str]) -> bool:
        return self._availability.strands_all((*away, *self._watch.crashed))


def _repeated(requests: Sequence[Request]) -> list[Probe]:
    return [partial(replace, request) for request in requests]


def _only_final(calls: Calls) -> set[str]:
    """Return the operation types that are final requests but not probes. A shrunk test must keep their timeouts."""
    final = {request.f for request in calls.final} if isinstance(calls.final, tuple) else set()
    return final and final - {probe().f for probe in calls.probes}


def _not_checked(reason: str) -> Liveness:
    return Liveness(promised=False, met=False, sentence=reason)
