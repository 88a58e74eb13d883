"""Measures the CPU time of a benchmark, including its servers."""

import ctypes
import os
from contextlib import suppress

from splitbrain.support.processor_time import processor_time

PR_SET_CHILD_SUBREAPER = 36


def adopt_orphans() -> None:
    """Become the parent of processes whose server was killed, such as PostgreSQL's, so that their CPU time counts."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def cpu_seconds() -> float:
    """The CPU time of this process, and of all its descendants that have ended."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    return processor_time()
