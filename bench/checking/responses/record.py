"""Adds the raw responses of a `store()`, and the description of an ambiguous one, to a run's record.

review.py finds the ambiguous response: for example, a `200 leadership lost` that shows a lost write only if it is taken
as an acknowledgement. An *exchange* is a request with its raw response.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.reports.model.record import RunRecord

from ..finished_run import FinishedRun


def with_responses(record: RunRecord, run: FinishedRun, verdicts: Sequence[Verdict]) -> RunRecord:
    """Return the record with the relevant responses, and with the effect of an ambiguous response on its verdict."""
    ambiguity = run.ambiguous_response

    # 1. Withdraw a liveness failure if the store did respond, but the client could not interpret the responses.
    if ambiguity is not None and _only_lacks_reads(record, run, verdicts):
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
    counterexamples = (verdict.evidence[0] for verdict in verdicts if verdict.evidence)
    operations = {op.index for counterexample in counterexamples for op in counterexample.operations}
    return replace(
        record,
        responses=tuple(exchange for exchange in run.summary.exchanges if exchange.operation in operations),
        warnings=record.warnings if ambiguity is None else (ambiguity.sentence, *record.warnings),
    )


def _only_lacks_reads(record: RunRecord, run: FinishedRun, verdicts: Sequence[Verdict]) -> bool:
    """Whether liveness alone failed, while the store was sending unrecognized responses that may have been results."""
    # Findings are failures outside the history, such as broken invariants.
    has_other_failure = record.findings or any(verdict.validity is Validity.INVALID for verdict in verdicts)
    if (
        record.grade != "invalid"
        or has_other_failure
        or run.ambiguous_response is None
        or record.liveness.since is None
    ):
        return False
    exchange = run.ambiguous_response.exchange
    # `liveness.since` is the invocation time of the first request that was not served during recovery.
    is_after_faults = run.history.operations[exchange.operation].invoked >= record.liveness.since
    return exchange.meaning == "unrecognized" and is_after_faults
