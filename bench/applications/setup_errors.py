"""Collects the setup errors of all services in a compose file, to report them together."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from splitbrain.errors import UsageError

WITHOUT_OPTION: Final = "without"
"""The option that lists the services to exclude, separated by commas."""


class SetupErrors:
    """Setup errors by service. `excluded` lists the services that the user has already excluded."""

    def __init__(self, excluded: list[str]) -> None:
        self.excluded = excluded
        self._errors: dict[str, list[str]] = {}

    def add(self, service: str, *reasons: str) -> None:
        for reason in reasons:
            self._errors.setdefault(service, []).append(reason)

    @contextmanager
    def collecting(self, service: str) -> Iterator[None]:
        """Record and suppress a UsageError raised in the block."""
        try:
            yield
        except UsageError as error:
            self.add(service, str(error))

    def raise_if_any(self) -> None:
        """Raise one UsageError that lists all recorded errors, if there are any."""
        if names := sorted(self._errors):
            reasons = "; ".join(f"services.{name}: {reason}" for name in names for reason in self._errors[name])
            option = f"-o {WITHOUT_OPTION}={','.join((*self.excluded, *names))}"
            raise UsageError(f"{reasons}; exclude services that your tests do not need, for example with {option}")
