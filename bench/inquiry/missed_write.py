"""Finds the acknowledged write that a wrong answer has missed, and what each fault did to its value."""

from dataclasses import replace

from splitbrain.reports.faults import active
from splitbrain.reports.story.event_sentences import denied, written
from splitbrain.reports.story.fault_steps import BLOCKING, Hit
from splitbrain.reports.story.values import mentions
from splitbrain.reports.traffic.losses import losses_in_words
from splitbrain.reports.traffic.whereabouts import Whereabouts

from .failed_run import FailedRun


def missed_write(run: FailedRun) -> Whereabouts | None:
    """None if the failure is of another kind, or if the traffic does not show the acknowledgement."""
    violation, culprit, servers = run.judged.violation, run.judged.culprit, run.played.world.servers
    if violation is None or culprit is None or servers is None:
        return None
    write = next((each for each in run.history.operations if each.index == violation.contradicts), None)
    if write is None or write.outcome != "ok" or denied(write) or not write.precedes(culprit):
        return None
    server = servers.asked.get(write.index, "")
    acknowledged = run.contacts.answered_at(server, write)
    if acknowledged is None or written(write) is None or mentions(culprit.output, written(write)):
        return None
    way = run.follower.way(write, write.node or "")
    return Whereabouts(run.traffic, way, write, server, run.servers, acknowledged)


def faults_around(run: FailedRun, missed: Whereabouts | None) -> list[Hit]:
    """The faults of the run, with the losses that matter, and with a mark on those that held the missed value up."""
    links = {unit.fault.unit: unit.grudge for unit in run.played.summary.units if unit.fault.family in BLOCKING}
    holding = {
        fault
        for copy in (missed.copies if missed else ())
        for fault in active(run.faults, copy.sent, copy.sent)
        if copy.is_late and fault.unit is not None and (copy.src, copy.dst) in links.get(fault.unit, ())
    }
    return [replace(each, losses=_losses(run, each, missed), holds_value=each in holding) for each in run.faults]


def _losses(run: FailedRun, fault: Hit, missed: Whereabouts | None) -> str | None:
    losses = run.effects[fault.unit].losses if fault.unit in run.effects else ()
    if not losses:
        return None
    if run.is_application and missed is None:
        losses = tuple(each for each in losses if each.server not in run.databases)
    return losses_in_words(losses, fault.start, missed) if losses else "the database"
