"""Simulates the dense walks of one seed, and then makes the ordinary run that gets the verdict.

That run repeats the first failing walk. If all walks pass, it has the seed's random faults.
"""

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.nemesis import search_tuning
from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.model.reason_codes import UNREPRODUCED_WALK
from splitbrain.systems.random_streams import derive

from ...checking.decision import Explanation
from ...definition.test import Test
from ...dense.planning import walks_of
from ...dense.simulation import Symptom, simulate_until_failure
from ..knob_choice import draw_knobs, open_knobs, with_knobs, without_knobs
from ..resized_run import ResizedRun
from ..search_run import MAX_QUOTED_CHARS, Witness


class DenseRun(ResizedRun):
    def execute(self, test: Test) -> None:
        test, symptom = self._choose_run(test)
        result = self._record_coverage(self._first_run(test))
        self.effort = replace(self.effort, work=self.effort.work + search_tuning.WORK_OF_STEP * self.effort.steps)
        if symptom is not None and not result.found_by and not result.was_stopped:
            question = (
                f"a dense walk failed, but its rerun did not: {truncate_text(symptom.sentence, MAX_QUOTED_CHARS)}; "
                "unless the nodes are nondeterministic, report this as a bug in Splitbrain"
            )
            witness = Witness(symptom.sentence, result.record.command, "failed walk")
            self._decide_limit(result, witness, Explanation(UNREPRODUCED_WALK, question))
            self._set_result(self.unconfirmed.pop())
        else:
            self._decide(result)

    def _choose_run(self, test: Test) -> tuple[Test, Symptom | None]:
        """Return the test of the first walk that failed or needs the full checker, or else the test itself.

        Each walk draws its own knobs, because a short search has only a few of these runs.
        """
        knobs_of_run = self.knobs
        default_test = without_knobs(test, knobs_of_run)
        knob_ranges = open_knobs(default_test)
        for number, walk in enumerate(walks_of(default_test)):
            self.knobs = draw_knobs(knob_ranges, derive(test.seed, "dense", str(number)))
            walk_test = with_knobs(default_test, self.knobs)
            try:
                result = simulate_until_failure(walk_test, walk)
            except ContractError, SystemExit:
                return walk_test, None  # The nodes do not start, which its run will report.
            self.effort = replace(self.effort, steps=self.effort.steps + result.steps)
            self.handlers = result.handlers | (self.handlers or HandlerCoverage())
            if result.symptom or result.is_undecided:
                return result.as_test(), result.symptom
        self.knobs = knobs_of_run
        return test, None
