"""Checks the histories of Jepsen's watch test for etcd (jepsen.etcd.watch), whose writes record no revisions.

Clients `write` unique values to one key. Each `watch` and `final-watch` returns a map whose `log` has the values
received since the process's last watch. Each process must receive a prefix of one common write order.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, TypeAlias

from splitbrain.histories.operation import Operation, Value

from ..findings import ValueAnomaly
from ..models.values import format_model_value
from ..signatures import Signature

Log: TypeAlias = list[tuple[Value, Operation]]
"""The values that one process received, each with its watch."""

SIGNATURES: Final = dict.fromkeys(("write", "watch", "final-watch"), Signature())


def fits(operations: Sequence[Operation]) -> bool:
    return any(each.f in ("write", "final-watch") for each in operations)


def client(operation: Operation) -> str:
    """Return the display name of the operation's client. In a run, this name survives a change of process."""
    node = operation.node or ""
    return f"client {node[1:]}" if node[:1] == "c" and node[1:].isdigit() else f"process {operation.process}"


def judge(operations: Sequence[Operation]) -> tuple[list[ValueAnomaly], int, str]:
    """Return the anomalies, the number of delivered changes, and the reason if the check is inconclusive."""
    possible = [each for each in operations if each.f == "write" and each.outcome != "fail"]
    writes = {each.input: each for each in possible}
    if len(writes) < len(possible):
        return [], 0, "a value was written twice, so changes cannot be told apart: write unique values"
    logs: dict[int, Log] = {}
    anomalies = []
    for each in operations:
        if "nonmonotonic-watch" in (each.error or ""):
            anomalies.append(
                ValueAnomaly("repeated or reordered change", f"{client(each)} received an old revision", (each,))
            )
        if each.f in ("watch", "final-watch") and each.outcome == "ok":
            values = _logged(each.output)
            if values is None:
                return [], 0, f"operation {each.index} ({each.f}) did not return a map with a list under `log`"
            logs.setdefault(each.process, []).extend((value, each) for value in values)
    acknowledged = sorted((each for each in possible if each.outcome == "ok"), key=lambda each: each.return_ or 0)
    anomalies += [finding for log in logs.values() for finding in _against_writes(log, writes, acknowledged)]
    longest = max(logs.values(), key=len, default=[])
    anomalies = anomalies or [finding for log in logs.values() for finding in _against_log(log, longest)]
    finals = [each for each in operations if each.f == "final-watch"]
    behind = [
        client(final)
        for final in finals
        if {each.input for each in acknowledged if each.precedes(final)} - dict(logs.get(final.process, ())).keys()
    ]
    unknown = f"{behind[0]} had not received the last writes when its final watch ended" if behind else ""
    return anomalies, sum(map(len, logs.values())), unknown


def _logged(output: Value) -> tuple[Value, ...] | None:
    if not isinstance(output, tuple):
        return None
    for pair in output:
        if isinstance(pair, tuple) and pair[:1] == ("log",) and isinstance(values := pair[-1], tuple):
            return values
    return None


def _against_writes(
    log: Log, writes: Mapping[Value, Operation], acknowledged: Sequence[Operation]
) -> Iterator[ValueAnomaly]:
    """Check that each value was written, arrives once, and follows all writes acknowledged before its write began."""
    seen: set[Value] = set()
    received, due = dict(log), 0
    for value, watch in log:
        write, who = writes.get(value), client(watch)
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
        while due < len(acknowledged) and (earlier := acknowledged[due]).precedes(write):
            due += 1
            if earlier.input not in received:
                sentence = f"{who} never received the write of {format_model_value(earlier.input)}"
                yield ValueAnomaly("missed change", sentence, (earlier, watch))
            elif earlier.input not in seen:
                sentence = (
                    f"{who} received {format_model_value(value)} before the older {format_model_value(earlier.input)}"
                )
                yield ValueAnomaly("repeated or reordered change", sentence, (earlier, write, watch))


def _against_log(log: Log, longest: Log) -> Iterator[ValueAnomaly]:
    for (value, watch), (expected, other) in zip(log, longest, strict=False):
        if value != expected:
            sentence = (
                f"{client(watch)} received {format_model_value(value)} where {client(other)} received "
                f"{format_model_value(expected)}"
            )
            yield ValueAnomaly("streams differ", sentence, (watch, other))
            return
