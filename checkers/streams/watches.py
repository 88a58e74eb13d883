"""Checks change streams: every change arrives once, in order and without a gap, or the stream reports a compaction.

    put      key, input: a unique value    output: the revision
    delete   key                           output: the revision; None if there was no such key
    compact  input: a revision             the changes before it may be discarded
    watch    input: the first revision     output: [[revision, key, value], …] with None for a deletion,
    follow   the same, on an open stream           or the first revision that a compaction has left
    drain    the same, after the stream has had time to catch up; [] says that there are no more changes

Revisions are whole numbers that grow with each change, not always by one. A read with a key follows only that key.

For example, puts return the revisions 3, 5 and 8. A watch from 3 may deliver just 3 and 5, but not just 3 and 8.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, chain, pairwise
from operator import attrgetter
from typing import Any, Final, NamedTuple, cast

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import in_time, while_time_lasts

from ..anomaly_names import anomaly_name
from ..checker import Budget, Checker, time_limited
from ..findings import ValueAnomaly, verdict
from ..models.values import format_model_value
from ..signatures import INTEGER, INTEGER_OR_NIL, Shape, Signature, Signatures
from ..ties import allows_for_ties
from ..unread_writes import last_reads, unread_writes
from ..verdict import Verdict
from . import jepsen_watches

READS: Final = ("watch", "follow", "drain")
CHANGES: Final = Shape("a list of [revision, key, value], or a revision", tuple[tuple[int, Any, Any], ...], int)
SIGNATURES: Final = {
    "put": Signature(output=INTEGER),
    "delete": Signature(output=INTEGER_OR_NIL),
    "compact": Signature(INTEGER),
    **dict.fromkeys(READS, Signature(INTEGER, CHANGES)),
}


def watches() -> Checker:
    """Return a checker for change streams. It also accepts the histories of Jepsen's watch test for etcd."""
    return _Watches()


class Change(NamedTuple):
    revision: int
    key: Value
    value: Value

    def __str__(self) -> str:
        happened = "deleted" if self.value is None else f"set to {format_model_value(self.value)}"
        return f"{self.key} was {happened} at revision {self.revision}"


@dataclass(frozen=True)
class _Watches:
    name: str = "watch"

    def signatures(self, history: History) -> Signatures:
        return jepsen_watches.SIGNATURES if jepsen_watches.is_jepsen_format(history.operations) else SIGNATURES

    @time_limited
    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        is_jepsen = jepsen_watches.is_jepsen_format(history.operations)
        check_streams = jepsen_watches.check if is_jepsen else _check_streams
        anomalies, received, unknown = check_streams(history.operations)
        if not unknown and not received:
            unknown = "no change was delivered"
        changes = "1 change was" if received == 1 else f"{received:,} changes were"
        summary = f"{changes} delivered once, in order and without a gap"
        find_unread = jepsen_watches.undelivered_writes if is_jepsen else _changes_ahead_of_streams
        doubts = [] if unknown else unread_writes(history, find_unread(history))
        result = verdict(self.name, anomalies, summary, unknown_reason=unknown, doubts=doubts)
        if not anomalies:
            return result

        first, *others = anomalies
        indexes = ", ".join(str(operation.index) for operation in first.operations)
        noun = "operations" if len(first.operations) > 1 else "operation"
        more = f", and {len(others):,} more" if others else ""
        return replace(result, reason=f"{anomaly_name(first.anomaly)}: {first.value} ({noun} {indexes}){more}")


def _check_streams(operations: Sequence[Operation]) -> tuple[list[ValueAnomaly], int, str]:
    """Return the anomalies, the number of delivered changes, and the reason if the check is inconclusive."""
    if malformed := next((each for each in operations if not _is_well_formed(each)), None):
        return (
            [],
            0,
            f"operation {malformed.index} ({malformed.f}) does not match the format in docs/reference/models.md",
        )
    values = [(each.key, each.input) for each in operations if each.f == "put" and each.outcome != "fail"]
    if any(value is None for _, value in values):
        return [], 0, "null was put, but also stands for a deletion: write other values"
    if len(set(values)) < len(values):
        return [], 0, "a value was put twice under one key, so changes cannot be told apart: write unique values"
    reads = [each for each in operations if each.f in READS and each.outcome == "ok"]
    log = _ChangeLog(operations, reads)
    of_reads = (finding for read in in_time(reads) for finding in log.check_read(read))
    anomalies = [*log.conflicts, *while_time_lasts(chain(log.real_time_violations(), of_reads))]
    # Only each client's last drain counts.
    drains = {jepsen_watches.client_name(each): each.outcome for each in operations if each.f == "drain"}
    unknown = next((f"{who} could not read its stream to the end" for who, last in drains.items() if last != "ok"), "")
    anomalies.sort(key=lambda finding: max(each.call for each in finding.operations))
    return anomalies, sum(len(_changes(read)) for read in reads), unknown


