"""The operations that a checker without evidence names, and the one key on which transactions conflict."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace as replace_data
from typing import Any, Final, cast

from msgspec.structs import replace

from splitbrain.checkers.data_types.queues import leaves_empty
from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..formatting.implied_values import READS
from ..formatting.operation_values import written

TRIED: Final = 5
"""How many findings of a checker are looked at."""


def named_operations(verdicts: Sequence[Verdict], history: History) -> Iterator[Evidence]:
    """What checkers without evidence name, as if it was that."""
    for verdict in verdicts:
        if verdict.validity is Validity.INVALID and not verdict.evidence:
            yield from _named(verdict, history)


def _named(verdict: Verdict, history: History) -> Iterator[Evidence]:
    """The operations of the first findings. The one that was answered last is the one to look at."""
    named_there = re.findall(r"\boperation (\d+)\b", verdict.reason)
    findings = verdict.details.get("findings") or [{"operations": [int(index)]} for index in named_there]
    if not isinstance(findings, Sequence):
        return
    known = {operation.index: operation for operation in history.operations}
    for finding in cast(Sequence[Mapping[str, object]], findings[:TRIED]):
        indexes = cast(Sequence[int], finding.get("operations", ()))
        shown = [part for index in indexes if index in known for part in _parts(known[index], finding.get("value"))]
        if not shown:
            continue
        if str(finding.get("anomaly")).startswith("lost") and shown[0].f == "enqueue":
            shown += _found_empty(shown[0].key, history)
        culprit = max(shown, key=lambda operation: operation.completed or 0)
        reads = [operation for operation in shown if operation.f in READS]
        if len(reads) == len(shown) > 1:
            # They differ: the older value is the one to look at.
            written_at = {read.index: _writer(read, history) for read in reads}
            culprit = min(reads, key=lambda read: -1 if (by := written_at[read.index]) is None else by.invoked)
            shown = [*filter(None, written_at.values()), culprit]
        key = culprit.key if all(operation.key == culprit.key for operation in shown) else None
        yield Evidence(key=key, operations=tuple(shown), anomaly=str(finding.get("anomaly", "")), culprit=culprit.index)


def _found_empty(key: Value, history: History) -> list[Operation]:
    """The last operation that drained the queue or found it empty, if any. A lost element was gone before it."""
    return [each for each in history.operations if each.key == key and leaves_empty(each)][-1:]


def _parts(operation: Operation, value: object) -> Iterator[Operation]:
    """Of a transaction where the value was read, or all that it has written to the key of the value, each by itself."""
    if operation.f != "txn":
        yield operation
        return
    given, got = (
        [part for part in about if isinstance(part, tuple) and len(part) == 3] if isinstance(about, tuple) else []
        for about in (operation.input, operation.output)
    )
    keys = [key for f, key, it in given if f == "write" and it == value]
    if keys:
        writes = (it for f, key, it in given if f == "write" and key == keys[0])
        yield from (replace(operation, f="write", key=keys[0], input=it, output=None) for it in writes)
    else:
        reads = [(key, it) for f, key, it in got if f == "read" and value in (it, key)]
        yield from (replace(operation, f="read", key=key, input=None, output=it) for key, it in reads[:1])


def one_key_of(evidence: Evidence) -> Evidence | None:
    """The evidence as if transactions of the steps `r`, `w` and `append` had only used the key whose read is wrong.

    That is the one of which the most was written by others and is not in what the culprit read. None if it reads none.
    """
    culprit = next((each for each in evidence.operations if each.index == evidence.culprit), None)
    if culprit is None or culprit.f != "txn":
        return evidence
    others = [each for each in evidence.operations if each is not culprit]
    found: list[tuple[int, Evidence]] = []
    steps = _steps(culprit.output)
    written = dict.fromkeys(key for each in others for f, key, _ in _steps(each.input) if f not in ("r", "scan"))
    for f, key, it in (*steps, *(read for step in steps for read in _scanned(step, written))):
        if f == "r":
            writes = [write for each in others if (write := _write(each, key)) is not None]
            missing = sum(write.input != it and not (isinstance(it, tuple) and write.input in it) for write in writes)
            read = replace(culprit, f="read", key=key, input=None, output=it)
            found.append((missing, replace_data(evidence, operations=(*writes, read), key=key)))
    return max(found, key=lambda each: each[0])[1] if found else None


def _scanned(step: Any, keys: Iterable[Value]) -> Iterator[tuple[Value, Value, Value]]:
    """If the step is a scan of a range of numbers, its reads of these keys."""
    match step:
        case ("scan", (int(low), int(high)), tuple(rows)):
            yield from (("r", key, dict(rows).get(key)) for key in keys if isinstance(key, int) and low <= key < high)


def _write(transaction: Operation, key: Value) -> Operation | None:
    """What a transaction did last to a key, by itself."""
    writes = [(f, it) for f, other, it in _steps(transaction.input) if f != "r" and other == key]
    if not writes:
        return None
    f, it = writes[-1]
    return replace(transaction, f="write" if f in ("w", "w-if-empty") else f, key=key, input=it, output=None)


def _steps(transaction: Value) -> list[tuple[Value, Value, Value]]:
    steps = transaction if isinstance(transaction, tuple) else ()
    return [(step[0], step[1], step[2]) for step in steps if isinstance(step, tuple) and len(step) == 3]


def _writer(read: Operation, history: History) -> Operation | None:
    """The last operation that wrote what was read; None for what nobody wrote."""
    there = (each for each in history.operations if each.key == read.key and each.f not in READS)
    if read.output is None:
        writers = (each for each in there if each.f == "delete")
    else:
        writers = (each for each in there if written(each) == read.output)
    return max(writers, key=lambda operation: operation.invoked, default=None)
