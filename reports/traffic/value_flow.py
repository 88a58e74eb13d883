"""Follows a written value through network transfers and file writes, by searching for its bytes.

This shows which servers received, stored and synced the value, without knowing their protocol. But a short value such
as 17 also occurs by chance, for example as a term or an index. Three filters reduce such matches:

1. If `term:17` occurred shortly before the write began, 17 is ignored after that same byte, the colon.
2. A transfer is ignored if the value had not yet reached its sender.
3. If the first match between servers is `x=17`, the value's *usual form* is after `=`. If it is sent to a server in
   that form, the other matches in peer messages to that server are ignored.
"""

import re
from base64 import b64encode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple

from splitbrain.histories.operation import Operation, Value
from splitbrain.support.units import MILLISECOND

from ..formatting.operation_values import written
from ..formatting.text import format_value, keyed_request, sanitize_text
from ..model.trace_summary import ValueFlow
from .observations import FileCall, Traffic
from .payloads import around
from .transfer import Transfer

type _Found = dict[Transfer, re.Match[bytes]]

BASELINE_COUNT: Final = 200
"""The number of earlier transfers or writes that are searched for coincidental matches of a value's bytes."""
OVERLAP_BYTES: Final = 32
"""A value of up to this many bytes is found even if it is split across two transfers."""


class Sighting(NamedTuple):
    """A transfer or a write that contains the value's bytes, near the offset `start`."""

    carrier: Transfer | FileCall
    start: int


class ValueMatches(NamedTuple):
    """The transfers to servers and the file writes that contain a value, each with its match.

    The `filtered` transfers were dropped as coincidences by filter 1, so they may carry the value all the same.
    """

    sent: _Found
    stored: dict[FileCall, re.Match[bytes]]
    filtered: frozenset[Transfer] = frozenset()

    def may_have_reached(self, server: str, time: int) -> bool:
        return any(transfer.dst == server and transfer.arrived <= time for transfer in self.filtered)


