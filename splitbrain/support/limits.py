"""The largest test that Splitbrain runs. Each limit is well above real use, and stops a typo or a runaway server.

`docs/reference/limits.md` shows this table.
"""

import os
from collections.abc import Mapping
from typing import Final

from ..errors import BenchError, UsageError

MEGABYTE: Final = 1_000_000

MAX_SERVERS: Final = 100
MAX_CLIENTS: Final = 1_000
MAX_KEYS: Final = 100_000

MAX_RESPONSE_BYTES: Final = 16 * MEGABYTE
"""The size of one response to a client."""

MAX_LOG_BYTES: Final = 100 * MEGABYTE
"""The output of one server in one run."""

MAX_OPERATIONS: Final = 10_000_000
MAX_RATE: Final = 1_000_000
"""Operations per second."""

MAX_JOBS: Final = 1_024
MAX_CAMPAIGN_TESTS: Final = 10_000
"""The combinations of options in one table of a campaign file."""

MAX_SIZES: Final = {
    "servers": MAX_SERVERS,
    "clients": MAX_CLIENTS,
    "keys": MAX_KEYS,
    "operations": MAX_OPERATIONS,
    "rate": MAX_RATE,
}
"""The limits of a test's options."""

LOG_QUOTA: Final = "SPLITBRAIN_MAX_LOG"
QUOTAS: Final = {
    LOG_QUOTA: MAX_LOG_BYTES,
    "SPLITBRAIN_MAX_FILES": 4_000 * MEGABYTE,
    "SPLITBRAIN_MAX_MEMORY": 4_000 * MEGABYTE,
}
"""The bytes that each server may use, by the environment variables that override them in megabytes."""


class LogLimitError(BenchError):
    """A node has printed more than `limit` bytes. The tracer has the same message (quotas.hpp)."""

    def __init__(self, node: str, limit: int) -> None:
        super().__init__(
            f"{node} has printed more than {limit // MEGABYTE} MB to its log, which is the limit; "
            f"if it needs more, set {LOG_QUOTA} (in MB)"
        )


def require_at_most(name: str, value: int | None, limit: int) -> None:
    """Raise UsageError if the value exceeds the limit."""
    if value is not None and value > limit:
        raise UsageError(f"{name} is {value:,}: expected at most {limit:,}; reduce it")


def quota(name: str, variables: Mapping[str, str] = os.environ) -> int:
    """Return one of the `QUOTAS` in bytes. Raise UsageError if its variable is invalid."""
    text = variables.get(name)
    if not text:
        return QUOTAS[name]
    if not text.isdecimal() or not 0 < int(text) < 10**12:
        raise UsageError(f"{name} is {text!r}: set it to a number of megabytes, such as {QUOTAS[name] // MEGABYTE}")
    return int(text) * MEGABYTE
