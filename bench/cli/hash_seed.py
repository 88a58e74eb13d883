"""Restarts commands that simulate with PYTHONHASHSEED=0, so that a seed always produces the same run.

Python randomizes string hashes per process, which changes the iteration order of sets.
"""

import os
import signal
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import Final
lazy import subprocess

from splitbrain.support.debugger import is_under_debugger

SIMULATING_COMMANDS: Final = ("run", "replay", "shrink", "explain", "show", "demo", "explore", "lab")
HASH_SEED: Final = "PYTHONHASHSEED"
ORIGINAL_HASH_SEED: Final = "SPLITBRAIN_HASHSEED"
"""Passes the original PYTHONHASHSEED to the restarted process, which restores it for its children."""


def fix_hashes(arguments: Sequence[str]) -> None:
    """Restart the process if the command simulates and hashes are randomized. A restart does not return.

    On POSIX it uses exec, which preserves the process ID, signal delivery and exit code.
    """
    # This is the restarted process. Undo the changes that were made for the restart below.
    if ORIGINAL_HASH_SEED in os.environ:
        before = os.environ.pop(ORIGINAL_HASH_SEED)
        os.environ.pop(HASH_SEED, None)
        if before:
            os.environ[HASH_SEED] = before
        if os.name == "posix":
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
        return
    is_cli = os.path.splitext(os.path.basename(sys.argv[0]))[0] in ("splitbrain", "__main__")
    # The seed is already fixed, or `python -E` would ignore the variable.
    is_restart_useless = not sys.flags.hash_randomization or sys.flags.ignore_environment
    if not is_cli or is_restart_useless or not arguments or arguments[0] not in SIMULATING_COMMANDS:
        return
    if sys.gettrace() or is_under_debugger():  # A restart would lose the breakpoints or the coverage data.
        tool = "a debugger" if is_under_debugger() else "a coverage or tracing tool"
        sys.stderr.write(f"note: under {tool}, set {HASH_SEED}=0: otherwise set order varies, and runs may differ\n")
        return
    environment = {**os.environ, HASH_SEED: "0", ORIGINAL_HASH_SEED: os.environ.get(HASH_SEED, "")}
    command = [sys.executable, *sys.orig_argv[1:]]
    with suppress(OSError):  # If the restart fails, runs are merely less reproducible.
        if os.name == "posix":
            # Ctrl-C during Python's startup would print a traceback.
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
            try:
                os.execve(sys.executable, command, environment)
            finally:
                signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
        child = subprocess.Popen(command, env=environment)
        while True:
            with suppress(KeyboardInterrupt):  # The child receives Ctrl-C too, and handles it.
                sys.exit(child.wait())
