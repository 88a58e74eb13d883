"""Pairs every registered model, checker, level and workload with the atomic implementations that it must accept."""

from dataclasses import dataclass
from fnmatch import fnmatch

from splitbrain.bench.checking.files.options import CheckOptions
from splitbrain.bench.definition.catalogue import workload
from splitbrain.checkers import transactions as isolation
from splitbrain.checkers.consistency import levels as consistency
from splitbrain.checkers.models import Model
from splitbrain.checkers.models.catalogue import named

from .specifications import containers, locks, registers, services, shard_master, streams, transactions
from .specifications.specification import Specification, read_at_each_server

_COUNTERS = [registers.COUNTER, registers.UNSET_COUNTER, registers.SUMMING_COUNTER]
_FENCED_LOCKS = [locks.FENCED_MUTEX, locks.FENCED_FROM_ZERO]
_REPLICATED_SET = read_at_each_server(containers.SET)
_REPLICATED_COUNTER = read_at_each_server(registers.COUNTER)

EXACT_MODELS = {
    "register": [registers.REGISTER],
    "cas-register": [registers.CAS_REGISTER],
    "rmw-register:0": [registers.RMW_REGISTER],
    "kv": [registers.STRINGS],
    "counter": [registers.COUNTER, registers.SUMMING_COUNTER],
    "set": [containers.MUTABLE_SET],
    "queue": [containers.PEEKED_QUEUE, containers.SIZED_QUEUE],
    "stack": [containers.STACK, containers.SIZED_STACK],
    "priority-queue": [containers.PRIORITY_QUEUE, containers.SIZED_PRIORITY_QUEUE],
    "mutex": [locks.MUTEX],
    "reentrant-mutex": [locks.REENTRANT_MUTEX],
    "semaphore:2": [locks.SEMAPHORE],
    "versioned": [registers.VERSIONED_STORE],
    "versioned-register": [registers.VERSIONED_REGISTER],
    "multi-register": [transactions.READ_WRITE, transactions.LIST_APPEND],
    "transactions": [transactions.MULTI_KEY, transactions.ACKNOWLEDGED_SWAPS],
    "bank:10": [transactions.BANK],
}
"""These accept only what their implementation can do, so brute force decides both verdicts."""

PERMISSIVE_MODELS = {
    "cas-register0": [registers.CAS_REGISTER.variant("from-zero", initial=0)],
    "rmw-register": [registers.UNSET_COUNTER],
    "kv": [registers.MAP],
    "objects": [registers.OBJECTS],
    "counter": [registers.UNSET_COUNTER],
    "counter-bounds": _COUNTERS,
    "set": [containers.SET],
    "set-full": [containers.SET],
    "set-full:linearizable": [containers.SET],
    "queue": [containers.QUEUE, containers.DRAINED_QUEUE],
    "unordered-queue": [containers.UNORDERED_QUEUE, containers.SIZED_BAG],
    "total-queue": [containers.UNORDERED_QUEUE, containers.DRAINED_QUEUE],
    "total-queue:redelivery": [containers.UNORDERED_QUEUE],
    "mutex:anybody": [locks.MUTEX],
    "semaphore:2,anybody": [locks.SEMAPHORE],
    "fenced-mutex": _FENCED_LOCKS,
    "lock": [locks.MUTEX, *_FENCED_LOCKS],
    "lock:leases": _FENCED_LOCKS,
    "bank": [transactions.BANK],
    "watch": [streams.CHANGE_STREAM],
    "unique-ids": [services.IDS],
}
"""These allow more than their implementation does, such as another order of a set's elements."""

INFERRED = [
    *_COUNTERS,
    registers.CAS_REGISTER,
    registers.MAP,
    registers.STRINGS,
    registers.OBJECTS,
    registers.VERSIONED_STORE,
    containers.SET,
    containers.QUEUE,
    containers.STACK,
    locks.MUTEX,
    transactions.BANK,
    transactions.ACKNOWLEDGED_SWAPS,
    transactions.LIST_APPEND,
]
"""These are also checked without any option."""

