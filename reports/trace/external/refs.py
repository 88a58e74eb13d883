"""References to recorded events. A run may have millions, so events are selected first and formatted afterwards."""

from collections.abc import Hashable, Iterator
from typing import Literal, NamedTuple

from splitbrain.histories.operation import Operation

from ...events.schema import KeyEventReason
from ...model.server_record import LogLine, RoleSpan
from ...traffic.observations import FileCall
from ...traffic.transfer import Disconnect, Transfer

Stage = Literal[
    "fault end",
    "deliver",
    "disconnect",
    "inferred role",
    "complete",
    "fault",
    "disk stall",
    "invoke",
    "send",
    "drop",
    "file",
    "log",
    "report",
    "role",
    "interruption",
    "other",
]
"""Simultaneous events sort in this order. Ties are common: data that is sent before a sync leaves when the sync starts,
and a kill at a crash point has the time of the server's last calls.
"""


class Ref(NamedTuple):
    """One stage of something recorded, such as the delivery of a transfer. An operation is identified by its index."""

    time: int
    stage: Stage
    subject: Hashable


type Selected = Iterator[tuple[Ref, KeyEventReason]]
"""The result of a selection rule."""


def invocation(operation: Operation) -> Ref:
    return Ref(operation.invoked, "invoke", operation.index)


def outcome(operation: Operation) -> Ref:
    """Refer to the completion of an operation, or to its invocation if it never completed."""
    if operation.completed is None:
        return invocation(operation)
    return Ref(operation.completed, "complete", operation.index)


def send(transfer: Transfer) -> Ref:
    return Ref(transfer.sent, "send", transfer)


def delivery(transfer: Transfer) -> Ref:
    return Ref(transfer.arrived, "deliver", transfer)


def drop(transfer: Transfer) -> Ref:
    return Ref(transfer.sent, "drop", transfer)


def disconnect(end: Disconnect) -> Ref:
    return Ref(end.time, "disconnect", end)


def file_call(call: FileCall) -> Ref:
    return Ref(call.time, "file", call)


def log(line: LogLine) -> Ref:
    return Ref(line.time, "log", line)


def report(line: LogLine) -> Ref:
    """Refer to an event that a server reported through an assertion library."""
    return Ref(line.time, "report", line)


def role(span: RoleSpan) -> Ref:
    """An inferred role precedes the response that showed it."""
    return Ref(span.start, "inferred role" if span.is_inferred else "role", span)
