"""Discards the reads of a declared store whose response may have been cut off by the death of its server.

An HTTP/1.0 body ends when the connection closes. So if the server is killed while it sends `14`, the client sees the
complete response `1`, or an empty one. Only the runtime knows that the server has died.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from ..actions import Completed
from .server import Server


def without_incomplete_read(
    event: Completed, servers: Mapping[str, Server], start_counts: Mapping[str, int]
) -> Completed:
    """Return the completion to record. `start_counts` are those of the servers when the operation began."""
    read = event.exchanges[-1] if event.exchanges else None
    if read is None or read.kind != "read" or not read.ends_at_close:
        return event
    server = servers[read.server]
    if server.up and server.start_count == start_counts[server.name] and server.exit_code is None:
        return event
    incomplete = replace(read, meaning="unknown", certainty="certain", ambiguity=None, has_response=False)
    error = f"no complete response from {server.name}: it stopped before the response ended"
    return replace(event, outcome="fail", output=None, error=error, exchanges=(*event.exchanges[:-1], incomplete))
