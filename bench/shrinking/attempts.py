"""Tries the tests that the steps propose, within the limits of the search, and holds the smallest run that fails."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from dataclasses import replace as replace_data
from functools import partial
from itertools import chain, takewhile, tee
from typing import Final

from msgspec.structs import replace

from splitbrain.reports.model.failure import anomaly_of, failure_of

from ..checking.lost_writes import named_as
from ..checking.stages import Verdicts
from ..definition.test import Test, run_id
from ..investigation import Investigation, expected_cost
from ..run import RunResult
from ..time_budget import OutOfTime
from .checkpoint import Checkpoint
from .failure_hints import with_later_value
from .passes import Candidates
from .workers import Workers

TRY: Final = 100
"""So many events cost as much as whatever else belongs to a trial."""


class ShrinkAttempts:
    """`result` is the smallest trial that has failed as the investigated run did. `tell` is called after each trial.

    No trial begins once all have had `events_left`, which is the same limit on each machine. The methods raise
    OutOfTime if a trial does not fit into the allowance or more than its `share` is used, and KeyboardInterrupt.
    """

    def __init__(
        self,
        investigation: Investigation,
        workers: Workers,
        checkpoint: Checkpoint,
        tell: Callable[[RunResult], None] = lambda _: None,
    ) -> None:
        self.failed = investigation.subject
        self.checkpoint = checkpoint
        self.result: RunResult | None = None
        self._latest: RunResult | None = None
        self.events_left = 0
        self.share = 1.0
        self._workers = workers
        self._investigation = investigation
        self._tell = tell

    @property
    def smallest(self) -> RunResult:
        return self.failed if self.result is None else self.result

    def allow(self, runs: int) -> None:
        """Further trials may have as many events as so many repeats of the failed run."""
        self.events_left = runs * (self.failed.events + TRY)

    def allow_at_least(self, runs: int) -> None:
        self.events_left = max(self.events_left, runs * (self.failed.events + TRY))

    @contextmanager
    def separate_budget(self, runs: int | None = None) -> Iterator[None]:
        """A block with its own limit, so that it neither starves later passes nor is starved by earlier ones.

        Without `runs`, the limit equals the budget that is left.
        """
        before = self.events_left
        if runs is not None:
            self.allow(runs)
        try:
            yield
        finally:
            self.events_left = before

    def resume(self) -> None:
        """Go on with the smallest test of the checkpoint, if that still fails."""
        checkpoint = self.checkpoint
        if checkpoint.smallest == self.failed.test:
            self.result = self.failed
        elif checkpoint.smallest is not None and not self._fails(checkpoint.smallest, ()):
            checkpoint.smallest, checkpoint.passes, checkpoint.tried = None, 0, set()

    def first(self, tests: Iterable[Test], seeds: int = 0) -> bool:
        """Whether one of the tests fails: the search goes on with the first that does."""
        (left,) = tee(tests, 1)  # which can be copied
        for test in takewhile(lambda _: self.events_left > 0, left):
            for fails in self._with_each_seed(test, seeds, partial(copy, left)):
                if fails or any(self._fails(each, ()) for each in with_later_value(self.failed, self._latest)):
                    return True
        return False

    def has_related_failure(self, test: Test) -> bool:
        """Whether the test shows the bug, perhaps as another anomaly. Only the same failure becomes the result."""
        if self._fails(test, ()):
            return True
        failure, latest = failure_of(self.failed), self._latest
        return failure is not None and latest is not None and failure.is_related(failure_of(latest), in_race=True)

    def take(self, begin: Callable[[], Candidates], seeds: int = 0) -> None:
        """Try the proposals of one step, each with the seed that failed last and so many others."""
        answers: list[bool] = []

        def with_latest_seed(test: Test) -> Test:  # A step does not learn which seed made its proposal fail.
            return replace(test, seed=self.smallest.test.seed)

        def later() -> Iterator[Test]:
            return map(with_latest_seed, _after_a_pass(begin, answers))

        proposals = begin()
        proposal = next(proposals, None)
        while proposal is not None and self.events_left > 0:
            answers.append(any(self._with_each_seed(with_latest_seed(proposal), seeds, later)))
            try:
                proposal = proposals.send(answers[-1])
            except StopIteration:
                proposal = None

    def _with_each_seed(self, test: Test, seeds: int, later: Callable[[], Iterable[Test]]) -> Iterator[bool]:
        """Whether each trial fails. `later` gives the tests that will be tried if this one does not fail."""

        def upcoming() -> Iterator[Test]:
            for each in chain([test], later()):
                yield from self._untried(each, seeds)

        return (self._fails(each, upcoming()) for each in self._untried(test, seeds) if self.events_left > 0)

    def _untried(self, test: Test, seeds: int) -> Iterator[Test]:
        """The test with its own seed, and with the others."""
        seeded = (replace(test, seed=seed) for seed in dict.fromkeys((test.seed, *range(seeds))))
        return (each for each in seeded if run_id(each) not in self.checkpoint.tried)

    def _fails(self, test: Test, later: Iterable[Test]) -> bool:
        cost = expected_cost(test, self.smallest)
        reserve = cost if self.result is None else self.result.cpu_seconds  # The smallest run is repeated to keep it.
        if self._investigation.allowance.share_after() > self.share:
            raise OutOfTime
        self._latest = result = self._investigation.attempt(partial(self._workers.result, test, later), cost, reserve)
        self.events_left -= TRY + (0 if result is None else result.events)
        fails = result is not None and self._investigation.is_reproduction(result)
        if fails:
            assert result is not None
            result = _with_original_name(result, self.failed)
            self.result, self.checkpoint.smallest = result, test
        self.checkpoint.tried.add(run_id(test))
        if result is not None:
            self._tell(result)
        return fails


def _with_original_name(trial: RunResult, original: RunResult) -> RunResult:
    if anomaly_of(trial) == anomaly_of(original):
        return trial
    verdicts = named_as(Verdicts(trial.verdicts), anomaly_of(original)).verdicts
    sentence = trial.record.sentence
    for old, new in zip(trial.verdicts, verdicts, strict=True):
        sentence = sentence.replace(old.reason, new.reason)
    return replace_data(trial, verdicts=verdicts, record=replace(trial.record, sentence=sentence))


def _after_a_pass(begin: Callable[[], Candidates], answers: Sequence[bool]) -> Iterator[Test]:
    """The later proposals of a step if no more test fails. A generator cannot be copied, so the step is taken again."""
    proposals = begin()
    with suppress(StopIteration):
        next(proposals)
        for answer in answers:
            proposals.send(answer)
        while True:
            yield proposals.send(False)
