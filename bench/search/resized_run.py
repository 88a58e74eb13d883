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
from splitbrain.reports.model.reason_codes import CHOSEN_SIZE

from ..checking.decision import Explanation
from ..definition.recorded_walk import without_walk
from ..definition.test import Test
from ..run import RunResult
from ..runtimes.crash import origin_of
from .refusals import only_refuses_requests, refuses_to_start, refuses_warm_up
from .search_run import SearchRun, Witness
from .sizes import with_default_sizes

RISKY_SIZES: Final = ("servers", "keys", "clients")
"""The sizes that a system may not support, the most likely first."""
REFUSABLE_SIZES: Final = ("keys", "clients")
"""The sizes that an error response can refuse. With more servers, errors show a cluster that does not form."""


class ResizedRun(SearchRun):
    """`effort.sizes` has the (name, value) pairs that the search chose. Each retry removes some, so retries end."""

    def execute(self, test: Test) -> None:
        self._decide(self._record_coverage(self._first_run(test)))

    def localize(self, skip_localization: Collection[str]) -> None:
        """Leave the failure to the shrinker."""

    def _decide(self, result: RunResult) -> None:
        if _may_be_size_limit(result, self._suspects):
            self._set_provisional_result(result)
            self._assess(result)
        else:
            self._conclude(result, *self._advice(result))

    @property
    def _suspects(self) -> list[str]:
        return [name for name in RISKY_SIZES if name in dict(self.effort.sizes)]

    def _first_run(self, test: Test) -> RunResult:
        """Run the test. If the system does not start, reset one size after another, and report the one that helps."""
        try:
            return self._run(test)
        except (ContractError, UsageError) as error:  # Both come before any fault.
            if not self._suspects or origin_of(error).is_bug_signal:
                raise
            size = self._suspects[0]
            retry = self._reset(size, test)
            result = self._first_run(retry)
            # If the retry did not start either, it has reported another size. A refusal of that must not hide a crash.
            is_covered = self.unconfirmed or refuses_to_start(error) or refuses_warm_up(error)
            if result.test == retry or not is_covered:
                is_refusal = refuses_to_start(error) or (size in REFUSABLE_SIZES and refuses_warm_up(error))
                self._abandon(size, test, result, Witness.at_startup(error, test), is_refusal=is_refusal)
            return result

    def _assess(self, result: RunResult) -> None:
        """Decide on a failure. If it needs no fault, reset one size after another until the control run passes."""
        failure = failure_of(result)
        assert failure is not None
        control = self._investigation.control(_without_faults(result.test))
        suspects = self._suspects
        while _may_be_size_limit(control, suspects) and any(map(failure.is_related, failures_of(control))):
            size = suspects.pop(0)
            smaller = self._investigation.control(with_default_sizes(control.test, [size]))
            if smaller.grade == "valid":
                is_refusal = size in REFUSABLE_SIZES and only_refuses_requests(control)
                self._abandon(size, result.test, result, self._witness(control, control), is_refusal=is_refusal)
                if is_refusal:
                    self.execute(self._reset(size, result.test))
                else:
                    self._conclude(smaller)
                return
            control = smaller
        if not _may_be_size_limit(control, suspects):
            self._investigation.record(control)  # It may show another failure.
        self._conclude(result, *self._advice(result))

    def _reset(self, size: str, test: Test) -> Test:
        """Return the test with the default for this size. More servers need more clients."""
        chosen = dict(self.effort.sizes)
        names = chosen.keys() & ({"keys"} if size == "keys" else {"servers", size})
        self.effort = replace(self.effort, sizes=tuple(pair for pair in chosen.items() if pair[0] not in names))
        return with_default_sizes(test, names)

    def _abandon(self, size: str, test: Test, result: RunResult, witness: Witness, *, is_refusal: bool) -> None:
        """Report that the system does not work with this size of the test, and avoid it from now on."""
        self._avoid(size)
        chosen = getattr(test, size)
        default = getattr(with_default_sizes(test, [size]), size)
        question = (
            f"the run fails only with {chosen} {size}: {witness.sentence}; pass `--{size} {default}` if the system "
            f"need not support {chosen}, or `--{size} {chosen}` to examine the failure"
        )
        remark = (
            f"This happens without faults when the search chooses {chosen} {size}, "
            f"so the search continues with {default}"
        )
        self._decide_limit(result, witness, Explanation(CHOSEN_SIZE, question, remark, is_refusal=is_refusal))

    def _advice(self, result: RunResult) -> tuple[str, ...]:
        test = result.test
        if not result.found_by or "servers" not in dict(self.effort.sizes):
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
    return replace(without_walk(test), plan=None, faults="none", operations=search_tuning.SIZE_CONTROL_OPERATIONS)
