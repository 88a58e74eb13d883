"""Decodes x86-64 instructions. decoder.py documents the interface."""

from splitbrain.errors import UsageError

from .instruction import Instruction

try:
    from iced_x86 import Decoder, MemorySizeExt, Mnemonic, OpKind, Register
except ModuleNotFoundError:
    _IS_INSTALLED = False
else:
    _IS_INSTALLED = True

BREAKPOINT = b"\xcc"  # int3
RELATIVE_RELOCATION = 8  # R_X86_64_RELATIVE
ATOMIC_HELPERS: tuple[str, ...] = ()
DETECTS_INVALID_CODE = True


def require_installed(feature: str) -> None:
    if not _IS_INSTALLED:
        raise UsageError(f"{feature} need iced-x86, which free-threaded Python lacks: use a Python with the GIL")


def instructions(code: bytes, start: int) -> list[Instruction]:
    mnemonics = {Mnemonic.CALL, Mnemonic.JMP, Mnemonic.XCHG, Mnemonic.PAUSE, Mnemonic.INVALID}
    relevant = [op for op in Decoder(64, code, ip=start) if op.mnemonic in mnemonics or op.has_lock_prefix]
    found = []
    for op in relevant:
        mnemonic = op.mnemonic
        if mnemonic == Mnemonic.INVALID:  # The function contains data.
            return []
        if mnemonic == Mnemonic.CALL:
            slot = op.ip_rel_memory_address if op.is_ip_rel_memory_operand else 0
            found.append(Instruction("call", op.ip, op.next_ip, op.near_branch_target, slot))
        elif mnemonic == Mnemonic.PAUSE:
            if op.len == 2:
                found.append(Instruction("pause", op.ip, op.next_ip))
        elif mnemonic == Mnemonic.JMP:
            if op.near_branch_target and not start <= op.near_branch_target < start + len(code):
                found.append(Instruction("tail call", op.ip, target=op.near_branch_target))
        elif op.op0_kind == OpKind.MEMORY:  # XCHG, or a LOCK prefix
            found.append(Instruction("atomic", op.ip, op.next_ip))
    return found


def plt_slot(code: bytes, start: int) -> int:
    for op in Decoder(64, code, ip=start):
        if op.mnemonic != Mnemonic.ENDBR64:
            is_stub = op.mnemonic == Mnemonic.JMP and op.is_ip_rel_memory_operand
            return op.ip_rel_memory_address if is_stub else 0
    return 0


def first_stored_field(code: bytes) -> int:
    for op in Decoder(64, code):
        is_field = op.op0_kind == OpKind.MEMORY and op.memory_base != Register.RSP
        if is_field and MemorySizeExt.size(op.memory_size) == 4:
            return op.memory_displacement
    return 0


def padding_size(code: bytes) -> int:
    return next((op.ip for op in Decoder(64, code) if op.mnemonic != Mnemonic.NOP), 0)
