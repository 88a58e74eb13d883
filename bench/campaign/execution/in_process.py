"""Runs tests sequentially in this process, so that their progress can be shown."""

from collections.abc import Callable, Sequence

from splitbrain.errors import SplitbrainError

from ...pipeline.run import Progress, RunResult
from .job import Job, internal_error_row, row_without_result, run_job
from .row import NOT_STARTED, ResultRow


class InProcessExecutor:
    """An in-process `Executor`. `interrupted` is true if the user stopped the last run or its check."""

    oldest_progress = None  # Its job calls `progress` directly.

    def __init__(
        self,
        progress: Callable[[Progress], None] | None = None,
        early: Callable[[ResultRow], None] = lambda _: None,
        on_note: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._on_note = on_note
        self._early = early  # receives a failure's row before its job ends
        self.interrupted = False
        self.last_failure: RunResult | None = None
        self._progress = progress
        self._job: Job | None = None

    @property
    def busy(self) -> bool:
        return self._job is not None

    def can_start(self, job: Job) -> bool:
        return not self.busy

    def begin(self, job: Job) -> None:
        self._job = job

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """Run the pending job to completion, ignoring `seconds`.

        The first job and real-time jobs propagate SplitbrainError and OSError, because later jobs would fail in the
        same way. Any other error becomes a result row, as in a worker.
        """
        job, self._job = self._job, None
        if job is None:
            return []
        try:
            return [run_job(job, self._progress, self._record_result, self._early, self._on_note)]
        except Exception as error:
            if isinstance(error, SplitbrainError | OSError) and (job.number == 0 or job.is_real_time):
                raise
            if isinstance(error, SplitbrainError):
                return [row_without_result(job, NOT_STARTED, str(error))]
            return [internal_error_row(job, error)]

    def _record_result(self, result: RunResult) -> None:
        self.interrupted = result.was_stopped
        self.last_failure = result if result.found_by else None
