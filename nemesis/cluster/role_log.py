"""Records the roles of servers over time, for reports and failover counts. It never affects target selection."""


class RoleLog:
    """`changes` has the time, server and new role of each observed change. A server that is down has the role ""."""

    def __init__(self) -> None:
        self.changes: list[tuple[int, str, str]] = []
        self._latest: dict[str, str] = {}

    def record(self, time: int, server: str, role: str) -> None:
        if role != self._latest.get(server):
            self._latest[server] = role
            self.changes.append((time, server, role))
