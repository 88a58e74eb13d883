"""The largest test that Splitbrain runs. Each limit is well above real use, and stops a typo or a runaway server.

`docs/reference/limits.md` shows this table.
"""

from typing import Final

MEGABYTE: Final = 1_000_000

MAX_SERVERS: Final = 100
MAX_CLIENTS: Final = 1_000
MAX_KEYS: Final = 10_000

MAX_RESPONSE_BYTES: Final = 16 * MEGABYTE
"""The size of one response to a client."""

MAX_LOG_BYTES: Final = 100 * MEGABYTE
"""The output of one server in one run."""
