"""The signs that the workers of an application and its world give each other. Workers load only this module of it."""

from typing import Final

JOB_FILE: Final = "running.job"
"""This file of the workspace has the name of a running job that may be killed. Its removal kills the job."""
QUIET_FILE: Final = "quiet.seconds"
"""A program asks for a quiet period by adding a line with its seconds to this file of the workspace."""
CUT_SHORT: Final = "it took too long"
"""In the error of an operation that its client has ended."""
