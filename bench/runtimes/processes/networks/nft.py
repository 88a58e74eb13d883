"""Sets rules of nftables through its library, in the network namespace in which `Rules` was made."""

import ctypes
import re
from typing import Final

LIBRARY: Final = "libnftables.so.1"
PROBE_RULESET: Final = (
    "table bridge u0 { chain faults { type filter hook prerouting priority 0; numgen random mod 9 < 1 drop; }; }"
)
"""A ruleset that probes for the kernel features that `table` needs."""
_COUNTER: Final = re.compile(r"table bridge u(\d+) \{\s+counter hits \{\s+packets (\d+)")


class Rules:
    """Runs nft(8) commands. Raises OSError if the library is missing or a command fails."""

    def __init__(self) -> None:
        self._library = ctypes.CDLL(LIBRARY)
        self._library.nft_ctx_new.restype = ctypes.c_void_p
        for name in ("nft_ctx_get_output_buffer", "nft_ctx_get_error_buffer"):
            getattr(self._library, name).restype = ctypes.c_char_p
        self._context = ctypes.c_void_p(self._library.nft_ctx_new(0))
        self._library.nft_ctx_buffer_output(self._context)
        self._library.nft_ctx_buffer_error(self._context)

    def run(self, commands: str) -> str:
        """Run commands as one transaction, and return their output."""
        failed = self._library.nft_run_cmd_from_buffer(self._context, commands.encode())
        output: bytes = self._library.nft_ctx_get_output_buffer(self._context)
        error: bytes = self._library.nft_ctx_get_error_buffer(self._context)
        if failed:
            raise OSError(0, f"nft: {error.decode().strip().partition(chr(10))[0]}")
        return output.decode()


def table(unit: int, selected: str) -> str:
    """Return the table for one fault, which drops the `selected` packets on the links in its set `links`.

    Packets are dropped before the bridge forwards them, so that each is counted once.
    """
    # `unit` is the fault's ID. `selected` is an nft expression, or "" for all packets. A bandwidth limit keeps its
    # state for each link in `meters`.
    return f"""table bridge u{unit} {{
        counter hits {{}}
        set links {{ type ipv4_addr . ipv4_addr; }}
        set meters {{ type ipv4_addr . ipv4_addr; flags dynamic; size 65535; }}
        chain faults {{
            type filter hook prerouting priority 0;
            ip saddr . ip daddr @links {selected} counter name hits drop;
        }}
    }}"""


def counters(listed: str) -> dict[int, int]:
    """How many packets each unit has dropped, from what `list counters` prints."""
    return {int(unit): int(packets) for unit, packets in _COUNTER.findall(listed)}
