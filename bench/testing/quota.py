"""Decides whether the seeds of a test pass together, by the rules of a series or a campaign."""

from collections import defaultdict
from collections.abc import Sequence

import msgspec

from splitbrain.reports.model.pass_rule import PlainOutcome
from splitbrain.reports.model.run_counts import RunCounts

from ..checking.command_result import Runs, result_of
lazy from .seeds import SeedRun


def quota_failure(passed_count: int, runs: Sequence[SeedRun]) -> str:
    """Return the failure message of a test, or "" if it passes. `runs` are those that `verify` made for its seeds."""
    tested = defaultdict[str, RunCounts](RunCounts)
    for run in runs:
        tested[run.system] += msgspec.json.decode(run.counts, type=RunCounts)
    skipped = [run for run in runs if run.skip_reason]
    inconclusive = (Runs(PlainOutcome(each.grade, each.reason_code)) for each in skipped)
    result = result_of([Runs(PlainOutcome("valid"), passed_count), *inconclusive], tested)
    if not (runs and result.exit_code):
        return ""
    details = [caveat.text for counts in tested.values() for caveat in counts.missed if caveat.had_fair_chance]
    details += [run.skip_reason for run in skipped[-1:]]
    return "\n  ".join((f"this test is inconclusive: {result.reason or 'a seed had to be skipped'}", *details))
