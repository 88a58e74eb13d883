"""Reduces a failing walk or quorum churn run to the few steps that its failure requires."""

from collections.abc import Callable, Iterator

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.plan import Plan

from ...definition.test import Test
from ...investigation import Investigation
from ...pipeline.run import RunResult
from ...shrinking.churn_passes import shorter_churn_tests


def localize_scenes(
    investigation: Investigation,
    on_result: Callable[[RunResult], None] = lambda _: None,
    shorter_tests: Callable[[RunResult], Iterator[Test]] = shorter_churn_tests,
) -> RunResult:
    """Return the shortest run with the same failure that the rerun budget can find.

    `on_result` is called with each improvement, so that an interrupt loses no progress.
    """
    tried: set[tuple[Plan | None, int]] = set()
    result, budget = investigation.subject, search_tuning.LOCALIZATION_SCENES
    while budget > 0:
        test = next(
            (candidate for candidate in shorter_tests(result) if (candidate.plan, candidate.seed) not in tried),
            None,
        )
        if test is None:
            break
        tried.add((test.plan, test.seed))
        rerun = investigation.rerun(test)
        # The budget is counted in steps. Starting the servers costs as much as a few steps.
        budget -= len(rerun.plan.walk or rerun.plan.steps) + search_tuning.SCENES_OF_START
        if investigation.is_reproduction(rerun):
            result = rerun
            on_result(result)
    return result
