"""Quotes a server's log in error messages."""

from splitbrain.reports.formatting.crash_text import LATER_LINES, quoted_log

from ..crashes.crash import error_and_tail_lines, first_errors
from .server import Server


def log_summary(server: Server, *, show_path: bool) -> str:
    """Return hints about the server's command, followed by the end of its log since its last start."""
    text = "It has written nothing"
    if server.log_size > server.log_start_offset:
        source = f" (from {server.log})" if show_path else ""
        text = log_tail(server) + source
    return ". ".join((*server.hints(), text))


def log_tail(server: Server) -> str:
    return quoted_log(last_log_lines(server))


def last_log_lines(server: Server) -> tuple[str, ...]:
    """Return the end of the log since the last start, after the first errors that a shutdown has pushed out."""
    tail = error_and_tail_lines(server.log, server.log_start_offset, server.framework)
    earlier = [record for record in first_errors(server.log, server.log_start_offset) if record not in quoted_log(tail)]
    return (*earlier, LATER_LINES, *tail) if earlier else tail
