"""Declares the Raft store. Build it first, with `go build -o server .` in this folder."""

import inspect

from splitbrain import Knob, Lines, store

BUGS = (
    "vote-cleared-by-leader",
    "commit-beyond-matched-entries",
    "commit-saved-before-snapshot",
    "torn-record-is-fatal",
    "failed-append-leaves-gap",
    "wall-clock-lease",
    "request-ids-not-replicated",
    "failed-transfer-blocks-writes",
)

# Release 0.12, which the benchmark compares with, has no `retry`.
RETRY = {"retry": True} if "retry" in inspect.signature(Lines).parameters else {}

system = store(
    "./server -index {index} -cluster {cluster} -bug {bug} -snapshot-every {snapshot_every} -max-batch {max_batch}",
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
    admin={"transfer": "TRANSFER", "compact": "COMPACT"},
    options={"bug": ("none", *BUGS)},
    knobs={
        "snapshot_every": Knob(default=1000, low=5, high=1000),
        "max_batch": Knob(default=64, low=1, high=64),
    },
    failover="2s",
)
