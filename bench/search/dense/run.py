"""Simulates the dense walks of one seed, and then makes the ordinary run that gets the verdict.

That run repeats the first failing walk. If all walks pass, it has the seed's random faults.
"""

from contextlib import suppress
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.nemesis import search_tuning
from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.model.pass_rule import as_unconfirmed
from splitbrain.reports.model.setup_codes import UNREPRODUCED_WALK

from ...definition.test import Test
from ...dense.simulation import WalkResult, simulate_until_failure
from ...run import RunResult
from ..resized_run import ResizedRun
from ..search_run import MAX_QUOTED_CHARS


class DenseRun(ResizedRun):
    def execute(self, test: Test) -> None:
        suspect = self._first_suspect(test)
        result = self._record_coverage(self._first_run(test if suspect is None else suspect.as_test()))
        self.effort = replace(self.effort, work=self.effort.work + search_tuning.WORK_OF_STEP * self.effort.steps)
        if suspect is not None and suspect.symptom and not result.found_by and not result.was_stopped:
            self._set_result(_as_unreproduced(result, suspect.symptom.sentence))
        else:
            self._decide(result)

    def _first_suspect(self, test: Test) -> WalkResult | None:
        """Return the first walk that failed, or that needs the full checker."""
        with suppress(ContractError, SystemExit):  # The nodes do not start, which the ordinary run will report.
            for result in simulate_until_failure(test):
                self.effort = replace(self.effort, steps=self.effort.steps + result.steps)
                self.handlers = result.handlers | (self.handlers or HandlerCoverage())
                if result.symptom or result.is_undecided:
                    return result
        return None


def _as_unreproduced(result: RunResult, symptom: str) -> RunResult:
    sentence = (
        f"a dense walk failed, but its rerun did not: {truncate_text(symptom, MAX_QUOTED_CHARS)}; "
        "unless the nodes are nondeterministic, report this as a bug in Splitbrain"
    )
    record = as_unconfirmed(result.record, UNREPRODUCED_WALK, sentence, "failed walk")
    return changed(result, record=replace(record, doubts=("risky-move",)))  # A rerun must not replace this result.
