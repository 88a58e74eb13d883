"""The environment of traced programs. It leaves out what differs from shell to shell, because that changes runs."""

from collections.abc import Mapping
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


def environment(given: Mapping[str, str]) -> dict[str, str]:
    """The variables that programs get if the bench has these."""
    return {name: given[name] for name in KEPT if name in given} | dict(FIXED)
