"""Determines which servers and files had a written value, when a later read has missed that value.

For example, n1 acknowledges a write of 17, all servers lose power, and the value is gone. `at_acknowledgement` may then
return `received by n2` and `synced by no server`, which points to a missing sync.

The facts come from a search for the value's bytes, which misses unknown encodings. So a negative fact needs further
evidence: for example, that a server completed no sync at all, or that the search found the value elsewhere.
"""

import posixpath
from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass
from functools import cached_property

from splitbrain.histories.operation import Operation

from ..formatting.operation_values import written
from ..formatting.text import format_value, sanitize_text
from .observations import FileCall, Traffic
from .payloads import is_text
from .transfer import Transfer
from .value_flow import ValueMatches


@dataclass(frozen=True)
class ValueLocations:
    """The locations of a written value. `server` sent the acknowledgement of `write` at the time `acknowledged`."""

    traffic: Traffic
    matches: ValueMatches  # The transfers (`sent`) and file writes (`stored`) that contain the value's bytes.
    write: Operation
    server: str
    servers: Sequence[str]
    acknowledged: int

    @property
    def value(self) -> str:
        return format_value(written(self.write), 40)

    @property
    def was_in_no_synced_file(self) -> bool:
        return all(self.has_synced_nothing(server, self.acknowledged) for server in self.servers)

    @property
    def was_copied(self) -> bool:
        """Whether another server had the value in a file at the acknowledgement."""
        return any(self.files(server, self.acknowledged) for server in self._reached(self.acknowledged))

    @cached_property
    def copies(self) -> list[Transfer]:
        """For each other server, the first peer transfer that delivered the value, or else the first lost one."""
        forwarded = [
            transfer for transfer in self.matches.sent if transfer.src in self.servers and transfer.dst != self.server
        ]
        forwarded.sort(key=lambda copy: (copy in self._lost, copy.sent if copy in self._lost else copy.arrived))
        return sorted({copy.dst: copy for copy in reversed(forwarded)}.values(), key=lambda copy: copy.dst)

    def at_acknowledgement(self, kills: Set[str], unsynced_directories: Set[str] = frozenset()) -> list[str]:
        """Return facts such as `received by n2` and `synced by no server`.

        `kills` are the later kills' fault types. `unsynced_directories` are the servers that lost the file's name then.
        """
        return [*self._on_other_servers(), *self._on_disk(kills, unsynced_directories)]

    def has_not_reached(self, server: str, time: int) -> bool:
        """Return whether the value was seen in peer traffic, but had not reached this server by `time`."""
        has_reached = server in (self.server, *self._reached(time)) or self.matches.may_have_reached(server, time)
        return bool(self.copies) and server in self.servers and not has_reached

    def files(self, server: str, time: int) -> dict[str, FileCall]:
        """Map each file to which the server had written the value by `time`, under its name then, to that write."""
        writes = {*self._writes(server)}
        by_path = dict[str, FileCall]()
        for call in self.calls(server, time):
            if call in writes:
                by_path.setdefault(call.path, call)
            elif call.call == "rename" and call.path in by_path:
                by_path.setdefault(call.new_path, by_path.pop(call.path))
        return by_path

    def calls(self, server: str, time: int) -> list[FileCall]:
        """Return a server's file system calls from the request's arrival until `time`."""
        # A call that `is_stopped` by a fault may never have been made.
        server_calls = (call for call in self.traffic.file_calls if call.server == server and not call.is_stopped)
        return [call for call in server_calls if self._received <= call.time <= time]

    def has_synced(self, server: str, time: int) -> bool:
        """Return whether the server had written the value to a file and then synced that file, by `time`."""
        writes = {*self._writes(server)}
        paths = set[str]()
        for call in self.calls(server, time):
            if call in writes or (call.call == "rename" and call.path in paths):
                paths |= {call.new_path or call.path, ""}  # A sync with the path "" covers all files.
            elif call.path in paths and _is_synced_by(call, time):
                return True
        return False

    def has_synced_nothing(self, server: str, time: int) -> bool:
        """Return whether the server completed no sync between the request's arrival and `time`."""
        return not any(_is_synced_by(call, time) for call in self.calls(server, time))

    def _on_other_servers(self) -> Iterator[str]:
        if reached := self._reached(self.acknowledged):
            is_stored_only_locally = bool(self.files(self.server, self.acknowledged)) and not self.was_copied
            yield f"received by {', '.join(reached)}"
            if is_stored_only_locally:
                yield f"found only in a file of {self.server}"
        elif self._is_known_unreplicated:
            client_contacted_others = any(transfer.dst != self.server for transfer in self._requests)
            yield (
                f"replicated by {self.server} to no server"
                if client_contacted_others
                else "received by no other server"
            )

    def _on_disk(self, kill_types: Set[str], unsynced_directories: Set[str]) -> Iterator[str]:
        """Describe the value's durability at the acknowledgement, if a later fault may have lost it.

        Unlike a power failure, a plain `kill` keeps unsynced writes. A missing sync is then reported only if the server
        had made no file call at all.
        """
        time = self.acknowledged
        synced_servers = self._synced_at(self.acknowledged)
        if not kill_types or (kill_types == {"kill"} and not synced_servers and self.calls(self.server, time)):
            return
        if synced_servers:
            # If one server lost its rename, another one's may have survived only by chance.
            at_risk = filter(self._has_unsynced_rename, synced_servers) if unsynced_directories else ()
            unnamed = sorted({*unsynced_directories, *at_risk}.intersection(synced_servers))
            if durable := [server for server in synced_servers if server not in unnamed]:
                yield f"synced by {', '.join(durable)}"
            if unnamed:
                yield f"file synced by {', '.join(unnamed)}, but not its directory"
        elif self.was_in_no_synced_file:
            yield "synced by no server"
        elif files := self.files(self.server, time):
            yield f"written to {self.server}/{sanitize_text(next(iter(files)), 80)}, not synced"
        elif self.has_synced_nothing(self.server, time):
            yield f"not synced by {self.server}"

    def _has_unsynced_rename(self, server: str) -> bool:
        """Return whether the value's file was renamed without a directory sync before the acknowledgement."""
        paths = self.files(server, self.acknowledged)
        unsynced = set[str]()
        for call in self.calls(server, self.acknowledged):
            if call.call == "rename" and call.new_path in paths:
                unsynced.add(posixpath.dirname(call.new_path) or ".")
            elif _is_synced_by(call, self.acknowledged):
                unsynced = unsynced - {call.path} if call.path else set()  # The path "" covers all files.
        return bool(unsynced)

    @property
    def _is_known_unreplicated(self) -> bool:
        """Whether an empty search result shows that no peer had the value at the acknowledgement."""
        forwarded = [
            transfer
            for transfer in self._between_servers
            if transfer.src == self.server and transfer.sent >= self._received
        ]
        if not self.matches.filtered.isdisjoint(forwarded):
            return False
        is_in_flight = any(
            transfer.src == self.server and transfer.sent <= self.acknowledged for transfer in self.matches.sent
        )
        is_readable = bool(self.copies) and all(
            is_text(copy.data) and len(copy.data) == copy.size for copy in forwarded
        )
        # Either no bytes reached a peer, or the value was seen on its way, or all that arrived was searchable text.
        return len(self.servers) > 1 and (not forwarded or is_in_flight or is_readable)

    def _reached(self, time: int) -> list[str]:
        """Return the other servers that had received the value from a peer by `time`."""
        return [copy.dst for copy in self.copies if copy.arrived <= time and copy not in self._lost]

    def _synced_at(self, time: int) -> list[str]:
        return [server for server in self.servers if self.has_synced(server, time)]

    def _writes(self, server: str) -> list[FileCall]:
        """Return the server's writes of the value. Matches before the value reached the server are coincidental."""
        server_writes = [call for call in self.matches.stored if call.server == server]
        if server == self.server or not self.copies:
            return server_writes
        return [call for call in server_writes if server in self._reached(call.time)]

    @cached_property
    def _between_servers(self) -> list[Transfer]:
        """The transfers that arrived during the write."""
        during = (
            transfer
            for transfer in self.traffic.transfers
            if self.write.invoked <= transfer.arrived <= self.acknowledged
        )
        return [transfer for transfer in during if transfer.src in self.servers and transfer.dst in self.servers]

    @cached_property
    def _requests(self) -> list[Transfer]:
        from_client = (transfer for transfer in self.traffic.transfers if transfer.src == self.write.node)
        return [transfer for transfer in from_client if self.write.invoked <= transfer.sent <= self.acknowledged]

    @cached_property
    def _received(self) -> int:
        """When the client's request first reached a server. No server can have had the value earlier."""
        return min((transfer.arrived for transfer in self._requests), default=self.write.invoked)

    @cached_property
    def _lost(self) -> set[Transfer]:
        return {*self.traffic.undelivered}


def _is_synced_by(call: FileCall, time: int) -> bool:
    """Return whether the call is a sync that had finished by `time`, and was not cut short by a kill."""
    return call.call == "sync" and not call.is_cut_short and call.time + (call.takes or 0) <= time
