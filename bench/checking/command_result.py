"""Turns the runs of a command into its result. Series, searches, campaigns, `versions` and test suites all use it.

`decision.py` decides one run, and `reports/model/pass_rule.py` lists the inconclusive runs that a command may tolerate.
This module adds two rules: at most a fifth of the runs are inconclusive, and whatever is declared is reached.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.pass_rule import Outcome, permits_pass
from splitbrain.reports.model.run_counts import RunCounts

from ..exit_codes import INVALID, NOT_A_PASS, VALID, exit_code_for, worst

RUNS_PER_INCONCLUSIVE: Final = 5
"""One in this many runs may be inconclusive."""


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


def result_of(runs: Iterable[Runs], tested: Mapping[str, RunCounts] = frozendict()) -> CommandResult:
    """Return the result of a command that has made these runs. `tested` has their summed counts, by system name."""
    runs = list(runs)
    blocking = [each for each in runs if not (each.is_known or permits_pass(each.outcome))]
    reason = _exceeded_quota(runs) or _unreached(tested)
    codes = [exit_code_for(each.outcome.grade) for each in blocking]
    return CommandResult(worst([*codes, NOT_A_PASS if reason else VALID]), reason)


def _unreached(tested: Mapping[str, RunCounts]) -> str:
    """Name the declared things that no run has reached, although the runs had a fair chance."""
    for system, counts in sorted(tested.items()):
        if missed := [caveat for caveat in counts.missed if caveat.had_fair_chance]:
            more = f" (and {len(missed) - 1:,} more)" if missed[1:] else ""
            return f"no run of {system} reached {missed[0].subject}{more}"
    return ""


def _exceeded_quota(runs: Sequence[Runs]) -> str:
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
        if inconclusive[test] > _quota(totals[test]):
            return f"too many runs are inconclusive ({inconclusive[test]:,} of {subject})"
    if inconclusive.total() > _quota(totals.total()):
        return f"too many runs are inconclusive ({inconclusive.total():,} of {totals.total():,})"
    return ""


def _quota(run_count: int) -> int:
    """A short series may have one inconclusive run. Otherwise a correct system would need lucky seeds."""
    return max(1, run_count // RUNS_PER_INCONCLUSIVE)


def _without_verdict(runs: Sequence[Runs], subject: str) -> str:
    if any("unclear-response" in each.outcome.doubts for each in runs):
        return f"no verdict in {subject}: some responses need a declaration"
    if any(each.outcome.unconfirmed_failure for each in runs):
        return f"no verdict in {subject}: a failure needs a declaration"
    return f"nothing was tested in {subject}"
