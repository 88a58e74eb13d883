"""Distinguishes a server that listens on the wrong endpoint from one that has not opened its client port yet."""

import os
import re
from pathlib import Path
from typing import Final

from splitbrain.support.units import SECOND
from splitbrain.systems.database import Adapter
from splitbrain.systems.groups import defines
from splitbrain.systems.stores.adapter import StoreAdapter

from .listening import port_of
from .server import Server

SETTLE_TIME_NS: Final = 10 * SECOND
"""How long a server must show no change to count as started."""
BUSY_CPU_SECONDS: Final = 0.25
"""Seconds of CPU time that count as a change."""
POLL_INTERVAL_NS: Final = SECOND // 2
"""The interval between polls of the server's ports."""


class WrongPortDetector:
    """Watches a server that is not ready, so that an adapter mistake is reported before `starts_within` expires.

    Many servers open their client port last, after a recovery or an election. So the wait ends early only if nothing
    suggests that the server is still starting:

    - its adapter overrides neither `starts_within` nor `ready`,
    - for `SETTLE_TIME_NS` it has not opened a port, written to its log, or used much CPU time, and
    - either it listens on the client port at the wrong address, or it listens only on ports outside the adapter's
      `ports` and its commands do not mention the client port.
    """

    def __init__(self, server: Server) -> None:
        self._server = server
        self._state: object = None
        self._changed_at = self._next_poll_at = 0

    def explanation(self) -> str:
        server = self._server
        advice = "start it at `site.endpoint`, correct `ports`"
        if isinstance(server.adapter, StoreAdapter):
            advice = "start it at `{endpoint}`, correct `port`, pass `localhost_ports` if it must listen at localhost"
        return (
            f"{server.name} listens at {server.listens_elsewhere()}: {advice}, "
            "or set `starts_within` if it opens that port later"
        )

    def is_certain(self, now: int) -> bool:
        """Whether the server will not listen where its clients connect. `now` is in nanoseconds."""
        server, database = self._server, self._server.adapter
        has_custom_start = server.database.starts_within != Adapter.starts_within or defines(database, "ready")
        if has_custom_start or now < self._next_poll_at:
            return False

        self._next_poll_at = now + POLL_INTERVAL_NS
        endpoints = server.listens_at()
        log_size = server.log.stat().st_size if server.log.exists() else 0
        cpu_seconds = sum(_cpu_seconds(process.pid) for process in server.processes())
        state = endpoints, log_size, cpu_seconds // BUSY_CPU_SECONDS
        if state != self._state:
            self._state = state
            self._changed_at = now
        if now - self._changed_at < SETTLE_TIME_NS or not server.listens_elsewhere():
            return False

        ports = {*map(port_of, endpoints)}
        if server.client_port in ports:  # The port is right, so the address is wrong.
            return True
        command_text = " ".join(word for command in server.commands for word in command)
        return ports.isdisjoint(database.ports) and not re.search(rf"\b{server.client_port}\b", command_text)


def _cpu_seconds(pid: int) -> float:
    """The CPU time that a process has used: the fields utime and stime of proc_pid_stat(5). 0 if it has ended."""
    try:
        # The command name ends with ")" and may contain spaces, so fields are counted from there.
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return 0
    user_ticks, system_ticks = int(fields[11]), int(fields[12])
    return (user_ticks + system_ticks) / os.sysconf("SC_CLK_TCK")
