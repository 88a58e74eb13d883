"""Finds the address of each source statement in a program, so that a breakpoint there can show that the line ran.

It reads DWARF debug information (versions 2 to 5), and yields results such as `Statement(0x1139, "/src/kv.c", 41)`.

DWARF describes each compilation unit (CU) by a tree of entries (DIEs) and a *line program*: bytecode that outputs the
rows of an address-to-line table. A *sequence* is the rows of one contiguous range of code.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from itertools import islice
from typing import Any, Final, NamedTuple

from elftools.elf.elffile import ELFFile

from ..suspension.names import GO_LIBRARY
from .abbreviations import AbbreviationTable

# The opcodes of a line program (DW_LNS_*), and the operations that follow `_EXTENDED` (DW_LNE_*).
_EXTENDED, _COPY, _ADVANCE_PC, _ADVANCE_LINE, _SET_FILE = range(5)
_NEGATE_STMT, _CONST_ADD_PC, _FIXED_ADVANCE_PC = 6, 8, 9
_END_SEQUENCE, _SET_ADDRESS = 1, 2
_GO, _C = {0x16}, {0x01, 0x02, 0x0C, 0x1D, 0x2C}
"""Values of DW_AT_language."""
_LAST_OPCODE: Final = 255


class Statement(NamedTuple):
    address: int
    file: str
    line: int
    is_inlined_call: bool = False


def statements(path: str, includes_file: Callable[[str], bool], check_time: Callable[[], None]) -> Iterator[Statement]:
    """Yield the statements of the wanted source files. `check_time` is called often, and may raise."""
    with open(path, "rb") as stream:
        dwarf: Any = ELFFile(stream).get_dwarf_info(follow_links=False)
    dwarf.get_abbrev_table = cache(partial(AbbreviationTable, dwarf))
    section = dwarf.debug_line_sec.stream.getvalue()
    for unit in dwarf.iter_CUs():
        check_time()
        attributes = _attributes(unit.get_top_DIE())
        language = attributes.get("DW_AT_language")
        is_go_library = language in _GO and GO_LIBRARY.match(os.fsdecode(attributes["DW_AT_name"]) + ".")
        line_program = None if is_go_library else dwarf.line_program_for_CU(unit)
        if line_program is None:
            continue
        paths = _file_paths(line_program, attributes.get("DW_AT_comp_dir", b""))
        files = {number: file for number, file in paths if includes_file(file)}
        if not files:
            continue
        rows = list(
            _rows(line_program.header, section[line_program.program_start_offset : line_program.program_end_offset])
        )
        for address, file, line, is_statement in rows:
            if is_statement and line and file in files:
                yield Statement(address, files[file], line)
        if language not in _GO | _C:  # mainly C++ and Rust
            row_addresses = {address for address, *_ in rows}
            yield from (call for call in _inlined_calls(unit, files, check_time) if call.address in row_addresses)


def _attributes(entry: Any) -> dict[str, Any]:
    return {name: attribute.value for name, attribute in entry.attributes.items()}


def _file_paths(program: Any, build_directory: bytes) -> Iterator[tuple[int, str]]:
    """Yield each file's number and path. Before DWARF 5, the lists of files and directories omit entry 0."""
    first_number = 1 if program["version"] < 5 else 0
    directories = [b""] * first_number + list(program["include_directory"])
    for number, entry in enumerate(program["file_entry"], first_number):
        path = os.path.join(build_directory, directories[entry.dir_index], entry.name)
        yield number, os.path.normpath(os.fsdecode(path))


