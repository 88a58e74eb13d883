"""Splitbrain's background threads do not run while it forks."""

import subprocess
import sys

import pytest

PROGRAM = """
import os, threading
from splitbrain.bench.cli.handler_watchdog import watch_handlers
from splitbrain.bench.cli.terminal import reporter
from splitbrain.support.background import fork

os.register_at_fork(before=lambda: print("at the fork:", threading.active_count(), flush=True))
watch_handlers()
with reporter("test") as progress, progress.silent():
    print("before:", threading.active_count(), flush=True)
    if not fork():
        os._exit(threading.active_count())
    print("child:", os.waitstatus_to_exitcode(os.wait()[1]))
    print("after:", threading.active_count())
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs os.fork")
def test_the_threads_of_a_command_continue_only_in_the_parent() -> None:
    output = subprocess.check_output([sys.executable, "-c", PROGRAM], text=True)
    assert output.splitlines() == ["before: 3", "at the fork: 1", "child: 1", "after: 3"]
