"""Chooses the remedies for requests that failed in the warm-up of a `store()`, by the client and its raw responses."""

from collections.abc import Iterator, Sequence
from http import HTTPStatus
from typing import Final, NamedTuple

from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.lines import Lines
from splitbrain.systems.stores.process import Process
from splitbrain.systems.stores.protocol import StoreProtocol, TcpProtocol
from splitbrain.systems.stores.redis import Redis

MEANINGS: Final = {
    "ok": "a write succeeded",
    "mismatch": "a compare-and-set found another value",
    "value": "where a read's value is",
    "missing": "no such key",
    "not_leader": "a definite rejection",
}
CLASS_ADVICE: Final = (
    "In the client class, return only the value from `read`, or None for a missing key. Raise `Refused` for a definite "
    "rejection. If a request needs more time, raise --timeout."
)
PROCESS_ADVICE: Final = (
    "The client program must keep reading requests, print one response line for each, and flush its standard output. "
    "If it needs more time, raise --timeout."
)
ACCEPTED_ADVICE: Final = "HTTP 202 does not promise that the write was applied. If your store does, pass ok=202."
UNREAD_BODY_ADVICE: Final = (
    "If the server rejects a request without reading its body, that body garbles the next request on the connection: "
    "read the body, or pass `keep_alive=False`."
)
ADVICE_BY_STATUS: Final = {
    HTTPStatus.ACCEPTED: ACCEPTED_ADVICE,
    HTTPStatus.BAD_REQUEST: UNREAD_BODY_ADVICE,
    HTTPStatus.NOT_IMPLEMENTED: UNREAD_BODY_ADVICE,
}
"""The advice for an unrecognized response with this status."""


class FailedRequest(NamedTuple):
    """`exchange` is the request's last one. It is None if the client did not connect, or is a class."""

    exchange: Exchange | None
    is_of_missing_key: bool = False


def store_advice(
    client: StoreProtocol | type, failures: Sequence[FailedRequest], exchanges: Sequence[Exchange]
) -> Iterator[str]:
    """Yield a line for each remedy that applies. `exchanges` are those of the whole warm-up."""
    statuses = {exchange.status for exchange in exchanges if exchange.meaning == "unknown"}
    yield from dict.fromkeys(text for status, text in ADVICE_BY_STATUS.items() if status in statuses)
    if isinstance(client, type):
        yield CLASS_ADVICE
    else:
        yield from _for_unclear_responses(client, failures)
        yield from _for_missing_responses(client, failures)
    yield "Check the requests and the servers' logs"


def _for_unclear_responses(client: StoreProtocol, failures: Sequence[FailedRequest]) -> Iterator[str]:
    arguments = {name for failure in failures for name in _possible_meanings(failure)}
    if not arguments:
        return
    choices = (f"`{name}` ({meaning})" for name, meaning in MEANINGS.items() if name in arguments)
    yield f"Declare these responses in the client: {', '.join(choices)}."
    if isinstance(client, Lines) and "value" in arguments:
        yield "If a response has several lines, pass `until` (how it ends)."
    if isinstance(client, Redis):
        yield "A login with AUTH needs your own client class."


def _possible_meanings(failure: FailedRequest) -> Iterator[str]:
    """Yield the client arguments that could describe the response."""
    exchange = failure.exchange
    if exchange is None or not exchange.has_response or exchange.meaning == "not_leader":
        return
    if exchange.meaning in ("unknown", "unrecognized") or not exchange.status:
        yield "not_leader"
    if exchange.kind in ("cas", "create"):
        yield "mismatch"
    has_error_status = (exchange.status or 0) >= HTTPStatus.BAD_REQUEST
    if failure.is_of_missing_key:
        yield "missing"
    elif not has_error_status:
        yield "value" if exchange.kind == "read" else "ok"


def _for_missing_responses(client: StoreProtocol, failures: Sequence[FailedRequest]) -> Iterator[str]:
    kinds = {exchange.kind for exchange, _ in failures if exchange and not exchange.has_response}
    if not kinds:
        return
    if isinstance(client, Process):
        yield PROCESS_ADVICE
        return
    remedies = ["raise --timeout"]
    if isinstance(client, TcpProtocol) and client.keep_alive:
        remedies.append("pass `keep_alive=False` (a server takes one connection at a time)")
    if isinstance(client, Lines):
        remedies.append("pass `until` (how a response ends)")
    if "read" not in kinds:
        remedies.append("pass `writes_to` (replicas ignore writes)")
    yield f"If a response is incomplete or late, {', or '.join(remedies)}."
    if isinstance(client, TcpProtocol) and {"read", "write"} <= kinds:
        if client.tls is None:
            yield "If the servers require TLS, pass `tls=Tls(…)`."
        elif not client.tls.cert:
            yield "If the servers require a client certificate, pass `cert` to Tls()."
        yield "A login on each connection, or several commands per request, need your own client class."
