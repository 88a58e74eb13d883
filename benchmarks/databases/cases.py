"""The cases of findings.py: a database with its settings, a workload and faults, and the expected result."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

ISOLATED = {
    "workload": "readers",
    "faults": "benchmarks/databases/schedules/isolate-leader.json",
    "time": "13s",
    "rate": 50,
}
CRASHED = {
    "workload": "set",
    "faults": "benchmarks/databases/schedules/kill-all.json",
    "time": "7s",
    "rate": 100,
    "beyond_tolerance": True,
}
PAUSED = {
    "workload": "readers",
    "faults": "benchmarks/databases/schedules/pause-leader.json",
    "time": "37s",
    "timeout": "8s",
    "clients": 9,
}
KILLED = {"workload": "set", "faults": "kill,pause", "time": "10s"}
BANK = {"workload": "bank", "faults": "none", "time": "5s"}
APPEND = {"workload": "append", "faults": "none", "time": "5s"}


@dataclass(frozen=True)
class Case:
    """`arguments` are those of its `Test`. `finds` says that a violation is expected, and `reason` why or why not."""

    name: str
    system: str
    arguments: Mapping[str, Any]
    reason: str
    finds: bool = True


def with_options(arguments: Mapping[str, Any], **options: str) -> dict[str, Any]:
    return {**arguments, "options": options}


CASES = (
    Case(
        "etcd-late-answer",
        "etcd",
        {
            "mode": "simulated",
            "faults": "benchmarks/databases/schedules/late-answer.json",
            "time": "6s",
            "clients": 15,
            "keys": 1,
            "rate": 100,
        },
        "A late response confirms a newer read ([etcd#20418](https://github.com/etcd-io/etcd/issues/20418)).",
    ),
    Case(
        "etcd-watch",
        "etcd",
        {"workload": "watch", "faults": "none", "time": "5s"},
        "A compaction removes a deletion ([etcd#18089](https://github.com/etcd-io/etcd/issues/18089)).",
    ),
    Case("etcd-serializable", "etcd", with_options(ISOLATED, reads="serializable"), "A server reads its own copy."),
    Case(
        "galera-stale",
        "galera",
        with_options({"faults": "pause", "time": "15s"}, wsrep_sync_wait="0"),
        "A server reads its own copy.",
    ),
    Case(
        "galera-lost-update",
        "galera",
        with_options(BANK, transfer="plain"),
        "A transaction may overwrite a row that it has not seen.",
    ),
    Case("galera-bank", "galera", BANK, "Transfers lock the rows that they read.", finds=False),
    Case(
        "galera-crash-unflushed",
        "galera",
        with_options(CRASHED, innodb_flush_log_at_trx_commit="0"),
        "The log is written only once a second.",
    ),
    Case(
        "galera-snapshot",
        "galera",
        with_options(APPEND, isolation="snapshot"),
        "It is checked as snapshot isolation.",
        finds=False,
    ),
    Case(
        "nats-2.9.10",
        "nats",
        {"faults": "none", "time": "20s", "keys": 1, "binaries": {"nats-server": "/usr/sbin/nats-server"}},
        "Two conditional writes both succeed ([nats-server#4320](https://github.com/nats-io/nats-server/issues/4320)).",
    ),
    Case(
        "nats-2.15.1",
        "nats",
        {**ISOLATED, "keys": 1},
        "A deposed leader serves reads ([nats-server#7146](https://github.com/nats-io/nats-server/pull/7146)).",
    ),
    Case("nats-direct", "nats", with_options(ISOLATED, reads="direct"), "Any replica serves a direct read."),
    Case(
        "nats-power",
        "nats",
        {"workload": "set", "faults": "benchmarks/databases/schedules/power-all.json", "time": "5s", "rate": 100},
        "Files are synced every two minutes ([nats-server#7564](https://github.com/nats-io/nats-server/issues/7564)).",
    ),
    Case("ovsdb-local", "ovsdb", with_options(PAUSED, reads="local"), "A server reads its own copy."),
    Case("ovsdb", "ovsdb", PAUSED, "Each read is in a transaction that writes.", finds=False),
    Case(
        "postgres-read-committed",
        "postgres",
        with_options(BANK, isolation="read_committed"),
        "Read committed allows lost updates.",
    ),
    Case("postgres-bank", "postgres", BANK, "Transfers are serializable.", finds=False),
    Case(
        "postgres-asynchronous-commit",
        "postgres",
        with_options(KILLED, synchronous_commit="off"),
        "A commit returns before the log is written.",
    ),
    Case("postgres-crash", "postgres", KILLED, "Each commit writes the log.", finds=False),
    Case(
        "postgres-repeatable-read",
        "postgres",
        with_options(APPEND, isolation="repeatable_read"),
        "It is checked as snapshot isolation.",
        finds=False,
    ),
    Case("pysyncobj-no-journal", "pysyncobj", with_options(CRASHED, journal="no"), "A killed server forgets its log."),
    Case("pysyncobj-local", "pysyncobj", with_options(ISOLATED, reads="local"), "A server reads its own copy."),
    Case("pysyncobj", "pysyncobj", ISOLATED, "Reads go through the log.", finds=False),
    Case(
        "rabbitmq-unconfirmed",
        "rabbitmq",
        with_options({**CRASHED, "workload": "queue"}, confirms="off"),
        "A message without a confirm may be lost.",
    ),
    Case("redis", "redis", ISOLATED, "A deposed primary continues to serve."),
    Case(
        "redis-set",
        "redis",
        {**ISOLATED, "workload": "set"},
        "[Replication is asynchronous](https://valkey.io/topics/replication).",
    ),
    Case(
        "redis-wait",
        "redis",
        with_options(ISOLATED, guarantee="wait"),
        "[`WAIT`](https://valkey.io/commands/wait/) does not give strong consistency.",
    ),
    Case(
        "redis-py-defaults",
        "redis",
        with_options(
            {
                "faults": "benchmarks/databases/schedules/lost-answers.json",
                "servers": 1,
                "time": "19s",
                "timeout": "20s",
                "clients": 24,
            },
            driver="defaults",
        ),
        "redis-py sends a command again when its response is lost.",
    ),
    Case(
        "zookeeper-plain",
        "zookeeper",
        with_options(PAUSED, reads="plain"),
        "A server reads its own copy.",
    ),
    Case(
        "zookeeper-sync",
        "zookeeper",
        with_options(PAUSED, reads="sync"),
        "No quorum confirms a `sync` ([ZOOKEEPER-1675](https://github.com/apache/zookeeper/pull/2069)).",
    ),
)
