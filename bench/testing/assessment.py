"""Decides whether a test has passed. `verify` and `replay` share this rule, so they agree about a fix.

A run's verdict is not enough for that. A shrunk test may have one request during a partition, which a correct system
must block: the run is inconclusive, but the test passes. And a valid run may only mean that the bug has moved, so a
regression test passes only if its variants do too.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Final, Literal

from splitbrain.checkers.models.values import on_key
from splitbrain.reports.model.failure import Failure, failure_of
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.reason_codes import PARTIAL_WORKLOAD

from ..checking.decision import Explanation, Observed, decide
from ..definition.test import Test
from ..investigation import Investigation
from ..run import RunResult, run
from ..runner.plan_kind import strategy_name
from ..search.strategies import STRATEGIES
from ..secondary_failures import may_lack_requests
from ..verdict_guard import VerdictGuard
from .unserved_requests import further_chances, unserved_requests
from .variants import lost_sites, retargeted_runs, variants

SEARCH_AGAIN: Final = "search again with --until-failure"


@dataclass(frozen=True)
class Assessment:
    """The result of a test.

    Attributes:
        result: The test's run, or the first variant that failed or was interrupted.
        reason: Why the test is inconclusive.
        variants: The variants that did not fail.
        lost_trigger: Names a targeted crash or suspension point that no longer exists, or is "".
    """

    status: Literal["passed", "failed", "inconclusive"]
    result: RunResult
    reason: str = ""
    variants: Sequence[RunResult] = ()
    lost_trigger: str = ""


def assess(result: RunResult, is_guarded: Callable[[Failure], bool] | None = None) -> Assessment:
    """Assess a test's run. For a regression test, `is_guarded` recognizes the failure that it guards against."""
    if not permits_pass(result.record):
        return Assessment("failed", result)

    lost = lost_sites(result)
    if not lost and is_guarded is None:
        return _by_verdict(result)

    passed: list[RunResult] = []
    for variant in _variant_runs(result, is_regression_test=is_guarded is not None):
        if not permits_pass(variant.record):
            return Assessment("failed", _with_doubt(variant, is_guarded), variants=passed)
        passed.append(variant)

    lost_trigger = f"no server reaches {lost[0]!r} anymore" if lost else ""
    if problem := _why_untested([result, *passed], lost_trigger):
        reason = f"this test no longer tests anything, because {problem}: {SEARCH_AGAIN}"
        return Assessment("inconclusive", result, reason, passed)
    if permits_pass(result.record, "series") and any(variant.grade == "valid" for variant in passed):
        return Assessment("passed", result, variants=passed, lost_trigger=lost_trigger)
    return replace(_by_verdict(result), variants=passed, lost_trigger=lost_trigger)


def run_with_controls(test: Test) -> RunResult:
    """Run a test. If its search strategy makes risky moves, let the strategy assess the result."""
    strategy = STRATEGIES[strategy_name(test.plan)]
    if not strategy.has_risky_moves:
        return run(test)
    results: list[RunResult] = []
    with VerdictGuard("its rerun", lambda: results and results[-1].found_by) as guard:
        strategy.search_run(run, Investigation(), results.append).execute(test)
    return replace(results[-1], interrupted=results[-1].interrupted or guard.interrupted)


def _variant_runs(result: RunResult, *, is_regression_test: bool) -> Iterator[RunResult]:
    retargeted = retargeted_runs(result, run_with_controls) if lost_sites(result) else ()
    varied = map(run_with_controls, variants(result.test)) if is_regression_test else ()
    results = [result]
    for variant in chain(retargeted, varied):
        results.append(variant)
        yield variant
    yield from further_chances(results, run_with_controls)


def _by_verdict(result: RunResult) -> Assessment:
    """Assess a complete run without a failure."""
    has_few_requests = bool(result.test.requests) and permits_pass(result.record, "shrunk test")
    is_left_to_variants = result.grade == "inert" and result.plan.stalls and lost_sites(result)
    if result.grade == "valid" or has_few_requests or is_left_to_variants:
        return Assessment("passed", result)
    if result.grade != "unknown" and _has_success(result):
        return Assessment("inconclusive", result, "; ".join((result.record.sentence, *result.record.ignored)))
    return Assessment("failed", result)


def _with_doubt(variant: RunResult, is_guarded: Callable[[Failure], bool] | None) -> RunResult:
    """Mark a new failure as unconfirmed if the requests that shrinking removed could explain it."""
    failure = failure_of(variant)
    if failure is None or (is_guarded and is_guarded(failure)) or not may_lack_requests(variant):
        return variant
    sentence = (
        f"a variant of this test failed: {variant.record.sentence}; if the requests that shrinking removed "
        "explain this, remove `kept_for` from its regression test to run no variants"
    )
    observed = Observed(variant.record.sentence, failure.name, explanations=(Explanation(PARTIAL_WORKLOAD, sentence),))
    return replace(variant, record=decide([observed]).applied_to(variant.record))


def _why_untested(results: Sequence[RunResult], lost_trigger: str) -> str:
    """Return why a test and its variants tested nothing, or ""."""
    if lost_trigger and not any(effect.place for result in results for effect in result.record.effects):
        return lost_trigger
    if not any(map(_has_success, results)):
        return "no request succeeds"
    if unserved := unserved_requests(results):
        request = results[0].test.requests[unserved[0]]
        return f"its {request.f}{on_key(request.key)} is never served, even after the faults"
    return ""


def _has_success(result: RunResult) -> bool:
    tested = result.record.tested
    return tested is not None and tested.succeeded > 0
