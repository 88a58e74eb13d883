"""Starts a program whose sync or connect calls are intercepted by Splitbrain (seccomp_unotify(2), Linux 5.6).

    python seccomp.py SOCKET NUMBER FILTER COMMAND...

NUMBER is that of the `seccomp` system call, and FILTER is the result of call_filter.py in hexadecimal. The script
installs the filter, which suspends these calls and reports them on a descriptor, the *listener*. It sends that to
SOCKET, where interceptor.py handles the calls, and then executes COMMAND.
It runs before each start of a server, so it imports only the standard library.
"""

import ctypes
import os
import signal
import socket
import struct
import sys

_NO_NEW_PRIVS, _SET_MODE_FILTER, _NEW_LISTENER = 38, 1, 8


def install(path: str, seccomp_call: int, code: bytes) -> None:
    """Install the filter in this thread and its future children, and send the listener to `path`. Raises OSError."""
    buffer = ctypes.create_string_buffer(code)
    sock_fprog = struct.pack("HP", len(code) // 8, ctypes.addressof(buffer))
    libc = ctypes.CDLL(None, use_errno=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as bench:
        bench.connect(path)
        libc.prctl(_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        listener = libc.syscall(seccomp_call, _SET_MODE_FILTER, _NEW_LISTENER, sock_fprog)
        if listener < 0:
            number = ctypes.get_errno()
            raise OSError(number, f"this kernel does not let Splitbrain intercept system calls: {os.strerror(number)}")
        socket.send_fds(bench, [b"listener"], [listener])
    os.close(listener)


def main(path: str, seccomp_call: str, code: str, *command: str) -> None:
    """Install the filter, and become the command."""
    try:
        install(path, int(seccomp_call), bytes.fromhex(code))
    except OSError as error:
        sys.exit(error.strerror)
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the command would inherit that.
        signal.signal(ignored, signal.SIG_DFL)
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(*sys.argv[1:])
