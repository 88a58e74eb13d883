"""A key-value server, which combines the store with a Raft replica."""

from collections.abc import Callable, Sequence

from ..key_value import LOG, Command, KeyValueServer, Reply, Store
from ..node import Context
from ..replicated import Scalar
from .replica import RaftReplica

READS = ("read", "get")
CHANGES = ("join", "leave")
TRANSFER = "transfer"

FEWEST = 3
"""The smallest group that survives a crash. The leader rejects a `leave` that would go below it."""
REJECTED = "rejected"
"""The key that marks such a `leave`, and its output. It is logged, so that a retry is rejected too."""


class RaftStore(Store):
    """A store that also accepts membership commands, which leave its values unchanged."""

    def execute(self, f: str, key: Scalar, value: Scalar, expected: Scalar) -> Scalar:
        """Execute an operation and return its output, without checking for duplicates."""
        if f in CHANGES:
            return REJECTED if key == REJECTED else None
        return super().execute(f, key, value, expected)


class Server(KeyValueServer):
    """The store, replicated by Raft. `peers` are the initial members of the group."""

    def __init__(
        self, peers: Sequence[str], replica: type[RaftReplica] = RaftReplica, store: Callable[[], Store] = RaftStore
    ) -> None:
        super().__init__()
        self.store = store()
        self.replica: RaftReplica = replica(peers, self.store, self)
        self.subnodes = {LOG: self.replica}

    def role(self) -> str:
        return self.replica.role()

    def probe(self) -> dict[str, object]:
        """Return the state that the lab's cases inspect."""
        replica, log = self.replica, self.replica.log
        committed = log.term(replica.commit) if log.base <= replica.commit <= log.last else 0
        return {
            "term": replica.term,
            "vote": replica.voted_for,
            "last": log.last,
            "commit": replica.commit,
            "commit_term": committed,
        }

    def agree(self, ctx: Context, command: Command) -> bool:
        """Dispatch a command. Reads bypass the log. For `join`, `leave` and `transfer`, the value is a server name."""
        client, number, f, _, server, _ = command
        inner = ctx.sub(LOG)
        if f in READS:
            return self.replica.read(inner, command)
        if f == TRANSFER:
            if taken := self.replica.transfer(inner, str(server)):
                ctx.send(client, Reply(number, None))
            return taken
        if f in CHANGES:
            members = self.replica.log.members
            others = tuple(member for member in members if member != server)
            changed = others if f == "leave" else (*others, str(server))
            if len(changed) < len(members) <= FEWEST:
                return super().agree(ctx, (client, number, f, REJECTED, server, None))
            if len(changed) != len(members):
                return self.replica.reconfigure(inner, command, changed)
        return super().agree(ctx, command)

    def readable(self, ctx: Context, request: Command) -> None:
        """Serve a read from the local store."""
        client, number, f, key, *_ = request
        ctx.send(client, Reply(number, self.store.execute(f, key, None, None)))
