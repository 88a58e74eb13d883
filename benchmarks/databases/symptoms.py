"""Recognizes the symptoms of known bugs. A failure alone is not enough, because a server may have other bugs."""

from collections.abc import Iterator
from typing import Any

from splitbrain import Operation, RunResult
from splitbrain.checkers.verdict import Evidence
from splitbrain.support.units import SECOND


def stale_read(run: RunResult) -> bool:
    """A read missed a write, and both began while one pause or partition kept a server from hearing of that write.

    The write is not lost, and the replicas are equal in the end.
    """
    if replicas_differ(run):
        return False
    # A server that returns needs a moment to learn what has happened.
    absences = [(began, ended + SECOND) for began, ended in _periods(run, "pause", "partition")]
    for evidence in _counterexamples(run, "stale read", "stale read or lost write"):
        read = run.history.operations[evidence.culprit]
        reads = [each for each in run.history.by_key()[read.key] if each.f == read.f and each.outcome == "ok"]
        if evidence.anomaly != "stale read" and reads[-1].output == read.output:
            continue  # The old value stays, so the write may be lost.
        writes = [each for each in evidence.operations if _wrote(each) and each.precedes(read)]
        if any(began <= write.invoked and read.invoked <= ended for write in writes for began, ended in absences):
            return True
    return False


def replicas_differ(run: RunResult) -> bool:
    """The replicas hold different data after the faults have ended."""
    return "convergence" in run.found_by


def compacted_deletion(run: RunResult) -> bool:
    """A watch missed a deletion, and a client had compacted at exactly the revision of that deletion."""
    compacted = {each.input for each in run.history.operations if each.f == "compact" and each.outcome != "fail"}
    missed = (change for change, _ in _findings(run, "missed change"))
    return any(change.f == "delete" and change.output in compacted for change in missed)


def lost_in_crash(run: RunResult) -> bool:
    """An element is lost that was added in the last second before a kill or a power failure."""
    return _lost_before(run, "kill", SECOND) or _lost_before(run, "power", SECOND)


def lost_in_power_failure(run: RunResult) -> bool:
    """An element is lost that was added in the last two minutes before a power failure."""
    return _lost_before(run, "power", 120 * SECOND)


def condition_not_atomic(run: RunResult) -> bool:
    """The counterexample has a successful compare-and-set that overlaps another write of its key."""
    for evidence in _counterexamples(run):
        writes = [each for each in evidence.operations if _wrote(each)]
        if any(_swapped(one) and one is not other and _overlap(one, other) for one in writes for other in writes):
            return True
    return False


def missed_insert(run: RunResult) -> bool:
    """The counterexample is a G2-item cycle in which a transaction did not find a row."""
    cycles = _counterexamples(run, "G2-item", "G2-item (write skew)")
    return any(_found_no_row(transaction) for cycle in cycles for transaction in cycle.operations)


def empty_log(run: RunResult) -> bool:
    """ZooKeeper crashes while reading a log header."""
    return _crashed_with(run, "EOFException")


def epoch_behind_snapshot(run: RunResult) -> bool:
    return _crashed_with(run, "is older than the last zxid", "currentEpoch.tmp")


def segments_overlap(run: RunResult) -> bool:
    """dqlite finds both the truncated segment and the old one."""
    return _crashed_with(run, "unexpected closed segment")


def unserved_after_power_failure(run: RunResult) -> bool:
    """The replicas of NATS wait for a leader to repair them, and so never become ready."""
    return _crashed_with(run, "catchup aborted, no leader") and bool(_periods(run, "power"))


def cluster_forgotten(run: RunResult) -> bool:
    """A RedisRaft server is running, but keeps reporting that it belongs to no cluster."""
    return "liveness" in run.found_by and "NOCLUSTER" in run.record.sentence


def store_never_opens(run: RunResult) -> bool:
    """The last line that InfluxDB logs is the one before it opens its files."""
    return _crashed_with(run, "op_name=tsdb_open op_event=start")


def damaged_value(run: RunResult) -> bool:
    """After a power failure, a library returns invalid JSON, invalid UTF-8 or a value that was never written."""
    is_damaged = _crashed_with(run, "JSONDecodeError", "UnicodeDecodeError") or "(damaged," in run.record.sentence
    return is_damaged and bool(_periods(run, "power"))


def log_not_replayed(run: RunResult) -> bool:
    return _crashed_with(run, "Failed to replay wal record")


def lost_after_power_failure(run: RunResult) -> bool:
    """A read misses an acknowledged write, in a run with a power failure."""
    return bool(
        _counterexamples(run, "lost write", "stale read", "stale read or lost write") and _periods(run, "power")
    )


def _crashed_with(run: RunResult, *texts: str) -> bool:
    return any(text in crash.sentence for crash in run.record.crashes for text in texts if not crash.excuse)


def _counterexamples(run: RunResult, *anomalies: str) -> list[Evidence]:
    """The counterexamples for these anomalies, or all counterexamples if none is named."""
    evidence = [each for verdict in run.verdicts for each in verdict.evidence]
    return [each for each in evidence if not anomalies or each.anomaly in anomalies]


def _findings(run: RunResult, anomaly: str) -> Iterator[list[Operation]]:
    """The operations of each finding with this name."""
    for verdict in run.verdicts:
        findings: Any = verdict.details.get("findings", ())
        for finding in findings:
            if finding["anomaly"] == anomaly:
                yield [run.history.operations[index] for index in finding["operations"]]


def _periods(run: RunResult, *families: str) -> list[tuple[int, int]]:
    """When each fault of these families began and ended."""
    faults = (each for each in run.record.effects if each.family in families)
    return [(each.started, each.stopped or run.record.ended_at) for each in faults if each.started is not None]


def _lost_before(run: RunResult, family: str, window: int) -> bool:
    adds = (add for add, _ in _findings(run, "lost"))
    return any(began - window <= add.invoked <= ended for add in adds for began, ended in _periods(run, family))


def _wrote(operation: Operation) -> bool:
    return operation.f == "write" or _swapped(operation)


def _swapped(operation: Operation) -> bool:
    return operation.f == "cas" and operation.output is True


def _overlap(one: Operation, other: Operation) -> bool:
    return not one.precedes(other) and not other.precedes(one)


def _found_no_row(transaction: Operation) -> bool:
    steps: Any = transaction.output or ()
    return any(f == "r" and not value for f, _, value in steps)
