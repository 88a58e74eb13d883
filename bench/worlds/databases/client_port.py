"""Tells a server that listens at the wrong place from one that has not opened its port for clients yet."""

import re
from typing import Final

from splitbrain.support.units import SECOND
from splitbrain.systems.database import Database

from .listening import port_of
from .server import Server

SETTLED: Final = 10 * SECOND
"""For how long a server must have changed nothing to count as started."""
LOOK: Final = SECOND // 2
"""The time between two looks at its ports."""


class WrongPort:
    """Follows a server that is not ready, so that a mistake in its adapter does not cost all of `starts_within`.

    Many servers open other ports first, and the one for clients after a recovery or an election. So a server is given
    up early only if nothing suggests that it is still starting:

    - its adapter does not state `starts_within`,
    - it listens, but at none of the adapter's other `ports`,
    - its commands do not name the port for clients, unless it listens at that port of another address, and
    - it has neither opened a port nor written to its log for `SETTLED`.
    """

    def __init__(self, server: Server) -> None:
        self._server = server
        self._state: object = None
        self._changed = self._next_look = 0

    def is_certain(self, now: int) -> bool:
        """Whether the server will not listen where its clients connect. `now` is in nanoseconds."""
        server = self._server
        if now < self._next_look or server.database.starts_within != Database.starts_within:
            return False
        self._next_look = now + LOOK
        found = server.listens_at()
        state = found, server.log.stat().st_size if server.log.exists() else 0
        if state != self._state:
            self._state, self._changed = state, now
        if now - self._changed < SETTLED or not server.listens_elsewhere():
            return False
        ports = {*map(port_of, found)}
        if server.client_port in ports:
            return True
        words = " ".join(word for command in server.commands for word in command)
        return ports.isdisjoint(server.database.ports) and not re.search(rf"\b{server.client_port}\b", words)
