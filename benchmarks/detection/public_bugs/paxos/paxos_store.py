"""Declares the Multi-Paxos store. Build it first, with `go build -o server .` in this folder."""

import inspect

from splitbrain import Knob, Lines, store

BUGS = (
    "deposed-leader-acknowledges",
    "append-after-partial-record",
    "chunk-after-restart",
    "received-snapshot-not-synced",
    "hole-in-catch-up-cache",
    "read-retry-reuses-context",
    "leader-counts-unsynced-entries",
    "failed-install-ignored",
)

# Release 0.12, which the benchmark compares with, has no `retry`.
RETRY = {"retry": True} if "retry" in inspect.signature(Lines).parameters else {}

system = store(
    "./server -index {index} -cluster {cluster} -bug {bug}"
    " -snapshot-every {snapshot_every} -cache-size {cache_size} -chunk-size {chunk_size}",
    port=7000,
    client=Lines(
        write="SET {client} {sequence} {key} {value}",
        append="APPEND {client} {sequence} {key} {value}",
        cas="CAS {client} {sequence} {key} {value} {expected}",
        read="GET {key}",
        status="STATUS",
        leader="LEADER",
        ok="OK",
        value="VALUE {value}",
        missing="NONE",
        mismatch="MISMATCH",
        not_leader="REDIRECT",
        unknown="ERROR",
        **RETRY,
    ),
    admin={"resign": "RESIGN", "compact": "COMPACT"},
    options={"bug": ("none", *BUGS)},
    knobs={
        "snapshot_every": Knob(default=1000, low=5, high=1000),
        "cache_size": Knob(default=500, low=5, high=500),
        "chunk_size": Knob(default=16384, low=64, high=16384),
    },
    failover="2s",
)
