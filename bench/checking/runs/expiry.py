"""Interprets `Tolerance.expiry`, which says whether skipped time may make a correct system fail."""

from collections.abc import Iterable
from dataclasses import dataclass

from splitbrain.reports.model.failure import Failure
from splitbrain.reports.model.record import Crash

from ...definition import catalogue
from ...setup.setup import Setup
from .declarations import declaration_with


@dataclass(frozen=True)
class ExpiryDeclarations:
    """The declarations of a test's servers. A result of None means undeclared."""

    setup: Setup

    def of_server(self, name: str) -> bool | None:
        return self.setup.declared.fault_model.tolerance(self.setup.groups[name]).expiry

    def permits(self, failures: Iterable[Failure]) -> bool | None:
        """Return True if expiry is declared for all of these failures, and False if it is ruled out for any."""
        declared = set(map(self._of_failure, failures))
        if False in declared:
            return False
        return None if None in declared else True

    def advice(self) -> str:
        """Name both declarations."""
        template = "declare `{}` if a lease, deadline or TTL expires by design, or `{}` to count this as a failure"
        test = self.setup.test
        if catalogue.is_simulated_compose_file(test.system, test.mode):
            return template.format("x-splitbrain: {expiry: true}", "{expiry: false}")
        return template.format(declaration_with(self.setup, expiry=True), "expiry=False")

    def _of_failure(self, failure: Failure) -> bool | None:
        """A crash belongs to one server. Any other failure may come from any server."""
        if failure.origin.is_bug_signal:
            return False
        crashed = failure.source.node or failure.source.server if isinstance(failure.source, Crash) else ""
        if crashed in self.setup.groups:
            return self.of_server(crashed)
        declared = set(map(self.of_server, self.setup.groups))
        if True in declared:
            return True
        return None if None in declared else False
