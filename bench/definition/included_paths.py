"""Expands the patterns of `--include` into files and folders."""

import glob
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from .secret_files import VERSION_CONTROL, is_hidden_secret, is_likely_secret

GENERATED_FOLDERS: Final = VERSION_CONTROL | {"__pycache__", ".pytest_cache", ".mypy_cache", "runs"}
GENERATED_MARKERS: Final = ("pyvenv.cfg", "*/campaign.json", "*/*/history.jsonl")
"""These identify a virtual environment or a runs directory with any name."""


def included_paths(patterns: str) -> Iterator[Path]:
    """Yield the absolute paths that comma-separated patterns select. A folder selects its contents too.

    `certs` selects the keys in that folder, because the user chose it. `.` and `*` choose nothing in particular, so
    they skip all likely secrets.
    """
    for pattern in filter(None, patterns.split(",")):
        folder = Path(os.path.abspath(pattern.rstrip("*/")))
        # The pattern covers the whole working directory, as `.`, `*` and `..` do.
        if Path.cwd().is_relative_to(folder):
            yield from _contents(folder, is_likely_secret)
            continue
        matches = [pattern] if os.path.exists(pattern) else glob.glob(pattern, recursive=True)
        for match in matches:
            path = Path(os.path.abspath(match))
            if "__pycache__" not in path.parts:
                yield path
                # Even in a chosen folder, skip hidden entries such as `.env` and `.ssh`.
                yield from _contents(path, is_hidden_secret)


def _contents(folder: Path, is_secret: Callable[[Path], bool]) -> Iterator[Path]:
    """Walk a folder, following symbolic links unless they form a cycle."""
    if not folder.is_dir() or not os.access(folder, os.R_OK | os.X_OK):
        return
    for path in sorted(folder.iterdir()):
        if path.is_file() and not is_secret(path):
            yield path
        elif path.is_dir() and not (is_secret(path) or _is_generated(path) or _leads_back(path)):
            yield path
            yield from _contents(path, is_secret)


def _is_generated(folder: Path) -> bool:
    return folder.name in GENERATED_FOLDERS or any(any(folder.glob(marker)) for marker in GENERATED_MARKERS)


def _leads_back(folder: Path) -> bool:
    return folder.is_symlink() and any(map(folder.samefile, folder.parents))
