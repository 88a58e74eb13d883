"""Declares a store that uses Viewstamped Replication. Build it first, with `go build -o server .` in this folder."""

import inspect
import tomllib
from pathlib import Path

from splitbrain import Knob, Lines, store

BUGS = tomllib.loads(Path(__file__).with_name("bugs.toml").read_text())
# Release 0.12 cannot retry requests.
RETRY = {"retry": True} if "retry" in inspect.signature(Lines).parameters else {}

system = store(
    "./server -index {index} -cluster {cluster} -bug {bug}"
    " -snapshot-every {snapshot_every} -segment-bytes {segment_bytes} -sessions {sessions}",
    port=7000,
    peer="{address}",
    client=Lines(
        write="SET {client} {sequence} {key} {value}",
        append="APPEND {client} {sequence} {key} {value}",
        cas="CAS {client} {sequence} {key} {value} {expected}",
        read="GET {key}",
        status="STATUS",
        leader="PRIMARY",
        ok="OK",
        value="VALUE {value}",
        missing="NONE",
        mismatch="MISMATCH",
        not_leader="NOTPRIMARY",
        unknown=("ERROR", "TIMEOUT", "EXPIRED"),
        **RETRY,
    ),
    admin={"transfer": "TRANSFER"},
    options={"bug": ("none", *BUGS)},
    knobs={
        "snapshot_every": Knob(default=1000, low=5, high=1000),
        "segment_bytes": Knob(default=1 << 20, low=512, high=1 << 20),
        "sessions": Knob(default=1024, low=2, high=1024),
    },
    failover="2s",
)
