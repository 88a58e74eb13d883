"""Makes paths relative to the working directory, for output and for options defined in another folder."""

import os
import sys
from importlib.util import find_spec
lazy import shlex
lazy from pathlib import Path

_STAGED_RELATIVE = f".staged-relative{os.sep}"
_STAGED_ABSOLUTE = ".staged-absolute"


def staged_path(staging: Path, destination: str) -> str:
    """Where to write a run that will be moved to `destination` on another machine. It is shown as the destination.

    A campaign's remote worker writes `runs/x` to `STAGING/.staged-relative/runs/x`. `display_path` removes everything
    up to that marker, so the paths in the run's report are correct after the move.
    """
    return os.path.join(staging, (_STAGED_ABSOLUTE if os.path.isabs(destination) else _STAGED_RELATIVE) + destination)


def display_path(path: Path) -> str:
    """Format a path with forward slashes, which need no quoting, and relative to the working directory if inside it."""
    for marker in (_STAGED_RELATIVE, _STAGED_ABSOLUTE):
        if destination := os.fspath(path).partition(marker)[2]:
            return destination
    try:
        return path.resolve().relative_to(os.getcwd()).as_posix()
    except ValueError, OSError:
        return path.as_posix()


def rebase_path(folder: str, path: str) -> str:
    """Rebase a file path from `folder` to the working directory. Other strings may be names, and are unchanged."""
    joined = os.path.join(folder, path)
    if not path or os.path.isabs(path) or not os.path.isfile(joined) or os.path.samefile(folder, "."):
        return path
    relative = os.path.relpath(joined)
    # A bare name would be looked up on the PATH.
    return relative if os.sep in relative else os.path.join(".", relative)


def rebase_command(folder: str, command: str) -> str:
    """Apply `rebase_path` to a program path, or to each word of a command such as `python3 node.py --config=n.toml`."""
    if (program := rebase_path(folder, command)) != command:
        return program
    try:
        words = shlex.split(command)
    except ValueError:
        return command
    halves = (word.rpartition("=") for word in words)
    moved = [before + sign + rebase_path(folder, path) for before, sign, path in halves]
    return command if moved == words else shlex.join(moved)


def rebase_name(folder: str, name: str) -> str:
    """Rebase a system or workload name: from `..`, `store:system` and `store.py:system` give `../store.py:system`."""
    module, colon, attribute = name.rpartition(":") if ":" in name else (name, "", "")
    files = [module] if not colon or module.endswith(".py") else [f"{module}.py", *_files_in_package(module)]
    for file in files:
        if (moved := rebase_path(folder, file)) != file:
            return moved + colon + attribute
    return name


def _files_in_package(module: str) -> list[str]:
    """The possible files of `kv.load` or `src/kv`. An installed package needs no path, and has none."""
    package = module.partition(".")[0]
    if package.isidentifier() and (package in sys.modules or find_spec(package)):
        return []
    stem = module if "/" in module else module.replace(".", "/")
    return [f"{stem}.py", f"{stem}/__init__.py"]
