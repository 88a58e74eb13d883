"""Selects the raw responses of a `store()` that a run's record keeps.

review.py finds the ambiguous response: for example, a `200 leadership lost` that shows a lost write only if it is taken
as an acknowledgement. An *exchange* is a request with its raw response.
"""

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.reports.model.suspect_writes import missed_write
from splitbrain.systems.stores.exchange import Exchange
lazy from splitbrain.reports.counterexample.explain import explanations

from ..finished_run import AmbiguousResponse, FinishedRun
from .ambiguities import describe_open_outcome


def responses_in_counterexamples(run: FinishedRun, verdicts: Sequence[Verdict]) -> tuple[Exchange, ...]:
    """Return the responses of the operations that each checker's first counterexample lists or blames."""
    operations = set[int]()
    for verdict in (verdict for verdict in verdicts if verdict.evidence and run.summary.exchanges):
        counterexample = verdict.evidence[0]
        (explanation,) = explanations(replace(verdict, evidence=(counterexample,)), run.history)
        operations.update(row.index for row in explanation.rows)
        if expected := missed_write(counterexample, run.history.operations):
            operations.add(expected.index)
    return tuple(exchange for exchange in run.summary.exchanges if exchange.operation in operations)


def ambiguity_in_recovery(run: FinishedRun) -> AmbiguousResponse | None:
    """Find a response that may have been a result, from the first unserved request on."""
    since = run.summary.liveness.since
    if since is None:
        return None
    exchanges = run.summary.exchanges
    in_recovery = [exchange for exchange in exchanges if run.history.operations[exchange.operation].invoked >= since]
    known = run.ambiguous_response
    if known is not None and known.exchange.meaning == "unrecognized" and known.exchange in in_recovery:
        return known
    writes = [exchange for exchange in in_recovery if exchange.ambiguity == "error-word"]
    return describe_open_outcome(writes[-1], exchanges) if writes else None
