"""The environment in which processes are started."""

import os
import shutil
import sys
from typing import Final

PATIENCE: Final = 30.0
"""Seconds that a server has to answer the bench. It takes a millisecond, or more where the machine is busy."""


def search_path() -> str:
    """The folders in which this process looks for modules, as a PYTHONPATH for those that it starts."""
    return os.pathsep.join(os.path.abspath(entry) for entry in sys.path)


def dying_with_us() -> tuple[str, ...]:
    """The beginning of a command that the kernel kills when this process ends."""
    return ("setpriv", "--pdeathsig", "KILL", "--") if shutil.which("setpriv") else ()
