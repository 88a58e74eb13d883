"""The kit for MIT 6.824 until 2015 and its derivatives, whose servers use net/rpc over Unix sockets."""

import re
from dataclasses import replace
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
    go = GoProject.find(project, ["paxos", *LABS])
    if go is None:
        return None
    labs = _library(go)
    prefixes = []
    for package, (name, dependency) in LABS.items():
        prefix = go.import_prefix(package, dependency)
        if prefix is None:
            continue
        settings = {"has_append": "Clerk) Append(" in go.source(package)}
        lab = Lab(f"unixrpc/{name}.go", f"unixrpc/{name}.py", settings, unwritten=go.empty_handlers(package))
        labs.append(_with_roles(go, lab) if package == "pbservice" else lab)
        if not lab.unwritten:  # A skeleton's imports may never have been compiled.
            prefixes.append(prefix)
    if not labs:
        return None
    return go.installation(
        prefixes[0] if prefixes else _library_prefix(go),
        labs,
        host=["unixrpc/throttle_linux.go"],
        labs_with_roles=["primary_backup"] if _can_query_views(go) else [],
        partitions_reject=True,
    )


KIT: Final = Kit(
    about="a kit for MIT 6.824 until 2015, and CS188",
    expected="src/pbservice, src/paxos, src/kvpaxos, or a src/shardkv that uses Paxos",
    detect=detect,
)


def _library(go: GoProject) -> list[Lab]:
    """Return the lab that needs only Paxos, if the project has a library with the course's interface."""
    status = go.methods("paxos", "Paxos").get("Status")
    if status is None or not re.search(r"\bfunc Make\s*\(", go.source("paxos")):
        return []
    returns_bool = re.search(r"\bbool\b", status.results)  # Since 2015, it returns a `Fate`.
    lab = Lab(
        "unixrpc/library/paxos_library.go",
        "unixrpc/paxos_library.py",
        settings={},
        values={"decided": "true" if returns_bool else "paxos.Decided"},
        sources=("go/state.go", "unixrpc/library/store.go"),
        unwritten=go.empty_method("paxos", "Paxos", "Start") or go.empty_method("paxos", "Paxos", "Status"),
    )
    return [lab]


def _library_prefix(go: GoProject) -> str:
    """Return the import prefix for a project in which no package imports the library yet."""
    prefix = go.import_prefix("paxos", "common")  # Some derived courses have this package.
    if prefix is not None:
        return prefix
    root = (go.project / go.root).resolve()
    for folder in (root, *root.parents):
        manifest = folder / "go.mod"
        text = manifest.read_text("utf-8", errors="replace") if manifest.is_file() else ""
        if module := re.search(r'(?m)^module\s+"?([^\s"]+)', text):
            return "/".join((module[1], *root.relative_to(folder).parts, ""))
    return "" if root.name == "src" else "../"


def _can_query_views(go: GoProject) -> bool:
    """Whether the view server has the handout's `Get` handler."""
    handler = go.methods("viewservice", "ViewServer").get("Get")
    return handler is not None and handler.is_handler and handler.parameters[0].endswith("*GetArgs")


def _with_roles(go: GoProject, lab: Lab) -> Lab:
    """Let the view server's host report the primary, if it can."""
    has_handler = _can_query_views(go)
    start = "viewservice.StartServer(host.Endpoint)"
    return replace(
        lab,
        values={"start_view_server": f"go watchViews({start})" if has_handler else start},
        sources=["unixrpc/roles.go"] if has_handler else [],
    )
