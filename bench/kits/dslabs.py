"""The kit for dslabs, whose labs are Java classes with message and timer handlers.

Courses number the labs' folders differently, so the labs are recognized by their packages.
"""

import re
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support import shell

from .kit import TEMPLATES, Installation, Kit, find_files, render

KEY_VALUE_STORE: Final = "dslabs/kvstore/KVStore.java"
SETTINGS: Final = "splitbrain_dslabs.py"
DECLARATIONS: Final = {
    "splitbrain_primary_backup.py": "dslabs/primarybackup/PBServer.java",
    "splitbrain_paxos.py": "dslabs/paxos/PaxosServer.java",
    "splitbrain_sharded.py": "dslabs/shardkv/ShardStoreServer.java",
}
"""Each lab's declaration, and the file that shows that a project has the lab."""
_COMMENT: Final = re.compile(r"//.*|/\*[\s\S]*?\*/")


def detect(project: Path) -> Installation | None:
    stores = find_files(project, KEY_VALUE_STORE)
    servers = {name: files for name, server in DECLARATIONS.items() if (files := find_files(project, server))}
    if not stores or not servers:
        return None
    unwritten = {
        name: f"the message handlers in {files[0].name} are still empty"
        for name, files in servers.items()
        if all(_is_skeleton(project / file) for file in files)
    }
    declarations = [name for name in servers if name not in unwritten]
    if not declarations:
        raise UsageError(f"{project.absolute()} has no lab to test yet: {next(iter(unwritten.values()))}")

    # All labs depend on the key-value store, so every build compiles its source folder.
    store = next((path for path in stores if "labs" in path.parts), stores[0])
    sources = store.parents[2]
    # The handout may be a subfolder of the user's repository. The declarations belong next to its build output.
    root = next((folder.parent for folder in sources.parents if folder.name == "labs"), Path())

    host = [sources / "splitbrain" / file.name for file in sorted((TEMPLATES / "dslabs").glob("*.java"))]
    paths = [*host, *(root / name for name in (SETTINGS, *declarations))]
    build = "make" if root == Path() else f"cd {shell.quote(str(root))} && make"
    return Installation(
        files={path: render(f"dslabs/{path.name}") for path in paths},
        commands=[build, *(f"splitbrain run {name} --until-failure" for name in declarations)],
        notes=[f"{name}: {reason}" for name, reason in unwritten.items()],
        editable=[root / name for name in declarations],
    )


KIT: Final = Kit(
    about="the course kit for dslabs, in Java",
    expected=f"labs/*/src/{KEY_VALUE_STORE} and the primary-backup, Paxos or sharded lab",
    detect=detect,
)


def _is_skeleton(server: Path) -> bool:
    """Whether the class has message handlers, and all of them are empty."""
    code = _COMMENT.sub(" ", server.read_text("utf-8", errors="replace"))
    first_characters = re.findall(r"\bvoid\s+handle\w+\s*\([^{;]*\{\s*(\S)", code)
    return set(first_characters) == {"}"}
