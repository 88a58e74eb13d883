"""Signals between an application's workers and its runtime. Workers import this module instead of the runtime."""

from typing import Final

JOB_FILE: Final = "running.job"
"""A workspace file with the name of a running job that may be killed. Deleting the file kills the job."""
QUIET_FILE: Final = "quiet.seconds"
"""A workspace file. A program requests a fault-free period by appending a line with its length in seconds."""
