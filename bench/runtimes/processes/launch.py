"""The environment in which processes are started."""

import shutil
from typing import Final

RESPONSE_TIMEOUT_SECONDS: Final = 30.0
"""The timeout for a server's response, in seconds. It normally takes a millisecond, but longer under load."""


def die_with_parent_prefix() -> tuple[str, ...]:
    """Return a command prefix that makes the kernel kill the child when this process exits; () without setpriv."""
    return ("setpriv", "--pdeathsig", "KILL", "--") if shutil.which("setpriv") else ()
