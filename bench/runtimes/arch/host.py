"""The architectures that the tracer supports, and whether this machine has one. Importable on every platform."""

import ctypes
import mmap
import platform
import re
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final


@dataclass(frozen=True)
class Architecture:
    name: str
    """As `uname -m` prints it on Linux."""
    label: str
    """For messages."""
    image_name: str
    """As in the platform of a container image, such as `linux/amd64`."""
    address_bits: int
    """The width of `vdso_address` (../tracer/_native/arch/)."""
    audit_id: int
    """The `AUDIT_ARCH` value, which seccomp filters compare."""
    elf_machine: int
    """The `e_machine` value in the header of an executable."""


X86_64: Final = Architecture("x86_64", "x86-64", "amd64", address_bits=47, audit_id=0xC000003E, elf_machine=62)
AARCH64: Final = Architecture("aarch64", "ARM64", "arm64", address_bits=48, audit_id=0xC00000B7, elf_machine=183)
ARCHITECTURES: Final = (X86_64, AARCH64)
SUPPORTED_LABELS: Final = " or ".join(each.label for each in ARCHITECTURES)
PAGE_BYTES: Final = 4096

_PR_GET_TSC: Final = 25
_MEMORY_MAP: Final = Path("/proc/self/maps")


def find_architecture(name: str) -> Architecture | None:
    """Look up an architecture by either of its names. macOS and Windows use the image names."""
    return next((each for each in ARCHITECTURES if name.lower() in (each.name, each.image_name)), None)


def host_architecture() -> Architecture | None:
    """Return this machine's architecture, or None if the tracer does not support it."""
    return find_architecture(platform.machine())


def host_architecture_name() -> str:
    """Return the `name` of this machine's architecture, even of an unsupported one."""
    architecture = host_architecture()
    return architecture.name if architecture else platform.machine()


def host_image_platform() -> str:
    """Return the platform of the container images that this machine runs, such as `linux/amd64`."""
    architecture = host_architecture()
    return f"linux/{architecture.image_name if architecture else platform.machine()}"


def is_host_architecture(name: str) -> bool:
    return architecture_label(name) == architecture_label(platform.machine())


def architecture_label(name: str) -> str:
    architecture = find_architecture(name)
    return architecture.label if architecture else name


def architecture_mismatch(recorded: str) -> str:
    """Return a clause that contrasts a recorded run's architecture with this machine's, or "" if they are equal."""
    if is_host_architecture(recorded):
        return ""
    host = architecture_label(platform.machine())
    return f"it was recorded on {architecture_label(recorded)} and this machine is {host}"


def unsupported_host_reason() -> str:
    """Return why the tracer does not support this operating system, processor or kernel, as a clause; "" if it does."""
    architecture = host_architecture()
    if sys.platform != "linux" or architecture is None:
        return f"the tracer needs Linux on {SUPPORTED_LABELS}, but this is {sys.platform} on {platform.machine()}"
    if mmap.PAGESIZE != PAGE_BYTES:
        return f"the tracer needs a kernel with 4 kB pages, but this one has {mmap.PAGESIZE // 1024} kB pages"
    needed, actual = architecture.address_bits, _address_bits()
    if actual is not None and actual < needed:
        return f"the tracer needs a kernel with {needed}-bit virtual addresses, but this one has {actual} bits"
    return ""


def can_trap_cycle_counter() -> bool:
    """Return whether this Linux kernel can trap reads of the cycle counter. On ARM64, that takes Linux 6.12."""
    mode = ctypes.c_int()
    return bool(ctypes.CDLL(None).prctl(_PR_GET_TSC, ctypes.byref(mode), 0, 0, 0) == 0)


def _address_bits() -> int | None:
    """Return the width of user addresses, if /proc shows it. The main stack lies near the highest one."""
    try:
        stack = re.search(rb"^(\w+)-.* \[stack\]$", _MEMORY_MAP.read_bytes(), re.MULTILINE)
    except OSError:
        return None
    return int(stack[1], 16).bit_length() if stack else None
