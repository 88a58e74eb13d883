"""Decides which paths a node may write to."""

import os
import sys
from errno import EIO
from typing import Any

from .machine import Machine
from .unsupported import unsupported_error


def require_writable(machine: Machine, path: Any, folder: int | None = None) -> str:
    """Return the absolute path of a file in the node's directory, or "" for a writable but untracked path.

    Temporary files, /dev/null and bytecode caches are untracked. Any other path raises ContractError.
    """
    if machine.dead:  # Code of a killed node may still run, as in a `finally` block.
        raise OSError(EIO, "Input/output error")
    absolute = absolute_path(path, folder)
    if machine.files is not None and machine.files.owns(absolute):
        return absolute
    if machine.temporary is not None and absolute.startswith(str(machine.temporary.path)):
        return ""
    if absolute == os.devnull or _is_bytecode_cache(absolute):
        return ""
    raise unsupported_error(
        f"{os.fsdecode(path)!r} for writing",
        "write to the directory passed to `main`, or use `tempfile`: all other directories are shared between servers",
    )


def absolute_path(path: Any, folder: int | None) -> str:
    """Return the absolute path for a descriptor or path. `folder` is an optional `dir_fd`."""
    if isinstance(path, int):
        return os.readlink(f"/proc/self/fd/{path}")
    name = os.fsdecode(path)
    if folder is not None:
        name = os.path.join(os.readlink(f"/proc/self/fd/{folder}"), name)
    return os.path.abspath(name)


def _is_bytecode_cache(path: str) -> bool:
    """Return whether the path is in a bytecode cache, to which Python and import hooks write."""
    prefix = sys.pycache_prefix
    return "__pycache__" in path.split(os.sep) or (prefix is not None and path.startswith(prefix))


def redirect_proc(machine: Machine, path: Any) -> Any:
    """Redirect /proc/<simulated PID> to /proc/self, for libraries such as psutil."""
    if isinstance(path, str) and path.startswith("/proc/"):
        # The temporary slash lets /proc/1000 match, but not /proc/10001.
        return f"{path}/".replace(f"/proc/{machine.pid}/", "/proc/self/")[:-1]
    return path
