"""Measures CPU time, including that of child processes."""

import os
from time import process_time


def processor_time() -> float:
    """The seconds of this process, and of the children that it has waited for."""
    times = os.times()
    return process_time() + times.children_user + times.children_system
