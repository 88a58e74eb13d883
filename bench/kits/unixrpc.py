"""The kit for MIT 6.824 until 2015 and its derivatives, whose servers use net/rpc over Unix sockets."""

from pathlib import Path
from typing import Final

from .go_project import GoProject, Lab
from .kit import Installation, Kit

LABS: Final = {
    "pbservice": ("primary_backup", "viewservice"),
    "kvpaxos": ("paxos", "paxos"),
    "shardkv": ("sharded", "paxos"),
}
"""Each package's lab, and the import that identifies it. Later courses also have a `shardkv`, which uses Raft."""


def detect(project: Path) -> Installation | None:
    go = GoProject.find(project, list(LABS))
    if go is None:
        return None
    labs = []
    prefixes = []
    for package, (name, dependency) in LABS.items():
        prefix = go.import_prefix(package, dependency)
        if prefix is not None:
            has_append = "Clerk) Append(" in go.source(package)
            labs.append(Lab(f"unixrpc/{name}.go", f"unixrpc/{name}.py", {"has_append": has_append}))
            prefixes.append(prefix)
    return go.installation(prefixes[0], labs, host=["unixrpc/throttle_linux.go"]) if labs else None


KIT: Final = Kit(
    about="a kit for MIT 6.824 until 2015, and CS188",
    expected="src/pbservice, src/kvpaxos, or a src/shardkv that uses Paxos",
    detect=detect,
)
