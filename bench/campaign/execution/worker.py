"""The worker process: `python -m splitbrain.bench.campaign.execution.worker PARENT VARIABLES`.

It reads one job per line, and writes each result as a line. Lines with a prefix, such as `EARLY`, may precede that.
"""

import gc
import os
import signal
import sys
from collections.abc import Callable
from select import select
from time import monotonic
from typing import IO, Final

import msgspec

from splitbrain.errors import SplitbrainError
from splitbrain.reports.events.files import as_json
from splitbrain.support.garbage_collection import SIMULATION_GC_THRESHOLD
from splitbrain.support.interrupts import blocked, unblocked
from splitbrain.support.masking import masked
from splitbrain.support.standard_output import ignore_output_errors

from ...pipeline.slow_run import explaining_slow_run
from ...runner.progress import Progress
from ...runtimes.processes.worker_process import redirect_standard_streams, serve
from ...runtimes.registry import runtime_kind_for
from .job import Job, internal_error_row, row_without_result, run_job
from .row import INTERRUPTED, NOT_STARTED, ResultRow

EARLY: Final = b"!"
"""The prefix of a preliminary row."""
NOTE: Final = b"#"
"""The prefix of a JSON string for the user."""
SLOW_RUN: Final = b"~"
"""The prefix of a JSON string that explains why the job is slow."""
PROGRESS: Final = b"%"
PROGRESS_INTERVAL_SECONDS: Final = 0.2

type Send = Callable[[ResultRow | Progress | str, bytes], None]


def spawned_main(jobs: IO[bytes], results: IO[bytes]) -> None:
    """Run a new interpreter as a worker. VARIABLES has the environment of its child processes; null unsets a name."""
    for name, value in msgspec.json.decode(sys.argv[2]).items():
        os.environ.pop(name, None)
        if value is not None:
            os.environ[name] = value
    _run_jobs(jobs, results)


def forked_main(log: IO[bytes], jobs: IO[bytes], results: IO[bytes]) -> None:
    """Run a fork as a worker, without the parent's terminal and signal handlers."""
    redirect_standard_streams(log.fileno())
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)
    _run_jobs(jobs, results)


def _run_jobs(jobs: IO[bytes], results: IO[bytes]) -> None:
    ignore_output_errors(masks_secrets=True)
    decoder = msgspec.json.Decoder(Job)
    gc.freeze()  # The modules stay until the end, so collections need not visit them.
    frozen_modules = len(sys.modules)
    gc.set_threshold(SIMULATION_GC_THRESHOLD)

    def send(message: ResultRow | Progress | str, prefix: bytes) -> None:
        # A suspended parent does not read. Waiting for it would cause timeouts in a real-time run.
        if prefix == PROGRESS and sys.platform != "win32" and not select([], [results], [], 0)[1]:
            return
        with blocked():  # A partial line would corrupt the next one too.
            results.write(prefix + masked(as_json(message)) + b"\n")  # The parent lacks the secrets of runs.
            results.flush()

    for line in jobs:
        with explaining_slow_run(lambda note: send(note, SLOW_RUN)):
            row = _row(decoder.decode(line), send)
        send(row, b"")
        gc.collect()  # This test's garbage is still in the CPU cache, and a long run leaves some in old generations.
        if len(sys.modules) > frozen_modules:  # The test has loaded its system, or a lazy import.
            gc.freeze()
            frozen_modules = len(sys.modules)


def _row(job: Job, send: Send) -> ResultRow:
    """Run the job, converting errors and Ctrl-C to a result row."""
    try:
        with unblocked():
            is_slow = job.is_real_time or runtime_kind_for(job.test).is_expensive
            progress = _ProgressSender(send) if is_slow else None
            return run_job(job, progress, early=lambda row: send(row, EARLY), on_note=lambda text: send(text, NOTE))
    except KeyboardInterrupt:
        return row_without_result(job, INTERRUPTED, "the run was interrupted during startup")
    except SplitbrainError as error:
        return row_without_result(job, NOT_STARTED, str(error))
    except Exception as error:
        return internal_error_row(job, error)


class _ProgressSender:
    """A progress callback that sends each new phase at once, and other updates at intervals."""

    def __init__(self, send: Send) -> None:
        self._send = send
        self._phase = ""
        self._due_at = 0.0

    def __call__(self, progress: Progress) -> None:
        if progress.phase != self._phase or monotonic() >= self._due_at:
            self._phase = progress.phase
            self._due_at = monotonic() + PROGRESS_INTERVAL_SECONDS
            self._send(progress, PROGRESS)


if __name__ == "__main__":
    serve(spawned_main)
