"""The environment of traced programs. It leaves out what differs from shell to shell, because that changes runs."""

import mmap
import os
import re
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

FIXED: Final[Mapping[str, str]] = {
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    # A first run would compile modules that later runs only load.
    "PYTHONDONTWRITEBYTECODE": "1",
    # With more, Go's collector sometimes spins on memory until a thread goes on that the tracer has stopped.
    "GOMAXPROCS": "1",
    # Java would keep a file in /tmp under its process id, which runs at the same time have in common.
    # And the length of the user's name decides when it compiles the code that copies texts.
    "JAVA_TOOL_OPTIONS": "-XX:-UsePerfData -Duser.name=user -Duser.home=/sys/caller/home",
}

LINKED: Final[Mapping[str, str]] = {
    "PATH": "/sys/caller/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/sys/caller/home",
}
"""They lead to the caller's programs and home (_native/caller.hpp), but their texts are the same for all callers.
Even the length matters: Go copies its environment to the heap, so a longer PATH would move each collection."""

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
"""The variables by which runtimes find libraries, by a pattern in each program that loads or starts the runtime."""

SHELLS: Final = ("sh", "bash", "dash", "zsh")
_NOTE_OF_GO: Final = b"\4\0\0\0Go\0\0"
"""Go's linker puts it near the start of a program."""


def of_program(caller: Mapping[str, str], command: Sequence[str]) -> dict[str, str]:
    """The variables of a server or a node, if the bench has those of `caller`.

    It gets a search path only if a program in its command may need that: `redis-server` gets no PYTHONPATH, but
    `python3 node.py`, `env python3 node.py` and `./start.sh` do.
    """
    given = [pattern for pattern, names in SEARCH_PATHS.items() if any(name in caller for name in names)]
    programs = [path for word in command if given and (path := shutil.which(word, path=caller.get("PATH")))]
    needed = [pattern for pattern in given if any(_may_need(program, pattern) for program in programs)]
    paths = {name: caller[name] for pattern in needed for name in SEARCH_PATHS[pattern] if name in caller}
    return {**LINKED, **paths, **FIXED}


def of_adapter(caller: Mapping[str, str]) -> dict[str, str]:
    """The variables of an adapter, which may read any of the caller's. Those that steer Python or its libraries are
    left out: the locale, proxies, the folder of temporary files, and options such as PYTHONHASHSEED."""

    def steers(name: str) -> bool:
        if name.startswith("PYTHON"):
            return name not in ("PYTHONHOME", "PYTHONUSERBASE", "PYTHONPYCACHEPREFIX")
        return name.startswith("LC_") or name in ("LANGUAGE", "TMPDIR") or name.lower().endswith("_proxy")

    return {name: value for name, value in caller.items() if not steers(name)} | dict(FIXED)


def of_tracer(caller: Mapping[str, str]) -> dict[str, str]:
    """The variables of the tracer's own process, which runs in another folder."""
    folders = (os.path.abspath(each) for each in caller.get("PATH", os.defpath).split(os.pathsep))
    kept = {name: caller[name] for name in ("HOME", "LD_LIBRARY_PATH") if name in caller}
    return {**kept, **FIXED, "PATH": os.pathsep.join(folders)}


def located(command: Sequence[str], variables: Mapping[str, str]) -> list[str]:
    """The command with the real path of its program, if it names one in the caller's PATH."""
    is_searched = "/" not in command[0] and variables["PATH"] == LINKED["PATH"]
    found = shutil.which(command[0]) if is_searched else None
    return [os.path.abspath(found) if found else command[0], *command[1:]]


def _may_need(program: str, pattern: bytes) -> bool:
    """A script or a shell may start anything. A program in Go is seldom linked with a runtime, but has many words."""
    with (
        suppress(OSError, ValueError),
        open(program, "rb") as file,
        mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE) as text,
    ):
        if text[:4] == b"\x7fELF" and os.path.basename(program) not in SHELLS:
            start = text[:8192]
            return re.search(pattern, start if _NOTE_OF_GO in start else text) is not None
    return True
