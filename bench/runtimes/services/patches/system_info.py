"""Replaces system information functions. They report the real machine, with the node's name and four processors."""

import ctypes.util
import os
import platform
import socket
from collections.abc import Callable
from functools import cache
from types import ModuleType
from typing import Any, Final

from ..machine.machine import Machine, outside


def _cached_host_call(real: Callable[..., Any]) -> Callable[..., Any]:
    """Cache the real function, and run it outside the node because it may spawn programs."""
    cached = cache(real)

    def replacement(machine: Machine, *args: Any, **kwargs: Any) -> Any:
        with outside():
            return cached(*args, **kwargs)

    return replacement


def _uname(machine: Machine) -> os.uname_result:
    """As `os.uname`."""
    system, _, *rest = REAL_OS_UNAME()
    return os.uname_result((system, machine.name, *rest))


def _platform(machine: Machine) -> platform.uname_result:
    """As `platform.uname`."""
    with outside():
        real = REAL_PLATFORM_UNAME()
        result = real._replace(node=machine.name)
        vars(result)["processor"] = real.processor  # Otherwise, it would be computed lazily by a subprocess.
    return result


REAL_OS_UNAME: Final = os.uname
REAL_PLATFORM_UNAME: Final = platform.uname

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
            name: _cached_host_call(getattr(platform, name))
            for name in ("architecture", "libc_ver", "platform", "processor", "freedesktop_os_release")
        },
    },
    ctypes.util: {"find_library": _cached_host_call(ctypes.util.find_library)},
    socket: {"gethostname": lambda machine: machine.name},
}