def _rows(header: Any, code: bytes) -> Iterator[tuple[int, int, int, bool]]:
    """Run a line program (DWARF 5, section 6.2), which takes pyelftools many seconds for a large server.

    A row has an address, a file number, a line, and whether it starts a statement.
    """
    opcode_base, line_base, line_range = header["opcode_base"], header["line_base"], header["line_range"]
    address_unit = header["minimum_instruction_length"]
    initial = 0, 1, 1, bool(header["default_is_stmt"])
    address, file, line, is_statement = initial
    sequence = []
    stream = iter(code)
    for opcode in stream:
        if opcode >= opcode_base:  # A special opcode advances both the address and the line.
            address += (opcode - opcode_base) // line_range * address_unit
            line += line_base + (opcode - opcode_base) % line_range
            sequence.append((address, file, line, is_statement))
        elif opcode == _COPY:
            sequence.append((address, file, line, is_statement))
        elif opcode == _NEGATE_STMT:
            is_statement = not is_statement
        elif opcode == _ADVANCE_PC:
            address += _leb128(stream) * address_unit
        elif opcode == _ADVANCE_LINE:
            line += _leb128(stream, is_signed=True)
        elif opcode == _SET_FILE:
            file = _leb128(stream)
        elif opcode == _CONST_ADD_PC:
            address += (_LAST_OPCODE - opcode_base) // line_range * address_unit
        elif opcode == _FIXED_ADVANCE_PC:
            address += int.from_bytes(islice(stream, 2), "little")
        elif opcode == _EXTENDED:
            operation, *operand = islice(stream, _leb128(stream))
            if operation == _SET_ADDRESS:
                address = int.from_bytes(operand, "little")
            elif operation == _END_SEQUENCE:
                # A function that the linker has discarded starts at 0, and may overlap real code.
                if sequence and sequence[0][0] != 0:
                    yield from [row for row in sequence if row[0] < address]  # `address` is now the sequence's end.
                address, file, line, is_statement = initial
                sequence = []
        else:
            for _ in range(header["standard_opcode_lengths"][opcode - 1]):  # Skip the operands of other opcodes.
                _leb128(stream)


def _leb128(stream: Iterator[int], *, is_signed: bool = False) -> int:
    """Read an integer with seven bits per byte, lowest first. A set top bit means that more bytes follow."""
    number = shift = 0
    for byte in stream:
        number |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return number - (1 << shift) if is_signed and byte & 64 else number
    raise ValueError("the line program is truncated")


def _inlined_calls(unit: Any, files: Mapping[int, str], check_time: Callable[[], None]) -> Iterator[Statement]:
    """Yield the call sites of inlined functions in `files`.

    In optimized Rust and C++, most statements consist only of inlined library code, so the line table omits them.
    """
    for entry in unit.iter_DIEs():
        if entry.tag != "DW_TAG_inlined_subroutine":
            continue
        check_time()
        call = _attributes(entry)
        if call.get("DW_AT_call_file") in files and call.get("DW_AT_call_line") and not _is_destructor(entry):
            address = call.get("DW_AT_entry_pc") or call.get("DW_AT_low_pc") or _first_range(unit, call)
            yield Statement(address, files[call["DW_AT_call_file"]], call["DW_AT_call_line"], is_inlined_call=True)


def _is_destructor(entry: Any) -> bool:
    """Detect destructors: compilers merge several branches' cleanup code and attribute it to just one branch."""
    for reference in ("DW_AT_abstract_origin", "DW_AT_specification"):
        if reference in entry.attributes:
            return _is_destructor(entry.get_DIE_from_attribute(reference))
    name = _attributes(entry).get("DW_AT_name")
    return isinstance(name, bytes) and name.startswith((b"~", b"drop_in_place"))


def _first_range(unit: Any, call: Mapping[str, Any]) -> int:
    """Return the start of an inlined call's first address range, or 0 if it has none."""
    if "DW_AT_ranges" not in call:
        return 0
    base = _attributes(unit.get_top_DIE()).get("DW_AT_low_pc", 0)
    for entry in unit.dwarfinfo.range_lists().get_range_list_at_offset(call["DW_AT_ranges"], unit):
        if hasattr(entry, "begin_offset"):
            return int(entry.begin_offset if entry.is_absolute else base + entry.begin_offset)
        base = entry.base_address
    return 0
