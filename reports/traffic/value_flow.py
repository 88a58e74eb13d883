"""Follows a written value through transfers and files, by searching for its bytes."""

import re
from base64 import b64encode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple, TypeAlias, TypeVar

from splitbrain.histories.operation import Operation, Value
from splitbrain.support.units import MILLISECOND

from ..formatting.operation_values import written
from ..formatting.text import format_value, keyed_request, sanitize_text
from ..model.trace_summary import ValueFlow
from .observations import FileCall, Traffic
from .payloads import around
from .transfer import Transfer

T = TypeVar("T", Transfer, FileCall)
_Found: TypeAlias = dict[Transfer, re.Match[bytes]]

EARLIER: Final = 200
"""So many transfers or writes before a value is written show where its bytes have another meaning."""
OVERLAP: Final = 32
"""A value of so many bytes is found even if two pieces of data share it."""


class Sighting(NamedTuple):
    """A transfer or a write that has the value's bytes at about the place `start`."""

    carrier: Transfer | FileCall
    start: int


class Way(NamedTuple):
    """The transfers to servers and the writes that have a value, each with the place of its bytes."""

    sent: _Found
    stored: dict[FileCall, re.Match[bytes]]


@dataclass(frozen=True)
class Follower:
    """Follows values up to the time `until`. `kills` has the times at which each of the servers was killed.

    The `decoded` text of a transfer is searched instead of its bytes.
    """

    traffic: Traffic
    kills: Mapping[str, Sequence[int]]
    until: int
    origin: int = 0
    decoded: Mapping[Transfer, bytes] = field(default_factory=dict)

    def way(self, write: Operation, client: str) -> Way:
        """Where the bytes of the value that a client wrote are found."""
        value, since = written(write), write.invoked
        messages = [
            (time, self.decoded.get(each, data), each) for time, data, each in _with_earlier_pieces(self._transfers)
        ]
        patterns = list(_patterns(value))
        sent = _search(patterns or _after_key(write.key, value), messages, since, self.until)
        stored = _search(patterns, [(each.time, each.data, each) for each in self._writes], since, self.until)
        return Way(self._handed_on(sent, client, since), stored)

    def follow(self, write: Operation, client: str) -> tuple[ValueFlow, list[Sighting]] | None:
        """The same with a line for each server. None if the bytes are found nowhere, or cannot be told apart."""
        (sent, stored), since = self.way(write, client), write.invoked
        is_passed_on = any(each.src != client for each in sent)
        if not is_passed_on and not stored:
            return None
        lines, sightings = [], []
        for server in self.kills:
            coming = {each: found for each, found in sent.items() if each.dst == server}
            own = {each: found for each, found in stored.items() if each.server == server}
            arrival = self._first_arrival(coming)
            clauses = [self._on_wire(arrival, coming)] if coming or is_passed_on else []
            clauses += [self._in_files(own)] if stored else []
            lines += [f"{server}: {'; '.join(clauses)}"] if clauses else []
            sightings += [Sighting(each, coming[each].start()) for each in ([arrival] if arrival else [*coming][:1])]
            sightings += [Sighting(each, own[each].start()) for each in [*own][:1]]
        if not is_passed_on and len(self.kills) > 1:
            lines.append("Not found in messages between servers, which may encode the value in another way.")
        cut_at = [each.sent for each in self._transfers if len(each.data) < each.size]
        cut_at += [each.time for each in self._writes if len(each.data) < each.size]
        if any(since <= time <= self.until for time in cut_at):
            lines.append("Only the first bytes of some large transfers or writes were searched.")
        value, begun = format_value(written(write), 40), self._at(since)
        heading = f"Search for the value {value} in messages and files ({client}'s {keyed_request(write)} at {begun})"
        return ValueFlow(heading, tuple(lines)), sightings

    @cached_property
    def _transfers(self) -> list[Transfer]:
        return sorted((*self.traffic.transfers, *self.traffic.undelivered), key=lambda each: each.sent)

    @cached_property
    def _writes(self) -> list[FileCall]:
        return [each for each in self.traffic.file_calls if each.data]

    def _handed_on(self, found: _Found, client: str, since: int) -> _Found:
        """The transfers to servers whose senders can know the value. In others, its bytes mean something else.

        If a server gets the bytes as they were first sent between servers, other transfers to it are left out.
        """
        asked = (each for each in reversed(self.traffic.transfers) if each.src == client and each.sent >= since)
        knows = {each.dst: each.arrived for each in [*asked][-1:]} | {client: since}
        lost, kept = {*self.traffic.undelivered}, {}
        for each, match in found.items():
            if each.dst in self.kills and knows.get(each.src, self.until + 1) <= each.sent:
                kept[each] = match
                if each not in lost:
                    knows[each.dst] = min(each.arrived, knows.get(each.dst, each.arrived))
        usual = next((_byte_before(match) for each, match in kept.items() if each.src != client), b"")
        alike = {each for each, match in kept.items() if each.src == client or _byte_before(match) == usual}
        reached = {each.dst for each in alike}
        return {each: match for each, match in kept.items() if each in alike or each.dst not in reached}

    def _first_arrival(self, coming: Iterable[Transfer]) -> Transfer | None:
        lost = {*self.traffic.undelivered}
        arrivals = (each for each in coming if each.arrived <= self.until and each not in lost)
        return min(arrivals, key=lambda each: each.arrived, default=None)

    def _on_wire(self, arrival: Transfer | None, coming: _Found) -> str:
        if arrival is not None:
            return f"received from {arrival.src} at {self._at(arrival.arrived)} {_quoted(coming[arrival])}"
        if not coming:
            return "not found in its messages"
        first = next(iter(coming))
        fate = "dropped" if first in self.traffic.undelivered else f"delayed until {self._at(first.arrived)}"
        return f"sent by {first.src} at {self._at(first.sent)}, {fate}"

    def _in_files(self, own: Mapping[FileCall, re.Match[bytes]]) -> str:
        if not own:
            return "not found in its file writes"
        write = next(iter(own))
        where = f"to {sanitize_text(write.path, 80)} at {self._at(write.time)} {_quoted(own[write])}"
        if write.is_stopped:
            return f"interrupted write {where}"
        killed = min((time for time in self.kills[write.server] if write.time <= time <= self.until), default=None)
        path = write.path
        for call in self.traffic.file_calls:
            is_meanwhile = call.server == write.server and write.time <= call.time <= (killed or self.until)
            if is_meanwhile and call.path in (path, ""):
                if call.call == "sync" and not call.is_stopped:
                    return f"written {where}; {'interrupted ' * call.is_cut_short}sync at {self._at(call.time)}"
                path = call.new_path or path
        end = "" if killed is None else f" before the kill at {self._at(killed)}"
        return f"written {where}; no sync{end}"

    def _at(self, time: int) -> str:
        return f"{(time - self.origin) / MILLISECOND:.1f} ms"


