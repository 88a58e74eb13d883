"""Builds the environment of traced programs, omitting variables that differ between shells and would change runs."""

import mmap
import os
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final
lazy import pwd  # Windows lacks it.

from splitbrain.support.elf import ELF_MAGIC

FIXED_VARIABLES: Final[Mapping[str, str]] = {
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    # A first run would compile modules that later runs only load.
    "PYTHONDONTWRITEBYTECODE": "1",
    # With more, Go's garbage collector sometimes spins while waiting for a thread that the tracer has stopped.
    "GOMAXPROCS": "1",
    # Java would create a file in /tmp named after its process id, which concurrent runs share. The length of the user
    # name also affects when Java compiles its string-copying code.
    "JAVA_TOOL_OPTIONS": "-XX:-UsePerfData -Duser.name=user -Duser.home=/sys/caller/home",
}

LINKED_PATHS: Final[Mapping[str, str]] = {
    "PATH": "/sys/caller/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/sys/caller/home",
}
"""Fixed paths that link to the caller's programs and home directory (_native/caller.hpp).

Even the length matters: Go copies its environment to the heap, so a longer PATH would shift every garbage collection.
"""

SEARCH_PATHS: Final[Mapping[bytes, Sequence[str]]] = {
    b"/ld-": ("LD_LIBRARY_PATH",),
    rb"python[\d.]*(\.so|[ \0])": ("PYTHONPATH", "PYTHONHOME"),
    b"libjli": ("JAVA_HOME", "CLASSPATH"),
    b"libjvm": ("JAVA_HOME", "CLASSPATH"),
    b"libnode": ("NODE_PATH",),
    b"NODE_PATH": ("NODE_PATH",),
    b"ruby": ("GEM_HOME", "GEM_PATH", "RUBYLIB"),
    b"DOTNET_ROOT": ("DOTNET_ROOT",),
}
"""Each runtime's library search variables, keyed by a pattern found in executables that load or start it."""

PADDING_VARIABLES: Final[Mapping[str, str]] = {f"UNRELATED_{number}": "x" * 29 * number for number in range(47)}
"""Stands for another shell's variables. They have many sizes, because allocators keep a pool for each size."""

HEAP_DEPENDENT_LIBRARIES: Final[Mapping[str, str]] = {"/grpc/_cython/cygrpc.": "grpcio", "/libgrpc.so": "gRPC"}
"""Libraries whose threads wake in an order that depends on heap addresses, keyed by a part of their path.

A short run has only a few possible orders, so a rerun with `PADDING_VARIABLES` is too often identical by chance.
"""

VERSION_MANAGERS: Final = ("pyenv", "rbenv", "nodenv", "goenv", "jenv", "plenv", "asdf", "mise")
"""Programs that put shims into a folder named `shims`, and that have a subcommand `which`."""

SHELLS: Final = ("sh", "bash", "dash", "zsh")
_GO_ELF_NOTE: Final = b"\4\0\0\0Go\0\0"
"""Go's linker puts it near the start of a program."""


def program_environment(caller: Mapping[str, str], command: Sequence[str]) -> dict[str, str]:
    """Return the environment for a server or node, given the bench's environment `caller`.

    A search path is passed on only if a program in the command may need it: `redis-server` gets no PYTHONPATH, but
    `python3 node.py`, `env python3 node.py` and `./start.sh` do.
    """
    candidates = [pattern for pattern, names in SEARCH_PATHS.items() if any(name in caller for name in names)]
    programs = [path for word in command if candidates and (path := shutil.which(word, path=caller.get("PATH")))]
    needed = [pattern for pattern in candidates if any(_may_need(program, pattern) for program in programs)]
    paths = {name: caller[name] for pattern in needed for name in SEARCH_PATHS[pattern] if name in caller}
    return {**LINKED_PATHS, **paths, **FIXED_VARIABLES}


def adapter_environment(caller: Mapping[str, str]) -> dict[str, str]:
    """Return the environment for an adapter, which may read any of the caller's variables.

    Variables that configure Python or its libraries are omitted: the locale, proxies, TMPDIR, and options such as
    PYTHONHASHSEED.
    """

    def configures_python(name: str) -> bool:
        if name.startswith("PYTHON"):
            return name not in ("PYTHONHOME", "PYTHONUSERBASE", "PYTHONPYCACHEPREFIX")
        return name.startswith("LC_") or name in ("LANGUAGE", "TMPDIR") or name.lower().endswith("_proxy")

    return {name: value for name, value in caller.items() if not configures_python(name)} | dict(FIXED_VARIABLES)


def login_variables(caller: Mapping[str, str]) -> dict[str, str]:
    """Return the variables of a login shell that the caller lacks, as a CI job may.

    Without them, programs such as bash query the user database instead, and those system calls would shift the run.
    """
    variables = {"SHELL": "/bin/sh", "SHLVL": "1"}
    with suppress(KeyError):  # A container's user may have no entry.
        user = pwd.getpwuid(os.getuid())
        variables |= {"USER": user.pw_name, "HOME": user.pw_dir}
    return {name: value for name, value in variables.items() if name not in caller}


def heap_dependent_library(paths: Sequence[str]) -> str:
    """Return the name of the first of `HEAP_DEPENDENT_LIBRARIES` that is among these files, or ""."""
    return next((name for part, name in HEAP_DEPENDENT_LIBRARIES.items() for path in paths if part in path), "")


def shim_warning(paths: Iterable[str]) -> str:
    """Return a warning about the first of these files that is a version manager's shim, or ""."""
    for path in paths:
        root, separator, name = path.rpartition("/shims/")
        if separator and "/" not in name and shutil.which(path):
            manager = os.path.basename(root).removeprefix(".")
            remedy = (
                f"the path that `{manager} which {name}` prints" if manager in VERSION_MANAGERS else "the real path"
            )
            return f"{path} is a version manager's shim, which can double the cost of a run: use {remedy}"
    return ""


def tracer_environment(caller: Mapping[str, str]) -> dict[str, str]:
    """Return the tracer's environment. PATH is made absolute, because the tracer runs in a different directory."""
    folders = (os.path.abspath(folder) for folder in caller.get("PATH", os.defpath).split(os.pathsep))
    inherited = {name: caller[name] for name in ("HOME", "LD_LIBRARY_PATH") if name in caller}
    return {**inherited, **FIXED_VARIABLES, "PATH": os.pathsep.join(folders)}


def resolve_command(command: Sequence[str], variables: Mapping[str, str]) -> list[str]:
    """Resolve the command's program in the caller's PATH, unless `variables` sets a custom PATH."""
    is_searched = "/" not in command[0] and variables["PATH"] == LINKED_PATHS["PATH"]
    executable = shutil.which(command[0]) if is_searched else None
    return [os.path.abspath(executable) if executable else command[0], *command[1:]]


def _may_need(program: str, pattern: bytes) -> bool:
    """Return whether a program may load or start the runtime that `pattern` identifies.

    Scripts and shells may start anything. Go programs rarely link a runtime but contain many strings, so only their
    first bytes are searched.
    """
    with (
        suppress(OSError, ValueError),
        open(program, "rb") as file,
        mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE) as text,
    ):
        if text[:4] == ELF_MAGIC and os.path.basename(program) not in SHELLS:
            start = text[:8192]
            return re.search(pattern, start if _GO_ELF_NOTE in start else text) is not None
    return True
