"""Starts a command again with fixed hashes if it simulates, so that the same seed gives the same run.

Python draws the hashes of texts anew for each process, and with them the order of sets.
"""

import os
import signal
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from splitbrain.support.debugger import is_under_debugger

SIMULATING: Final = ("run", "replay", "shrink", "explain", "show", "demo", "explore", "lab")
HASHES: Final = "PYTHONHASHSEED"
BEFORE: Final = "SPLITBRAIN_HASHSEED"
"""Says to the process that is started again what the first variable was, for the programs that it will start."""


def fix_hashes(arguments: Sequence[str]) -> None:
    """Start this process again with fixed hashes, if the command simulates and it has others.

    It stays the same process where that can be, with its number, signals and exit code. It does not return then.
    """
    if BEFORE in os.environ:
        before = os.environ.pop(BEFORE)
        os.environ.pop(HASHES, None)
        if before:
            os.environ[HASHES] = before
        if os.name == "posix":
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
        return
    ours = os.path.splitext(os.path.basename(sys.argv[0]))[0] in ("splitbrain", "__main__")
    settled = not sys.flags.hash_randomization or sys.flags.ignore_environment
    if not ours or settled or not arguments or arguments[0] not in SIMULATING:
        return
    if sys.gettrace() or is_under_debugger():  # A restart would lose the breakpoints or the coverage data.
        sys.stderr.write(f"note: under a debugger, set {HASHES}=0: otherwise set order varies, and runs may differ\n")
        return
    environment = {**os.environ, HASHES: "0", BEFORE: os.environ.get(HASHES, "")}
    command = [sys.executable, *sys.orig_argv[1:]]
    with suppress(OSError):  # without it a run is less repeatable, and no worse
        if os.name == "posix":
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})  # a starting Python would show a traceback
            try:
                os.execve(sys.executable, command, environment)
            finally:
                signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
        import subprocess

        child = subprocess.Popen(command, env=environment)
        while True:
            with suppress(KeyboardInterrupt):  # the child has it too, and ends in its own way
                sys.exit(child.wait())