@dataclass(frozen=True)
class ValueTracker:
    """Follows values up to the time `until`. `kills` has the times at which each of the servers was killed.

    The `decoded` text of a transfer is searched instead of its bytes.
    """

    traffic: Traffic
    kills: Mapping[str, Sequence[int]]  # It has an entry for every server, so it also serves as the server list.
    until: int
    origin: int = 0  # The time that is shown as 0.
    decoded: Mapping[Transfer, bytes] = field(default_factory=dict)

    def find_matches(self, write: Operation, client: str) -> ValueMatches:
        """Find the bytes of the value that a client wrote."""
        value = self._as_sent(write, client)
        since = write.invoked
        patterns = list(_patterns(value)) or _after_key(write.key, value)
        sent = _search(patterns, self._messages, since, self.until)
        stored = _search(patterns, [(call.time, call.data, call) for call in self._writes], since, self.until)
        later = [message for message in self._messages if message[0] >= since]
        filtered = _search(patterns, later, since, self.until).keys() - sent.keys() - {*self.traffic.undelivered}
        return ValueMatches(self._plausible_matches(sent, client, since), stored, frozenset(filtered))

    def transfers_with(self, write: Operation, client: str) -> set[Transfer]:
        """Return every transfer that has the bytes of the value, without filtering coincidences."""
        return set(_search(list(_patterns(self._as_sent(write, client))), self._messages, 0, self.until))

    def follow(self, write: Operation, client: str) -> tuple[ValueFlow, list[Sighting]] | None:
        """Describe the value's path, with a line per server. Return None unless a server forwarded or stored it."""
        sent, stored, _ = matches = self.find_matches(write, client)
        is_forwarded = any(transfer.src != client for transfer in sent)
        if not is_forwarded and not stored:
            return None

        lines, sightings = [], []
        for server in self.kills:
            incoming = {transfer: match for transfer, match in sent.items() if transfer.dst == server}
            server_writes = {call: match for call, match in stored.items() if call.server == server}
            arrival = self._first_arrival(incoming)

            clauses = []
            if not incoming and matches.may_have_reached(server, self.until):
                clauses.append("its messages have these bytes, but also had them before the write")
            elif incoming or is_forwarded:
                clauses.append(self._on_wire(arrival, incoming))
            if stored:
                clauses.append(self._in_files(server_writes))
            lines.append(f"{server}: {'; '.join(clauses)}")

            if incoming:
                first_transfer = arrival or next(iter(incoming))
                sightings.append(Sighting(first_transfer, incoming[first_transfer].start()))
            if server_writes:
                first_write = next(iter(server_writes))
                sightings.append(Sighting(first_write, server_writes[first_write].start()))

        if not is_forwarded and len(self.kills) > 1:
            lines.append("Not found in messages between servers, which may encode the value in another way.")
        if self._has_truncated_data(write.invoked):
            lines.append("Only the first bytes of some large transfers or writes were searched.")

        value = format_value(written(write), 40)
        begun = self._at(write.invoked)
        heading = f"Search for the value {value} in messages and files ({client}'s {keyed_request(write)} at {begun})"
        return ValueFlow(heading, tuple(lines)), sightings

    def _as_sent(self, write: Operation, client: str) -> Value:
        """Return the written value in its client's notation. A declared store's client sends "17 " as `17_`."""
        value = written(write)
        if not isinstance(value, str):
            return value
        encoded = value.replace(" ", "_")
        requests = (data for time, data, transfer in self._messages if transfer.src == client and time >= write.invoked)
        return encoded if any(encoded.encode(errors="replace") in request for request in requests) else value

    @cached_property
    def _messages(self) -> list[tuple[int, bytes, Transfer]]:
        pieces = _with_earlier_pieces(self._transfers)
        return [(time, self.decoded.get(transfer, data), transfer) for time, data, transfer in pieces]

    def _has_truncated_data(self, since: int) -> bool:
        times = [transfer.sent for transfer in self._transfers if len(transfer.data) < transfer.size]
        times += [call.time for call in self._writes if len(call.data) < call.size]
        return any(since <= time <= self.until for time in times)

    @cached_property
    def _transfers(self) -> list[Transfer]:
        return sorted((*self.traffic.transfers, *self.traffic.undelivered), key=lambda transfer: transfer.sent)

    @cached_property
    def _writes(self) -> list[FileCall]:
        return [call for call in self.traffic.file_calls if call.data]

    def _plausible_matches(self, matches: _Found, client: str, since: int) -> _Found:
        """Keep the transfers to servers that pass filters 2 and 3 (see above). `matches` is in send order."""
        requests = [
            transfer for transfer in self.traffic.transfers if transfer.src == client and transfer.sent >= since
        ]
        # When each node learned the value. The client's first request counts even if the search found no match in it.
        known_since = {requests[0].dst: requests[0].arrived} if requests else {}
        known_since[client] = since

        lost = {*self.traffic.undelivered}
        plausible = {}
        for transfer, match in matches.items():
            if transfer.dst in self.kills and known_since.get(transfer.src, self.until + 1) <= transfer.sent:
                plausible[transfer] = match
                if transfer not in lost:
                    known_since[transfer.dst] = min(transfer.arrived, known_since.get(transfer.dst, transfer.arrived))

        # Filter 3: prefer the usual form.
        usual_prefix = next(
            (_byte_before(match) for transfer, match in plausible.items() if transfer.src != client), b""
        )
        in_usual_form = {
            transfer
            for transfer, match in plausible.items()
            if transfer.src == client or _byte_before(match) == usual_prefix
        }
        reached = {transfer.dst for transfer in in_usual_form}
        return {
            transfer: match
            for transfer, match in plausible.items()
            if transfer in in_usual_form or transfer.dst not in reached
        }

    def _first_arrival(self, incoming: Iterable[Transfer]) -> Transfer | None:
        lost = {*self.traffic.undelivered}
        arrivals = (transfer for transfer in incoming if transfer.arrived <= self.until and transfer not in lost)
        return min(arrivals, key=lambda transfer: transfer.arrived, default=None)

    def _on_wire(self, arrival: Transfer | None, incoming: _Found) -> str:
        """Describe how the value reached one server, or why it did not."""
        if arrival is not None:
            return f"received from {arrival.src} at {self._at(arrival.arrived)} {_quoted(incoming[arrival])}"
        if not incoming:
            return "not found in its messages"
        first = next(iter(incoming))
        fate = "dropped" if first in self.traffic.undelivered else f"delayed until {self._at(first.arrived)}"
        return f"sent by {first.src} at {self._at(first.sent)}, {fate}"

    def _in_files(self, server_writes: Mapping[FileCall, re.Match[bytes]]) -> str:
        """Describe one server's first write of the value, and whether a sync followed before its next kill."""
        if not server_writes:
            return "not found in its file writes"
        write = next(iter(server_writes))
        where = f"to {sanitize_text(write.path, 80)} at {self._at(write.time)} {_quoted(server_writes[write])}"
        if write.is_stopped:  # A fault began just before the call.
            return f"interrupted write {where}"
        killed = min((time for time in self.kills[write.server] if write.time <= time <= self.until), default=None)
        path = write.path
        for call in self.traffic.file_calls:
            is_meanwhile = call.server == write.server and write.time <= call.time <= (killed or self.until)
            if is_meanwhile and call.path in (path, ""):  # A sync with the path "" covers all files.
                if call.call == "sync" and not call.is_stopped:
                    sync = "interrupted sync" if call.is_cut_short else "sync"
                    return f"written {where}; {sync} at {self._at(call.time)}"
                path = call.new_path or path  # Follow renames.
        end = "" if killed is None else f" before the kill at {self._at(killed)}"
        return f"written {where}; no sync{end}"

    def _at(self, time: int) -> str:
        return f"{(time - self.origin) / MILLISECOND:.1f} ms"


