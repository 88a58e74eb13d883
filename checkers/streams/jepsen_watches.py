"""Checks the histories of Jepsen's watch test for etcd (jepsen.etcd.watch), whose writes record no revisions.

Clients `write` unique values to one key. Each `watch` and `final-watch` returns a map whose `log` has the values
received since the process's last watch. Each process must receive a prefix of one common write order.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time, while_time_lasts

from ..findings import ValueAnomaly
from ..models.values import format_model_value
from ..signatures import Signature

type Log = list[tuple[Value, Operation]]
"""The values that one process received, each with its watch."""

SIGNATURES: Final = dict.fromkeys(("write", "watch", "final-watch"), Signature())


def is_jepsen_format(operations: Sequence[Operation]) -> bool:
    return any(each.f in ("write", "final-watch") for each in operations)


def client_name(operation: Operation) -> str:
    """Return the display name of the operation's client. In a run, this name survives a change of process."""
    node = operation.node or ""
    return f"client {node[1:]}" if node[:1] == "c" and node[1:].isdigit() else f"process {operation.process}"


def check(operations: Sequence[Operation]) -> tuple[list[ValueAnomaly], int, str]:
    """Return the anomalies, the number of delivered changes, and the reason if the check is inconclusive."""
    possible = [write for write in operations if write.f == "write" and write.outcome != "fail"]
    writes = {write.input: write for write in possible}
    if len(writes) < len(possible):
        return [], 0, "a value was written twice, so changes cannot be told apart: write unique values"

    logs: dict[int, Log] = {}
    anomalies = []
    for operation in operations:
        # Jepsen's client checks revisions itself, and records a violation as this error.
        if "nonmonotonic-watch" in (operation.error or ""):
            sentence = f"{client_name(operation)} received an old revision"
            anomalies.append(ValueAnomaly("repeated or reordered change", sentence, (operation,)))
        if operation.f in ("watch", "final-watch") and operation.outcome == "ok":
            values = _logged_values(operation.output)
            if values is None:
                reason = f"operation {operation.index} ({operation.f}) did not return a map with a list under `log`"
                return [], 0, reason
            logs.setdefault(operation.process, []).extend((value, operation) for value in values)

    acknowledged = sorted((write for write in possible if write.outcome == "ok"), key=lambda write: write.return_ or 0)
    for log in logs.values():
        anomalies += while_time_lasts(_check_against_writes(log, writes, acknowledged))
    if not anomalies:
        longest = max(logs.values(), key=len, default=[])
        anomalies = [anomaly for log in logs.values() for anomaly in _check_prefix(log, longest)]

    final_watches = [operation for operation in operations if operation.f == "final-watch"]
    return anomalies, sum(map(len, logs.values())), _inconclusive_reason(final_watches, logs, acknowledged)


def undelivered_writes(history: History) -> Iterator[tuple[list[Operation], list[Operation]]]:
    """For the test's only key, yield the acknowledged writes that no process received, and the watches."""
    watches = [each for each in history if each.f in ("watch", "final-watch")]
    received = {value for watch in watches for value in _logged_values(watch.output) or ()}
    writes = (each for each in history if each.f == "write" and each.outcome == "ok")
    yield [write for write in writes if write.input not in received], watches


def _inconclusive_reason(
    final_watches: Sequence[Operation], logs: Mapping[int, Log], acknowledged: Sequence[Operation]
) -> str:
    for watch in final_watches:
        expected = {write.input for write in acknowledged if write.precedes(watch)}
        received = {value for value, _ in logs.get(watch.process, ())}
        if expected - received:
            return f"{client_name(watch)} had not received the last writes when its final watch ended"
    return ""


def _logged_values(output: Value) -> tuple[Value, ...] | None:
    """Return the list under `log`, or None. Histories store a map as a tuple of (name, value) pairs."""
    if not isinstance(output, tuple):
        return None
    for pair in output:
        if isinstance(pair, tuple) and pair[:1] == ("log",) and isinstance(values := pair[-1], tuple):
            return values
    return None


def _check_against_writes(
    log: Log, writes: Mapping[Value, Operation], acknowledged: Sequence[Operation]
) -> Iterator[ValueAnomaly]:
    """Check that each value was written, arrives once, and follows all writes acknowledged before its write began."""
    seen: set[Value] = set()
    received = dict(log)
    due = 0  # The number of acknowledged writes that must have arrived by now.
    for value, watch in in_time(log):
        write = writes.get(value)
        who = client_name(watch)
        if write is None or watch.precedes(write):
            yield ValueAnomaly(
                "invented change", f"{who} received {format_model_value(value)}, which no client had written", (watch,)
            )
            continue
        if value in seen:
            yield ValueAnomaly(
                "repeated or reordered change", f"{who} received {format_model_value(value)} twice", (write, watch)
            )
        seen.add(value)
        while due < len(acknowledged) and acknowledged[due].precedes(write):
            earlier = acknowledged[due]
            due += 1
            if earlier.input not in received:
                sentence = f"{who} never received the write of {format_model_value(earlier.input)}"
                yield ValueAnomaly("missed change", sentence, (earlier, watch))
            elif earlier.input not in seen:
                sentence = (
                    f"{who} received {format_model_value(value)} before the older {format_model_value(earlier.input)}"
                )
                yield ValueAnomaly("repeated or reordered change", sentence, (earlier, write, watch))


def _check_prefix(log: Log, longest: Log) -> Iterator[ValueAnomaly]:
    for (value, watch), (expected, other) in zip(log, longest, strict=False):
        if value != expected:
            sentence = (
                f"{client_name(watch)} received {format_model_value(value)} where {client_name(other)} received "
                f"{format_model_value(expected)}"
            )
            yield ValueAnomaly("streams differ", sentence, (watch, other))
            return