def _changes_ahead_of_streams(history: History) -> Iterator[tuple[list[Operation], list[Operation]]]:
    """For each watched key, yield the acknowledged changes that no stream has reached, and the key's reads."""
    reads: dict[Value, list[Operation]] = {}
    for operation in history:
        if operation.f in READS:
            reads.setdefault(operation.key, []).append(operation)
    positions = {key: max(map(_next_revision, each)) for key, each in reads.items()}
    reads = {key: last_reads(each) for key, each in reads.items()}

    for key, operations in history.by_key().items():
        streams = reads.keys() & {key, None}
        if not streams:
            continue
        position = max(positions[stream] for stream in streams)
        changes = (each for each in operations if each.f in ("put", "delete") and each.outcome == "ok")
        ahead = [change for change in changes if isinstance(change.output, int) and change.output >= position]
        if ahead:
            yield ahead, [read for stream in streams for read in reads[stream]]


def _next_revision(read: Operation) -> int:
    """Return the revision at which the stream continues after the read, or 0 if the read delivered nothing."""
    if read.outcome != "ok":
        return 0
    if isinstance(read.output, int):
        return read.output
    return max((change.revision + 1 for change in _changes(read)), default=0)


class _ChangeLog:
    """All changes that were acknowledged or delivered, each with the first operation that shows it."""

    def __init__(self, operations: Sequence[Operation], reads: Sequence[Operation]) -> None:
        possible = [each for each in operations if each.outcome != "fail"]
        self._puts = {(each.key, each.input): each for each in possible if each.f == "put"}
        self._compactions = [each for each in possible if each.f == "compact" and isinstance(each.input, int)]
        self._compacted_to = [*accumulate((cast(int, each.input) for each in self._compactions), max)]
        self._unacknowledged_deletes: defaultdict[Value, deque[Operation]] = defaultdict(deque)
        for each in possible:
            if each.f == "delete" and each.outcome == "info":
                self._unacknowledged_deletes[each.key].append(each)
        self._writers: dict[Change, Operation] = {}
        self._by_revision: dict[int, tuple[Change, Operation]] = {}
        self._seen: set[Change] = set()
        self._first_change_by_writer: dict[int, Change] = {}
        self.conflicts: list[ValueAnomaly] = []

        # Add the acknowledged changes, and then the changes that only a stream showed.
        for each in in_time(possible):
            if each.f in ("put", "delete") and isinstance(each.output, int):
                self._add(Change(each.output, each.key, each.input if each.f == "put" else None), each, each)
        for read in sorted(reads, key=lambda read: read.return_ or 0):
            for change in in_time(_changes(read)):
                if change not in self._seen:
                    self._add(change, read, self._match_writer(change))
        self._revisions = sorted(self._by_revision)
        self._revisions_by_key: dict[Value, list[int]] = {}
        for revision in self._revisions:
            self._revisions_by_key.setdefault(self._by_revision[revision][0].key, []).append(revision)

    def check_read(self, read: Operation) -> Iterator[ValueAnomaly]:
        """Yield the anomalies in one read's response."""
        start = read.input
        assert isinstance(start, int)
        if isinstance(read.output, int):
            yield from self._false_compactions(read, start, read.output)
        else:
            changes = _changes(read)
            yield from self._unexpected_changes(read, start, changes)
            yield from self._missed_changes(read, start, changes)

    def _false_compactions(self, read: Operation, start: int, reported: int) -> Iterator[ValueAnomaly]:
        """Check a response that says that all revisions before `reported` were compacted."""
        begun = bisect_right(self._compactions, read.return_ or 0, key=attrgetter("call"))
        first_retained = self._compacted_to[begun - 1] if begun else start
        position = bisect_right(self._revisions, first_retained)
        retained = [revision for revision in self._revisions[position : position + 1] if revision < reported]
        # The response is false if no compaction discarded `start`, or if it also covers a known later revision.
        falsely_compacted = [start] if first_retained <= start else retained
        for revision in falsely_compacted:
            sentence = f"{jepsen_watches.client_name(read)} was told that revision {revision} was compacted"
            yield ValueAnomaly("false compaction", sentence, (read,))

    def _unexpected_changes(self, read: Operation, start: int, changes: Sequence[Change]) -> Iterator[ValueAnomaly]:
        who = jepsen_watches.client_name(read)
        # The placeholder makes a first revision below `start` count as out of order.
        for before, change in in_time(pairwise((Change(start - 1, None, None), *changes))):
            writer = self._writers.get(change)
            if writer is None or read.precedes(writer):
                yield ValueAnomaly("invented change", f"{who} was told that {change}, which no client did", (read,))
            elif read.key not in (None, change.key):
                sentence = f"{who} was told that {change} while watching {read.key}"
                yield ValueAnomaly("change of another key", sentence, (writer, read))
            elif change.revision <= before.revision:
                sentence = f"{who} was told that {change} while expecting revision {before.revision + 1} or later"
                yield ValueAnomaly("repeated or reordered change", sentence, (writer, read))

    def _missed_changes(self, read: Operation, start: int, changes: Sequence[Change]) -> Iterator[ValueAnomaly]:
        """Find gaps before the last delivered change or, at the end of a stream, any known change left."""
        delivered = {change.revision for change in changes}
        is_end = read.f == "drain" and not changes
        watched = self._revisions if read.key is None else self._revisions_by_key.get(read.key, [])
        stop = None if is_end else bisect_right(watched, max(delivered, default=start - 1))
        for revision in in_time(watched[bisect_left(watched, start) : stop]):
            change, witness = self._by_revision[revision]
            # At the end of a stream, only changes that were acknowledged or delivered before the drain began are due.
            is_due = not is_end or witness.precedes(read)
            if is_due and revision not in delivered:
                sentence = f"{jepsen_watches.client_name(read)} was never told that {change}"
                yield ValueAnomaly("missed change", sentence, (witness, read))

    def real_time_violations(self) -> Iterator[ValueAnomaly]:
        """Find changes that were acknowledged before a change with a lower revision was requested."""
        latest: tuple[Change, Operation] | None = None  # The lower revision whose writer was called last.
        for change, writer in in_time(sorted(self._writers.items(), key=lambda item: item[0].revision)):
            if latest is not None and writer.precedes(latest[1]):
                yield ValueAnomaly("revision went back", f"{change}, and later {latest[0]}", (writer, latest[1]))
            certain = change.value is not None or writer.outcome == "ok"  # Otherwise the delete was only guessed.
            if certain and (latest is None or writer.call > latest[1].call):
                latest = change, writer

    def _match_writer(self, change: Change) -> Operation | None:
        """Return the write behind a change with an unacknowledged revision, if any. A delete matches only once."""
        if change.value is not None:
            return self._puts.get((change.key, change.value))
        deletes = self._unacknowledged_deletes[change.key]
        return deletes.popleft() if deletes else None

    def _add(self, change: Change, witness: Operation, writer: Operation | None) -> None:
        """Record a change and its conflicts. `witness` showed it, and `writer` made it (None if no client did)."""
        self._seen.add(change)
        if writer is None:
            return
        self._writers[change] = writer
        other, earlier = self._by_revision.setdefault(change.revision, (change, witness))
        if other != change or earlier is not witness:
            self.conflicts.append(ValueAnomaly("revision used twice", f"{other}, and {change}", (earlier, witness)))
        if (first := self._first_change_by_writer.setdefault(writer.index, change)) != change:
            sentence = f"{first}, and again at revision {change.revision}"
            self.conflicts.append(ValueAnomaly("change applied twice", sentence, (writer, witness)))


def _changes(read: Operation) -> list[Change]:
    rows: Any = read.output
    return [Change(*row) for row in rows] if isinstance(rows, tuple) else []


def _is_well_formed(operation: Operation) -> bool:
    signature = SIGNATURES.get(operation.f)
    if signature is None or operation.outcome != "ok":
        return True
    return signature.input.fits(operation.input) and signature.output.fits(operation.output)
