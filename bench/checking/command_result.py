"""Turns the runs of a command into its result. Series, searches, campaigns, `versions` and test suites all use it.

`decision.py` decides one run, and `reports/model/pass_rule.py` lists the inconclusive runs that a command may tolerate.
This module adds how many: up to half of the runs of a series, and a fifth of those of a campaign.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, Literal, NamedTuple

from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.pass_rule import Outcome, permits_pass

from ..exit_codes import INVALID, NOT_A_PASS, VALID, exit_code_for, worst

RUNS_PER_INCONCLUSIVE: Final = {"series": 2, "campaign": 5}
"""One in this many runs may be inconclusive."""

Command = Literal["series", "campaign", "test suite"]


class Runs(NamedTuple):
    """Runs with the same outcome.

    Attributes:
        number: How many runs of the plan had it. It is 0 for a rerun, which can fail a command, but not support a pass.
        test: Identifies their test. Each test has its own quota, so that other tests cannot hide it.
        name: The test's name in a message, if the command has several.
        is_known: Whether the user has accepted this outcome.
    """

    outcome: Outcome
    number: int = 1
    test: int = 0
    name: str = ""
    is_known: bool = False


class CommandResult(NamedTuple):
    """`reason` says why too little was tested to pass. It is "" if enough was, even if a run has failed."""

    exit_code: int
    reason: str = ""


def result_of(runs: Iterable[Runs], command: Command) -> CommandResult:
    """Return the result of a command that has made these runs."""
    runs = list(runs)
    if command == "test suite":  # It fails only if both a series and a campaign would.
        series = result_of(runs, "series")
        return series if series.exit_code == VALID else result_of(runs, "campaign")
    blocking = [each for each in runs if not (each.is_known or permits_pass(each.outcome, command))]
    reason = _exceeded_quota(runs, command)
    codes = [exit_code_for(each.outcome.grade) for each in blocking]
    return CommandResult(worst([*codes, NOT_A_PASS if reason else VALID]), reason)


def _exceeded_quota(runs: Sequence[Runs], command: Literal["series", "campaign"]) -> str:
    share = 1 / RUNS_PER_INCONCLUSIVE[command]
    totals: Counter[int] = Counter()
    inconclusive: Counter[int] = Counter()
    for each in runs:
        totals[each.test] += each.number
        if each.outcome.grade != "valid" and permits_pass(each.outcome) and not each.is_known:
            inconclusive[each.test] += each.number
    if not totals.total():
        return "nothing was tested"
    for test in +totals:
        own_runs = [each for each in runs if each.test == test and each.number]
        name = own_runs[0].name
        subject = pluralize(totals[test], "run") + (f" of {name}" if name else "")
        if not any(exit_code_for(each.outcome.grade) in (VALID, INVALID) for each in own_runs):
            return _without_verdict(own_runs, subject)
        allowed = max(1, share * totals[test])  # A small test may have one, if other tests make up for it.
        if inconclusive[test] > allowed:
            return f"too many runs are inconclusive ({inconclusive[test]:,} of {subject})"
    if inconclusive.total() > share * totals.total():
        return f"too many runs are inconclusive ({inconclusive.total():,} of {totals.total():,})"
    return ""


def _without_verdict(runs: Sequence[Runs], subject: str) -> str:
    if any("unclear-response" in each.outcome.doubts for each in runs):
        return f"no verdict in {subject}: some responses need a declaration"
    if any(each.outcome.unconfirmed_failure for each in runs):
        return f"no verdict in {subject}: a failure needs a declaration"
    return f"nothing was tested in {subject}"
