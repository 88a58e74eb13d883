"""The environment of traced programs. It leaves out what differs from shell to shell, because that changes runs."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

KEPT: Final = (
    *("PATH", "HOME", "LD_LIBRARY_PATH"),
    *("PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV", "NODE_PATH", "JAVA_HOME", "CLASSPATH"),
    *("GEM_HOME", "GEM_PATH", "RUBYLIB", "DOTNET_ROOT"),
)
"""The variables by which programs find their runtimes and libraries."""

FIXED: Final[Mapping[str, str]] = {
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    # A first run would compile modules that later runs only load.
    "PYTHONDONTWRITEBYTECODE": "1",
    # With more, Go's collector sometimes spins on memory until a thread goes on that the tracer has stopped.
    "GOMAXPROCS": "1",
    # Java would keep a file in /tmp under its process id, which runs at the same time have in common.
    "JAVA_TOOL_OPTIONS": "-XX:-UsePerfData",
}

FOR_GO: Final[Mapping[str, str]] = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": "/sys/nodes"}
"""Go has no runtime to find, and copies its environment to the heap. A longer PATH would move each collection."""

_NOTE_OF_GO: Final = b"\4\0\0\0Go\0\0"
"""Go's linker puts it near the start of a program."""


def environment(given: Mapping[str, str], program: str = "") -> dict[str, str]:
    """The variables that a program gets if the bench has these."""
    if _is_written_in_go(Path(program)) and Path(program).name != "go":  # the compiler needs its cache
        given = {name: given[name] for name in ("LD_LIBRARY_PATH",) if name in given} | dict(FOR_GO)
    return {name: given[name] for name in KEPT if name in given} | dict(FIXED)


def _is_written_in_go(program: Path) -> bool:
    if program.is_absolute():
        with suppress(OSError), program.open("rb") as file:
            return _NOTE_OF_GO in file.read(8192)
    return False
