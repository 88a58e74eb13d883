"""Gives the servers of a declared store the roles that their responses show (nemesis/cluster/leader_inference.py)."""

from collections.abc import Mapping, Sequence

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.cluster.leader_inference import LeaderInference, Write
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

    def update(self, op: Invocation, exchanges: Sequence[Exchange], now: int) -> list[Server]:
        """Apply the responses of a completed operation, and return the servers whose role has changed."""
        writes = [exchange for exchange in exchanges if exchange.kind != "read"]
        if not writes:
            self._record_read(exchanges)
            return []
        rejected_by = [exchange.server for exchange in writes if exchange.meaning == "not_leader"]
        acknowledged_by = writes[-1].server if writes[-1].meaning == "ok" else ""
        self._rejecting_reads.discard(acknowledged_by)
        had_several_writers = self._inference.has_several_writers
        roles = self._inference.roles_after(Write(op.key, op.time, now, rejected_by, acknowledged_by))
        if self._inference.has_several_writers and not had_several_writers:
            return self._withdraw()

        changed = []
        for name, role in roles.items():
            server = self._servers[name]
            # A rejection is seen only when its operation ends, which can be a whole timeout later.
            is_outdated = role == "follower" and op.time < max(server.role_inferred_at or 0, server.role_polled_at)
            if is_outdated or not server.up or server.blocked:
                continue
            server.role_inferred_at = now if role == "leader" else op.time
            self._recorder.role(name, role, is_inferred=True)
            if role != server.role:
                server.role = role
                changed.append(server)
        return changed

    def _record_read(self, exchanges: Sequence[Exchange]) -> None:
        """Record as leader a server that serves a read while all other running servers reject reads.

        A shrunk run rarely has a write after its failover, so its report would lack the new leader. Faults do not use
        this role, because a read is weaker evidence than a write.
        """
        rejected_by = [exchange.server for exchange in exchanges if exchange.meaning == "not_leader"]
        self._rejecting_reads.update(rejected_by)
        if not exchanges or exchanges[-1].meaning not in ("value", "missing"):
            return
        reader = exchanges[-1].server
        self._rejecting_reads.discard(reader)
        running = {name: server for name, server in self._servers.items() if server.up and not server.blocked}
        others = running.keys() - {reader}
        is_polled = any(server.role_polled_at for server in running.values())
        if is_polled or self._inference.has_several_writers or reader not in running:
            return
        if others and others <= self._rejecting_reads:
            for name in others.intersection(rejected_by):
                self._recorder.role(name, "follower", is_inferred=True)
            self._recorder.role(reader, "leader", is_inferred=True)

    def _withdraw(self) -> list[Server]:
        """Return to the roles that the servers have reported themselves, if any."""
        reported_roles = self._recorder.withdraw_inferred_roles()
        changed = [server for server in self._servers.values() if server.role_inferred_at is not None]
        for server in changed:
            server.role = reported_roles.get(server.name, "")
            server.role_inferred_at = None
        return changed
