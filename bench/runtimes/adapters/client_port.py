"""Tells a server that listens at the wrong place from one that has not opened its port for clients yet."""

import os
import re
from pathlib import Path
from typing import Final

from splitbrain.support.units import SECOND
from splitbrain.systems.database import Database
from splitbrain.systems.groups import defines
from splitbrain.systems.stores.adapter import StoreAdapter

from .listening import port_of
from .server import Server

SETTLED: Final = 10 * SECOND
"""For how long a server must have changed nothing to count as started."""
BUSY: Final = 0.25
"""Seconds of CPU time that count as a change."""
LOOK: Final = SECOND // 2
"""The time between two looks at its ports."""


class WrongPort:
    """Follows a server that is not ready, so that a mistake in its adapter does not cost all of `starts_within`.

    Many servers open other ports first, and the one for clients after a recovery or an election. So a server is given
    up early only if nothing suggests that it is still starting:

    - its adapter has neither `starts_within` nor a `ready` of its own,
    - it listens, but at none of the adapter's other `ports`,
    - its commands do not name the port for clients, unless it listens at that port of another address, and
    - for `SETTLED` it has not opened a port, written to its log, or computed much.
    """

    def __init__(self, server: Server) -> None:
        self._server = server
        self._state: object = None
        self._changed = self._next_look = 0

    def explanation(self) -> str:
        server, advice = self._server, "start it at `site.endpoint`, correct `ports`"
        if isinstance(server.adapter, StoreAdapter):
            advice = "start it at `{endpoint}`, correct `port`, pass `localhost_ports` if it must listen at localhost"
        return (
            f"{server.name} listens at {server.listens_elsewhere()}: {advice}, "
            "or set `starts_within` if it opens that port later"
        )

    def is_certain(self, now: int) -> bool:
        """Whether the server will not listen where its clients connect. `now` is in nanoseconds."""
        server, database = self._server, self._server.adapter
        knows_its_start = server.database.starts_within != Database.starts_within or defines(database, "ready")
        if knows_its_start or now < self._next_look:
            return False
        self._next_look = now + LOOK
        found = server.listens_at()
        written = server.log.stat().st_size if server.log.exists() else 0
        computed = sum(_cpu_seconds(process.pid) for process in server.processes())
        state = found, written, computed // BUSY
        if state != self._state:
            self._state, self._changed = state, now
        if now - self._changed < SETTLED or not server.listens_elsewhere():
            return False
        ports = {*map(port_of, found)}
        if server.client_port in ports:
            return True
        words = " ".join(word for command in server.commands for word in command)
        return ports.isdisjoint(database.ports) and not re.search(rf"\b{server.client_port}\b", words)


def _cpu_seconds(pid: int) -> float:
    """The CPU time that a process has used: the fields utime and stime of proc_pid_stat(5). 0 if it has ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return 0
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
