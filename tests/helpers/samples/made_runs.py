"""Failed runs of real servers that are made by hand, with their traffic. Times are milliseconds."""

from typing import Any

from msgspec.structs import replace
from oracles.external_trace import mismatches

from splitbrain.bench.checking.runs.finished_run import FinishedRun, RunnerSummary
from splitbrain.bench.diagnosis.failed_run import FailedRun
from splitbrain.bench.runtimes.runtime import RuntimeLog, RuntimeRecord
from splitbrain.histories.event import Completion, Invocation, NemesisEvent
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect, Fault, Unit
from splitbrain.reports.events.rows import row_of
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.traffic.transfer import Transfer
from splitbrain.systems.stores.exchange import Exchange, Meaning

from .handmade import MS, invalid_verdict, record


def exchange(operation: int, server: str, meaning: Meaning) -> Exchange:
    return Exchange(operation=operation, kind="read", key="x", server=server, request="GET", text="", meaning=meaning)


class RunBuilder:
    def __init__(self, *servers: str) -> None:
        self.servers = ServerRecord(names=servers, asked={}, roles=(), logs=())
        self.events, self.transfers, self.calls, self.effects, self.units = [], [], [], [], []
        self.undelivered = []
        self.disconnects = []
        self.exchanges = []

    def send(self, src: str, dst: str, at: float, data: bytes, takes: float = 0.1, connection: int = 0) -> None:
        dialler = next((each.src for each in self.transfers if each.connection == connection), src)
        times = round(at * MS), round((at + takes) * MS)
        self.transfers.append(Transfer(connection, dialler, 1, src, dst, len(data), *times, takes > 5, data))

    def operation(
        self, client: str, server: str, f: str, value: Any, first: int, last: int, outcome: Any = "ok", key: str = "x"
    ) -> None:
        """The server answers one millisecond before the end."""
        number, given = len(self.servers.asked), None if f == "read" else value
        self.servers.asked[number] = server
        both = {"operation": number, "process": number}
        self.events.append(Invocation(**both, f=f, key=key, input=given, time=first * MS, node=client))
        self.events.append(Completion(**both, outcome=outcome, output=None if given else value, time=last * MS))
        self.send(client, server, first, f"{f} {given}".encode())
        self.send(server, client, last - 1, b"ok")

    def fault(self, family: Any, on: str, first: int, last: int, stall: int = 0, **more: Any):
        unit, targets = len(self.effects), tuple(name for name in self.servers.names if name in on)
        start = NemesisEvent(what="start", time=first * MS, unit=unit, fault=family, targets=targets, detail=on)
        self.events += [start, NemesisEvent(what="stop", time=last * MS, unit=unit, fault=family)]
        effect = Effect(unit=unit, family=family, started=first * MS, stopped=last * MS, targets=targets, count=1)
        self.effects.append(replace(effect, **{"detail": on, **more}))
        self.units.append(Unit(fault=Fault(unit=unit, family=family, at=first * MS, lasts=MS, delay=stall * MS)))

    def failed(
        self, *, minimal: bool = False, blamed: int = 0, repeats_walk: bool = False, **recorded: Any
    ) -> FailedRun:
        """All operations are the evidence of a stale read, unless `recorded` has another failure."""
        history = History.from_events(sorted(self.events, key=lambda each: each.time))
        verdicts = [] if recorded.keys() - {"place"} else [invalid_verdict(history, "stale read", range(len(history)))]
        made = record(**{"findings": (), "effects": tuple(self.effects), "ended_at": 10_000 * MS, **recorded})
        trace = RuntimeLog(
            transfers=sorted(self.transfers, key=lambda each: each.arrived),
            undelivered=self.undelivered,
            disconnects=self.disconnects,
            file_calls=self.calls,
        )
        runtime = RuntimeRecord(effects=made.effects, servers=self.servers, trace=trace)
        summary = RunnerSummary(
            len(history),
            None,
            made.ended_at,
            tuple(self.units),
            made.findings,
            made.liveness,
            repeats_walk=repeats_walk,
            exchanges=tuple(self.exchanges),
        )
        played = FinishedRun(history, summary, [each.fault for each in self.units], runtime)
        return FailedRun(finished=played, record=made, verdicts=verdicts, minimal=minimal, required_fault_count=blamed)

    def rows(self, *kinds: str, **options: Any) -> list[str]:
        """The rows of its key events of these kinds, or of all. Also sets `trace`, `story`, `excerpt` and `fields`."""
        failed = self.failed(**options)
        self.trace, self.story, self.excerpt = failed.build_trace()
        self.fields = dict(self.story.conclusions)
        assert not (wrong := mismatches(self.trace, failed.finished)), wrong
        return [row_of(event).text for event in self.trace.key_events if event.kind in kinds or not kinds]
