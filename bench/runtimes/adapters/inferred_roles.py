"""Gives the servers of a declared store the roles that their responses show (nemesis/cluster/leader_inference.py)."""

from collections.abc import Mapping, Sequence

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.cluster.leader_inference import LeaderInference, Write
from splitbrain.systems.database import NONVOTER
from splitbrain.systems.stores.exchange import Exchange

from ..processes.recorder import Recorder
from .server import Server


class InferredRoles:
    def __init__(self, inference: LeaderInference, servers: Mapping[str, Server], recorder: Recorder) -> None:
        self._inference = inference
        self._servers = servers
        self._recorder = recorder
        self._rejecting_reads: set[str] = set()
        """The servers that have rejected a read, and served no operation since."""
        self._serving_reads = ""
        """The last server that a read showed to lead."""
        self._leader_seen_at = 0
        """When an operation last showed a leader. A read that began earlier may have outdated responses."""

    def update(self, op: Invocation, exchanges: Sequence[Exchange], now: int) -> list[Server]:
        """Apply the responses of a completed operation, and return the servers whose role has changed."""
        writes = [exchange for exchange in exchanges if exchange.kind != "read"]
        if not writes:
            if op.time >= self._leader_seen_at:
                self._record_read(exchanges, now)
            return []
        # Ignore retries: they may span several elections, and even a follower can acknowledge a duplicate.
        first_unknown = next((index for index, each in enumerate(writes) if each.meaning == "unknown"), len(writes))
        writes = writes[: first_unknown + 1]
        rejected_by = [exchange.server for exchange in writes if exchange.meaning == "not_leader"]
        acknowledged_by = writes[-1].server if writes[-1].meaning == "ok" else ""
        self._rejecting_reads.discard(acknowledged_by)
        had_several_writers = self._inference.has_several_writers
        roles = self._inference.roles_after(Write(op.key, op.time, now, rejected_by, acknowledged_by))
        if self._inference.has_several_writers and not had_several_writers:
            return self._withdraw()

        if "leader" in roles.values():
            self._leader_seen_at = now
        changed = []
        for name, role in roles.items():
            server = self._servers[name]
            # A rejection is seen only when its operation ends, which can be a whole timeout later.
            is_outdated = role == "follower" and op.time < max(server.role_inferred_at or 0, server.role_polled_at)
            is_still_nonvoter = role == "follower" and server.role == NONVOTER
            if is_outdated or is_still_nonvoter or not server.up or server.blocked:
                continue
            server.role_inferred_at = now if role == "leader" else op.time
            self._recorder.role(name, role, is_inferred=True)
            if role != server.role:
                server.role = role
                changed.append(server)
        return changed

    def _record_read(self, exchanges: Sequence[Exchange], now: int) -> None:
        """Record the roles that a read shows. A shrunk run rarely has a write after its failover.

        A server leads if it serves a read while all other running servers reject reads. Faults do not use these roles,
        because a read is weaker evidence than a write.
        """
        running = {name: server for name, server in self._servers.items() if server.up and not server.blocked}
        if self._inference.has_several_writers or any(server.role_polled_at for server in running.values()):
            return
        rejected_by = [each.server for each in exchanges if each.meaning == "not_leader" and each.server in running]
        served_by = exchanges[-1].server if exchanges and exchanges[-1].meaning in ("value", "missing") else ""
        self._rejecting_reads = self._rejecting_reads.union(rejected_by) - {served_by}
        others = running.keys() - {served_by}
        shows_leader = served_by in running and bool(others) and others <= self._rejecting_reads
        for name in rejected_by:
            was_leader = running[name].role == "leader" or name == self._serving_reads
            if shows_leader or was_leader:
                self._recorder.role(name, "follower", is_inferred=True)
        if shows_leader:
            self._serving_reads, self._leader_seen_at = served_by, now
            self._recorder.role(served_by, "leader", is_inferred=True)

    def _withdraw(self) -> list[Server]:
        """Return to the roles that the servers have reported themselves, if any."""
        reported_roles = self._recorder.withdraw_inferred_roles()
        changed = [server for server in self._servers.values() if server.role_inferred_at is not None]
        for server in changed:
            server.role = reported_roles.get(server.name, "")
            server.role_inferred_at = None
        return changed
