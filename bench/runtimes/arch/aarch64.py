"""Decodes A64, the instruction set of ARM64. decoder.py documents the interface.

Every instruction is a four-byte word, so bit masks replace a disassembler. Encodings and fields have Arm's names.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from .instruction import Instruction

BREAKPOINT = (0xD4200000).to_bytes(4, "little")  # brk #0
RELATIVE_RELOCATION = 1027  # R_AARCH64_RELATIVE
ATOMIC_HELPERS: tuple[str, ...] = ("__aarch64_cas", "__aarch64_swp", "__aarch64_ld")  # -moutline-atomics
DETECTS_INVALID_CODE = False


class _Encoding(NamedTuple):
    mask: int
    bits: int

    def matches(self, word: int) -> bool:
        return word & self.mask == self.bits


_B: Final = _Encoding(0xFC000000, 0x14000000)
_BL: Final = _Encoding(0xFC000000, 0x94000000)
_BLR: Final = _Encoding(0xFFFFFC1F, 0xD63F0000)
_LDR_LATER_LITERAL: Final = _Encoding(0x3B800000, 0x18000000)
_SPIN_HINTS: Final = (
    _Encoding(0xFFFFFFFF, 0xD503203F),  # yield
    _Encoding(0xFFFFFFFF, 0xD503205F),  # wfe
    _Encoding(0xFFFFFFFF, 0xD5033FDF),  # isb
)
_EXCLUSIVE_LOADS: Final = (
    _Encoding(0x3FE00000, 0x08400000),  # ldxr, ldaxr
    _Encoding(0xBFE00000, 0x88600000),  # ldxp, ldaxp
)
_ATOMIC_WRITES: Final = (
    _Encoding(0x3F208C00, 0x38200000),  # ldadd, ldclr, ldset and the like
    _Encoding(0x3F20FC00, 0x38208000),  # swp
    _Encoding(0x3FA07C00, 0x08A07C00),  # cas
    _Encoding(0xBFA07C00, 0x08207C00),  # casp
    _Encoding(0x3FFFFC00, 0x089FFC00),  # stlr
)
_RELEVANT_TOP_BYTES: Final = frozenset(
    byte
    for mask, bits in (_B, _BL, _BLR, _LDR_LATER_LITERAL, *_SPIN_HINTS, *_EXCLUSIVE_LOADS, *_ATOMIC_WRITES)
    for byte in range(256)
    if byte & (mask >> 24) == bits >> 24
)
"""Rules out most words with one lookup. A database has millions."""

_ADRP_X16: Final = _Encoding(0x9F00001F, 0x90000010)
_LDR_X17_FROM_X16: Final = _Encoding(0xFFC003FF, 0xF9400211)
_STR_32_BITS: Final = _Encoding(0xFFC00000, 0xB9000000)
_NOP: Final = 0xD503201F
_BTI_C: Final = 0xD503245F
_SP: Final = 31


def require_installed(feature: str) -> None:
    """This decoder needs no package."""


def instructions(code: bytes, start: int) -> list[Instruction]:
    """Stop at the first constant that the function loads, because a literal pool can look like instructions."""
    function = range(start, start + len(code))
    literal_pool = function.stop
    found = []
    for address, word in zip(function[::4], _words(code), strict=False):
        if address >= literal_pool:
            break
        if word >> 24 not in _RELEVANT_TOP_BYTES:
            continue
        if _LDR_LATER_LITERAL.matches(word):
            literal_pool = min(literal_pool, address + 4 * _field(word, 23, 5))
        elif instruction := _decode(word, address, function):
            found.append(instruction)
    return found


def plt_slot(code: bytes, start: int) -> int:
    """A stub begins with `adrp x16, PAGE` and `ldr x17, [x16, OFFSET]`, possibly after a landing pad."""
    words = _words(code)
    if len(words) < 2:
        return 0
    if words[0] == _BTI_C:
        return plt_slot(code[4:], start + 4)
    adrp, ldr = words[:2]
    if not _ADRP_X16.matches(adrp) or not _LDR_X17_FROM_X16.matches(ldr):
        return 0
    immhi, immlo = _signed_field(adrp, 23, 5), _field(adrp, 30, 29)
    page = (start >> 12) + (immhi << 2 | immlo)
    return (page << 12) + 8 * _field(ldr, 21, 10)


def first_stored_field(code: bytes) -> int:
    for word in _words(code):
        base_register = _field(word, 9, 5)
        if _STR_32_BITS.matches(word) and base_register != _SP:
            return 4 * _field(word, 21, 10)
    return 0


def padding_size(code: bytes) -> int:
    return next((4 * index for index, word in enumerate(_words(code)) if word != _NOP), 0)


def _decode(word: int, address: int, function: range) -> Instruction | None:
    end = address + 4
    branch_target = address + 4 * _signed_field(word, 25, 0)
    if _BL.matches(word):
        return Instruction("call", address, end, branch_target)
    if _B.matches(word):
        return None if branch_target in function else Instruction("tail call", address, target=branch_target)
    if _BLR.matches(word):
        return Instruction("call", address, end)
    if any(encoding.matches(word) for encoding in _SPIN_HINTS):
        return Instruction("pause", address, end)
    if any(encoding.matches(word) for encoding in _ATOMIC_WRITES):
        return Instruction("atomic", address, end)
    if any(encoding.matches(word) for encoding in _EXCLUSIVE_LOADS):
        return Instruction("atomic", address)  # A stop after it would make the store-exclusive fail.
    return None


def _words(code: bytes) -> Sequence[int]:
    return memoryview(code)[: len(code) // 4 * 4].cast("I")


def _field(word: int, high: int, low: int) -> int:
    """Return the bits from `high` down to `low`, inclusive."""
    return word % (2 << high) >> low


def _signed_field(word: int, high: int, low: int) -> int:
    sign = _field(word, high, high)
    return _field(word, high - 1, low) - (sign << (high - low))
