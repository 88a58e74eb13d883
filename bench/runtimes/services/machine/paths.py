"""Decides which paths a node may write to."""

import os
import sys
from errno import EIO
from typing import Any

from .machine import Machine
from .unsupported import refuse


def may_change(machine: Machine, path: Any, folder: int | None = None) -> str:
    """The whole path, "" for one that nobody cares about. Raises ContractError outside of the node's directory."""
    if machine.dead:
        raise OSError(EIO, "Input/output error")
    whole = whole_path(path, folder)
    if machine.files is not None and machine.files.owns(whole):
        return whole
    if machine.temporary is not None and whole.startswith(str(machine.temporary.path)):
        return ""
    if whole == os.devnull or _is_compiled(whole):
        return ""
    raise refuse(
        f"{os.fsdecode(path)!r} for writing",
        "write to the directory passed to `main`, or use `tempfile`: all other directories are shared between servers",
    )


def whole_path(path: Any, folder: int | None) -> str:
    """The absolute path for a descriptor, or for a path that may be relative to the directory with number `folder`."""
    if isinstance(path, int):
        return os.readlink(f"/proc/self/fd/{path}")
    name = os.fsdecode(path)
    if folder is not None:
        name = os.path.join(os.readlink(f"/proc/self/fd/{folder}"), name)
    return os.path.abspath(name)


def _is_compiled(path: str) -> bool:
    """Whether it is where Python, or a tool that changes what is imported, keeps compiled modules."""
    elsewhere = sys.pycache_prefix
    return "__pycache__" in path.split(os.sep) or (elsewhere is not None and path.startswith(elsewhere))


def own_path(machine: Machine, path: Any) -> Any:
    """The path, with the real process in place of the node's process id below /proc. psutil looks there."""
    if isinstance(path, str) and path.startswith("/proc/"):
        return f"{path}/".replace(f"/proc/{machine.process}/", "/proc/self/")[:-1]
    return path
