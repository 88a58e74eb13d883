"""Merges all external observations of a run into one timeline.

Its entries are `Ref(time, stage, subject)`. The stage, such as `deliver` or `fault end`, also orders simultaneous
events, with `other` last. The selection rules and the trace builder share the indexes that are cached here.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import on_key, with_indexes
from splitbrain.systems.stores.exchange import Exchange

from ...formatting.operation_values import mentions, written
from ...model.checked_run import CheckedRun
from ...model.failure import Failure, failure_of
from ...model.record import Crash, Finding
from ...model.server_record import LogLine, RoleSpan, ServerRecord
from ...model.suspect_writes import duplicated_write, is_acknowledged_write, missed_write
from ...traffic.contacts import Contacts
from ...traffic.execution import Execution
from ...traffic.observations import Traffic
from ...traffic.reassembly import Messages
from ...traffic.transfer import Disconnect
from . import refs
from .code.attribution import Attribution
from .event_order import EventOrder
from .faults import InjectedFault, fault_ends
from .network import Network
from .refs import Ref

_NO_TRAFFIC: Final = Traffic(())


@dataclass(frozen=True)
class ExternalTimeline:
    """Only simulated programs have `traffic`.

    A run `is_minimal` if shrinking could remove none of its faults. In a run that `is_scripted`, each fault prepared
    the next one.

    `messages` may be passed to avoid decoding the traffic again. `execution` has the source lines from a replay.
    `exchanges` are the requests of a declared store's clients.
    """

    run: CheckedRun
    faults: Sequence[InjectedFault]
    traffic: Traffic = _NO_TRAFFIC
    is_minimal: bool = False
    is_scripted: bool = False
    messages: Messages | None = None
    execution: Execution = field(default_factory=Execution)
    exchanges: Sequence[Exchange] = ()

    @cached_property
    def servers(self) -> ServerRecord:
        return self.run.servers or ServerRecord(names=(), asked={}, roles=(), logs=())

    @property
    def groups(self) -> Mapping[str, str]:
        return self.servers.groups

    @cached_property
    def operations(self) -> dict[int, Operation]:
        return {operation.index: operation for operation in self.run.history.operations}

    def operation(self, index: int) -> Operation:
        """Look up one operation, without creating all `operations` of a long history file."""
        history = self.run.history
        return history.at([index])[0] if history.is_whole else self.operations[index]

    @cached_property
    def logs(self) -> list[LogLine]:
        """The servers' log lines, except for those without a word or number, such as separators."""
        return [line for line in self.servers.logs if any(map(str.isalnum, line.text))]

    def server_of(self, operation: Operation) -> str:
        return self.servers.asked.get(operation.index, "")

    @cached_property
    def exchanges_by_operation(self) -> defaultdict[int, list[Exchange]]:
        by_operation = defaultdict(list)
        for exchange in self.exchanges:
            by_operation[exchange.operation].append(exchange)
        return by_operation

    @cached_property
    def network(self) -> Network:
        return Network(self.traffic, self.messages or Messages(self.traffic), self.faults)

    @cached_property
    def attribution(self) -> Attribution | None:
        """Finds the source lines that each event executed. None if no lines were recorded."""
        return Attribution(self) if self.execution.steps else None

    @cached_property
    def contacts(self) -> Contacts:
        """Finds the nodes that communicated during an operation."""
        return Contacts(self.servers.names, self.traffic.transfers)

    @cached_property
    def disconnects(self) -> list[Disconnect]:
        """The interrupted connections of clients, and those of servers during a missed or duplicated write."""
        servers = self.servers.names
        write = self.duplicated_write or self.missed_write
        during_write = range(write.invoked, refs.outcome(write).time) if write else ()
        ends = (end for end in self.network.interruptions() if end.time >= 0 and end.listener in servers)
        return [end for end in ends if end.dialler not in servers or end.time in during_write]

    @cached_property
    def databases(self) -> set[str]:
        """The servers that receive SQL statements or Redis commands."""
        return {exchange.server for exchange in self.network.exchanges if not exchange.is_http}

    @cached_property
    def fault_ends(self) -> dict[InjectedFault, list[Ref]]:
        return fault_ends(self.faults)

    def effective_faults(self, until: int) -> list[InjectedFault]:
        """Return the faults up to a time that had an effect or are required."""
        idle = {effect.unit for effect in self.run.record.effects if not (effect.count or self.is_minimal)}
        return [fault for fault in self.faults if fault.unit not in idle and fault.start <= until]

    @cached_property
    def previous_roles(self) -> dict[RoleSpan, str]:
        """All reported roles in order, each with the role that its server reported before."""
        latest: dict[str, str] = {}
        previous = {}
        for span in sorted(self.servers.roles, key=lambda span: span.start):
            previous[span] = latest.get(span.server, "")
            latest[span.server] = span.role
        return previous

    @cached_property
    def failure(self) -> Failure | None:
        return failure_of(self.run)

    @cached_property
    def contradicted(self) -> Operation | None:
        """The operation of the counterexample that the invalid result contradicts."""
        index = self.run.violation.contradicts if self.run.violation else None
        return next(iter(with_indexes(self.run.history, [index])), None)

    @cached_property
    def duplicated_write(self) -> Operation | None:
        culprit = self.run.culprit
        return None if culprit is None else duplicated_write(culprit, on_key(self.run.history, culprit.key))

    @cached_property
    def missed_write(self) -> Operation | None:
        """The acknowledged write that the invalid result lacks: that of the expected value, or the contradicted one."""
        culprit, evidence = self.run.culprit, self.failure.evidence if self.failure else None
        if culprit is None or evidence is None or self.duplicated_write:
            return None
        write = missed_write(evidence, on_key(self.run.history, evidence.key)) or self.contradicted
        if write is None or not is_acknowledged_write(write) or not write.precedes(culprit):
            return None
        return None if mentions(culprit.output, written(write)) else write

    @cached_property
    def failure_ref(self) -> Ref | None:
        """The event that shows the failure. A verdict on the whole history is placed at the end of the run."""
        if self.failure is None:
            return None
        if isinstance(self.failure.source, Crash | Finding):
            return Ref(self.failure.time, "other", self.failure.source)
        if self.run.culprit is not None:
            return refs.outcome(self.run.culprit)
        record = self.run.record
        until = record.liveness.until if self.failure.kind == "liveness" else None
        return Ref(until or record.ended_at, "other", self.run.violation)

    @cached_property
    def failed_at(self) -> int:
        """The time of the failure. A liveness failure starts with the first request that was not served."""
        time = self.run.violated_at
        return self.run.record.ended_at if time is None else time

    @cached_property
    def timeline(self) -> EventOrder:
        return EventOrder(self.run.history, self._other_events())

    def _other_events(self) -> Iterator[Ref]:
        history, record = self.run.history, self.run.record
        # `heal` ends all faults, and `lost` records a lost machine.
        yield from (Ref(event.time, "fault end", event) for event in history.nemesis if event.what in ("heal", "lost"))
        yield from (Ref(fault.injected, "disk stall", fault) for fault in self.faults if fault.disk_stall)
        yield from (fault.ref for fault in self.faults)
        yield from dict.fromkeys(end for ends in self.fault_ends.values() for end in ends)
        yield from self.attribution.wake_ups() if self.attribution else ()
        yield from map(refs.role, self.servers.roles)
        yield from map(refs.log, self.logs)
        yield from map(refs.report, self.servers.events)
        yield from (ref for ref in self.network.refs() if ref.time >= 0)
        yield from map(refs.disconnect, self.disconnects)
        # Only for a run that was stored without a trace.
        yield from (Ref(entry.time, "file", entry) for entry in self.servers.excerpt)
        yield from (Ref(finding.time, "other", finding) for finding in record.findings)
        yield from (Ref(crash.time, "other", crash) for crash in record.crashes)
        # Any other failure is an operation, a finding or a crash, which has an event already.
        if self.failure_ref and self.failure_ref.subject is self.run.violation:
            yield self.failure_ref
