"""Operations translated for native code: each becomes a short program on cells of integers (models/bytecode.py)."""

from array import array
from collections import defaultdict
from collections.abc import Hashable, Sequence
from itertools import chain, count
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from ...models.bytecode import CompiledStep, Elements, Instruction, NoProgramError, Opcode
from ...models.model import Model
from ...models.values import canonical
from .columns import Times, times_of

MAX_MAGNITUDE: Final = 2**61
"""Bounds integer values, and the total added to them. Other values are encoded from twice this bound up."""

EMPTY_LIST: Final = -2 * MAX_MAGNITUDE
"""The encoding of the empty list. Other lists have lower numbers."""

CODE_POINTS: Final = 0x110000
"""The number of Unicode code points. In a list, a character is encoded as its code point, such as 97 for `a`. Other
elements are numbered from here up.
"""


class CellColumns(Struct, frozen=True):
    """Operations on an object whose state is a row of cells. Operations with the same `code` share a program.

    An instruction is four numbers: opcode, cell, value and other cell. `instructions` concatenates the programs, and
    `ends[code]` is where one ends, counted in instructions. Likewise, `elements` concatenates the list constants, which
    end at `list_ends`. `row` is the initial state. `instructions` and `row` have typecode `q`, and the other arrays
    `i`.

    For example, a register in cell 0 with three operations, two of which share a program:

        operation       write 5         read → 5       read → 5
        code            0               1              1
        instructions    PUT 0 5 0       IS 0 5 0
        ends            1               2
    """

    times: Times
    code: array[int]
    ends: array[int]
    instructions: array[int]
    row: array[int]
    elements: array[int]
    list_ends: array[int]


def cell_columns(model: Model, operations: Sequence[Operation], repeats: int = 1) -> CellColumns | None:
    """Compile the operations to programs. Return None if the model or one of the operations cannot be compiled.

    Each program can run `repeats` times without overflow. Raise HistoryError for an operation that the model rejects.
    """
    step = model.step
    if not isinstance(step, CompiledStep) or step.agrees is not model.agrees:
        return None
    numbers = _Encoder(MAX_MAGNITUDE // repeats)
    initial = step.cells(model.initial)
    codes: dict[tuple[int, ...], int] = {}
    try:
        code = array("i", [codes.setdefault(numbers.program(step.program(each)), len(codes)) for each in operations])
        # `step.rest` is the value of a cell that the initial state does not mention.
        row = array("q", [numbers.value(initial.get(name, step.rest)) for name in numbers.cells] or [0])
    except NoProgramError:
        return None
    ends = array("i")
    for program in codes:
        ends.append(len(program) // 4 + (ends[-1] if ends else 0))
    instructions = array("q", chain.from_iterable(codes))
    return CellColumns(times_of(operations), code, ends, instructions, row, numbers.elements, numbers.list_ends)


class _Encoder:
    """Encodes cells, values and lists as integers. Raises NoProgramError if an integer could overflow."""

    def __init__(self, max_added: int) -> None:
        self._max_added = max_added
        self.cells: dict[object, int] = defaultdict(count().__next__)
        self.elements = array("i")
        self.list_ends = array("i", [0])
        self._values: dict[Hashable, int] = {}
        self._lists: dict[Hashable, int] = {"": 0, ("tuple",): 0}  # The canonical forms of "" and (): the empty list.
        self._added = 0

    def program(self, instructions: Sequence[Instruction]) -> tuple[int, ...]:
        """Encode each instruction as four numbers."""
        numbers: list[int] = []
        cells = self.cells
        for instruction in instructions:
            opcode, cell, value, other = instruction.opcode, instruction.cell, instruction.value, instruction.other
            if opcode is _TAKE:  # Its operand is a list element, not a cell value.
                number = self._element(value)
            elif type(value) is int and 0 <= value < MAX_MAGNITUDE:  # A fast path for `self.value`.
                number = value
            else:
                number = 0 if value is None and opcode in _WITHOUT_VALUE else self.value(value)
            if opcode in _ADDING:
                self._added += abs(number)
                if self._added >= self._max_added:
                    raise NoProgramError
            numbers += opcode, 0 if cell is None else cells[cell], number, 0 if other is None else cells[other]
        return tuple(numbers)

    def value(self, value: object) -> int:
        """Encode a cell value."""
        if type(value) is int:
            if abs(value) >= MAX_MAGNITUDE:
                raise NoProgramError
            return value
        if isinstance(value, Elements):
            return EMPTY_LIST - self._list(value.items)
        return 2 * MAX_MAGNITUDE + self._intern(value)

    def _intern(self, value: object) -> int:
        return self._values.setdefault(canonical(value), len(self._values))

    def _element(self, value: object) -> int:
        return CODE_POINTS + self._intern(value)

    def _list(self, elements: tuple[Value, ...] | str) -> int:
        key = canonical(elements)
        if key not in self._lists:
            self._lists[key] = len(self.list_ends)
            self.elements.extend(map(ord, elements) if isinstance(elements, str) else map(self._element, elements))
            self.list_ends.append(len(self.elements))
        return self._lists[key]


_TAKE: Final = Opcode.TAKE
_ADDING: Final = frozenset({Opcode.ADD, Opcode.CHANGE})
_WITHOUT_VALUE: Final = frozenset({Opcode.SWAP, Opcode.DROP, Opcode.FAIL})
