"""The client of a declared store: it turns operations into requests, and follows rejections to the leader."""

import time
from collections import deque
from collections.abc import Callable, Collection, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.histories.event import DirectInvocation, Invocation
from splitbrain.histories.operation import Value

from ..database import ClientExited, Refused, Site, Unknown, Unreachable
from .channels import Channel, Rejected
from .exchange import Exchange
from .protocol import CHANGES, Arguments, Kind, Result
from .values import STORED_VALUE, from_store, to_store

RETRY_PAUSE_FRACTION: Final = 0.05
"""The pause before a retry, as a fraction of the operation timeout."""
MAX_UNKNOWN_RESPONSES: Final = 5
"""Retries end after this many responses without a result. A server may simply repeat its stored first response."""


class StoreClient:
    """A `Connection`. `fallbacks` name the servers that it tries after a rejection, and `kinds` the declared requests.

    Each operation begins at the client's own server. A client that stayed with the leader would never see a follower's
    stale read, nor write to a leader that has been replaced. If `primaries` are named, only they get writes.
    """

    reconnects = False  # If true, the runner keeps this client after an unknown outcome.
    retries = False  # If true, a changing request with an unknown outcome is repeated.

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
        self.sleep: Callable[[float], None] = time.sleep
        """The session replaces it, because an inline client must wait in virtual time."""
        self._is_closed = self._is_direct = False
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
        self._is_direct = isinstance(op, DirectInvocation)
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
        if self._is_direct:
            return self._try_servers([self._site.name], kind, arguments)
        try:
            # `answered_by` is still the server that handled the previous request, and so is the likely leader.
            return self._try_servers([self._site.name, self.answered_by, *self._fallbacks], kind, arguments)
        except Unknown as error:
            if not (self.retries and kind in CHANGES):
                raise
            return self._retry(kind, arguments, error)

    def close(self) -> None:
        self._is_closed = True
        for channel in self._channels.values():
            channel.close()

    def _retry(self, kind: Kind, arguments: Arguments, error: Unknown) -> Result:
        """Repeat a request until it is acknowledged, or raise Unknown: an earlier attempt may still take effect.

        There is no deadline, because only the runner knows the operation's timeout. It then ends this client.
        """
        # The server that gave no result comes last. A client library chooses among the servers itself.
        names = [self.answered_by] if self.reconnects else [self._site.name, *self._fallbacks]
        servers = deque(sorted(names, key=lambda name: name == self.answered_by))
        while self._is_worth_retrying(error):
            self.sleep(self._site.timeout * RETRY_PAUSE_FRACTION)
            if self._is_closed:
                break
            try:
                is_applied = self._try_servers([*servers], kind, arguments)
            except Refused:
                pass
            except Unknown as later_error:
                error = later_error
            else:
                if is_applied:
                    return True
                # The server may have evaluated the condition again, after the first attempt changed the value. The
                # run is also checked with the mismatch as the outcome, which is what `retry=True` promises.
                self.store_exchanges[-1] = replace(self.store_exchanges[-1], ambiguity="retried-mismatch")
                raise Unknown(f"{error}; a retry then got a mismatch")
            servers.rotate(-1)
        raise error

    def _is_worth_retrying(self, error: Unknown) -> bool:
        """A client program's exit and a possible acknowledgement must reach the report, so they end the operation."""
        responses = [each for each in self.store_exchanges if each.has_response and each.meaning == "unknown"]
        if isinstance(error, ClientExited) or any(each.ambiguity == "error-word" for each in responses):
            return False
        return len(responses) < MAX_UNKNOWN_RESPONSES

    def _try_servers(self, candidates: list[str], kind: Kind, arguments: Arguments) -> Result:
        """Try each server at most once, and only while the request has certainly had no effect."""
        rejections: list[Rejected] = []
        tried: set[str] = set()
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
                if rejection.hint and not self._is_direct:  # The server that the response names is tried next.
                    candidates.insert(0, rejection.hint)
        self.answered_by = self._site.name
        raise Refused(str(rejections[0]) + ("; no other server accepted it" if len(tried) > 1 else ""))

    def _send(self, channel: Channel, kind: Kind, arguments: Arguments) -> Result:
        try:
            return channel.call(kind, arguments)
        finally:
            self.store_exchanges += filter(None, (channel.late_surplus, channel.exchange))

    def _create(self, arguments: Arguments) -> Result:
        """Run a compare-and-set that expects a missing key. Without `create`, a read can still show that it fails."""
        if "create" in self._kinds:
            return self.call("create", arguments)
        stored = self.call("read", arguments)
        if stored is None:
            raise Refused("the key is missing, and the client has no `create` request")
        # No model accepts a corrupt value as the result of a compare-and-set.
        return False if STORED_VALUE.fullmatch(str(stored)) else str(from_store(str(stored)))

    def _channel(self, name: str) -> Channel:
        if name not in self._channels:
            servers = [self._site] if name == self._site.name else self._site.others
            self._channels[name] = self._open_channel(next(each for each in servers if each.name == name))
        return self._channels[name]
