"""The functions of a program or library. The table for unwinding has their bounds, also after `strip`."""

import mmap
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Final, NamedTuple, cast

from elftools.elf.constants import P_FLAGS
from elftools.elf.elffile import ELFFile
from elftools.elf.sections import Section

_SYMBOL: Final = struct.Struct("<IBxxxQQ")
_RELOCATION: Final = struct.Struct("<QIIq")
"""The entries of large tables are unpacked here, because pyelftools takes seconds for those of a database."""
_FUNCTION: Final = 2
_RELATIVE: Final = 8
_FRAME: Final = struct.Struct("<IIiI")
"""An entry of `.eh_frame` as compilers write it: its length, its parent, the distance to its function, and its size."""


class Function(NamedTuple):
    start: int
    end: int
    name: str
    """Its symbol; "" if it has none."""


class Elf:
    """Addresses are those that the file states. Raises OSError, ValueError or ELFError if it cannot be read."""

    def __init__(self, path: Path) -> None:
        with path.open("rb") as file:
            self._bytes = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
        elf = ELFFile(cast("IO[bytes]", self._bytes))
        self._sections = list(elf.iter_sections())
        self.sections = {each.name: each for each in self._sections}
        loaded = sorted(elf.iter_segments("PT_LOAD"), key=lambda each: not each["p_flags"] & P_FLAGS.PF_X)
        self._segments: list[tuple[int, int, int]] = [(s["p_vaddr"], s["p_filesz"], s["p_offset"]) for s in loaded]

    def offset_of(self, address: int) -> int:
        """The place of an address in the file; the end of the file if it has none."""
        for start, size, offset in self._segments:
            if start <= address < start + size:
                return offset + address - start
        return len(self._bytes)

    def read(self, address: int, size: int) -> bytes:
        offset = self.offset_of(address)
        return self._bytes[offset : offset + size]

    def functions(self) -> list[Function]:
        found = {start: Function(start, start + size, "") for start, size in self._unwound()}
        for table in (each for each in self._sections if each["sh_type"] in ("SHT_DYNSYM", "SHT_SYMTAB")):
            for name, kind, start, size in _SYMBOL.iter_unpack(table.data()):
                if kind & 15 == _FUNCTION and start and size:
                    end = found[start].end if start in found else start + size
                    found[start] = Function(start, end, self._name(table, name))
        return sorted(found.values())

    def slots(self) -> dict[int, str | int]:
        """The content of each slot that the loader fills: an address in this file, or the name of a foreign symbol."""
        found: dict[int, str | int] = {}
        for section in (each for each in self._sections if each.name in (".rela.dyn", ".rela.plt")):
            table = self._sections[section["sh_link"]]
            symbols = table.data()
            for slot, kind, symbol, addend in _RELOCATION.iter_unpack(section.data()):
                if symbol:
                    name, _, address, size = _SYMBOL.unpack_from(symbols, symbol * _SYMBOL.size)
                    found[slot] = address if size else self._name(table, name)
                elif kind == _RELATIVE:
                    found[slot] = addend
        return found

    def _unwound(self) -> Iterator[tuple[int, int]]:
        """The start and the size of each function in the table for unwinding."""
        table, text = self.sections.get(".eh_frame"), self.sections[".text"]
        data, place = table.data() if table else b"", 0
        while table and place + _FRAME.size <= len(data):
            length, parent, distance, size = _FRAME.unpack_from(data, place)
            start = table["sh_addr"] + place + 8 + distance
            if length and parent and text["sh_addr"] <= start <= text["sh_addr"] + text["sh_size"] - size:
                yield start, size
            place += 4 + length

    def _name(self, table: Section, place: int) -> str:
        start = self._sections[table["sh_link"]]["sh_offset"] + place
        return self._bytes[start : self._bytes.find(b"\0", start)].decode(errors="replace")
