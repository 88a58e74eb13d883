"""Quotes a server's log in error messages."""

from ..crash import error_and_tail_lines, error_and_tail_of
from .server import Server


def log_summary(server: Server, *, show_path: bool) -> str:
    """Return hints about the server's command, followed by the end of its log since its last start."""
    text = "It has written nothing"
    if server.log.exists() and server.log.stat().st_size > server.log_start_offset:
        source = f" (from {server.log})" if show_path else ""
        text = error_and_tail_of(server.log, server.log_start_offset) + source
    return ". ".join((*server.hints(), text))


def last_log_lines(server: Server) -> tuple[str, ...]:
    return error_and_tail_lines(server.log, server.log_start_offset)
