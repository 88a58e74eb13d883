"""Finds a lab: a bundled one by its name, or a teacher's own in its folder."""

import sys
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.tracebacks import line_of

from .lab import Case, cases_in, cases_of

TEMPLATES: Final = Path(__file__).parents[1] / "templates" / "labs"
REQUIRED_FILES: Final = ("task.md", "solution.py", "cases.py")
"""The files of a teacher's own lab. It may also have given.py."""


@dataclass(frozen=True)
class Lab:
    """A lab's public cases, and the folder with its task and skeleton. A custom lab is one that a teacher wrote."""

    name: str
    folder: Path
    cases: tuple[Case, ...]
    is_custom: bool = False

    @property
    def provided_files(self) -> list[Path]:
        """The files that students get and must not change."""
        return [file for file in [self.folder / "given.py"] if file.is_file()]


def bundled(name: str) -> Lab:
    """Raises UsageError if there is no such lab."""
    return Lab(name, TEMPLATES / name, cases_of(name))


def from_folder(folder: Path) -> Lab:
    """Run the folder's cases.py as the module `cases`. Raises UsageError if the folder holds no lab."""
    for name in REQUIRED_FILES:
        if not (folder / name).is_file():
            raise UsageError(f"{folder} has no {name}: a lab needs {', '.join(REQUIRED_FILES)}")
    cases = cases_in(execute(folder / "cases.py", "cases"))
    if not cases:
        raise UsageError(f"{folder / 'cases.py'} has no case: define one with @case(PART, points=…)")
    return Lab(folder.resolve().name, folder, cases, is_custom=True)


def execute(file: Path, name: str) -> ModuleType:
    """Run a teacher's Python file as the module of this name. Raises UsageError if that fails."""
    module = sys.modules[name] = ModuleType(name)
    source = file.read_bytes()
    try:
        exec(compile(source, str(file), "exec", dont_inherit=True), vars(module))
    except Exception as error:
        raise UsageError(f"{line_of(error) or file}: {type(error).__name__}: {error}") from error
    return module
