"""A process that runs tests, one at a time: `python -m splitbrain.bench.campaign.execution.worker PARENT VARIABLES`.

It reads a job from each line of its standard input, and answers it with a line on its standard output.
Before that line, it may send rows that begin with EARLY. It ends when its parent does, however that happens.
"""

import gc
import os
import signal
import sys
from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from splitbrain.errors import SplitbrainError
from splitbrain.reports.events.files import as_json
from splitbrain.support.garbage_collection import OBJECTS
from splitbrain.support.interrupts import blocked, unblocked

from ...runtimes.processes.workspace import die_with
from .job import Job, broken, carry_out, without_result
from .row import INTERRUPTED, NOT_STARTED, ResultRow

EARLY: Final = b"!"


def main(parent: int, variables: Mapping[str, str | None]) -> None:
    """Serve the parent until it closes the input. `variables` are as programs that tests start are to find them."""
    die_with(parent)
    for name, value in variables.items():
        os.environ.pop(name, None)
        if value is not None:
            os.environ[name] = value
    signal.signal(signal.SIGINT, signal.default_int_handler)  # also where the campaign runs in the background
    jobs, answers = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # systems under test read nothing of ours,
    os.dup2(2, 1)  # and print nothing into it
    decoder = msgspec.json.Decoder(Job)
    gc.freeze()  # The modules stay until the end.
    gc.set_threshold(OBJECTS)

    def answer(row: ResultRow, mark: bytes = EARLY) -> None:
        with blocked():  # Half a line would spoil the next one too.
            answers.write(mark + as_json(row) + b"\n")
            answers.flush()

    for line in jobs:
        answer(_row(decoder.decode(line), answer), b"")
        gc.collect()  # This test's garbage is still in the CPU cache, and a long run leaves some in old generations.


def _row(job: Job, early: Callable[[ResultRow], None]) -> ResultRow:
    """What became of the test, whatever it raises."""
    try:
        with unblocked():
            return carry_out(job, early=early)
    except KeyboardInterrupt:
        return without_result(job, INTERRUPTED, "the run was interrupted during startup")
    except SplitbrainError as error:
        return without_result(job, NOT_STARTED, str(error))
    except Exception as error:
        return broken(job, error)


if __name__ == "__main__":
    main(int(sys.argv[1]), msgspec.json.decode(sys.argv[2]))
