"""Restricts this process to computing and using its existing sockets.

A seccomp filter allows a few system calls, none of which takes a path, creates a socket or reaches another process. It
needs no privileges or namespaces, so it also works inside a container.
"""

import ctypes
import errno
import os
import signal
import struct
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final
lazy import resource  # Windows lacks it.

from ...runtimes.arch.host import host_architecture
from ...runtimes.arch.syscalls import SYSCALL_NUMBERS

MAX_MEMORY_BYTES: Final = 256 << 20
"""The address space of a node, in bytes."""
MAX_CPU_SECONDS: Final = 20
"""The CPU time limit of one node process."""

_NOBODY: Final = 65534
_ALLOWED_SYSCALLS: Final = "brk clock_gettime exit_group getpid mmap mremap munmap recvfrom rt_sigreturn sendto"

_LOAD, _IF_EQUAL, _RETURN = 0x20, 0x15, 0x06  # BPF opcodes
_ALLOW, _REFUSE = 0x7FFF0000, 0x00050000 | errno.EPERM  # SECCOMP_RET_ALLOW, SECCOMP_RET_ERRNO
_SET_PDEATHSIG, _SET_SECCOMP, _SET_NO_NEW_PRIVS, _FILTER = 1, 22, 38, 2  # prctl options, SECCOMP_MODE_FILTER

AVAILABLE: Final = sys.platform == "linux" and host_architecture() is not None and sys.maxsize > 2**32
"""Whether processes can be confined on this machine."""


def limit_resources(*, permanently: bool = True) -> None:
    """Limit the memory and the processor time of this process."""
    limits = {resource.RLIMIT_CPU: MAX_CPU_SECONDS, resource.RLIMIT_CORE: 0, resource.RLIMIT_AS: MAX_MEMORY_BYTES}
    for kind, maximum in limits.items():
        with suppress(ValueError):  # The limit is lower already, or macOS does not have it.
            resource.setrlimit(kind, (maximum, maximum if permanently else resource.getrlimit(kind)[1]))


@contextmanager
def limited() -> Iterator[None]:
    """Apply the limits, and restore the CPU time limit afterwards."""
    before = resource.getrlimit(resource.RLIMIT_CPU)
    limit_resources(permanently=False)
    yield
    resource.setrlimit(resource.RLIMIT_CPU, before)


def prepare() -> Callable[[], None]:
    """Return a function that irreversibly confines the calling process, or raises OSError if the kernel refuses."""
    if not AVAILABLE:
        return lambda: None
    program = _seccomp_filter()
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
    header = ctypes.create_string_buffer(struct.calcsize("HP"))  # struct sock_fprog: length and address
    prctl = ctypes.CDLL(None, use_errno=True).prctl

    def confine() -> None:
        if os.geteuid() == 0:
            with suppress(OSError):  # A container may have no other user. The filter binds root too.
                os.setgroups([])
                os.setgid(_NOBODY)
                os.setuid(_NOBODY)
        header.raw = struct.pack("HP", len(program), ctypes.addressof(code))
        for option, *values in (
            (_SET_PDEATHSIG, signal.SIGKILL, 0),  # Die with the launcher. Changing the user would clear this.
            (_SET_NO_NEW_PRIVS, 1, 0),
            (_SET_SECCOMP, _FILTER, ctypes.addressof(header)),
        ):
            if prctl(option, *map(ctypes.c_ulong, (*values, 0, 0))):
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))

    return confine


def _seccomp_filter() -> list[tuple[int, int, int, int]]:
    """Return the BPF program. An instruction is (opcode, skip if true, skip if false, operand)."""
    architecture = host_architecture()
    assert architecture is not None
    program = [
        (_LOAD, 0, 0, 4),  # seccomp_data.arch
        (_IF_EQUAL, 1, 0, architecture.audit_id),
        (_RETURN, 0, 0, _REFUSE),
        (_LOAD, 0, 0, 0),  # seccomp_data.nr
    ]
    for name in _ALLOWED_SYSCALLS.split():
        program += [(_IF_EQUAL, 0, 1, SYSCALL_NUMBERS[name]), (_RETURN, 0, 0, _ALLOW)]
    return [*program, (_RETURN, 0, 0, _REFUSE)]
