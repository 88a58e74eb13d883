"""The kit for MIT 6.5840, 6.824 since 2016 and COS 418, whose servers use the course's package `labrpc`.

In the *classic* layout, clerks have Get, Put and Append. In the *versioned* layout, since 2025, Put takes a version.
"""

import re
from pathlib import Path
from typing import Final

from .go_project import GoProject, Lab
from .kit import Installation, Kit

LAB_PACKAGES: Final = ("kvraft", "shardkv", "kvraft1", "shardkv1")
HOST: Final = (
    "labrpc/caller.go",
    "labrpc/connection.go",
    "labrpc/disk.go",
    "labrpc/rate_limiter.go",
    "labrpc/server.go",
)
END: Final = {"labrpc/splitbrain.go": "labrpc/end.go"}
ANNOTATIONS: Final = {
    "tester1/splitbrain_annotations.go": "labrpc/versioned/annotations.go",
    "tester1/sockrpc/splitbrain.go": "labrpc/versioned/closed_clnt.go",
    "splitbrain/host/annotations.go": "labrpc/versioned/discard_annotations.go",
}
"""Since 2026, a solution's calls to `tester.Annotate` go to another process."""
WITH_SNAPSHOTS: Final = {"threshold": 1000}
WITHOUT_SNAPSHOTS: Final = {"threshold": -1}


def detect(project: Path) -> Installation | None:
    go = GoProject.find(project, LAB_PACKAGES)
    if go is None or not go.source("labrpc"):
        return None
    return _versioned(go) or _classic(go)


KIT: Final = Kit(
    about="a kit for MIT 6.5840, 6.824 since 2016, and COS 418",
    expected="src/labrpc, and src/kvraft1 and src/tester1 or src/kvraft and src/raft",
    detect=detect,
)


def _versioned(go: GoProject) -> Installation | None:
    labs = []
    if go.source("kvraft1"):
        labs.append(Lab("labrpc/versioned/raft.go", "labrpc/raft.py", WITH_SNAPSHOTS))
    if go.source("shardkv1"):
        takes_tester = re.search(r"func StartKVServer\(\s*\w+ \*tester\.TesterClnt", go.source("kvsrv1"))
        values = {"tester_argument": "nil, " if takes_tester else ""}
        labs.append(Lab("labrpc/versioned/sharded.go", "labrpc/sharded.py", {"config_servers": 1}, values))
    prefix = go.import_prefix("tester1", "labrpc")
    if prefix is None or not labs:
        return None
    tester = go.source("tester1")
    additions = {**END, "tester1/splitbrain.go": "labrpc/versioned/clnt.go"}
    if "var rpcc *sockrpc.RPCClnt" in tester:
        additions |= ANNOTATIONS
    copy = "Checkpoint" if "Persister) Checkpoint(" in tester else "Copy"
    host = (*HOST, "labrpc/versioned/versioned.go")
    return go.installation(prefix, labs, host, additions, persister_package="tester1", persister_copy=copy)


def _classic(go: GoProject) -> Installation | None:
    labs = []
    if kvraft := go.source("kvraft"):
        omits_snapshots = "func TestPersist" in kvraft and "func TestSnapshot" not in kvraft  # As COS 418 does.
        threshold = WITHOUT_SNAPSHOTS if omits_snapshots else WITH_SNAPSHOTS
        labs.append(Lab("labrpc/classic/raft.go", "labrpc/raft.py", threshold))
    if go.import_prefix("shardkv", "labrpc") is not None:
        values = {"controller": "shardctrler" if go.source("shardctrler") else "shardmaster"}
        labs.append(Lab("labrpc/classic/sharded.go", "labrpc/sharded.py", {"config_servers": 3}, values))
    prefix = go.import_prefix("raft", "labrpc")
    if prefix is None or not labs:
        return None
    return go.installation(prefix, labs, HOST, END, persister_package="raft", persister_copy="Copy")
