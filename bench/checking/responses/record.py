"""Adds the raw responses of a `store()`, and the description of an ambiguous one, to a run's record.

review.py finds the ambiguous response: for example, a `200 leadership lost` that shows a lost write only if it is taken
as an acknowledgement. An *exchange* is a request with its raw response.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.model.suspect_writes import missed_write

from ..finished_run import AmbiguousResponse, FinishedRun
from .ambiguities import describe_discarded_acknowledgement


def with_responses(record: RunRecord, run: FinishedRun, verdicts: Sequence[Verdict]) -> RunRecord:
    """Return the record with the relevant responses, and with the effect of an ambiguous response on its verdict."""
    ambiguity = run.ambiguous_response

    # 1. Withdraw a liveness failure if the store did respond, but the client could not interpret the responses.
    if _only_liveness_failed(record, verdicts) and (unclear := _ambiguity_in_recovery(run, record.liveness.since)):
        ambiguity = unclear
        warning = f"liveness was not confirmed: {record.liveness.sentence}"
        # Unmet liveness fails a run only if it is `promised`.
        liveness = replace(record.liveness, promised=False)
        record = replace(record, grade="unknown", liveness=liveness, warnings=(warning, *record.warnings))

    # 2. An ambiguous response makes the run inconclusive, unless it has failed or was interrupted.
    if ambiguity is not None and record.grade not in ("invalid", "crashed", "interrupted"):
        return replace(
            record,
            grade="unknown",
            sentence=ambiguity.sentence,
            objection=("unknown", ambiguity.sentence),
            reason_code=ambiguity.code,
            # A campaign tolerates a few inconclusive runs, but none with this doubt.
            doubts=(*record.doubts, "unclear-response"),
            responses=(ambiguity.exchange,),
        )

    # 3. Otherwise any ambiguity is only a warning. Keep the responses in each checker's first counterexample.
    operations = set[int]()
    counterexamples = [verdict.evidence[0] for verdict in verdicts if verdict.evidence]
    for counterexample in counterexamples:
        operations.update(op.index for op in counterexample.operations)
        if run.summary.exchanges and (expected := missed_write(counterexample, run.history.operations)):
            operations.add(expected.index)
    return replace(
        record,
        responses=tuple(exchange for exchange in run.summary.exchanges if exchange.operation in operations),
        warnings=record.warnings if ambiguity is None else (ambiguity.sentence, *record.warnings),
    )


def _only_liveness_failed(record: RunRecord, verdicts: Sequence[Verdict]) -> bool:
    # Findings are failures outside the history, such as broken invariants.
    has_other_failure = record.findings or any(verdict.validity is Validity.INVALID for verdict in verdicts)
    return record.grade == "invalid" and not has_other_failure


def _ambiguity_in_recovery(run: FinishedRun, since: int | None) -> AmbiguousResponse | None:
    """Find a response that may have been a result. `since` is the invocation time of the first unserved request."""
    if since is None:
        return None
    exchanges = run.summary.exchanges
    in_recovery = [exchange for exchange in exchanges if run.history.operations[exchange.operation].invoked >= since]
    known = run.ambiguous_response
    if known is not None and known.exchange.meaning == "unrecognized" and known.exchange in in_recovery:
        return known
    writes = [exchange for exchange in in_recovery if exchange.is_discarded_acknowledgement]
    return describe_discarded_acknowledgement(writes[-1], exchanges) if writes else None
