"""An instruction that may get a suspension point."""

from typing import Literal, NamedTuple


class Instruction(NamedTuple):
    kind: Literal["call", "tail call", "atomic", "pause"]
    address: int
    end: int = 0
    """The address of the next instruction, or 0 if no point may be placed there."""
    target: int = 0
    """The destination of a direct call."""
    slot: int = 0
    """The address of the pointer through which it calls, if that address is fixed."""
