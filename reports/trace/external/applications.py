"""Selects the requests, statements and log lines that are relevant to an application's failed check.

For example, a check prints "order 7001 is not paid". The trace then shows the HTTP requests and SQL statements that
contain 7001, and the log lines with that number.

`Selection` (traffic/selection.py) picks the *exchanges*, which are decoded requests with their responses. Its `chosen`
has all of them, `work` omits the check's own, and `named` maps values such as 7001 to their operations. This module
adds log lines, and ranks each event: IMPORTANT, then RELEVANT, then CONTEXT.
"""

from collections.abc import Iterator, Sequence
from statistics import median_low
from typing import Final

from splitbrain.histories.operation import Operation

from ...events.schema import CONTEXT, IMPORTANT, RELEVANT, Field, KeyEventReason
from ...formatting.named_values import operations_by_mentioned_value, words_of
from ...formatting.text import pluralize, truncate_text
from ...model.record import Finding
from ...traffic.chains import Chains
from ...traffic.conflicts import writes
from ...traffic.exchanges import Exchange
from ...traffic.formatting import request_text
from ...traffic.selection import Selection
from . import refs
from .builder import Highlights
from .observed import ExternalTimeline
from .refs import Selected

MAX_LOG_LINES: Final = 3
MAX_IMPORTANT_REQUESTS: Final = 6
"""The number of requests that even the shortest output shows."""


def check_highlights(observed: ExternalTimeline, failed: Finding) -> Highlights | None:
    """Select the events that involve the first value that the check printed, or else the rows that it read.

    Return None for an assertion without a related decoded request.
    """
    selection = _selection(observed, failed)
    if failed.is_assertion and not selection.chosen:
        return None
    value, operations = next(iter(selection.named.items()), ("", ()))
    since = operations[0].invoked if operations else failed.time

    selected = list(_requests(observed, selection))
    selected += _undecoded_operations(observed, selection, operations, failed.time)

    # Add the log lines with the value. Without any such line or request, fall back to the servers' last output.
    fields = list(_fields(selection))
    lines = list(_lines_with(observed, value, since, has_requests=bool(selection.work)))
    if not (lines or selection.work):
        lines += _last_lines(observed)
        if value and observed.servers.logs:
            fields.append(Field(f"Log lines with {truncate_text(value, 40)}", "none"))
    return Highlights(
        selected=selected + lines,
        fields=fields,
        focus=median_low(exchange.sent for exchange in selection.work) if selection.work else None,
        routine=_routine(observed, selection) if selection.chosen else (),
        words=selection.words,
    )


def _selection(observed: ExternalTimeline, failed: Finding) -> Selection:
    operations = [op for op in observed.operations.values() if op.invoked <= failed.time]
    if failed.is_assertion:  # If a test program made the assertion, its latest run is treated as the check.
        check_client = failed.node
        check_start = max((op.invoked for op in operations if op.node == check_client), default=failed.time)
    else:
        check_client = ""  # A check runs after the workload, so all later client requests are its own.
        check_start = max((op.completed or op.invoked for op in operations), default=0)
    started = observed.run.record.started_at
    exchanges = [exchange for exchange in observed.network.exchanges if started <= exchange.sent <= failed.time]
    chains = Chains(exchanges, operations, observed.servers.names)
    return Selection(
        chains, failed.sentence, operations_by_mentioned_value(failed.sentence, operations), check_start, check_client
    )


