"""Reads a DWARF abbreviation table on demand (DWARF 5, section 7.5.3).

The table declares the layouts of a unit's entries. pyelftools parses all of them to read the first entry, which takes
most of the time for a large C++ program, although few of its units, if any, belong to the project.
"""

import re
from typing import Any, Final

from elftools.common.utils import struct_parse
from elftools.dwarf.abbrevtable import AbbrevDecl

_NUMBER: Final = rb"[\x80-\xff]*[\0-\x7f]"  # LEB128
_FORM: Final = rb"(?:\x21%b|%b)" % (_NUMBER, _NUMBER)  # DW_FORM_implicit_const is followed by its value.
_DECLARATION: Final = re.compile(rb"(?!\0)(%b)%b[\0\1](?:(?!\0)%b%b)*\0\0" % (_NUMBER, _NUMBER, _NUMBER, _FORM))
"""A code, a tag, a flag for children, and the name and form of each attribute."""


class AbbreviationTable:
    """Replaces the `AbbrevTable` of pyelftools that starts at `offset` in `.debug_abbrev`."""

    def __init__(self, dwarf: Any, offset: int) -> None:
        self._structs = dwarf.structs
        self._stream = dwarf.debug_abbrev_sec.stream
        self._next_offset = offset
        self._offsets: dict[int, int] = {}
        self._declarations: dict[int, AbbrevDecl] = {}

    def get_abbrev(self, code: int) -> AbbrevDecl:
        """Raises KeyError if the table lacks the code."""
        if code not in self._declarations:
            fields = struct_parse(self._structs.Dwarf_abbrev_declaration, self._stream, self._find(code))
            self._declarations[code] = AbbrevDecl(code, fields)
        return self._declarations[code]

    def _find(self, code: int) -> int:
        section = self._stream.getbuffer()
        while code not in self._offsets and (match := _DECLARATION.match(section, self._next_offset)):
            found_code = sum((byte & 127) << (7 * index) for index, byte in enumerate(match[1]))
            self._offsets[found_code] = match.end(1)
            self._next_offset = match.end()
        return self._offsets[code]
