"""Examines the servers after the workload: runs the adapter's checks, and tests that the replicas converge."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import replace

from splitbrain.errors import UsageError
from splitbrain.reports.model.reason_codes import InconclusiveReason
from splitbrain.reports.model.record import Finding
from splitbrain.support.units import SECOND
from splitbrain.systems.database import Check, Difference, Site
from splitbrain.systems.groups import defines

from ..crashes.crash import describe_exception
from . import adapter_calls
from .backend import Backend
from .checks import CheckResults, run_checks
from .server import POLL_INTERVAL_SECONDS, Server

MIN_CONVERGENCE_SECONDS = 30.0
"""The least time that the servers get to converge."""


class FinalChecks:
    """Call `run` and then `conclude` for the adapter's checks. `check_convergence` is independent of them."""

    def __init__(self, backend: Backend, servers: Mapping[str, Server]) -> None:
        self.result = CheckResults()
        self.inconclusive_reason: InconclusiveReason | None = None
        """Is set if a check could not finish, which keeps the run from passing."""
        self._backend = backend
        self._servers = servers
        self._clock = backend.clock
        self._on_progress = backend.config.on_progress
        # `liveness` is the time that the system may take to recover, or None if it makes no such promise.
        liveness_seconds = (backend.config.system.fault_model.liveness or 0) / SECOND
        self._convergence_seconds = max(MIN_CONVERGENCE_SECONDS, liveness_seconds)

    def run(
        self, checks: Sequence[Check], site: Site, should_continue: Callable[[], bool], poll_servers: Callable[[], None]
    ) -> None:
        """Run the adapter's checks in the background, and call `poll_servers` until they end."""

        def check() -> None:
            with closing(self._backend.caller(self._backend.clients[0])) as call:
                self.result = run_checks(checks, call, site, self._clock, should_continue)

        self.result = CheckResults(problem="the checks did not finish")  # Stays if `check` does not complete.
        is_checking = self._clock.spawn(check)
        while is_checking():
            self._on_progress(", ".join(each.name for each in checks))
            self._clock.sleep(POLL_INTERVAL_SECONDS)
            poll_servers()

    def conclude(self) -> tuple[Finding, ...]:
        """Return the violation that `run` found, if any. Set `inconclusive_reason` if a check could not finish."""
        if self.result.problem:
            self.inconclusive_reason = InconclusiveReason(self.result.problem)
        return (self.result.finding,) if self.result.finding else ()

    def check_convergence(self, keys: Sequence[str]) -> tuple[Finding, ...]:
        """Let the adapter compare the running servers' data. `keys` are the keys that the workload has used."""
        sites = [
            replace(server.site, timeout=self._convergence_seconds, keys=keys)
            for server in self._servers.values()
            if server.up and not (server.is_removed or server.joining)
        ]
        if not (sites and defines(self._backend.database, "differences")):
            return ()

        try:
            with closing(self._backend.caller(sites[0].name)) as call:
                sentence = call(adapter_calls.differences, sites)
        except UsageError:
            raise
        except Exception as error:  # The history is complete, and must still be checked.
            problem = f"the check `differences` did not finish: {describe_exception(error)}"
            self.inconclusive_reason = InconclusiveReason(problem)
            return ()
        node = sentence.server if isinstance(sentence, Difference) else sites[0].name
        finding = Finding(monitor="convergence", sentence=str(sentence), node=node, time=self._clock.now)
        return (finding,) if sentence else ()
