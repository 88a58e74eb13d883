"""Records the events of a run other than operations: faults, crashes, lost hosts and broken invariants.

`encodable` escapes text that is not valid UTF-8.
"""

from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.journal import Journal
from splitbrain.nemesis.effects import new_effect
from splitbrain.nemesis.fault import Unit
from splitbrain.reports.formatting.crash_text import with_fatal_line
from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.model.record import Crash, Finding

from ..runtimes.actions import (
    Crashed,
)
from ..runtimes.crashes.crash import with_time


class IncidentLog:
    """Writes nemesis events to the journal, and collects the failures for the run's summary."""

    def __init__(self, journal: Journal) -> None:
        self.crashes: list[Crash] = []
        self.findings: list[Finding] = []
        self.lost_hosts: list[str] = []
        """A message for each lost server."""
        self._journal = journal

    @property
    def has_outage(self) -> bool:
        """Whether a node has crashed or a host was lost. A logged report leaves its server running."""
        return bool(self.lost_hosts) or any(crash.is_exit for crash in self.crashes)

    def fault_started(self, unit: Unit, since: int | None, now: int) -> None:
        """`since` is the start time, if the runtime reported one."""
        effect = new_effect(unit, now)
        self._journal.write(
            NemesisEvent(
                what="start",
                time=since or now,
                unit=effect.unit,
                fault=effect.family,
                targets=effect.targets,
                detail="; ".join(filter(None, (effect.detail, effect.downgraded))),
            )
        )

    def fault_stopped(self, unit_id: int, family: str, time: int) -> None:
        self._journal.write(NemesisEvent(what="stop", time=time, unit=unit_id, fault=family))

    def healed(self, now: int) -> None:
        self._journal.write(NemesisEvent(what="heal", time=now))

    def host_lost(self, server: str, reason: str, now: int) -> None:
        reason = encodable(reason)
        self.lost_hosts.append(f"{server} was lost: {reason}")
        self._journal.write(NemesisEvent(what="lost", time=now, targets=(server,), detail=reason))

    def crashed(self, event: Crashed, now: int, run_started_at: int) -> None:
        time = min(now, max(now - event.age, run_started_at))  # A report from the startup gets the time 0.
        message = event.sentence
        if event.details:
            message = with_time(message, time - run_started_at, event.details)
        crash = Crash(
            node=event.node,
            sentence=encodable(message),
            time=time,
            excuse=event.ignore_reason,
            traceback=event.traceback,
            origin=event.origin,
            server=event.server,
            summary=encodable(with_fatal_line(event.sentence + event.details, event.log)),
            log=tuple(map(encodable, event.log)),
        )
        self.crashes.append(crash)
        targets = (event.node,) if event.node else ()
        self._journal.write(NemesisEvent(what="crash", time=time, targets=targets, detail=crash.sentence))
