"""A key-value server, which combines the store with a Paxos replica."""

from collections.abc import Callable, Sequence

from ..key_value import LOG, KeyValueServer, Store
from .replica import PaxosReplica


class Server(KeyValueServer):
    """The store, replicated by Paxos. `peers` are all servers, this one among them."""

    def __init__(
        self, peers: Sequence[str], replica: type[PaxosReplica] = PaxosReplica, store: Callable[[], Store] = Store
    ) -> None:
        super().__init__()
        self.store = store()
        self.replica: PaxosReplica = replica(peers, self.store, self)
        self.subnodes = {LOG: self.replica}

    def role(self) -> str:
        return self.replica.role()

    def probe(self) -> dict[str, object]:
        """Return the state that the lab's cases inspect."""
        replica, ballot = self.replica, self.replica.promised
        return {"promised": (ballot.number, ballot.node), "executed": replica.executed, "cleared": replica.cleared}
