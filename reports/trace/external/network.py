"""Builds the trace events for the network traffic and file system calls of simulated programs.

The simulator records `Transfer`s, which are chunks of a TCP stream or datagrams. A trace shows whole messages instead.
For example, an SQL statement that arrives in three transfers is one `deliver` event. If the database responds at once,
that event also shows the response.

`refs` lists cheap references to all events, and `event` builds one that was selected. Events get their ids later.
"""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from itertools import islice
from typing import Any, Final

from msgspec.structs import replace

from ...events import schema
from ...events.rows import message_text
from ...events.schema import Event, Message, Send
from ...events.values import encode
from ...formatting.fault_spans import Span
from ...formatting.text import duration, encodable, printable, truncate_text
from ...traffic.exchanges import Exchange
from ...traffic.formatting import reply_text, request_text
from ...traffic.observations import FileCall, Traffic
from ...traffic.payloads import as_integers, format_payload, is_text
from ...traffic.reassembly import Messages
from ...traffic.rpc.decoder import Decoded
from ...traffic.tls import describe_tls
from ...traffic.transfer import LATE_NS, Disconnect, Transfer
from . import refs
from .refs import Ref

MAX_PAYLOAD_CHARS: Final = 600
"""The maximum number of characters of a payload."""
LONG_LINE_BYTES: Final = 40
"""A line of this length is taken for a whole message."""
MAX_ELEMENTS: Final = 8
MAX_FIELDS: Final = 40
"""The limits for each list and each struct or map of a decoded message."""

_SERIALIZED: Final = re.compile(rb"\trO0AB[A-Za-z0-9+/=]*")
"""A serialized Java object in base64, after a message's text and a tab. It would crowd out the readable part."""


