"""Adds the raw responses of a declared store, and the question about an unclear one, to a run's record."""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.reports.record import RunRecord

from ..played import Played


def with_responses(record: RunRecord, played: Played, verdicts: Sequence[Verdict]) -> RunRecord:
    """A question makes the run inconclusive. If the run failed or was interrupted, it becomes a warning."""
    question = played.question
    if question is not None and record.grade not in ("invalid", "crashed", "interrupted"):
        return replace(
            record,
            grade="unknown",
            sentence=question.sentence,
            objection=("unknown", question.sentence),
            reason_code=question.code,
            doubts=(*record.doubts, "unclear-response"),
            responses=(question.exchange,),
        )
    counterexamples = (verdict.evidence[0] for verdict in verdicts if verdict.evidence)
    operations = {each.index for counterexample in counterexamples for each in counterexample.operations}
    return replace(
        record,
        responses=tuple(each for each in played.summary.exchanges if each.operation in operations),
        warnings=record.warnings if question is None else (question.sentence, *record.warnings),
    )
