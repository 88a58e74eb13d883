"""Runs a few tests one after the other in this process, so that their progress can be shown."""

from collections.abc import Callable, Sequence

from splitbrain.errors import SplitbrainError

from ...run import Progress, RunResult
from .job import Job, broken, carry_out, without_result
from .row import NOT_STARTED, ResultRow


class Here:
    """This process. `interrupted` says whether the user did not wait for the end of the last test and its judgement."""

    def __init__(
        self, progress: Callable[[Progress], None] | None = None, early: Callable[[ResultRow], None] = lambda _: None
    ) -> None:
        self._early = early
        self.interrupted = False
        self.last_failure: RunResult | None = None
        self._progress = progress
        self._job: Job | None = None

    @property
    def busy(self) -> bool:
        """Whether a test has begun."""
        return self._job is not None

    def takes(self, job: Job) -> bool:
        """Whether this test can begin now."""
        return not self.busy

    def begin(self, job: Job) -> None:
        """Begin it."""
        self._job = job

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """The test that has begun, however long it takes.

        The first test, and one in real time, raise as `splitbrain.run` does, because the others would fail in the same
        way. Any other test gets the row that it would get in a worker.
        """
        job, self._job = self._job, None
        if job is None:
            return []
        try:
            return [carry_out(job, self._progress, self._look, self._early)]
        except Exception as error:
            if isinstance(error, SplitbrainError | OSError) and (job.number == 0 or job.alone):
                raise
            if isinstance(error, SplitbrainError):
                return [without_result(job, NOT_STARTED, str(error))]
            return [broken(job, error)]

    def _look(self, result: RunResult) -> None:
        self.interrupted = result.was_stopped
        self.last_failure = result if result.found_by else None
