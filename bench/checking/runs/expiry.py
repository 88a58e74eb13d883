"""Interprets `Tolerance.expiry`, which says whether skipped time may make a correct system fail."""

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

    def advice(self) -> str:
        """Name both declarations."""
        template = "declare `{}` if a lease, deadline or TTL expires by design, or `{}` to count this as a failure"
        test = self.setup.test
        if catalogue.is_simulated_compose_file(test.system, test.mode):
            return template.format("x-splitbrain: {expiry: true}", "{expiry: false}")
        return template.format(declaration_with(self.setup, expiry=True), "expiry=False")

    def permits(self, failure: Failure) -> bool | None:
        """Whether expiry may cause the failure. A crash belongs to one server, and any other failure to all."""
        crashed = failure.source.node or failure.source.server if isinstance(failure.source, Crash) else ""
        if crashed in self.setup.groups:
            return self.of_server(crashed)
        declared = set(map(self.of_server, self.setup.groups))
        if True in declared:
            return True
        return None if None in declared else False
