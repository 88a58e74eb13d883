"""Interprets `Tolerance.expiry`, which says whether skipped time may make a correct system fail."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from splitbrain.reports.model.failure import Failure
from splitbrain.reports.model.record import Crash
from splitbrain.systems.system import System, deployment_of

from ...definition import catalogue
from ...definition.test import Test
from .declarations import declaration_with


@dataclass(frozen=True)
class ExpiryDeclarations:
    """The declarations of a test's servers. `groups` has each server's group. A result of None means undeclared."""

    test: Test
    system: System
    groups: Mapping[str, str]

    @classmethod
    def of(cls, test: Test) -> ExpiryDeclarations:
        system = catalogue.system(test.system, test.mode, test.workload, test.options)
        return cls(test, system, deployment_of(system, test.servers, test.bug, test.options).groups)

    def of_server(self, name: str) -> bool | None:
        return self.system.fault_model.tolerance(self.groups[name]).expiry

    def permits(self, failures: Iterable[Failure]) -> bool | None:
        """Return True if expiry is declared for all of these failures, and False if it is ruled out for any."""
        declared = set(map(self._of_failure, failures))
        if False in declared:
            return False
        return None if None in declared else True

    def advice(self) -> str:
        """Name both declarations."""
        template = "declare `{}` if a lease, deadline or TTL expires by design, or `{}` to count this as a failure"
        if catalogue.is_simulated_compose_file(self.test.system, self.test.mode):
            return template.format("x-splitbrain: {expiry: true}", "{expiry: false}")
        return template.format(declaration_with(self.test, expiry=True), "expiry=False")

    def _of_failure(self, failure: Failure) -> bool | None:
        """A crash belongs to one server. Any other failure may come from any server."""
        if failure.origin.is_bug_signal:
            return False
        crashed = failure.source.node or failure.source.server if isinstance(failure.source, Crash) else ""
        if crashed in self.groups:
            return self.of_server(crashed)
        declared = set(map(self.of_server, self.groups))
        if True in declared:
            return True
        return None if None in declared else False
