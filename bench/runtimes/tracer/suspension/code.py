"""Finds the instructions of a program or library at which the tracer may suspend a thread, to expose a race.

It reads machine code, because compilers inline locks. A *step* is a call, an atomic instruction or a `pause`. Its
suspension points depend on what it does:

    call pthread_mutex_lock   before and after   a lock, channel or file operation
    lock xadd [rdi], eax      before and after   an atomic instruction
    call lock_table           before             a *wrapper*: a function that contains one of the above
    call strlen               before             any other call, but only in a small program

The last type of point is *plain*, and is tried less often.

names.py classifies symbols: `STANDARD` is the C++ or Rust standard library, and `PRIMITIVE` its locks and atomics.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from iced_x86 import Decoder, Instruction, MemorySizeExt, Mnemonic, OpKind, Register

from . import names
from .elf import Elf, Function
from .go_table import GoTable, is_go

ATOMIC, INDIRECT_CALL, PAUSE = "an atomic instruction", "a call", "a pause"
"""Names for steps without a symbol. A `pause` never suspends a thread, but lets the tracer detect spinning."""
MAX_STEPS_FOR_PLAIN_POINTS: Final = 10_000
"""A program with more steps gets no plain points. They would be expensive, and each would rarely be tried."""
MAX_WRAPPER_DEPTH: Final = 8
"""The maximum depth of standard library wrappers around a lock in unoptimized code."""
_RELEVANT_MNEMONICS: Final = frozenset((Mnemonic.CALL, Mnemonic.JMP, Mnemonic.XCHG, Mnemonic.PAUSE, Mnemonic.INVALID))
_INT3: Final = b"\xcc"


class CodePoint(NamedTuple):
    address: int
    function: Function
    step: str
    """The symbol that is called, `ATOMIC` or `INDIRECT_CALL`."""
    number: int
    """The 1-based position among the function's steps with the same name."""
    is_after: bool
    is_plain: bool


class _Step(NamedTuple):
    address: int
    end: int
    """The address of the next instruction, or 0 for a tail call."""
    name: str
    callee: int = 0  # the address that it calls, or 0


