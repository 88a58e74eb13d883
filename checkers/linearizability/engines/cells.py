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

LARGEST: Final = 2**61
"""All integers are smaller than this, and so is all that is ever added to them. Other values have numbers from twice
that on."""

EMPTY: Final = -2 * LARGEST
"""The empty list; the others have the numbers below."""

CHARACTERS: Final = 0x110000
"""The number of characters in Unicode. In a list, a character stands as its code, such as 97 for `a`. All other
elements get the numbers from here on."""


class CellColumns(Struct, frozen=True):
    """Operations on an object whose state is a row of cells. Those with the same `code` have the same program.

    `instructions` has four numbers for each (what, cell, value, other cell), those of each code up to its number in
    `ends`. `row` is what the cells hold at first. Lists have their elements in `elements`, each up to its number in
    `list_ends`. Arrays of type `q` for `instructions` and `row`, and `i` for the others.

    For a register in cell 0, with three operations of which two have the same program:

        operation       write 5         read → 5       read → 5
        code            0               1              1
        instructions    PUT 0 5 0       IS 0 5 0
        ends            1               2
    """

    times: Times
    code: "array[int]"
    ends: "array[int]"
    instructions: "array[int]"
    row: "array[int]"
    elements: "array[int]"
    list_ends: "array[int]"


def cell_columns(model: Model, operations: Sequence[Operation], repeats: int = 1) -> CellColumns | None:
    """Columns for a model whose step is said as programs; None for others, and where a program cannot say it.

    Each program may be run `repeats` times. Raises HistoryError for an operation that the model does not understand.
    """
    step = model.step
    if not isinstance(step, CompiledStep) or step.agrees is not model.agrees:
        return None
    numbers, first = _Numbers(LARGEST // repeats), step.cells(model.initial)
    codes: dict[tuple[int, ...], int] = {}
    try:
        code = array("i", [codes.setdefault(numbers.program(step.program(each)), len(codes)) for each in operations])
        row = array("q", [numbers.value(first.get(name, step.rest)) for name in numbers.cells] or [0])
    except NoProgramError:
        return None
    ends = array("i")
    for program in codes:
        ends.append(len(program) // 4 + (ends[-1] if ends else 0))
    instructions = array("q", chain.from_iterable(codes))
    return CellColumns(times_of(operations), code, ends, instructions, row, numbers.elements, numbers.list_ends)


class _Numbers:
    """What stands for cells, values and lists in programs. Raises NoProgramError where integers are too large."""

    def __init__(self, most_added: int) -> None:
        self._most_added = most_added
        self.cells: dict[object, int] = defaultdict(count().__next__)
        self.elements = array("i")
        self.list_ends = array("i", [0])
        self._values: dict[Hashable, int] = {}
        self._lists: dict[Hashable, int] = {"": 0, ("tuple",): 0}
        self._added = 0

    def program(self, instructions: Sequence[Instruction]) -> tuple[int, ...]:
        """Four numbers for each instruction."""
        numbers: list[int] = []
        cells = self.cells
        for each in instructions:
            do, cell, value, other = each.do, each.cell, each.value, each.other
            if do is _TAKE:
                number = self._element(value)
            elif type(value) is int and 0 <= value < LARGEST:
                number = value
            else:
                number = 0 if value is None and do in _WITHOUT_VALUE else self.value(value)
            if do in _ADDING:
                self._added += abs(number)
                if self._added >= self._most_added:
                    raise NoProgramError
            numbers += do, 0 if cell is None else cells[cell], number, 0 if other is None else cells[other]
        return tuple(numbers)

    def value(self, value: object) -> int:
        """The number of what a cell may hold."""
        if type(value) is int:
            if abs(value) >= LARGEST:
                raise NoProgramError
            return value
        if isinstance(value, Elements):
            return EMPTY - self._list(value.all)
        return 2 * LARGEST + self._other(value)

    def _other(self, value: object) -> int:
        return self._values.setdefault(canonical(value), len(self._values))

    def _element(self, value: object) -> int:
        return CHARACTERS + self._other(value)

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
