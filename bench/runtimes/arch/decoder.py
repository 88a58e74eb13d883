"""The interface of an instruction decoder, and the decoder for this machine."""

from typing import Final, Protocol

from .host import X86_64, host_architecture
from .instruction import Instruction
lazy from . import aarch64, x86_64  # The disassembler of x86-64 is installed only there.


class Decoder(Protocol):
    """Each architecture has a module with these names. `start` is the address of `code`."""

    BREAKPOINT: bytes
    RELATIVE_RELOCATION: int
    """The ELF relocation type that adds the load address to a pointer."""
    ATOMIC_HELPERS: tuple[str, ...]
    """The prefixes of the functions that compilers call instead of emitting an atomic instruction."""
    DETECTS_INVALID_CODE: bool
    """Whether `instructions` recognizes a table inside a function by its invalid encodings."""

    def require_installed(self, feature: str) -> None:
        """Raise UsageError if the functions below lack a package. `feature` is a plural noun."""

    def instructions(self, code: bytes, start: int) -> list[Instruction]:
        """Return a function's relevant instructions. Omit possible data, which a breakpoint would corrupt."""

    def plt_slot(self, code: bytes, start: int) -> int:
        """Return the address of the GOT slot if the code is a PLT stub, or 0."""

    def first_stored_field(self, code: bytes) -> int:
        """Return the offset of the first four-byte field outside the stack that the code changes, or 0."""

    def padding_size(self, code: bytes) -> int:
        """Return the size of the leading NOPs, or 0 if no other instruction follows."""


def _host_decoder() -> Decoder:
    return x86_64 if host_architecture() == X86_64 else aarch64


decoder: Final = _host_decoder()
