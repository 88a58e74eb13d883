"""The kit for MIT 6.5840, 6.824 since 2016 and COS 418, whose servers use the course's package `labrpc`.

In the *classic* layout, clerks have Get, Put and Append. In the *versioned* layout, since 2025, Put takes a version.
"""

import re
from pathlib import Path
from typing import Final

from .go_project import GoProject, Lab
from .kit import Installation, Kit

LAB_PACKAGES: Final = ("raft", "kvraft", "shardkv", "raft1", "kvraft1", "shardkv1")
HOST: Final = (
    "labrpc/caller.go",
    "labrpc/connection.go",
    "labrpc/disk.go",
    "labrpc/leadership.go",
    "labrpc/rate_limiter.go",
    "labrpc/server.go",
    "labrpc/stacks.go",
    "labrpc/watchdog.go",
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
LABS_WITH_ROLES: Final = ("raft_library", "raft", "sharded")


def detect(project: Path) -> Installation | None:
    go = GoProject.find(project, LAB_PACKAGES)
    if go is None or not go.source("labrpc"):
        return None
    return _versioned(go) or _classic(go)


KIT: Final = Kit(
    about="a kit for MIT 6.5840, 6.824 since 2016, and COS 418",
    expected="src/labrpc, and src/raft or src/raft1",
    detect=detect,
)


def _versioned(go: GoProject) -> Installation | None:
    services = []
    if go.source("kvraft1"):
        unwritten = go.empty_handlers("kvraft1")
        services.append(Lab("labrpc/versioned/raft.go", "labrpc/raft.py", WITH_SNAPSHOTS, unwritten=unwritten))
    if go.source("shardkv1"):
        takes_tester = re.search(r"func StartKVServer\(\s*\w+ \*tester\.TesterClnt", go.source("kvsrv1"))
        values = {"tester_argument": "nil, " if takes_tester else ""}
        unwritten = go.empty_handlers("shardkv1/shardgrp")
        settings = {"config_servers": 1}
        services.append(Lab("labrpc/versioned/sharded.go", "labrpc/sharded.py", settings, values, unwritten=unwritten))
    library = _library(go, "raft1")
    prefix = go.import_prefix("tester1", "labrpc")
    if prefix is None or not (library or services):
        return None
    host, additions = list(HOST), dict(END)
    if any(not lab.unwritten for lab in services):  # A project with only Raft may lack the packages that these need.
        host.append("labrpc/versioned/versioned.go")
        additions["tester1/splitbrain.go"] = "labrpc/versioned/clnt.go"
    tester = go.source("tester1")
    if "var rpcc *sockrpc.RPCClnt" in tester:
        additions |= ANNOTATIONS
    copy = "Checkpoint" if "Persister) Checkpoint(" in tester else "Copy"
    persister = {"persister_package": "tester1", "persister_copy": copy}
    return go.installation(
        prefix,
        library + services,
        host,
        additions,
        labs_with_roles=LABS_WITH_ROLES if library else (),
        partitions_reject=False,
        **persister,
    )


def _classic(go: GoProject) -> Installation | None:
    services = []
    if kvraft := go.source("kvraft"):
        omits_snapshots = "func TestPersist" in kvraft and "func TestSnapshot" not in kvraft  # As COS 418 does.
        threshold = WITHOUT_SNAPSHOTS if omits_snapshots else WITH_SNAPSHOTS
        unwritten = go.empty_handlers("kvraft")
        services.append(Lab("labrpc/classic/raft.go", "labrpc/raft.py", threshold, unwritten=unwritten))
    if go.import_prefix("shardkv", "labrpc") is not None:
        values = {"controller": "shardctrler" if go.source("shardctrler") else "shardmaster"}
        unwritten = go.empty_handlers("shardkv")
        settings = {"config_servers": 3}
        services.append(Lab("labrpc/classic/sharded.go", "labrpc/sharded.py", settings, values, unwritten=unwritten))
    library = _library(go, "raft")
    prefix = go.import_prefix("raft", "labrpc")
    if prefix is None or not (library or services):
        return None
    persister = {"persister_package": "raft", "persister_copy": "Copy"}
    return go.installation(
        prefix,
        library + services,
        HOST,
        END,
        labs_with_roles=LABS_WITH_ROLES if library else (),
        partitions_reject=False,
        **persister,
    )


def _library(go: GoProject, package: str) -> list[Lab]:
    """Return the lab that needs only Raft, if the project has that package. Its unfinished parts are not tested."""
    if not re.search(r"\bfunc Make\s*\(", go.source(package)):
        return []
    methods = go.methods(package, "Raft")
    unfinished = {}
    saves_elsewhere = any(re.search(r"persister\.Save", method.body) for method in methods.values())
    if not saves_elsewhere and (reason := go.empty_method(package, "Raft", "persist")):
        unfinished["persistence"] = reason
    if reason := go.empty_method(package, "Raft", "Snapshot"):
        unfinished["snapshots"] = reason
    notes = [f"{part} in raft_library: {reason}" for part, reason in unfinished.items()]
    has_interface = _has_snapshot_interface(go, package)
    if not has_interface:
        notes.append("snapshots in raft_library: they need the Snapshot method of the handouts since 2021")
    lab = Lab(
        "labrpc/library/raft_library.go",
        "labrpc/raft_library.py",
        settings={"unfinished": list(unfinished), "threshold": WITH_SNAPSHOTS["threshold"] if has_interface else None},
        values={"raft_package": package, "has_conditional_install": str(_has_conditional_install(go, package)).lower()},
        sources=("go/state.go", "labrpc/library/applier.go", "labrpc/library/store.go"),
        unwritten=go.empty_method(package, "Raft", "Start"),
        notes=notes,
    )
    return [lab]


def _has_snapshot_interface(go: GoProject, package: str) -> bool:
    """Whether the library has that of the handouts since 2021. Before, each student designed their own."""
    method = go.methods(package, "Raft").get("Snapshot")
    if method is None or method.results or "SnapshotValid" not in go.source(package) + go.source("raftapi"):
        return False
    return bool(re.fullmatch(r"\w+\s+int, \w+\s*\[\]byte", ", ".join(method.parameters)))


def _has_conditional_install(go: GoProject, package: str) -> bool:
    """Whether the service must call `CondInstallSnapshot`. If the course's tests do not, it is only a leftover."""
    source = go.source(package)
    is_leftover = "applierSnap(" in source and ".CondInstallSnapshot(" not in source
    return "CondInstallSnapshot" in go.methods(package, "Raft") and not is_leftover
