"""Runs one quorum churn test. If it tests too little but the system recovers, a run with random faults replaces it."""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.failure import failure_of
from splitbrain.reports.model.pass_rule import permits_pass

from ...definition.test import Test
from ...pipeline.run import RunResult
from ...runner.plan_kind import strategy_name
from ...shrinking.churn_passes import completed_scene_count, shorter_churn_tests
from ..resized_run import ResizedRun
from ..search_run import MAX_QUOTED_CHARS
from ..sizes import with_default_sizes
from .localization import localize_scenes


class ChurnRun(ResizedRun):
    label = "quorum churn"

    def localize(self, skip_localization: Collection[str]) -> None:
        failure = failure_of(self.result)
        if failure is None or not self.result.plan.chooses_faults:
            return
        # Later runs with steps get this key in `skip_localization`.
        self.coverage = replace(self.coverage, unplaced=failure.key)
        if failure.key not in skip_localization:
            with self._localizing():
                localize_scenes(self._investigation, self._set_shorter_result, self._shorter_tests)

    def _shorter_tests(self, result: RunResult) -> Iterator[Test]:
        return shorter_churn_tests(result)

    def _set_shorter_result(self, shorter: RunResult) -> None:
        self._set_result(shorter, *self._advice(shorter))

    def _record_coverage(self, first: RunResult) -> RunResult:
        self.effort = replace(self.effort, scenes=completed_scene_count(first) if first.plan.walk else 0)
        return super()._record_coverage(first)

    def _decide(self, result: RunResult) -> None:
        if has_tested_little(result):
            self._fall_back_to_random_faults(result)
        else:
            super()._decide(result)

    def _fall_back_to_random_faults(self, result: RunResult) -> None:
        random_test = replace(with_default_sizes(result.test, dict(self.effort.sizes)), plan=None)
        is_larger = random_test.servers != result.test.servers
        self._avoid("servers" if is_larger else strategy_name(result.plan))
        dropped = f"runs with {result.test.servers} servers" if is_larger else self.label
        reason = truncate_text(result.record.sentence, MAX_QUOTED_CHARS)
        self._notes.append(
            f"a run with {self.label} was inconclusive ({reason}), so the search continues without {dropped}. "
            f"Run again: {self._save_control(result)}"
        )
        self.effort = SearchCost("drawn")
        self._conclude(self._record_coverage(self._run(random_test)))


def has_tested_little(result: RunResult) -> bool:
    """Return whether the run is inconclusive although the system recovered. Without recovery, the verdict stands."""
    healed_at = result.record.healed_at
    if result.grade not in ("vacuous", "inert") or healed_at is None:
        return False
    if not permits_pass(result.record):  # A run with other faults could pass, and hide the problem.
        return False
    if result.record.tested and result.record.tested.unrecovered:
        return False
    after_faults = [op for op in result.history.operations if op.invoked >= healed_at]
    # Recovered: each operation type that was tried after the faults had an attempt without an error.
    return {op.f for op in after_faults} == {op.f for op in after_faults if op.outcome == "ok" or not op.error}
