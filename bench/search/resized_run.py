"""Runs one test of a search, and makes sure that the sizes that the search chose did not cause its failure.

The search may change a test's *sizes*, such as five servers instead of three. A correct system may not support that:

- A signal such as SIGSEGV is always a failure. So is a consistency violation that needs only more keys or clients.
- If the system cleanly refuses a size, the user gets a warning, and the run is retried with the default.
- If it fails in any other way without faults, and only with that size, the run is inconclusive and blocks a pass.

In all but the first case, the search stops making that choice.
"""

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis import search_tuning
from splitbrain.reports.model.failure import failure_of, failures_of, has_bug_signal
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.reason_codes import CHOSEN_SIZE

from ..checking.decision import Explanation
from ..definition.choices import REFUSABLE_SIZES, chosen_sizes, with_random_faults, with_workload
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runtimes.registry import runtime_kind_for
from .refusals import only_refuses_requests, refuses_to_start, refuses_warm_up
from .search_run import SearchRun, Witness
from .sizes import with_default_sizes

PYTHON_CONTROL_SEEDS: Final = 16
EXTERNAL_CONTROL_SEEDS: Final = 3
"""How many seeds must pass with the default size, because a few may do so by chance."""


class ResizedRun(SearchRun):
    """`Test.chosen` names the sizes that the search chose. Each retry removes some, so retries end."""

    def execute(self, test: Test) -> None:
        self._decide(self._record_coverage(self._first_run(test)))

    def localize(self, skip_localization: Collection[str]) -> None:
        """Leave the failure to the shrinker."""

    def _decide(self, result: RunResult) -> None:
        if _may_be_size_limit(result, chosen_sizes(result.test)):
            self._set_provisional_result(result)
            self._run_controls(result)
        else:
            self._conclude(result, *self._advice(result))

    def _first_run(self, test: Test) -> RunResult:
        """Run the test. If the system does not start, reset one size after another, and report the one that helps."""
        try:
            return self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            if not chosen_sizes(test):
                raise
            size = chosen_sizes(test)[0]
            retry = self._reset(size, test)
            result = self._first_run(retry)
            # If the retry did not start either, it has reported another size. A refusal of that must not hide a crash.
            is_covered = self.unconfirmed or refuses_to_start(error) or refuses_warm_up(error)
            if result.test == retry or not is_covered:
                is_refusal = refuses_to_start(error) or (size in REFUSABLE_SIZES and refuses_warm_up(error))
                self._abandon(size, test, result, Witness.at_startup(error, test), is_refusal=is_refusal)
            return result

    def _run_controls(self, result: RunResult) -> None:
        """If the failure needs no fault, reset one size after another until the control runs pass."""
        failure = failure_of(result)
        assert failure is not None
        control = self._investigation.control(_without_faults(result.test))
        suspects = chosen_sizes(result.test)
        while _may_be_size_limit(control, suspects) and any(map(failure.is_related, failures_of(control))):
            size = suspects.pop(0)
            smaller = self._with_several_seeds(with_default_sizes(control.test, [size]))
            if smaller.grade == "valid":
                is_refusal = size in REFUSABLE_SIZES and only_refuses_requests(control)
                witness = self._witness(control, control)
                self._abandon(size, result.test, result, witness, is_refusal=is_refusal, seeds=_seed_count(result.test))
                if is_refusal:
                    self.execute(self._reset(size, result.test))
                else:
                    self._conclude(smaller)
                return
            control = smaller
        if not _may_be_size_limit(control, suspects):
            self._investigation.record(control)  # It may show another failure.
        self._conclude(result, *self._advice(result))

    def _with_several_seeds(self, test: Test) -> RunResult:
        """Return the first control run that does not permit a pass, or else the one with the test's own seed."""
        first = result = self._investigation.control(test)
        for offset in range(1, _seed_count(test)):
            if permits_pass(result.record):
                result = self._investigation.control(replace(test, seed=test.seed + offset))
        return first if permits_pass(result.record) else result

    def _reset(self, size: str, test: Test) -> Test:
        """Return the test with the default for this size. More servers need more clients."""
        names = {*chosen_sizes(test)} & ({"keys"} if size == "keys" else {"servers", size})
        self.effort = replace(self.effort, sizes=tuple(pair for pair in self.effort.sizes if pair[0] not in names))
        if not test.requests:
            return with_default_sizes(test, names)
        # Explicit requests and faults name the keys, clients and servers that the system lacks.
        keeps_faults = is_reduced(test) and names == {"keys"}
        return with_default_sizes(with_workload(test) if keeps_faults else with_random_faults(test), names)

    def _abandon(
        self, size: str, test: Test, result: RunResult, witness: Witness, *, is_refusal: bool, seeds: int = 0
    ) -> None:
        """Report that the system does not work with this size of the test, and avoid it from now on."""
        self._avoid(size)
        chosen = getattr(test, size)
        default = getattr(with_default_sizes(test, [size]), size)
        controls = f"; {seeds} control runs with {default} {size} passed" if seeds else ""
        question = (
            f"the run fails only with {chosen} {size}: {witness.sentence}{controls}; pass `--{size} {default}` if the "
            f"system need not support {chosen}, or `--{size} {chosen}` to examine the failure"
        )
        remark = (
            f"This happens without faults when the search chooses {chosen} {size}, "
            f"so the search continues with {default}"
        )
        self._decide_limit(result, witness, Explanation(CHOSEN_SIZE, question, remark, is_refusal=is_refusal))

    def _advice(self, result: RunResult) -> tuple[str, ...]:
        test = result.test
        if not result.found_by or "servers" not in chosen_sizes(test):
            return ()
        default = with_default_sizes(test, ["servers"]).servers
        return (
            f"the search chose {test.servers} servers; if the system needs exactly {default}, pass --servers {default}",
        )


def _may_be_size_limit(result: RunResult, suspects: Collection[str]) -> bool:
    """Return whether the run has failed in a way that a limit on one of these sizes could explain."""
    if not (result.found_by and suspects) or has_bug_signal(result):
        return False
    # A quorum may be configured for a fixed number of servers. No number of keys or clients justifies a wrong result.
    return "servers" in suspects or all(failure.kind != "answer" for failure in failures_of(result))


def _without_faults(test: Test) -> Test:
    return replace(with_random_faults(test), faults="none", operations=search_tuning.SIZE_CONTROL_OPERATIONS)


def _seed_count(test: Test) -> int:
    return EXTERNAL_CONTROL_SEEDS if runtime_kind_for(test).is_expensive else PYTHON_CONTROL_SEEDS
