"""The expected verdict of each workload for each defect."""

from dataclasses import dataclass

from . import data_types as types
from .stores import (
    DiscardedUpdates,
    DivergedReplica,
    DuplicatedUpdate,
    HangingReads,
    LostData,
    LostDataAndOneTimeout,
    LostLastUpdate,
    PartialUpdate,
    ReadOnlyKey,
    ReadOnlyReplica,
    Rollback,
    RollbackAndNewSessions,
)


@dataclass(frozen=True)
class Permitted:
    """The workload's guarantee permits the defect: always, or else only in some histories."""

    reason: str
    always: bool = True


@dataclass(frozen=True)
class Exempt:
    """The defect cannot occur in this workload."""

    reason: str


INVALID = "a checker reports a violation"
LIVENESS = "only liveness is violated"
UNKNOWN = "inconclusive"
NOT_VALID = "a violation or inconclusive"
VALID = "valid"

IDEMPOTENT = Permitted("adding an element again, or writing a key's only value again, changes nothing")
REJECTED = Permitted("the copy names an old version, so the store rejects it")
GAP = Permitted("ids must be unique, but need not be consecutive")
REDELIVERY = Permitted("each element is still delivered at least once, and order is not guaranteed")
ANY_ORDER = Permitted("an older write may win, as with skewed clocks, unless the newer one depends on it", always=False)

NO_DATA = Exempt("the service stores no client data, and has no final reads")
NO_READS = Exempt("generated ids are never read back")
NO_PROBES = Exempt("as in Maelstrom, the final reads follow the faults directly")

DEFECTS = (LostData, Rollback, ReadOnlyKey, DivergedReplica, DuplicatedUpdate, HangingReads)
TABLE = {
    # workload           data type            lost data   rollback    read-only   diverged    duplicate   hanging
    "register":         (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "readers":          (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "read_write":       (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "lin_kv":           (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "stale_reads":      (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, UNKNOWN),
    "eventual":         (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "causal":           (types.REGISTERS,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "kv":               (types.STRINGS,       INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "sharded":          (types.STRINGS,       INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "versioned":        (types.VERSIONED,     INVALID,    INVALID,    LIVENESS,   INVALID,    REJECTED,   LIVENESS),
    "objects":          (types.object_store,  INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "bank":             (types.BANK,          INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "transactions":     (types.MULTI_KEY,     INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "append":           (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "txn_list_append":  (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "rw":               (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "txn_rw_register":  (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "ranges":           (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "write_skew":       (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, LIVENESS),
    "long_fork":        (types.database,      INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, LIVENESS),
    "read_committed":   (types.database,      INVALID,    ANY_ORDER,  LIVENESS,   INVALID,    ANY_ORDER,  LIVENESS),
    "increment":        (types.INCREMENTS,    INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "counter":          (types.COUNTER,       INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "g_counter":        (types.COUNTER,       INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "pn_counter":       (types.COUNTER,       INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "set":              (types.SET,           INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, LIVENESS),
    "g_set":            (types.SET,           INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, LIVENESS),
    "broadcast":        (types.SET,           INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, LIVENESS),
    "causal_broadcast": (types.SET,           INVALID,    INVALID,    LIVENESS,   INVALID,    IDEMPOTENT, LIVENESS),
    "queue":            (types.QUEUE,         INVALID,    INVALID,    LIVENESS,   REDELIVERY, REDELIVERY, LIVENESS),
    "kafka":            (types.LOGS,          INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "maelstrom_kafka":  (types.batched_logs,  INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    LIVENESS),
    "watch":            (types.change_stream, INVALID,    INVALID,    LIVENESS,   INVALID,    INVALID,    UNKNOWN),
    "unique_ids":       (types.IDS,           INVALID,    INVALID,    LIVENESS,   INVALID,    GAP,        NO_READS),
    "ping":             (types.ECHO,          NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA),
    "echo":             (types.ECHO,          NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA),
    "time":             (types.CLOCK,         NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA),
    "time_together":    (types.CLOCK,         NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA),
    "snapshot":         (types.SNAPSHOTS,     NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA),
    "mapreduce":        (types.MAP_REDUCE,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA,    NO_DATA),
}  # fmt: skip

DATA_TYPES = {workload: data_type for workload, (data_type, *_) in TABLE.items()}
EXPECTED = {
    (workload, defect): verdict
    for workload, (_, *verdicts) in TABLE.items()
    for defect, verdict in zip(DEFECTS, verdicts, strict=True)
}

# The smallest rollback is as wrong as a large one, except that the lost write may depend on no other.
EXPECTED |= {(workload, LostLastUpdate): EXPECTED[workload, Rollback] for workload in TABLE}
EXPECTED["eventual", LostLastUpdate] = EXPECTED["causal", LostLastUpdate] = ANY_ORDER

# The other defects hide behind unknown outcomes. Only causal consistency depends on sessions.
EXPECTED["eventual", RollbackAndNewSessions] = EXPECTED["causal", RollbackAndNewSessions] = INVALID

# A drain that timed out may have taken the elements that are missing.
EXPECTED |= {(workload, LostDataAndOneTimeout): EXPECTED[workload, LostData] for workload in TABLE}
EXPECTED["queue", LostDataAndOneTimeout] = UNKNOWN
EXPECTED["unique_ids", LostDataAndOneTimeout] = NO_READS

# These defects affect only the updates after the faults, so each client's probes must write, and be read back.
EXPECTED |= {(workload, ReadOnlyReplica): EXPECTED[workload, ReadOnlyKey] for workload in TABLE}
EXPECTED |= {(workload, DiscardedUpdates): EXPECTED[workload, LostData] for workload in TABLE}
EXPECTED["maelstrom_kafka", DiscardedUpdates] = NO_PROBES

# Final reads that differ are inconclusive if the update that timed out may have taken effect between them.
READ_AT_EVERY_SERVER = (
    *("eventual", "causal", "read_committed", "counter", "g_counter", "pn_counter"),
    *("g_set", "broadcast", "causal_broadcast"),
)
EXPECTED |= {(workload, PartialUpdate): NOT_VALID for workload in READ_AT_EVERY_SERVER}


def accepted_verdicts(expected):
    if isinstance(expected, Permitted):
        return {VALID} if expected.always else {VALID, INVALID}
    return {INVALID, UNKNOWN} if expected == NOT_VALID else {expected}
