"""Writes the folder with which a student begins a lab, and finds the lab of such a folder."""

import tomllib
from pathlib import Path
from typing import Final

from ...errors import UsageError
from .lab import cases_of
from .sources import TEMPLATES

MARKER: Final = "lab.toml"


def start(lab: str, folder: Path) -> list[str]:
    """Write the files, and return their names. Raises UsageError if one of them exists."""
    files = {"HANDOUT.md": handout(lab), MARKER: f'lab = "{lab}"\n'}
    files |= {name: (TEMPLATES / lab / name).read_text("utf-8") for name in ("given.py", "solution.py")}
    for name in files:
        if (folder / name).exists():
            raise UsageError(f"{folder / name} exists already: choose another folder")
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text, "utf-8")
    return list(files)


def handout(lab: str) -> str:
    """The task, the table of the cases, and the rules that all labs share."""
    rows = [
        f"| {number} | `{each.name}` | {each.points} | {each.servers} | {each.summary} |"
        for number, each in enumerate(cases_of(lab), 1)
    ]
    table = ["## Cases", "| | case | points | servers | what happens, and what is demanded |", "|---" * 5 + "|", *rows]
    task, rules = ((TEMPLATES / name).read_text("utf-8") for name in (f"{lab}/task.md", "rules.md"))
    for shared in ("operations", "shards"):
        task = task.replace(f"{{{shared}}}", (TEMPLATES / f"{shared}.md").read_text("utf-8"))
    return "\n".join((task, *table, "", rules))


def lab_of(folder: Path) -> str:
    """The lab that was started in the folder. Raises UsageError if there is none."""
    try:
        return str(tomllib.loads((folder / MARKER).read_text("utf-8"))["lab"])
    except (OSError, ValueError, KeyError):
        raise UsageError(
            f"{folder / MARKER} does not name a lab: give a folder that `splitbrain lab start` wrote"
        ) from None