def _with_earlier_pieces(transfers: Iterable[Transfer]) -> Iterator[tuple[int, bytes, Transfer]]:
    """Large or slow data arrives in pieces, which may split a value. So each begins with the end of the one before."""
    ends: dict[tuple[int, str, int], bytes] = {}
    for each in transfers:
        whole = each.connection, each.src, each.sent
        data = ends.get(whole, b"") + each.data
        ends[whole] = data[-OVERLAP:] if each.connection else b""
        yield each.sent, data, each


def _search(
    encodings: Sequence[bytes], timed: Sequence[tuple[int, bytes, T]], since: int, until: int
) -> dict[T, re.Match[bytes]]:
    """The transfers or writes between two times that have the value. Each is given after its time and its data."""
    earlier = [data for time, data, _ in timed if time < since][-EARLIER:]
    patterns = [_unlike(each, earlier) for each in encodings]
    if not patterns:
        return {}
    pattern = re.compile(b"|".join(patterns))
    return {each: found for time, data, each in timed if since <= time <= until and (found := pattern.search(data))}


def _unlike(pattern: bytes, earlier: Iterable[bytes]) -> bytes:
    """The pattern, but not after a byte that it followed in the earlier data. There it meant something else."""
    before = {_byte_before(found) for data in earlier for found in re.finditer(pattern, data)}
    return b"".join(b"(?<!%b)" % (re.escape(byte) or rb"\A") for byte in sorted(before)) + pattern


def _patterns(value: Value) -> Iterator[bytes]:
    """The usual encodings: as text, in base64, and for a number in four bytes or more, in both orders.

    A value of one character has none, because its bytes are everywhere.
    """
    text = str(value).encode(errors="replace")
    if type(value) not in (int, str) or len(text) < 2:
        return
    yield rb"(?<![0-9])%b(?![0-9])" % re.escape(text)
    yield rb'"%b"' % re.escape(b64encode(text))
    if isinstance(value, int) and 0 <= value < 1 << 64:
        size = 4 if value < 1 << 32 else 8
        yield from (re.escape(value.to_bytes(size, "little")), re.escape(value.to_bytes(size, "big")))


def _after_key(key: Value, value: Value) -> list[bytes]:
    """A value of one character is recognized only after its key, as in `SET x 1` or `Key=x Value=1`."""
    if key is None or type(value) not in (int, str) or not str(value):
        return []
    key_bytes, value_bytes = (re.escape(str(each).encode(errors="replace")) for each in (key, value))
    return [rb"\b%b\W{1,10}(?i:(?:v|val|value)\W{1,4})?%b\b" % (key_bytes, value_bytes)]


def _byte_before(found: re.Match[bytes]) -> bytes:
    return found.string[max(0, found.start() - 1) : found.start()]


def _quoted(found: re.Match[bytes]) -> str:
    return f"(`{around(found.string, found.start(), min(found.end(), found.start() + 24))}`)"
