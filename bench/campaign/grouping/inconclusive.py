"""Decides whether a campaign has too many inconclusive runs to pass."""

from collections import Counter
from typing import Final

from splitbrain.reports.formatting.text import pluralize, sanitize_text

from .tally import ConfigurationKey, Tally

RUNS_PER_INCONCLUSIVE: Final = 5
"""One in this many runs may be inconclusive."""


def inconclusive_reason_of(tally: Tally, *, has_reruns: bool = False) -> str:
    """The reason why the campaign has tested too little to pass; "" if there is none.

    Each configuration is also checked alone, so that the others cannot hide it. It includes all workloads that its
    search chose. Runs that are listed as known do not count, but each configuration needs a run with a verdict.
    """
    if not tally.count:
        return "no new test was run" if has_reruns else "nothing was tested"
    buckets = (bucket for bucket in tally.buckets.values() if bucket.is_inconclusive and not bucket.known)
    inconclusive = sum((bucket.tests for bucket in buckets), Counter[int]())  # run counts, by test index
    for index, configuration in sorted(tally.runs.items(), key=lambda item: item[1].configuration):
        kind = configuration.configuration
        grades = configuration.grades
        runs = f"{pluralize(grades.total(), 'run')} of {_name(tally, kind)}"
        if not any(grades[grade] for grade in ("valid", "invalid", "crashed")):
            if _has_unclear_responses(tally, index):
                return f"no verdict in {runs}: some responses need a declaration"
            if any(bucket.tests[index] and bucket.examples[0].unconfirmed_failure for bucket in tally.buckets.values()):
                return f"no verdict in {runs}: a failure needs a declaration"
            return f"nothing was tested in {runs}"
        if inconclusive[index] > max(1, grades.total() / RUNS_PER_INCONCLUSIVE):  # One is allowed even among few runs.
            return f"too many runs are inconclusive ({inconclusive[index]:,} of {runs})"
    if inconclusive.total() > tally.count / RUNS_PER_INCONCLUSIVE:
        return f"too many runs are inconclusive ({inconclusive.total():,} of {tally.count:,})"
    return ""


def _has_unclear_responses(tally: Tally, test_index: int) -> bool:
    """Return whether a run's verdict depended on a response whose meaning the user has not declared."""
    buckets = (bucket for bucket in tally.buckets.values() if bucket.tests[test_index])
    return any("unclear-response" in bucket.examples[0].doubts for bucket in buckets)


def _name(tally: Tally, kind: ConfigurationKey) -> str:
    """Return the system's name, followed by the configuration if the system has several."""
    has_others = sum(each.configuration.system == kind.system for each in tally.runs.values()) > 1
    return sanitize_text(", ".join(filter(None, (tally.name_of(kind.system), *(kind[1:] if has_others else ())))))