class Network:
    """Turns transfers into events. A message that arrives in pieces is one event, at the time of its last piece."""

    def __init__(self, traffic: Traffic, messages: Messages, faults: Sequence[Span]) -> None:
        self.messages = messages
        self.exchanges = messages.exchanges
        self._traffic = traffic
        self._undelivered = set(traffic.undelivered)
        self._fault_times = sorted(fault.start for fault in faults)

        # The HTTP/1 and database exchanges whose request or reply each transfer completes. For gob and gRPC, see
        # `messages.decoded`.
        self._decoded: defaultdict[Transfer, list[Exchange]] = defaultdict(list)
        for exchange in self.exchanges:
            for transfer in exchange.last_pieces:
                self._decoded[transfer].append(exchange)

    def is_message(self, transfer: Transfer) -> bool:
        """Return whether the transfer has an event. Control frames and the earlier pieces of a message have none."""
        return transfer not in self.messages.control and self.messages.last_piece(transfer) == transfer

    @cached_property
    def in_send_order(self) -> list[Transfer]:
        """All messages, whether or not they were delivered."""
        messages = filter(self.is_message, (*self._traffic.transfers, *self._traffic.undelivered))
        return sorted(messages, key=lambda message: message.sent)

    def has_arrived(self, message: Transfer, time: int) -> bool:
        return message.arrived <= time and message not in self._undelivered

    def content(self, transfer: Transfer) -> str:
        """Return the text of a message, without the sequence number of its RPC."""
        message = self._message(transfer, 0, ())
        return f"{message.type.partition('#')[0]} {message_text(message)}".strip()

    def pattern(self, transfer: Transfer) -> str:
        """Return a readable message without its numbers, which may be request ids. A leading status is kept."""
        content = self.content(transfer)
        return re.sub(r"(?<=\D)\d+", "", content) if self.is_readable(transfer) else content

    def is_readable(self, transfer: Transfer) -> bool:
        return transfer in self.messages.decoded or transfer in self._decoded or is_text(transfer.data)

    def interruptions(self) -> list[Disconnect]:
        """Return the first end of each connection, unless it was closed after the response to its last request."""
        awaits_response = {}
        for message in self.in_send_order:
            awaits_response[message.connection] = message.src == message.dialler or message in self._undelivered
        first_ends: dict[int, Disconnect] = {}
        for end in sorted(self._traffic.disconnects, key=lambda end: end.time):
            first_ends.setdefault(end.connection, end)
        ends = first_ends.values()
        return [end for end in ends if end.never_connected or end.how == "reset" or awaits_response.get(end.connection)]

    def refs(self) -> Iterator[Ref]:
        for transfer in (*self._traffic.transfers, *self._traffic.undelivered):
            if self.is_message(transfer):
                yield from self.refs_of(transfer)
        yield from map(refs.file_call, self._traffic.file_calls)

    def refs_of(self, subject: Transfer | FileCall) -> list[Ref]:
        """Return the subject's events. A send gets a separate event if the delivery alone would suggest a wrong order.

        For example, a server may respond before it syncs or is killed, and the response arrives afterwards.
        """
        if isinstance(subject, FileCall):
            return [refs.file_call(subject)]
        transfer = self.messages.last_piece(subject)
        if transfer in self._undelivered:
            return [refs.drop(transfer)]
        in_flight = transfer.sent, transfer.arrived - 1  # Inclusive bounds, without the instant of the arrival.
        file_times = self._file_times[transfer.src]
        is_overtaken = _any_between(self._fault_times, *in_flight) or _any_between(file_times, *in_flight)
        if is_overtaken or transfer.arrived - transfer.sent >= LATE_NS:
            return [refs.send(transfer), refs.delivery(transfer)]
        return [refs.delivery(transfer)]

    def last_ref(self, message: Transfer, until: int) -> Ref:
        """Return the message's delivery or drop, or its send if it was still on its way at that time."""
        events = self.refs_of(message)
        return events[-1] if events[-1].time <= until else events[0]

    def immediate_response(self, request: Transfer) -> Transfer | None:
        """Return the response to a decoded request, if it was the server's next message and was not delayed."""
        exchanges = self._decoded.get(request, ())
        if not exchanges or any(exchange.client != request.src or exchange.is_disturbed for exchange in exchanges):
            return None
        response = exchanges[0].last_pieces[-1]
        # The request's row can show the response only if it covers the same requests, and has no separate send event.
        if self._decoded[response] != exchanges or len(self.refs_of(response)) > 1:
            return None
        waiting = request.arrived + 1, response.sent - 1
        is_interleaved = _any_between(self._message_times[request.dst], *waiting)
        return None if is_interleaved or _any_between(self._fault_times, *waiting) else response

    def event(self, ref: Ref, transfer: Transfer, offset: int, words: Collection[str]) -> Event:
        """Build an event. Shorten a long payload around `offset`, and a result set to rows with one of the `words`."""
        message = self._message(transfer, offset, words)
        if transfer in self.messages.encrypted:  # Not in `content`, where all messages of one size would be equal.
            message = replace(
                message, data=describe_tls(self.messages.payload(transfer), message.size or transfer.size)
            )
        details = dict(self._details(transfer))
        if ref.stage == "send":
            sends = (Send(transfer.dst, message),)
            if transfer.is_late:
                details["delayed by a fault"] = duration(transfer.arrived - transfer.sent)
            return Event(id=0, time=ref.time, kind="send", node=transfer.src, sends=sends, details=details)
        response = self.immediate_response(transfer)
        delay = ref.time - transfer.sent
        return Event(
            id=0,
            time=ref.time,
            kind="drop" if ref.stage == "drop" else "deliver",
            node=transfer.dst,
            sender=transfer.src,
            sent=transfer.sent,
            message=message,
            text=f"(sent {duration(delay)} earlier)" if delay >= LATE_NS else "",
            sends=(Send(response.dst, self._message(response, 0, words)),) if response else (),
            details=details,
        )

    def _message(self, transfer: Transfer, offset: int, words: Collection[str]) -> Message:
        """Describe the message that the transfer completes: as gob or gRPC fields, as raw bytes, or as an exchange."""
        if transfer not in self._decoded:
            connection = f"{transfer.connection or 'UDP'}, port {transfer.port}"
            if transfer in self.messages.decoded:
                return _rpc_message(self.messages.decoded[transfer], connection)
            data = self.messages.payload(transfer)
            whole = transfer if data == transfer.data else replace(transfer, data=data, size=len(data))
            if offset:  # `offset` counts from the start of the last piece. Make it count from the start of the message.
                offset += max(0, whole.size - transfer.size)
            return Message(data=_payload(whole, offset), size=whole.size, connection=connection)

        texts = []
        for exchange in self._decoded[transfer]:
            if exchange.request and transfer.src == exchange.client:
                texts.append(request_text(exchange.request))
            elif exchange.reply:
                texts.append(reply_text(exchange.reply, words))
        return Message(
            data=truncate_text("; ".join(texts), MAX_PAYLOAD_CHARS),
            connection=str(transfer.connection),
            is_decoded=True,
        )

    def _details(self, transfer: Transfer) -> Iterator[tuple[str, str]]:
        arrived = [piece for piece in self.messages.earlier_pieces.get(transfer, ()) if piece not in self._undelivered]
        if arrived and transfer in self._undelivered:
            yield "delivered", "only in part"
        elif arrived and transfer.is_late and arrived[0].arrived < transfer.arrived:
            yield "first bytes", f"arrived {duration(transfer.arrived - arrived[0].arrived)} earlier"
        for exchange in self._decoded.get(transfer, ())[-1:]:
            if exchange.request is None:
                continue
            if transfer.src == exchange.server:
                yield "response to", request_text(exchange.request)
                continue
            if exchange.request.text not in request_text(exchange.request):
                yield "full text", printable(truncate_text(exchange.request.text, 2_000))
            if exchange.reply is None:
                yield "response", "none"
            if exchange.is_left_open:
                yield "transaction", "no commit recorded"

    @cached_property
    def _file_times(self) -> defaultdict[str, list[int]]:
        times = defaultdict(list)
        for call in self._traffic.file_calls:
            times[call.server].append(call.time)
        return times

    @cached_property
    def _message_times(self) -> dict[str, list[int]]:
        """When each node sent or received a message."""
        times = defaultdict(list)
        for transfer in self._traffic.transfers:
            if self.is_message(transfer):
                times[transfer.src].append(transfer.sent)
                times[transfer.dst].append(transfer.arrived)
        return {node: sorted(node_times) for node, node_times in times.items()}


