"""The interface of a course kit, and helpers to inspect a project and fill in templates.

A kit only reads the project. It returns an `Installation`, which `splitbrain new` writes and prints.
"""

import os
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

TEMPLATES: Final = Path(__file__).parents[1] / "templates" / "kits"
MAX_DEPTH: Final = 7
"""Limits the search for source files, in case the user passes a large directory by mistake."""


@dataclass(frozen=True)
class Installation:
    """The new files' contents, and the next commands. All paths are relative to the project.

    Attributes:
        notes: A line for each lab, or part of one, that is left out.
        editable: The files that users may adapt. If one exists, it is kept.
    """

    files: Mapping[Path, str]
    commands: Sequence[str]
    notes: Sequence[str] = ()
    editable: Sequence[Path] = ()


@dataclass(frozen=True)
class Kit:
    """Support for one course framework.

    Attributes:
        about: The description in `--help`.
        expected: The files by which a project is recognized, for the error message.
        detect: Returns the installation for a project directory, or None if its layout is unknown.
    """

    about: str
    expected: str
    detect: Callable[[Path], Installation | None]


def find_files(project: Path, pattern: str) -> list[Path]:
    """Return the relative paths that end in a glob pattern such as `labrpc/*.go`, the shallowest first."""
    found = []
    for folder, subfolders, names in os.walk(project):
        relative = Path(folder).relative_to(project)
        descends = len(relative.parts) < MAX_DEPTH
        subfolders[:] = [name for name in subfolders if descends and not name.startswith(".")]
        found += [relative / name for name in names if (relative / name).match(pattern)]
    return sorted(found, key=lambda path: (len(path.parts), path))


def render(template: str, /, **values: str) -> str:
    """Return a file of `templates/kits/`, with each placeholder such as `@@module@@` replaced by its value."""
    text = (TEMPLATES / template).read_text("utf-8")
    return re.sub(r"@@(\w+)@@", lambda placeholder: values[placeholder[1]], text)
