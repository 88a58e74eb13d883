"""The pool that runs a lab's cases."""

import os
import signal
import time
from functools import partial

import pytest

from splitbrain.bench.labs.workers import Workers
from splitbrain.errors import BenchError

pytestmark = pytest.mark.slow


def test_each_task_gets_its_own_result_or_exception() -> None:
    with Workers(2) as workers:
        failing, *others = workers.submit([partial(int, text) for text in "x123"])
        assert [wait() for wait in others] == [1, 2, 3]
        with pytest.raises(ValueError, match="invalid literal"):
            failing()


def test_a_killed_worker_is_an_error() -> None:
    with Workers(2) as workers, pytest.raises(BenchError, match="a worker process was killed"):
        workers.submit([partial(signal.raise_signal, signal.SIGKILL)])[0]()


def test_a_worker_ignores_ctrl_c() -> None:
    with Workers(2) as workers:
        assert workers.submit([partial(signal.raise_signal, signal.SIGINT)])[0]() is None


def test_workers_end_with_the_block() -> None:
    with Workers(2) as workers:
        pid = workers.submit([os.getpid])[0]()
        workers.submit([partial(time.sleep, 10**6)] * 3)
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)
