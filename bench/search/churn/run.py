"""Runs one quorum churn test, and makes sure that the search's own choices did not cause its failure.

The search may change a test's *sizes*, such as five servers instead of three. A correct system may not support that:

- If it does not start, the run is retried with one size reset to its default.
- If it fails without faults, and only with the chosen sizes, the failure is ignored and the run is retried likewise.
- If the run is inconclusive but the system recovers, a run with random faults replaces it.

In each case the user gets a warning, and the search stops making that choice.
"""

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis import search_tuning
from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.failure import failure_of, failures_of
from splitbrain.reports.model.setup_codes import SETUP_CODES

from ...definition.test import Test
from ...run import RunResult
from ...runner.replay_command import command
from ...shrinking.churn_passes import completed_scene_count
from ..search_run import MAX_QUOTED_CHARS, SearchRun
from ..sizes import with_default_sizes
from .localization import localize_scenes

RISKY_SIZES: Final = ("servers", "keys", "clients")
"""The sizes that a system may not support, the most likely first."""


class ChurnRun(SearchRun):
    """`effort.sizes` has the (name, value) pairs that the search chose. Each retry removes some, so retries end."""

    def execute(self, test: Test) -> None:
        suspects = [name for name in RISKY_SIZES if name in dict(self.effort.sizes)]
        try:
            result = self._record_coverage(self._run(test))
        except (ContractError, UsageError) as error:  # Both come before any fault.
            if not suspects:
                raise
            self.execute(self._abandon_size(suspects[0], test, str(error), command(_without_faults(test))))
            return
        if result.found_by and suspects:  # `found_by` names the failed checks.
            self._set_provisional_result(result)
            if (control := self._failing_control(test)) is not None:
                self.execute(
                    self._abandon_size(suspects[0], test, control.record.sentence, self._save_control(control))
                )
                return
        if has_tested_little(result):
            self._fall_back_to_random_faults(result)
        else:
            self._set_result(result, *self._advice(result))

    def localize(self, skip_localization: Collection[str]) -> None:
        failure = failure_of(self.result)
        if failure is None or not self.result.plan.walk:
            return
        # Later churn runs get this key in `skip_localization`.
        self.coverage = replace(self.coverage, unplaced=failure.key)
        if failure.key not in skip_localization:
            with self._localizing():
                localize_scenes(self._investigation, lambda shorter: self._set_result(shorter, *self._advice(shorter)))

    def _record_coverage(self, first: RunResult) -> RunResult:
        self.effort = replace(self.effort, scenes=completed_scene_count(first) if first.plan.walk else 0)
        return super()._record_coverage(first)

    def _failing_control(self, test: Test) -> RunResult | None:
        """Return a fault-free run with a related failure, provided that the same test passes with the default sizes."""
        failure = failure_of(self.result)
        fault_free = _without_faults(test)
        control = self._investigation.control(fault_free)
        if failure is None or not any(map(failure.is_related, failures_of(control))):
            return None
        default_run = self._investigation.rerun(with_default_sizes(fault_free, dict(self.effort.sizes)))
        return control if default_run.grade == "valid" else None

    def _abandon_size(self, name: str, test: Test, sentence: str, replay_command: str) -> Test:
        """Report an unsupported size, avoid it from now on, and return the test with its default value."""
        chosen = dict(self.effort.sizes)
        # The number of clients was chosen to suit the number of servers.
        names = chosen.keys() & ({"servers", "clients"} if name == "servers" else {name})
        default_test = with_default_sizes(test, names)
        self.effort = replace(
            self.effort, sizes=tuple((size, value) for size, value in chosen.items() if size not in names)
        )
        self._avoid(name)
        failure = truncate_text(sentence, MAX_QUOTED_CHARS)
        self._ignore(
            f"{failure}. This happens without faults when the search chooses {chosen[name]} "
            f"{name}, so the search continues with {getattr(default_test, name)}. Run again: {replay_command}"
        )
        return default_test

    def _fall_back_to_random_faults(self, result: RunResult) -> None:
        random_test = replace(with_default_sizes(result.test, dict(self.effort.sizes)), plan=None)
        is_larger = random_test.servers != result.test.servers
        self._avoid("servers" if is_larger else "walk")
        dropped = f"runs with {result.test.servers} servers" if is_larger else "quorum churn"
        reason = truncate_text(result.record.sentence, MAX_QUOTED_CHARS)
        self._notes.append(
            f"a run with quorum churn was inconclusive ({reason}), so the search continues without {dropped}. "
            f"Run again: {self._save_control(result)}"
        )
        self.effort = SearchCost("drawn")
        self._set_result(self._record_coverage(self._run(random_test)))

    def _advice(self, result: RunResult) -> tuple[str, ...]:
        test = result.test
        if not result.found_by or "servers" not in dict(self.effort.sizes):
            return ()
        default = with_default_sizes(test, ["servers"]).servers
        return (
            f"the search chose {test.servers} servers; if the system needs exactly {default}, pass --servers {default}",
        )


def _without_faults(test: Test) -> Test:
    return replace(test, plan=None, faults="none", operations=search_tuning.SIZE_CONTROL_OPERATIONS)


def has_tested_little(result: RunResult) -> bool:
    """Return whether the run is inconclusive although the system recovered. Without recovery, the verdict stands."""
    healed_at = result.record.healed_at
    if result.grade not in ("vacuous", "inert") or healed_at is None:
        return False
    if result.record.reason_code in SETUP_CODES:  # A run with other faults could pass, and hide the problem.
        return False
    after_faults = [op for op in result.history.operations if op.invoked >= healed_at]
    # Recovered: each operation type that was tried after the faults had an attempt without an error.
    return {op.f for op in after_faults} == {op.f for op in after_faults if op.outcome == "ok" or not op.error}
