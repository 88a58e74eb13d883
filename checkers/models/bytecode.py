"""Steps of bundled models said as short programs, which native code runs a hundred times as fast as Python.

The state is a row of cells with names, each of which holds a value. A program is what an operation does to them: it
looks at some and changes some, one instruction after the other. Where an instruction says no, the operation cannot have
taken effect in that state with the answer that it gave.

A program says nothing that the step does not: where there is no native code the step is taken, and tests compare them.
"""

from collections.abc import Callable, Mapping, Sequence
from enum import IntEnum
from typing import Any, Final

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from .model import State, Step
from .values import same


class Opcode(IntEnum):
    """What an instruction does with its `cell`, in the order of `_native/cells.hpp`.

    The first five only look. IS, ISNT, LEAST and MOST say no if the cell does not hold the value, does hold it, holds
    less or more. WHERE ends the program, without a no, if the cell does not hold it.

    * PUT, ADD: the cell holds the value from now on, or what it held and the value together.
    * SWAP: the cell and the `other` exchange what they hold.
    * APPEND: elements (see Elements) are added to the list in the cell; no if there is none.
    * TAKE, DROP: the first element leaves the list. TAKE says no if it is not the value, DROP takes any, or none.
    * CHANGE, COUNT: for an amount never below 0 that nobody knows at first. Until it is counted the cell holds what it
      changed by and the `other` the least of that so far, 0 at first; from then on the amount, and 1. CHANGE adds the
      value, and says no if it takes more than there is; COUNT does if it cannot have been the value.
    * FAIL always says no.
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
    """What is done, to which cell, and with what value or which other cell."""

    do: Opcode
    cell: object = None
    value: object = None
    other: object = None


class Elements(Struct, frozen=True):
    """A list that elements can be added to: a tuple of any, or a text. Two are equal if their elements are."""

    all: "tuple[Value, ...] | str"


def listed(value: Value, kind: type) -> "Value | Elements":
    """The value as a cell holds it in which there are lists of this kind: tuples, or texts."""
    return Elements(value) if isinstance(value, kind) else value  # type: ignore[arg-type]


CANNOT: Final = (Instruction(Opcode.FAIL),)
"""The program of an operation whose answer is possible in no state."""


class NoProgramError(Exception):
    """The operation does what no program says."""


class CompiledStep(Struct, frozen=True):
    """A step of a model that can also be said as programs: to be given to a Model in the place of the step.

    `program(operation)` is what it did if it answered as it did; it may raise NoProgramError, and HistoryError where
    `step` does. `cells(state)` names the cells of a state with what they hold; those that it does not name hold `rest`.
    `agrees` is that of the model.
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
        """The step function that says which kind of object this is."""
        return self.step
