"""The client of a declared store: it turns operations into requests, and follows rejections to the leader."""

from collections.abc import Callable, Collection, Sequence

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ..database import Refused, Site, Unreachable
from .channels import Channel, Rejected
from .exchange import Exchange
from .protocol import Arguments, Kind, Result
from .values import from_store, to_store


class StoreClient:
    """A `Connection`. `fallbacks` name the servers that it tries after a rejection, and `kinds` the declared requests.

    Each operation begins at the client's own server. A client that stayed with the leader would never see a follower's
    stale read, nor write to a leader that has been replaced. If `primaries` are named, only they get writes.
    """

    reconnects = False  # If true, the runner keeps this client after an unknown outcome.

    def __init__(
        self,
        site: Site,
        fallbacks: Sequence[str],
        kinds: Collection[Kind],
        open_channel: Callable[[Site], Channel],
        primaries: Sequence[str] = (),
    ) -> None:
        self.answered_by = site.name
        self.store_exchanges: list[Exchange] = []
        """The requests and responses of the last operation."""
        self._site = site
        self._fallbacks = fallbacks
        self._primaries = primaries
        self._kinds = kinds
        self._open_channel = open_channel
        self._channels: dict[str, Channel] = {}
        self._id = 0
        """The `{client}` field: the `{id}` of this connection's first operation."""
        self._sequence = 0

    def invoke(self, op: Invocation) -> Value:
        self._id = self._id or op.operation + 1  # Ids count from 1, so 0 means that this is the first operation.
        self._sequence += 1
        self.store_exchanges = []
        arguments = Arguments(str(op.key), id=op.operation + 1, client=self._id, sequence=self._sequence)
        match op.f, op.input:
            case "read", _:
                stored = self.call("read", arguments)
                return None if stored is None else from_store(str(stored))
            case "get", _:  # The `kv` workload reads strings, and a missing key as "".
                stored = self.call("read", arguments) or ""
                return str(from_store(str(stored)))
            case "write" | "put", value:
                self.call("write", arguments._replace(value=to_store(value)))
                return None
            case "append", value if "append" in self._kinds:
                self.call("append", arguments._replace(value=to_store(value)))
                return None
            case "cas", (None, value) if "cas" in self._kinds:
                return self._create(arguments._replace(value=to_store(value)))
            case "cas", (expected, value) if "cas" in self._kinds:
                return self.call("cas", arguments._replace(expected=to_store(expected), value=to_store(value)))
        raise ContractError(f"the store's client has no request for {op.f}: declare one, or choose another --workload")

    def call(self, kind: Kind, arguments: Arguments) -> Result:
        """Try each server at most once, and only while the request has certainly had no effect."""
        rejections: list[Rejected] = []
        tried: set[str] = set()
        # `answered_by` is still the server that handled the previous request, and so is the likely leader.
        candidates = [self._site.name, self.answered_by, *self._fallbacks]
        if self._primaries and kind != "read":
            candidates = [name for name in (*candidates, *self._primaries) if name in self._primaries]
        while candidates:
            name = candidates.pop(0)
            if name in tried:
                continue
            tried.add(name)
            self.answered_by = name
            try:
                return self._send(self._channel(name), kind, arguments)
            except Unreachable:
                if not rejections:  # Only a rejection starts the search for another server.
                    raise
            except Rejected as rejection:
                rejections.append(rejection)
                if rejection.hint:  # The server that the response names is tried next.
                    candidates.insert(0, rejection.hint)
        self.answered_by = self._site.name
        raise Refused(str(rejections[0]) + ("; no other server accepted it" if len(tried) > 1 else ""))

    def close(self) -> None:
        for channel in self._channels.values():
            channel.close()

    def _send(self, channel: Channel, kind: Kind, arguments: Arguments) -> Result:
        try:
            return channel.call(kind, arguments)
        finally:
            if channel.exchange is not None:
                self.store_exchanges.append(channel.exchange)

    def _create(self, arguments: Arguments) -> Result:
        """Run a compare-and-set that expects a missing key. Without `create`, a read can still show that it fails."""
        if "create" in self._kinds:
            return self.call("create", arguments)
        if self.call("read", arguments) is None:
            raise Refused("the key is missing, and the client has no `create` request")
        return False

    def _channel(self, name: str) -> Channel:
        if name not in self._channels:
            servers = [self._site] if name == self._site.name else self._site.others
            self._channels[name] = self._open_channel(next(each for each in servers if each.name == name))
        return self._channels[name]