def _requests(observed: ExternalTimeline, selection: Selection) -> Selected:
    """Select the chosen requests and their responses. An immediate response is part of its request's row."""
    network = observed.network
    side_effects = [
        exchange for exchange in selection.work if exchange.client in observed.servers.names and _may_write(exchange)
    ]
    # If the check named a value, rank the servers' writes first. Otherwise keep the selection's order, because the
    # reads of a race matter as much as its writes.
    preferred = side_effects if selection.named else []
    important = list(dict.fromkeys((*preferred, *selection.chosen)))[:MAX_IMPORTANT_REQUESTS]
    for exchange in selection.chosen:
        reason = "related request" if exchange in selection.work else "read by the check"
        ranked_reason = KeyEventReason(reason, IMPORTANT if exchange in important else RELEVANT)
        request, *responses = exchange.last_pieces  # The transfers that completed the request and the response, if any.
        yield from ((ref, ranked_reason) for ref in network.refs_of(request))
        if responses and network.immediate_response(request) is None:
            is_acknowledgement = _may_write(exchange) and not exchange.is_disturbed
            ranked_reason = KeyEventReason(reason, CONTEXT) if is_acknowledgement else ranked_reason
            yield from ((ref, ranked_reason) for ref in network.refs_of(responses[0]))


def _undecoded_operations(
    observed: ExternalTimeline, selection: Selection, operations: Sequence[Operation], failed_at: int
) -> Selected:
    """Select the operations that no chosen request already shows."""
    client_requests = (exchange for exchange in selection.chosen if exchange.client not in observed.servers.names)
    decoded = set(map(selection.chains.operation, client_requests))
    for operation in operations:
        if operation not in decoded:
            is_complete = refs.outcome(operation).time <= failed_at
            ref = refs.outcome(operation) if is_complete else refs.invocation(operation)
            yield ref, KeyEventReason("named by the check", IMPORTANT)


def _may_write(exchange: Exchange) -> bool:
    if exchange.request and exchange.is_http:
        return exchange.request.verb not in ("GET", "HEAD")
    return writes(exchange)


def _fields(selection: Selection) -> Iterator[Field]:
    open_transactions = [exchange for exchange in selection.chosen if exchange.is_left_open]
    if open_transactions:
        yield Field(
            "No commit recorded",
            ", ".join(
                f"{exchange.client} → {exchange.server} #{exchange.connection}" for exchange in open_transactions
            ),
        )
    for exchange in selection.chosen:
        if exchange.request and (repeats := selection.repeats(exchange)):
            yield Field(f"Sent {pluralize(repeats, 'more time')}", truncate_text(request_text(exchange.request), 60))


def _lines_with(observed: ExternalTimeline, value: str, since: int, *, has_requests: bool) -> Selected:
    recent = (line for line in observed.servers.logs if since <= line.time <= observed.failed_at)
    lines = [line for line in recent if value in words_of(line.text)]
    if has_requests:  # Database logs and access logs would only repeat them.
        lines = [line for line in lines if line.server not in observed.databases and " HTTP/1." not in line.text]
    for line in (*lines[: MAX_LOG_LINES - 1], *lines[-1:]):
        yield refs.log(line), KeyEventReason(f"contains {truncate_text(value, 40)}", IMPORTANT)


def _last_lines(observed: ExternalTimeline) -> Selected:
    """Select the servers' last log lines, if they follow the first fault. They may show that a server gave up."""
    if not observed.faults:
        return
    first = observed.faults[0].start
    recent = (line for line in observed.servers.logs if first <= line.time <= observed.failed_at)
    last = {line.server: line for line in recent if line.text.strip()}
    for line in sorted(last.values(), key=lambda line: line.time)[:MAX_LOG_LINES]:
        yield refs.log(line), KeyEventReason("last output", RELEVANT)


def _routine(observed: ExternalTimeline, selection: Selection) -> set[object]:
    """Return the least relevant traffic: handshakes, the check's retries, and the file system calls of databases."""
    exchanges = observed.network.exchanges
    routine = {*selection.retries, *(exchange for exchange in exchanges if exchange.is_handshake)}
    transfers = {transfer for exchange in routine for transfer in exchange.transfers}
    transfers -= {transfer for exchange in exchanges if exchange not in routine for transfer in exchange.transfers}
    return {*transfers, *(call for call in observed.traffic.file_calls if call.server in observed.databases)}