class Code:
    """The suspension points of one file. Construction propagates errors from `Elf` and `GoTable`."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.elf = Elf(path)
        self.go = GoTable(self.elf) if is_go(self.elf) else None
        self._functions = {
            function.start: function for function in (self.go.functions if self.go else self.elf.functions())
        }
        self._slots = {} if self.go else self.elf.slots()  # the GOT: slot address -> target address or symbol
        self._callees: dict[int, tuple[str, int]] = {}  # caches `_callee` by call target

        # 1. Disassemble the functions.
        steps = {
            function: self._steps(function)
            for function in self._functions.values()
            if self._is_application_code(function)
        }

        # 2. Classify the steps. `_locks` has the names of all that get a point before and after, including I/O.
        called = {step.name for function_steps in steps.values() for step in function_steps}
        self._locks = {ATOMIC, *filter(names.SYNCHRONIZES.match, called), *filter(names.INPUT_OUTPUT.match, called)}
        self._wrappers = self._find_wrappers(steps)
        self._is_small = (
            sum(len(steps[function]) for function in steps if not names.STANDARD.match(function.name))
            <= MAX_STEPS_FOR_PLAIN_POINTS
        )

        # 3. Place at most one point per address, and none on an existing breakpoint instruction.
        by_address = {point.address: point for function in steps for point in self._points(function, steps[function])}
        self.points: Sequence[CodePoint] = sorted(
            point for point in by_address.values() if self.byte_at(point) != _INT3
        )

    def byte_at(self, point: CodePoint) -> bytes:
        return self.elf.read(point.address, 1)

    def offset_of(self, name: str) -> int:
        """Return the file offset of the largest function with this name, or 0. Go has small same-named wrappers."""
        named = [function for function in self._functions.values() if function.name == name]
        return self.elf.offset_of(max(named, key=lambda function: function.end - function.start).start) if named else 0

    def go_locks_offset(self, functions: Collection[str]) -> int:
        """Return the offset of `locks` in Go's thread struct, or 0. `functions` change it before any other field."""
        for start, end, name in self._functions.values():
            if name in functions:
                for instruction in Decoder(64, self.elf.read(start, end - start)):
                    is_field = instruction.op0_kind == OpKind.MEMORY and instruction.memory_base != Register.RSP
                    if is_field and MemorySizeExt.size(instruction.memory_size) == 4:
                        return instruction.memory_displacement
        return 0

    def _is_application_code(self, function: Function) -> bool:
        if self.go:
            return not names.GO_LIBRARY.match(function.name) and self.go.file_of(function).endswith(".go")
        return not names.SYNCHRONIZES.match(function.name)

    def _steps(self, function: Function) -> list[_Step]:
        """Return the function's calls, atomic instructions and pauses.

        Return none if it contains invalid instructions, because a breakpoint in data would change the program.
        """
        start, end, _ = function
        decoder = Decoder(64, self.elf.read(start, end - start), ip=start)
        relevant = [op for op in decoder if op.mnemonic in _RELEVANT_MNEMONICS or op.has_lock_prefix]
        steps = []
        for op in relevant:
            mnemonic = op.mnemonic
            if mnemonic == Mnemonic.INVALID:
                return []
            if mnemonic == Mnemonic.CALL:
                steps.append(_Step(op.ip, op.next_ip, *self._callee(op)))
            elif mnemonic == Mnemonic.PAUSE:
                if op.len == 2:
                    steps.append(_Step(op.ip, op.next_ip, PAUSE))
            elif mnemonic == Mnemonic.JMP:
                is_tail_call = not self.go and op.near_branch_target and not start <= op.near_branch_target < end
                if is_tail_call:
                    steps.append(_Step(op.ip, 0, *self._callee(op)))
            elif op.op0_kind == OpKind.MEMORY:  # XCHG, or a LOCK prefix
                steps.append(_Step(op.ip, op.next_ip, ATOMIC))
        return steps

    def _callee(self, call: Instruction) -> tuple[str, int]:
        """Return the callee's name and address, following PLT stubs and GOT slots."""
        if call.is_ip_rel_memory_operand:
            return self._resolve(self._slots.get(call.ip_rel_memory_address, 0))
        target = call.near_branch_target
        if target not in self._callees:
            code = Decoder(64, self.elf.read(target, 16), ip=target)
            first = next((op for op in code if op.mnemonic != Mnemonic.ENDBR64), Instruction())
            is_stub = first.mnemonic == Mnemonic.JMP and first.is_ip_rel_memory_operand
            self._callees[target] = self._callee(first) if is_stub else self._resolve(target)
        return self._callees[target]

    def _resolve(self, target: str | int) -> tuple[str, int]:
        if isinstance(target, str):
            return target, 0
        return (self._functions[target].name if target in self._functions else "") or INDIRECT_CALL, target

    def _find_wrappers(self, steps: dict[Function, list[_Step]]) -> set[int]:
        """Return the addresses of the functions that synchronize, directly or through the standard library."""
        wrappers = {function.start for function in steps if any(step.name in self._locks for step in steps[function])}
        standard = {function.start for function in steps if names.STANDARD.match(function.name)}
        callees = {function.start: {step.callee for step in steps[function]} & standard for function in steps}
        for _ in range(MAX_WRAPPER_DEPTH):  # Each pass adds the callers of standard library wrappers.
            wrappers |= {start for start, called in callees.items() if not wrappers.isdisjoint(called)}
        return wrappers

    def _points(self, function: Function, steps: Sequence[_Step]) -> list[CodePoint]:
        """Return the function's candidate points, without the redundant and the unusable ones."""
        points = list(self._candidates(function, steps))
        if names.STANDARD.match(function.name) and names.PRIMITIVE.search(function.name[: names.NAME_PREFIX_LENGTH]):
            return [point for point in points if point.step == PAUSE]  # Its callers get the other points.
        unsafe = self.go.unsafe_ranges(function) if self.go and points else ()  # Go cannot suspend a goroutine there.
        return [point for point in points if not any(point.address in addresses for addresses in unsafe)]

    def _candidates(self, function: Function, steps: Sequence[_Step]) -> Iterator[CodePoint]:
        """Yield the points in the module's table. A standard library wrapper also gets a point after it."""
        counts: Counter[str] = Counter()
        for address, next_address, symbol, callee in steps:
            is_lock = symbol in self._locks
            is_plain = not is_lock and callee not in self._wrappers
            if is_plain and not self._is_small and symbol != PAUSE:
                continue
            name = names.without_hash(symbol)
            counts[name] += 1
            if not names.GO_INTERNAL.match(name):
                yield CodePoint(address, function, name, counts[name], is_after=False, is_plain=is_plain)
            synchronizes = is_lock or (not is_plain and names.STANDARD.match(name))
            # Nothing follows a tail call, or the last instruction.
            if synchronizes and 0 < next_address < function.end:
                yield CodePoint(next_address, function, name, counts[name], is_after=True, is_plain=False)
