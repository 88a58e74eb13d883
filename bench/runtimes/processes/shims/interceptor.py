"""Intercepts a server's system calls, to stall its syncs before a power failure or to redirect it to a proxy.

1. The server starts behind `Interceptor.prefix`, which installs a seccomp filter (seccomp.py). The filter's
   *listener*, a file descriptor, is sent to the control socket here.
2. When the server calls `fsync` or `connect`, the kernel suspends it and reports the call on the listener.
3. `_handle_call` lets the call continue, leaves it suspended, or connects the server's socket to a proxy itself.

This needs no privileges and, unlike LD_PRELOAD, also works for static and Go programs. See seccomp_unotify(2).
"""

import ctypes
import errno
import fcntl
import os
import select
import socket
import struct
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from splitbrain.errors import BenchError
from splitbrain.support.linux import pidfd_open

from ...arch.syscalls import SYSCALL_NUMBERS
from . import seccomp
from .call_filter import call_filter

Endpoint = tuple[str, int]

_NOTIF_RECV, _NOTIF_SEND = 0xC0502100, 0xC0182101  # The ioctls of seccomp_unotify(2).
_CALL: Final = struct.Struct("=QI4xi12x6Q")  # struct seccomp_notif: ID, thread, system call, six arguments
_CONTINUE: Final = 1  # The response flag that lets the kernel execute the original call.
_PIDFD_GETFD: Final = 438  # A system call number.
_IPV4_MAPPED_PREFIX: Final = bytes(10) + b"\xff\xff"
"""The beginning of an IPv4 address on an IPv6 socket, which Java uses."""


def intercept_own_connects(path: str) -> None:
    """Let the interceptor with this `path` route the calling thread's connections. Raises OSError."""
    seccomp.install(path, SYSCALL_NUMBERS["seccomp"], call_filter(syncs=False, connects=True))


class Interceptor:
    """Intercepts the calls of programs whose command begins with `prefix`, and of their children.

    It creates a socket at `control`. With `syncs`, a sync that begins while `stalled` is set never returns. `route`
    maps a requested endpoint to the actual one. Raises UsageError on an unsupported architecture.
    """

    def __init__(
        self, control: Path, *, syncs: bool = False, route: Callable[[Endpoint], Endpoint] | None = None
    ) -> None:
        code = call_filter(syncs=syncs, connects=route is not None)
        self.stalled = False
        self._route = route
        self._connect_syscall = SYSCALL_NUMBERS["connect"]
        self._libc = ctypes.CDLL(None, use_errno=True)
        self._folder = os.open(control.parent, os.O_RDONLY)
        self.path = f"/proc/{os.getpid()}/fd/{self._folder}/{control.name}"  # the path of a socket must be short
        self._control_socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._control_socket.bind(self.path)
        arguments = (self.path, str(SYSCALL_NUMBERS["seccomp"]), code.hex())
        self.prefix = (sys.executable, "-I", "-S", seccomp.__file__, *arguments)
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop handling calls. The programs must have exited."""
        if self._thread.is_alive():
            self._control_socket.shutdown(socket.SHUT_RDWR)
            self._thread.join()
            self._control_socket.close()
            os.close(self._folder)

    def _serve(self) -> None:
        """Receive each new program's seccomp listener on the control socket, and handle the calls on all listeners."""
        listeners: set[int] = set()
        poll = select.poll()
        poll.register(self._control_socket, select.POLLIN)
        while True:
            for descriptor, events in poll.poll():
                if descriptor in listeners and events & select.POLLHUP:  # All processes with this filter have exited.
                    poll.unregister(descriptor)
                    listeners.remove(descriptor)
                    os.close(descriptor)
                elif descriptor in listeners:
                    if events & select.POLLIN:
                        with suppress(OSError, BenchError):  # the caller was killed or interrupted meanwhile
                            self._handle_call(descriptor)
                elif received := socket.recv_fds(self._control_socket, 16, 1)[1]:
                    listeners.add(received[0])
                    poll.register(received[0], select.POLLIN)
                else:
                    for listener in listeners:  # `close` has shut down the control socket.
                        os.close(listener)
                    return

    def _handle_call(self, listener: int) -> None:
        call_id, thread, syscall, *arguments = _CALL.unpack(fcntl.ioctl(listener, _NOTIF_RECV, bytes(_CALL.size)))
        error = None
        if syscall == self._connect_syscall:
            try:
                error = self._redirect(thread, *arguments[:3])
            except OSError as failure:
                error = failure.errno
        elif self.stalled:
            return  # Without a response, the sync never returns.

        # Respond with a struct seccomp_notif_resp: ID, return value, negated errno, flags.
        flags = _CONTINUE if error is None else 0
        fcntl.ioctl(listener, _NOTIF_SEND, struct.pack("=QqiI", call_id, 0, -(error or 0), flags))

    def _redirect(self, thread: int, descriptor: int, pointer: int, length: int) -> int | None:
        """Handle `connect(descriptor, pointer, length)`. Return an errno (0 is success), or None to let it proceed."""
        assert self._route is not None
        with ExitStack() as stack:
            memory = stack.enter_context(Path(f"/proc/{thread}/mem").open("rb", buffering=0))
            # Read the requested sockaddr_in or sockaddr_in6 from the caller's memory, up to 255 bytes. It has the
            # family, the port, and the address at offset 4 or 8. Only IPv4 addresses are redirected.
            address = bytearray(os.pread(memory.fileno(), length & 0xFF, pointer))
            family = int.from_bytes(address[:2], sys.byteorder)
            if family != socket.AF_INET and (family != socket.AF_INET6 or address[8:20] != _IPV4_MAPPED_PREFIX):
                return None
            host = slice(4, 8) if family == socket.AF_INET else slice(20, 24)
            requested = socket.inet_ntoa(address[host]), int.from_bytes(address[2:4])
            target = self._route(requested)
            if target == requested:
                return None

            # Copy the caller's descriptor into this process. Connecting the copy connects the caller's socket.
            status = Path(f"/proc/{thread}/status").read_text()
            pid = int(status.split("Tgid:")[1].split()[0])
            process = pidfd_open(pid)
            stack.callback(os.close, process)
            copy = self._libc.syscall(_PIDFD_GETFD, process, descriptor, 0)
            if copy < 0:
                return ctypes.get_errno()
            if stack.enter_context(socket.socket(fileno=copy)).type != socket.SOCK_STREAM:
                return None
            address[host] = socket.inet_aton(target[0])
            address[2:4] = target[1].to_bytes(2)
            error = ctypes.get_errno() if self._libc.connect(copy, bytes(address), len(address)) else 0
            return 0 if error == errno.EISCONN else error  # a signal made the program repeat its call
