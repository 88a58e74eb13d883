"""Starts a program whose sync or connect calls are intercepted by Splitbrain (seccomp_unotify(2), Linux 5.6).

    python seccomp.py SOCKET KIND[,KIND] COMMAND...

KIND is "syncs" or "connects". The script installs a kernel filter that suspends these calls and reports them on a
descriptor, the *listener*. It sends that to SOCKET, where interceptor.py handles the calls, and then executes COMMAND.
It runs before each start of a server, so it imports only the standard library.
"""

import ctypes
import os
import signal
import socket
import struct
import sys
from collections.abc import Collection
from typing import NamedTuple


class Architecture(NamedTuple):
    """The numbers of system calls on one architecture.

    `syncs` are fsync, fdatasync, sync, syncfs and msync. `flagged` are open, openat and pwritev2, which sync if an
    argument has certain bits: the call, the position of the argument, and the bits.
    """

    audit: int  # The architecture's AUDIT_ARCH value.
    seccomp: int
    connect: int
    syncs: tuple[int, ...]
    flagged: tuple[tuple[int, int, int], ...]


_O_DSYNC, _RWF_SYNCS = 0o10000, 0x6
ARCHITECTURES = {
    "x86_64": Architecture(
        0xC000003E, 317, 42, (74, 75, 162, 306, 26), ((2, 1, _O_DSYNC), (257, 2, _O_DSYNC), (328, 5, _RWF_SYNCS))
    ),
    "aarch64": Architecture(0xC00000B7, 277, 203, (82, 83, 81, 267, 227), ((56, 2, _O_DSYNC), (287, 5, _RWF_SYNCS))),
}
_LOAD, _IF_EQUAL, _IF_BITS = 0x20, 0x15, 0x45
# Return instructions (opcode 0x06): execute the call, ask Splitbrain, or fail with ENOSYS.
_ALLOW, _NOTIFY, _ENOSYS = ((0x06, 0, 0, action) for action in (0x7FFF0000, 0x7FC00000, 0x50026))
_IO_URING_SETUP = 425
_NO_NEW_PRIVS, _SET_MODE_FILTER, _NEW_LISTENER = 38, 1, 8


def program(machine: Architecture, kinds: Collection[str]) -> bytes:
    """Assemble the BPF filter. It also disables io_uring, through which a program could sync and connect unseen.

    An instruction is (opcode, instructions to skip if true, to skip if false, operand). So the pair `(_IF_EQUAL, 0, 1,
    42), _NOTIFY` means "if the loaded value is 42, intercept the call; otherwise go on".

    Loads read `seccomp_data`, which has the call's number at offset 0, the architecture at 4, and arguments from 16.
    """
    # Allow all calls of another architecture, whose numbers differ. Otherwise, load the call's number.
    instructions = [(_LOAD, 0, 0, 4), (_IF_EQUAL, 1, 0, machine.audit), _ALLOW, (_LOAD, 0, 0, 0)]
    instructions += [(_IF_EQUAL, 0, 1, _IO_URING_SETUP), _ENOSYS]
    if "connects" in kinds:
        instructions += [(_IF_EQUAL, 0, 1, machine.connect), _NOTIFY]
    if "syncs" in kinds:
        for call in machine.syncs:
            instructions += [(_IF_EQUAL, 0, 1, call), _NOTIFY]
        for call, argument, bits in machine.flagged:
            instructions += [
                (_IF_EQUAL, 0, 4, call),
                (_LOAD, 0, 0, 16 + 8 * argument),
                (_IF_BITS, 0, 1, bits),
                _NOTIFY,
                _ALLOW,
            ]
    return b"".join(struct.pack("HBBI", *instruction) for instruction in (*instructions, _ALLOW))


def install(path: str, kinds: str) -> None:
    """Install the filter in this thread and its future children, and send the listener to `path`. Raises OSError."""
    machine = ARCHITECTURES[os.uname().machine]
    code = program(machine, kinds.split(","))
    buffer = ctypes.create_string_buffer(code)
    sock_fprog = struct.pack("HP", len(code) // 8, ctypes.addressof(buffer))
    libc = ctypes.CDLL(None, use_errno=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as bench:
        bench.connect(path)
        libc.prctl(_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        listener = libc.syscall(machine.seccomp, _SET_MODE_FILTER, _NEW_LISTENER, sock_fprog)
        if listener < 0:
            number = ctypes.get_errno()
            raise OSError(number, f"this kernel does not let Splitbrain intercept {kinds}: {os.strerror(number)}")
        socket.send_fds(bench, [b"listener"], [listener])
    os.close(listener)


def main(path: str, kinds: str, *command: str) -> None:
    """Install the filter, and become the command."""
    try:
        install(path, kinds)
    except OSError as error:
        sys.exit(error.strerror)
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the command would inherit that.
        signal.signal(ignored, signal.SIG_DFL)
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(*sys.argv[1:])