def _with_earlier_pieces(transfers: Iterable[Transfer]) -> Iterator[tuple[int, bytes, Transfer]]:
    """Prefix each piece with the end of the previous one, because large or slow data may be split inside a value."""
    tails: dict[tuple[int, str, int], bytes] = {}
    for transfer in transfers:
        message_key = transfer.connection, transfer.src, transfer.sent
        data = tails.get(message_key, b"") + transfer.data
        tails[message_key] = data[-OVERLAP_BYTES:] if transfer.connection else b""
        yield transfer.sent, data, transfer


def _search[T: (Transfer, FileCall)](
    encodings: Sequence[bytes], timed: Sequence[tuple[int, bytes, T]], since: int, until: int
) -> dict[T, re.Match[bytes]]:
    """Find the value in the `(time, data, transfer or write)` items from `since` to `until`."""
    earlier = [data for time, data, _ in timed if time < since][-BASELINE_COUNT:]
    patterns = [_without_coincidences(encoding, earlier) for encoding in encodings]
    if not patterns:
        return {}
    pattern = re.compile(b"|".join(patterns))
    return {item: match for time, data, item in timed if since <= time <= until and (match := pattern.search(data))}


def _without_coincidences(pattern: bytes, earlier: Iterable[bytes]) -> bytes:
    """Apply filter 1: add a negative lookbehind for each byte that precedes a match in the `earlier` data."""
    before = {_byte_before(match) for data in earlier for match in re.finditer(pattern, data)}
    return b"".join(b"(?<!%b)" % (re.escape(byte) or rb"\A") for byte in sorted(before)) + pattern


def _patterns(value: Value) -> Iterator[bytes]:
    """Yield patterns for common encodings: text, base64, and 4-byte or 8-byte integers in both byte orders.

    A one-character value has none, because it would match everywhere.
    """
    text = str(value).encode(errors="replace")
    if type(value) not in (int, str) or len(text) < 2:
        return
    ending = b"" if text.endswith((b"_", b" ")) else rb"(?![0-9])"  # The next append may follow a separator.
    yield rb"(?<![0-9])%b%b" % (re.escape(text), ending)
    yield rb'"%b"' % re.escape(b64encode(text))
    if isinstance(value, int) and 0 <= value < 1 << 64:
        size = 4 if value < 1 << 32 else 8
        yield from (re.escape(value.to_bytes(size, "little")), re.escape(value.to_bytes(size, "big")))


def _after_key(key: Value, value: Value) -> list[bytes]:
    """A value of one character is recognized only after its key, as in `SET x 1` or `Key=x Value=1`."""
    if key is None or type(value) not in (int, str) or not str(value):
        return []
    key_bytes, value_bytes = (re.escape(str(part).encode(errors="replace")) for part in (key, value))
    return [rb"\b%b\W{1,10}(?i:(?:v|val|value)\W{1,4})?%b\b" % (key_bytes, value_bytes)]


def _byte_before(match: re.Match[bytes]) -> bytes:
    return match.string[max(0, match.start() - 1) : match.start()]


def _quoted(match: re.Match[bytes]) -> str:
    return f"(`{around(match.string, match.start(), min(match.end(), match.start() + 24))}`)"
