"""Finds the few scenes that the failure of a walk needs."""

from collections.abc import Callable

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.plan import Plan

from ...investigation import Investigation
from ...run import RunResult
from ...shrinking.churn_passes import shorter_walks


def blame_scenes(investigation: Investigation, tell: Callable[[RunResult], None] = lambda _: None) -> RunResult:
    """The shortest walk that fails as the subject did, as far as a limited number of repeats finds it.

    `tell` gets each shorter walk, so that an interrupt loses none.
    """
    tried: set[tuple[Plan | None, int]] = set()
    result, budget = investigation.subject, search_tuning.BLAMED_SCENES
    while budget > 0:
        test = next((each for each in shorter_walks(result) if (each.plan, each.seed) not in tried), None)
        if test is None:
            break
        tried.add((test.plan, test.seed))
        repeat = investigation.rerun(test)
        budget -= len(repeat.plan.walk) + search_tuning.SCENES_OF_START
        if investigation.is_reproduction(repeat):
            result = repeat
            tell(result)
    return result
