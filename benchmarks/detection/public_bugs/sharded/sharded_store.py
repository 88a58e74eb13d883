"""Declares the sharded store. Build it first, with `go build -buildvcs=false -o server .` in this folder."""

from splitbrain import Group, Knob, Lines, Tolerance, store

BUGS = (
    "copy-misses-writes-in-flight",
    "freeze-not-replicated",
    "late-stream-not-fenced",
    "retry-after-move-applied-twice",
    "failed-open-restored-as-open",
    "election-ignores-entry-term",
    "truncation-stops-too-early",
    "fence-lost-at-restart",
)
SHARDS = 4  # Must equal shardCount in shard.go.


def tolerance(servers: int) -> Tolerance:
    """One server of a group may be down, and all of them may lose power at once."""
    return Tolerance(kill=1, pause=1, power=servers, disk_errors=True, clock_jumps=True, expiry=False)


system = store(
    "./server -self {endpoint} -coordinator {coordinator} -group {east} -group {west}"
    " -bug {bug} -snapshot-every {snapshot_every} -max-batch {max_batch}",
    port=7000,
    groups={
        "coordinator": Group(1, clients=False, tolerance=tolerance(1)),
        "east": Group(3),
        "west": Group(3),
    },
    tolerance=tolerance(3),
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
        retry=True,
    ),
    admin={
        **{f"move_{shard}": f"MOVE {shard}" for shard in range(SHARDS)},
        "failover": "FAILOVER",
        "compact": "COMPACT",
    },
    options={"bug": ("none", *BUGS)},
    knobs={
        "snapshot_every": Knob(default=1000, low=5, high=1000),
        "max_batch": Knob(default=64, low=1, high=64),
    },
    failover="2s",
)
