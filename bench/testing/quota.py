"""Limits the seeds of a test that `verify` may skip as inconclusive, as a series or a campaign does."""

from collections.abc import Sequence

from splitbrain.reports.model.pass_rule import PlainOutcome

from ..checking.command_result import Runs, result_of
lazy from .seeds import SkippedRun


def quota_failure(passed_count: int, skipped: Sequence[SkippedRun]) -> str:
    """Return the failure message of a test with these seeds, or "" if it passes."""
    inconclusive = (Runs(PlainOutcome(each.grade, each.reason_code)) for each in skipped)
    result = result_of([Runs(PlainOutcome("valid"), passed_count), *inconclusive], "test suite")
    if not (skipped and result.exit_code):
        return ""
    if passed_count:
        share = f"{len(skipped)} of its {passed_count + len(skipped)} seeds"
    else:
        share = "the only seed that was tried" if len(skipped) == 1 else f"all {len(skipped)} seeds that were tried"
    example = next((each for each in skipped if each.is_unrecovered), skipped[-1])
    return f"this test is inconclusive: {share} had to be skipped\n  {example.message}"
