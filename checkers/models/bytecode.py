"""Bytecode for the steps of bundled models. Native code runs it about a hundred times as fast as Python.

The state is a set of named *cells*. Each operation compiles to a *program*: instructions that test or update cells. If
an instruction fails, the operation cannot take effect in that state with its recorded result. For example, a transfer
of 5 from a to b compiles to `LEAST a 5, ADD a -5, ADD b 5`.

Programs must be equivalent to the model's `step`, which defines the model. Tests compare them.
"""

from collections.abc import Callable, Mapping, Sequence
from enum import IntEnum
from typing import Any, Final

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from .model import State, Step
from .values import same


class Opcode(IntEnum):
    """The action of an instruction on its `cell`. The numbering matches `_native/programs.hpp`.

    - IS, ISNT, LEAST, MOST: fail unless the cell is ==, !=, >= or <= the value, respectively.
    - WHERE: end the program successfully unless the cell equals the value.
    - PUT, ADD: store the value in the cell, or add it to the cell.
    - SWAP: exchange the contents of the cell and `other`.
    - APPEND: append `Elements` to the list in the cell. Fail if the cell is not a list.
    - TAKE, DROP: remove the first element. TAKE fails unless it equals the value; DROP also accepts an empty list.
    - CHANGE, COUNT: update and read a nonnegative amount whose initial value is unknown. Before the first COUNT, the
      cell holds the net change, and `other` its minimum so far (initially 0). Afterwards they hold the amount and 1.
      CHANGE adds the value, and fails on an overdraft. COUNT fails if the amount cannot equal the value.
    - FAIL: always fail.
    """

    IS = 0
    ISNT = 1
    WHERE = 2
    LEAST = 3
    MOST = 4
    PUT = 5
    ADD = 6
    SWAP = 7
    APPEND = 8
    TAKE = 9
    DROP = 10
    CHANGE = 11
    COUNT = 12
    FAIL = 13


class Instruction(Struct, frozen=True, gc=False):
    """An opcode and its operands. `other` names a second cell."""

    opcode: Opcode
    cell: object = None
    value: object = None
    other: object = None


class Elements(Struct, frozen=True):
    """An appendable sequence: a tuple or a string, compared by its elements."""

    items: tuple[Value, ...] | str


def as_elements(value: Value, kind: type) -> Value | Elements:
    """Wrap the value in `Elements` if it is an instance of `kind`, which is `tuple` or `str`."""
    return Elements(value) if isinstance(value, kind) else value  # type: ignore[arg-type]


ALWAYS_FAILS: Final = (Instruction(Opcode.FAIL),)
"""The program of an operation whose result is impossible in every state."""


class NoProgramError(Exception):
    """The operation cannot be expressed in bytecode."""


class CompiledStep(Struct, frozen=True):
    """A step function with equivalent bytecode. Pass it to `Model` as `step`.

    Attributes:
        program: Compiles an operation with its recorded result. It may raise NoProgramError, and raises HistoryError
            where `step` does.
        cells: Returns the cell contents for a state.
        rest: The content of all other cells.
        agrees: The model's `agrees` function.
    """

    step: Callable[[Any, Operation], tuple[Step, ...]]
    program: Callable[[Operation], Sequence[Instruction]]
    cells: Callable[[Any], Mapping[object, object]]
    rest: object = None
    agrees: Callable[[Value, Any], bool] = same

    def __call__(self, state: State, operation: Operation) -> tuple[Step, ...]:
        return self.step(state, operation)

    @property
    def original(self) -> object:
        """The underlying step function, which identifies the model's kind (see step_kinds.py)."""
        return self.step
