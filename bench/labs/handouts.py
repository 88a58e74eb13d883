"""Writes the folder with which a student begins a lab, and finds the lab of such a folder."""

import json
import os
import shlex
import tomllib
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.encoding import decode, read_text

from .catalogue import TEMPLATES, Lab
from .exam import lab_named

MARKER: Final = "lab.toml"
SHARED_SECTIONS: Final = ("operations", "shards")
"""The texts that a task may include, as `{operations}`."""


def start(lab: Lab, folder: Path) -> list[str]:
    """Write the files, and return their names. Raises UsageError if one of them exists."""
    marker = f"lab = {json.dumps(lab.name, ensure_ascii=False)}\n"
    files = {"HANDOUT.md": handout(lab, folder).encode(), MARKER: marker.encode()}
    files |= {file.name: file.read_bytes() for file in (*lab.provided_files, lab.folder / "solution.py")}
    for name in files:
        if (folder / name).exists():
            raise UsageError(f"{folder / name} already exists: choose another folder")
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)
    return list(files)


def handout(lab: Lab, folder: Path) -> str:
    """The task, the table of the cases, and the rules that all labs share, for a student who works in the folder."""
    rows = [
        f"| {number} | `{case.name}` | {case.points} | {case.servers} | {case.summary} |"
        for number, case in enumerate(lab.cases, 1)
    ]
    table = ["## Cases", "| | case | points | servers | scenario and requirements |", "|---" * 5 + "|", *rows]
    task, rules = read_text(lab.folder / "task.md", "replace"), read_text(TEMPLATES / "rules.md")
    for shared in SHARED_SECTIONS:
        task = task.replace(f"{{{shared}}}", (TEMPLATES / f"{shared}.md").read_text("utf-8"))
    option = f" --lab {shlex.quote(os.path.relpath(lab.folder, folder))}" if lab.is_custom else ""
    return "\n".join((task, *table, "", rules.replace("{lab}", option)))


def lab_of(folder: Path, custom: Lab | None = None) -> Lab:
    """The lab that was started in the folder. Raises UsageError if there is none.

    The folder is the student's, so it can only name a lab. It never decides which code runs outside the sandbox.
    """
    marker = folder / MARKER
    if name := parse_marker(marker.read_bytes() if marker.is_file() else b"") or (custom and custom.name):
        return lab_named(name, custom, marker)
    raise UsageError(f"{marker} does not name a lab: pass a folder created by `splitbrain lab start`")


def parse_marker(marker: bytes) -> str:
    """The name of the lab in the content of a lab.toml, or ""."""
    try:
        return str(tomllib.loads(decode(marker, MARKER))["lab"])
    except UsageError, ValueError, KeyError, RecursionError:
        return ""
