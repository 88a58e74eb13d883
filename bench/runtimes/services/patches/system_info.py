"""Stand-ins that describe the machine: they report the real one, with the node's name and four processors."""

import ctypes.util
import os
import platform
import socket
from collections.abc import Callable
from functools import cache
from types import ModuleType
from typing import Any, Final

from ..machine.machine import Machine, outside


def _of_this_machine(real: Callable[..., Any]) -> Callable[..., Any]:
    """A function that looks at this machine, and may ask other programs for it. It gives the same each time."""
    known = cache(real)

    def answer(machine: Machine, *args: Any, **kwargs: Any) -> Any:
        with outside():
            return known(*args, **kwargs)

    return answer


def _uname(machine: Machine) -> os.uname_result:
    """As `os.uname`."""
    system, _, *rest = UNAME()
    return os.uname_result((system, machine.name, *rest))


def _platform(machine: Machine) -> platform.uname_result:
    """As `platform.uname`."""
    with outside():
        known = PLATFORM()
        found = known._replace(node=machine.name)
        vars(found)["processor"] = known.processor  # else it would look for it later, by another program
    return found


UNAME: Final = os.uname
PLATFORM: Final = platform.uname

FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    os: {
        "uname": _uname,
        **dict.fromkeys(("cpu_count", "process_cpu_count"), lambda machine: 4),  # thread pools are sized by it
        **dict.fromkeys(("putenv", "unsetenv"), lambda machine, *_: None),  # os.environ has the node's variables
    },
    platform: {
        "uname": _platform,
        "node": lambda machine: machine.name,
        **{
            name: _of_this_machine(getattr(platform, name))
            for name in ("architecture", "libc_ver", "platform", "processor", "freedesktop_os_release")
        },
    },
    ctypes.util: {"find_library": _of_this_machine(ctypes.util.find_library)},
    socket: {"gethostname": lambda machine: machine.name},
}
"""What stands for functions of modules, by name."""
