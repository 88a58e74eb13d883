"""The client of a declared store that is a long-lived program, usually a thin wrapper around a client library."""

import re
from dataclasses import dataclass
from typing import ClassVar, Final

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..course_lab import CourseLab
from .exchange import Meaning
from .protocol import StoreProtocol
from .responses import Extracted, Pattern, Response

TIMEOUT_NS: Final = 10 * SECOND
"""The default timeout of an operation. A timeout kills the program, so a short one would hide bugs in its retries."""


@dataclass(frozen=True, kw_only=True)
class Process(StoreProtocol):
    """A client for `store` that keeps `command` running, and writes each request as a line to its standard input.

    The program responds on standard output with a line such as `@response OK`. Output without the `marker` is logged.
    """

    command: str
    marker: str = "@response"
    ok: Pattern | None = re.compile(r"^ok\b", re.IGNORECASE)  # The response that acknowledges a write.
    missing: Pattern = ""  # An empty response to a read means that the key is missing.

    has_status_codes: ClassVar[bool] = False

    def __post_init__(self) -> None:
        super().__post_init__()
        for name, value in {"command": self.command, "marker": self.marker}.items():
            if not isinstance(value, str) or not value.strip():
                raise UsageError(f"Process(): {name} is {value!r:.80}: pass a non-empty string")


@dataclass(frozen=True, kw_only=True)
class LabProcess(Process):
    """A course kit's client. It prints exactly what the solution returned, so no response is ambiguous."""

    lab: CourseLab

    UNSUPPORTED_EXIT_CODE: ClassVar[int] = 64
    """The kit cannot run this solution. That is a usage error, and no failure of the solution."""

    def _extract(self, response: Response) -> Extracted:
        return Extracted(response.text)

    def _meaning_of_read(self, response: Response) -> Meaning:
        return "value" if response.text else "missing"
