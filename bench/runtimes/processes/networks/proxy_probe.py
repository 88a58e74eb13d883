"""Probes whether this machine lets Splitbrain redirect the connections of external servers to proxies."""

import socket
import subprocess
import sys
import tempfile
from contextlib import closing
from functools import cache
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError

from ..shims.interceptor import Interceptor
from .framing import LOOPBACK

_CLIENT: Final = """
import os, socket, sys
error = socket.socket().connect_ex((sys.argv[1], int(sys.argv[2])))
sys.exit(os.strerror(error) if error else 0)
"""


@cache
def proxy_obstacle() -> str:
    """Return why connections cannot be redirected, as a clause; "" if they can."""
    try:
        error = _redirect_connection()
    except (UsageError, OSError) as failure:
        return str(failure)
    return error and f"this machine or container forbids redirecting connections ({error})"


def _redirect_connection() -> str:
    """Have a process connect to a port that does not listen, and redirect it to one that does. Return its error."""
    with (
        tempfile.TemporaryDirectory() as folder,
        socket.socket() as server,
        socket.create_server((LOOPBACK, 0)) as proxy,
        closing(Interceptor(Path(folder, "calls"), route=lambda _: proxy.getsockname())) as interceptor,
    ):
        server.bind((LOOPBACK, 0))
        command = (*interceptor.prefix, sys.executable, "-I", "-S", "-c", _CLIENT, *map(str, server.getsockname()))
        client = subprocess.run(command, capture_output=True, text=True)
    if client.returncode == 0:
        return ""
    return client.stderr.strip().rpartition("\n")[2] or f"exit code {client.returncode}"
