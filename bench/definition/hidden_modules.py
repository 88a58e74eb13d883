"""Warns if a project imports one of its modules by a reserved name (splitbrain/support/module_path.py)."""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from splitbrain.reports.formatting.text import printable
from splitbrain.support.module_path import RESERVED, hidden_modules, is_child_process, is_library_folder

from .source_references import mentions_in


def warn_of_hidden_modules(module: str) -> None:
    """Call this before importing the user's module, because a hidden module often makes that import fail."""
    if not is_child_process():
        _check(module, tuple(os.path.abspath(folder) for folder in sys.path if not is_library_folder(folder)))


@cache
def _check(module: str, folders: Sequence[str]) -> None:
    hidden = {name: file for folder in reversed(folders) for name, file in hidden_modules(folder).items()}
    hidden.pop("splitbrain", None)  # This import never means the project's file.
    if hidden:
        for name in sorted(hidden.keys() & _imported_by(module, folders)):
            if getattr(sys.modules.get(name), "__file__", None) != hidden[name]:  # pytest may have imported it.
                _warn_once(name, hidden[name])


@cache
def _warn_once(name: str, file: str) -> None:
    path = file.removesuffix(f"{os.sep}__init__.py").removeprefix(os.getcwd() + os.sep)
    warning = f"`import {name}` skips {path}, because Splitbrain needs the library module of that name: rename yours"
    sys.stderr.write(f"warning: {printable(warning)}\n")


def _imported_by(module: str, folders: Sequence[str]) -> set[str]:
    """Return the module, and the modules that it imports directly or through other project files."""
    reached = set[str]()
    waiting = [module]
    while waiting:
        name = waiting.pop()
        if name not in reached:
            reached.add(name)
            waiting += _direct_imports(name, folders)
    return reached


def _direct_imports(module: str, folders: Sequence[str]) -> Iterator[str]:
    parts = module.split(".")
    if parts[0] in RESERVED:
        yield parts[0]
        return
    stem = "/".join(parts)
    for folder in folders:
        for file in (Path(f"{stem}/__init__.py"), Path(f"{stem}.py")):
            with suppress(OSError, ValueError):
                yield from mentions_in((folder / file).read_bytes(), file.parent.parts).modules
                return
