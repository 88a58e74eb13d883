"""Finds the usual causes of an anomaly that a run contradicts."""

from collections.abc import Iterator

from splitbrain.nemesis.family import KILLS

from .faults import active, spans
from .judged_run import JudgedRun
from .story.roles import ROLE_LAG, terms


def false_premises(run: JudgedRun) -> Iterator[str]:
    """The things that the run did not have up to its wrong answer, in the words of `anomalies.py`."""
    servers, culprit, story = run.servers, run.culprit, run.record.story
    if servers is None or culprit is None:
        return
    time, faults = culprit.completed or culprit.invoked, spans(run.history.nemesis)
    if not any(each.family in KILLS for each in active(faults, 0, time)) and not run.record.crashes:
        yield from ("restart", "recovery")
    if len(servers.names) == 1:
        yield from ("replica", "leader")
    if story is not None and story.was_safe:
        yield "an answer before the change"
    leaders = terms(servers, faults)
    if len({each.server for each in leaders}) == 1:
        yield from ("old leader", "new leader", "two leaders")
    latest = max((each for each in leaders if each.start <= time + ROLE_LAG), key=lambda each: each.start, default=None)
    if latest is not None and latest.start <= time and latest.server == servers.asked.get(culprit.index):
        yield from ("old leader", "replica that lags")
