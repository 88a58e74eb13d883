"""Runs a system's `after_start` until it has succeeded once for each start of a server.

The server's poll calls it, from the server's own address, so a partition cannot separate the two. Until it succeeds,
the server is not ready. Faults count it as down, and the heal waits for it before liveness is measured.
"""

from dataclasses import replace
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.text import pluralize
from splitbrain.support.tracebacks import is_programming_error
from splitbrain.systems.database import Adapter, Site

from ..crashes.crash import describe_exception
from ..file_limit import out_of_files
from ..processes.clients.launcher import Caller
from .admin_step import run_after_start

TIMEOUT_SECONDS: Final = 10.0


class AfterStart:
    """The step's state for one server. `problem` says why the server waits for it, or is ""."""

    def __init__(self, adapter: Adapter) -> None:
        self.is_declared = adapter._after_start_step is not None
        self.problem = ""
        self._done_in_start = 0
        self._failures = 0  # since the last success

    @property
    def status(self) -> str:
        """The `problem`, for the progress line."""
        if not self._failures:
            return "after_start is running"
        return f"after_start failed {pluralize(self._failures, 'time')}: {self.problem}"

    def is_due(self, start_count: int) -> bool:
        return self.is_declared and self._done_in_start != start_count

    def attempt(self, call: Caller, site: Site, start_count: int) -> bool:
        """Return whether the step succeeded. Raises UsageError for a mistake in the function, at the first start.

        Later, even a KeyError may come from a response that a fault has cut short, so every error is retried.
        """
        self.problem = self.problem or "it has not returned"
        try:
            call(run_after_start, replace(site, timeout=TIMEOUT_SECONDS))
        except Exception as error:
            if isinstance(error, UsageError) or out_of_files(error):
                raise
            self.problem = " ".join(describe_exception(error).split())
            self._failures += 1
            if is_programming_error(error) and not site.is_restart:
                advice = "fix it, or raise Refused to be called again"
                raise UsageError(f"after_start for {site.name} raised {self.problem}: {advice}") from error
            return False
        self.problem = ""
        self._failures = 0
        self._done_in_start = start_count
        return True