def disconnect_event(end: Disconnect) -> Event:
    text = f"connection to {end.listener} {end.how}"
    return Event(id=0, time=end.time, kind="disconnect", node=end.dialler, text=text)


def file_event(call: FileCall, offset: int) -> Event:
    start = call.start if call.start >= 0 else None  # A write's offset, or the size after a truncation.
    is_write = call.call == "write"
    file = schema.FileCall(
        call=call.call,
        path=printable(call.path),
        new_path=printable(call.new_path),
        offset=start if is_write else None,
        size=(call.size or None) if is_write else start,
        data=_payload(call, offset) if call.data else "",
        interrupted=call.is_stopped or call.is_cut_short,
    )
    text = f"(takes {duration(call.takes)})" if call.takes and not file.interrupted else ""
    if call.hangs:
        text = "(hangs from here on)"
    details = {}
    if file.interrupted:
        details["interrupted"] = (
            "a fault began just before the call" if call.is_stopped else "killed before it returned"
        )
    return Event(id=0, time=call.time, kind="file", node=call.server, files=(file,), text=text, details=details)


def _rpc_message(decoded: Sequence[Decoded], connection: str) -> Message:
    """If a transfer completes several messages, the later ones follow the first as text."""
    messages = []
    for name, fields in decoded[:MAX_ELEMENTS]:
        encoded = {printable(encodable(field)): encode(value) for field, value in _shortened(fields).items()}
        messages.append(Message(printable(truncate_text(name, MAX_PAYLOAD_CHARS)), encoded, connection=connection))
    first, *others = messages
    later = "; ".join(f"{other.type} {message_text(other)}".strip() for other in others)
    return (
        replace(first, data=truncate_text(f"and {len(decoded) - 1} more: {later}", MAX_PAYLOAD_CHARS))
        if others
        else first
    )


def _shortened(value: Any) -> Any:
    if isinstance(value, dict):
        fields = {
            truncate_text(name, MAX_PAYLOAD_CHARS): _shortened(field)
            for name, field in islice(value.items(), MAX_FIELDS)
        }
        return fields | {"…": f"{len(value) - MAX_FIELDS} more"} if len(value) > MAX_FIELDS else fields
    if isinstance(value, list):
        half = MAX_ELEMENTS // 2
        if len(value) > MAX_ELEMENTS:
            value = [*value[:half], f"… {len(value) - MAX_ELEMENTS} more", *value[-half:]]
        return list(map(_shortened, value))
    if isinstance(value, bytes):
        return format_payload(value, MAX_PAYLOAD_CHARS)
    return value[:MAX_PAYLOAD_CHARS] + "…" if isinstance(value, str) and len(value) > MAX_PAYLOAD_CHARS else value


def _payload(carrier: Transfer | FileCall, offset: int) -> str:
    integers = as_integers(carrier.data, MAX_PAYLOAD_CHARS, offset)
    text = integers or _focused(carrier.data, offset)
    return f"{text} …" if len(carrier.data) < carrier.size else text


def _focused(data: bytes, offset: int) -> str:
    """Format the data around `offset`. Skip the earlier lines of a batch, because a table shows only the start."""
    offset = len(_SERIALIZED.sub(b"", data[:offset]))
    if _SERIALIZED.search(data):
        data = _SERIALIZED.sub(b"", data).removesuffix(b"\n")
    start = data.rfind(b"\n", 0, offset) + 1
    line = data[start:].partition(b"\n")[0]
    if start and len(line) >= LONG_LINE_BYTES and is_text(data):
        return f"… {format_payload(data[start:], MAX_PAYLOAD_CHARS, offset - start)}"
    return format_payload(data, MAX_PAYLOAD_CHARS, offset)


def _any_between(times: Sequence[int], first: int, last: int) -> bool:
    return bisect_left(times, first) < bisect_right(times, last)
