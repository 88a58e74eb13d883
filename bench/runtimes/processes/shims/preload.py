"""Determines whether a preloaded library (LD_PRELOAD) can affect a program."""

import os
import shutil
import stat
import struct
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import BinaryIO, Final

from splitbrain.errors import UsageError

_E_PHOFF, _E_SHOFF, _E_PHENTSIZE, _E_SHENTSIZE, _E_SHSTRNDX = 32, 40, 54, 58, 62
"""The offsets of fields in a 64-bit ELF header; see elf(5)."""
_PT_INTERP: Final = 3
_MAX_INTERPRETER_DEPTH: Final = 8
"""How many interpreters of scripts are followed."""
_BYTE_ORDERS: Final = {1: "<", 2: ">"}


def objection(program: str) -> str:
    """Return why a preloaded library cannot affect a program (a path, or a name on the PATH), or "" if it can.

    For a script, only its interpreter is examined. To see whether the programs that it starts load a shim, check the
    shim's `attached`. Raises UsageError if the program is missing or unreadable.
    """
    for _ in range(_MAX_INTERPRETER_DEPTH):
        path = shutil.which(program)
        if path is None:
            raise UsageError(f"{program}: no such program")
        try:
            with open(path, "rb") as file:
                script = _interpreter_of_script(file)
                if not script:
                    return _why_binary_is_unsupported(Path(path), file)
        except OSError as error:
            raise UsageError(f"{error.filename or path}: cannot be read ({error.strerror})") from None
        program = script
    return f"{program}: too many nested script interpreters"


def together(*environments: Mapping[str, str]) -> dict[str, str]:
    """Merge the environments of several shims. This process's own LD_PRELOAD libraries come last."""
    merged = {name: value for variables in environments for name, value in variables.items()}
    libraries = [variables["LD_PRELOAD"] for variables in (*environments, os.environ) if variables.get("LD_PRELOAD")]
    return {**merged, "LD_PRELOAD": ":".join(libraries)} if libraries else merged


def _interpreter_of_script(file: BinaryIO) -> str:
    first = file.readline(4096)
    if not first.startswith(b"#!"):
        return ""
    words = os.fsdecode(first[2:]).split()
    if words and os.path.basename(words[0]) == "env":
        words = [word for word in words[1:] if not word.startswith("-") and "=" not in word]
    return words[0] if words else "/bin/sh"


def _why_binary_is_unsupported(path: Path, file: BinaryIO) -> str:
    kind = _architecture(file)
    with open(sys.executable, "rb") as own:
        ours = _architecture(own)
    if kind is None:
        return f"{path} is not an ELF executable"
    if kind != ours:
        return f"{path} has a different architecture or word size than this Python"

    loader = _loader(file)
    sections = set(_sections(file))
    if b".go.buildinfo" in sections or b".note.go.buildid" in sections:
        return f"{path} is a Go program, which bypasses libc for clock and file system calls"
    if not loader:
        return f"{path} is statically linked, so no library can be preloaded"
    if b"musl" in loader:
        return f"{path} is linked with musl, but the shims need glibc"
    if _privileged(path):
        return f"{path} uses setuid or capabilities, so no library can be preloaded"
    return ""


def _architecture(file: BinaryIO) -> tuple[int, int, int] | None:
    """Size of words, byte order and processor of an ELF file, None for any other file."""
    file.seek(0)
    head = file.read(64)
    # Byte 4 is the word size, byte 5 the byte order, and the processor (e_machine) is at offset 18.
    if len(head) < 64 or head[:4] != b"\x7fELF" or head[5] not in _BYTE_ORDERS:
        return None
    return head[4], head[5], struct.unpack_from(f"{_BYTE_ORDERS[head[5]]}H", head, 18)[0]


def _loader(file: BinaryIO) -> bytes:
    """Return the path of the dynamic loader, or b"" if there is none. Like the shims, this supports only 64-bit ELF."""
    for entry in _table(file, _E_PHOFF, _E_PHENTSIZE):
        kind, _, offset, _, _, size = struct.unpack_from("=IIQQQQ", entry)
        if kind == _PT_INTERP:
            file.seek(offset)
            return file.read(size)
    return b""


def _sections(file: BinaryIO) -> Iterator[bytes]:
    """The names of its sections."""
    headers = [struct.unpack_from("=IIQQQQ", entry) for entry in _table(file, _E_SHOFF, _E_SHENTSIZE)]
    file.seek(_E_SHSTRNDX)
    (names_index,) = struct.unpack("=H", file.read(2))
    if names_index >= len(headers):
        return

    *_, names_offset, names_size = headers[names_index]
    file.seek(names_offset)
    names = file.read(names_size)
    for name_offset, *_ in headers:
        yield names[name_offset:].split(b"\0", 1)[0]


def _table(file: BinaryIO, offset_field: int, size_field: int) -> list[bytes]:
    """Return an ELF table's entries. In the header, the number of entries follows their size."""
    file.seek(offset_field)
    (offset,) = struct.unpack("=Q", file.read(8))
    file.seek(size_field)
    size, count = struct.unpack("=HH", file.read(4))
    file.seek(offset)
    # Skip truncated entries: the callers unpack 40 bytes.
    return [entry for entry in (file.read(size) for _ in range(count)) if len(entry) >= 40]


def _privileged(path: Path) -> bool:
    if path.stat().st_mode & (stat.S_ISUID | stat.S_ISGID):
        return True
    try:
        return bool(os.getxattr(path, "security.capability"))
    except OSError:
        return False
