"""Assembles the seccomp filter that reports a program's sync or connect calls. seccomp.py installs it."""

import struct

from splitbrain.errors import UsageError

from ...arch.host import SUPPORTED_LABELS, host_architecture, host_architecture_name
from ...arch.syscalls import SYSCALL_NUMBERS

_SYNCS = ("fsync", "fdatasync", "sync", "syncfs", "msync")
_O_DSYNC, _RWF_SYNCS = 0o10000, 0x6
_SYNCS_BY_FLAG = (("open", 1, _O_DSYNC), ("openat", 2, _O_DSYNC), ("pwritev2", 5, _RWF_SYNCS))
"""The calls that sync if an argument has certain bits: the call, the position of the argument, and the bits."""
_LOAD, _IF_EQUAL, _IF_BITS = 0x20, 0x15, 0x45
# Return instructions (opcode 0x06): execute the call, ask Splitbrain, or fail with ENOSYS.
_ALLOW, _NOTIFY, _ENOSYS = ((0x06, 0, 0, action) for action in (0x7FFF0000, 0x7FC00000, 0x50026))
_IO_URING_SETUP = 425


def call_filter(*, syncs: bool, connects: bool) -> bytes:
    """Assemble the BPF filter. It also disables io_uring, through which a program could sync and connect unseen.

    An instruction is (opcode, instructions to skip if true, to skip if false, operand). So the pair `(_IF_EQUAL, 0, 1,
    42), _NOTIFY` means "if the loaded value is 42, intercept the call; otherwise go on".

    Loads read `seccomp_data`, which has the call's number at offset 0, the architecture at 4, and arguments from 16.
    Raises UsageError on an unsupported architecture.
    """
    architecture = host_architecture()
    if architecture is None:
        raise UsageError(f"power failures and proxies need {SUPPORTED_LABELS}, but this is {host_architecture_name()}")

    # Allow all calls of another architecture, whose numbers differ. Otherwise, load the call's number.
    instructions = [(_LOAD, 0, 0, 4), (_IF_EQUAL, 1, 0, architecture.audit_id), _ALLOW, (_LOAD, 0, 0, 0)]
    instructions += [(_IF_EQUAL, 0, 1, _IO_URING_SETUP), _ENOSYS]
    if connects:
        instructions += [(_IF_EQUAL, 0, 1, SYSCALL_NUMBERS["connect"]), _NOTIFY]
    if syncs:
        for call in _SYNCS:
            instructions += [(_IF_EQUAL, 0, 1, SYSCALL_NUMBERS[call]), _NOTIFY]
        for call, argument, bits in _SYNCS_BY_FLAG:
            if call not in SYSCALL_NUMBERS:  # ARM64 has no `open`.
                continue
            instructions += [
                (_IF_EQUAL, 0, 4, SYSCALL_NUMBERS[call]),
                (_LOAD, 0, 0, 16 + 8 * argument),
                (_IF_BITS, 0, 1, bits),
                _NOTIFY,
                _ALLOW,
            ]
    return b"".join(struct.pack("HBBI", *instruction) for instruction in (*instructions, _ALLOW))
