"""Collects the setup errors of all services in a compose file, to report them together."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from splitbrain.errors import UsageError

WITHOUT: Final = "without"
"""The option that lists the services to exclude, separated by commas."""


class Obstacles:
    """Setup errors by service. `excluded` lists the services that the user has already excluded."""

    def __init__(self, left_out: list[str]) -> None:
        self.left_out = left_out
        self._found: dict[str, list[str]] = {}

    def add(self, service: str, *reasons: str) -> None:
        for reason in reasons:
            self._found.setdefault(service, []).append(reason)

    @contextmanager
    def of(self, service: str) -> Iterator[None]:
        """Record and suppress a UsageError raised in the block."""
        try:
            yield
        except UsageError as error:
            self.add(service, str(error))

    def require_none(self) -> None:
        """Raise one UsageError that lists all recorded errors, if there are any."""
        if names := sorted(self._found):
            reasons = "; ".join(f"services.{name}: {reason}" for name in names for reason in self._found[name])
            option = f"-o {WITHOUT}={','.join((*self.left_out, *names))}"
            raise UsageError(f"{reasons}; exclude services that your tests do not need, for example with {option}")
