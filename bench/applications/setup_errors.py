"""Collects all that keeps the services of a compose file from running, so that a user sees it at once."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from splitbrain.errors import UsageError

WITHOUT: Final = "without"
"""The option that names the services to leave out, with commas."""


class Obstacles:
    """`left_out` are the services that the user has left out already."""

    def __init__(self, left_out: list[str]) -> None:
        self.left_out = left_out
        self._found: dict[str, list[str]] = {}

    def add(self, service: str, *reasons: str) -> None:
        for reason in reasons:
            self._found.setdefault(service, []).append(reason)

    @contextmanager
    def of(self, service: str) -> Iterator[None]:
        """Note a UsageError, and go on after the block."""
        try:
            yield
        except UsageError as error:
            self.add(service, str(error))

    def require_none(self) -> None:
        """Raises UsageError with all of them."""
        if names := sorted(self._found):
            reasons = "; ".join(f"services.{name}: {reason}" for name in names for reason in self._found[name])
            option = f"-o {WITHOUT}={','.join((*self.left_out, *names))}"
            raise UsageError(f"{reasons}; exclude services that your tests do not need, for example with {option}")