WORKLOADS = {
    "register": [registers.CAS_REGISTER],
    "readers": [registers.CAS_REGISTER],
    "lin_kv": [registers.CAS_REGISTER],
    "read_write": [registers.REGISTER],
    "stale_reads": [registers.REGISTER],
    "kv": [registers.STRINGS],
    "sharded": [shard_master.SHARDED_STORE],
    "versioned": [registers.VERSIONED_STORE],
    "objects": [registers.OBJECTS],
    "increment": [registers.INCREMENTS],
    "bank": [transactions.LISTED_ACCOUNTS],
    "transactions": [transactions.MULTI_KEY],
    "append": [transactions.LIST_APPEND],
    "txn_list_append": [transactions.LIST_APPEND],
    "rw": [transactions.READ_WRITE],
    "write_skew": [transactions.READ_WRITE],
    "long_fork": [transactions.READ_WRITE],
    "txn_rw_register": [transactions.READ_WRITE],
    "ranges": [transactions.SCANS],
    "read_committed": [transactions.REPLICATED],
    "broadcast": [_REPLICATED_SET],
    "causal_broadcast": [_REPLICATED_SET],
    "g_set": [_REPLICATED_SET],
    "counter": [_REPLICATED_COUNTER, read_at_each_server(registers.UNSET_COUNTER)],
    "g_counter": [_REPLICATED_COUNTER],
    "pn_counter": [_REPLICATED_COUNTER],
    "eventual": [read_at_each_server(registers.REGISTER), read_at_each_server(registers.DELETABLE_REGISTER)],
    "causal": [read_at_each_server(registers.REGISTER)],
    "set": [containers.SET],
    "queue": [containers.UNORDERED_QUEUE, containers.BROKER],
    "kafka": [streams.LOG, streams.JEPSEN_KAFKA],
    "maelstrom_kafka": [streams.LOG],
    "watch": [streams.CHANGE_STREAM],
    "unique_ids": [services.IDS],
    "ping": [services.ECHO],
    "echo": [services.ECHO],
    "time": [services.CLOCK],
    "time_together": [services.CLOCK],
    "snapshot": [services.SNAPSHOTS],
    "mapreduce": [services.MAP_REDUCE],
}

EXEMPTIONS = {
    ("workload:eventual/deletable-register", "all_data_lost"): "with skewed clocks, an earlier delete may win",
    ("*/fenced-from-zero", "unrelated_key"): "another lock can show whether 0 is a token or a rejection",
    ("model:lock*/fenced-mutex", "unrelated_key"): "another lock can show whether 1 is a token or a status code",
    ("sequential:*", "long*"): "unless the listed order is linearizable, the general search is exponential",
    ("*/bank", "through_stream"): "the model needs a read's response before the live check knows it",
    ("*:cas-register0/*", "through_stream"): "until its response arrives, a read looks like one that matches any value",
    ("*:fenced-mutex/*", "through_stream"): "the model needs a token before the live check knows it",
}
"""The reasons why a law, route or profile does not apply to the targets that match a pattern."""


@dataclass(frozen=True)
class Target:
    """One way to check the histories of one implementation. `subject` names the options, as in `model:queue`."""

    subject: str
    specification: Specification
    options: CheckOptions
    is_exact: bool = False

    @property
    def name(self):
        return f"{self.subject}/{self.specification.name}"

    def is_exempt_from(self, name):
        return any(fnmatch(name, exempt) and fnmatch(self.name, targets) for targets, exempt in EXEMPTIONS)


def _model_targets(table, is_exact):
    for name, specifications in table.items():
        chosen = named(name)
        for specification in specifications:
            yield Target(f"model:{name}", specification, CheckOptions(chosen), is_exact)
            if isinstance(chosen, Model):
                yield Target(f"sequential:{name}", specification, CheckOptions(chosen, level="sequential"))


def _targets():
    yield from _model_targets(EXACT_MODELS, is_exact=True)
    yield from _model_targets(PERMISSIVE_MODELS, is_exact=False)
    for specification in INFERRED:
        yield Target("inferred", specification, CheckOptions())
    for level in consistency.MEANINGS:
        for model, specification in (("cas-register", registers.CAS_REGISTER), ("kv", registers.MAP)):
            yield Target(f"consistency:{level}", specification, CheckOptions(named(model), level=level))
    for level in isolation.EVERY:
        is_exact = level == "strict-serializable"
        for specification in (transactions.READ_WRITE, transactions.LIST_APPEND, transactions.SCANS):
            yield Target(f"isolation:{level}", specification, CheckOptions(level=level), is_exact)
    for name, specifications in WORKLOADS.items():
        for specification in specifications:
            yield Target(f"workload:{name}", specification, CheckOptions(workload=workload(name)))


TARGETS = tuple(_targets())
