"""Determines whether a preloaded library (LD_PRELOAD) can affect a program."""

import os
import shutil
import stat
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import BinaryIO, Final

lazy from elftools.common.exceptions import ELFError
lazy from elftools.elf.elffile import ELFFile

from splitbrain.errors import UsageError

_MAX_INTERPRETER_DEPTH: Final = 8
"""How many interpreters of scripts are followed."""
_GO_SECTIONS: Final = (".go.buildinfo", ".note.go.buildid")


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
    with open(sys.executable, "rb") as own:
        python = ELFFile(own)
    try:
        program = ELFFile(file)
        loader = b"".join(segment.data() for segment in program.iter_segments("PT_INTERP"))
        is_go = any(map(program.has_section, _GO_SECTIONS))
    except ELFError:
        return f"{path} is not an ELF executable"

    if (program.elfclass, program["e_machine"]) != (python.elfclass, python["e_machine"]):
        return f"{path} has a different architecture or word size than this Python"
    if is_go:
        return f"{path} is a Go program, which bypasses libc for clock and file system calls"
    if not loader:
        return f"{path} is statically linked, so no library can be preloaded"
    if b"musl" in loader:
        return f"{path} is linked with musl, but the shims need glibc"
    if _privileged(path):
        return f"{path} uses setuid or capabilities, so no library can be preloaded"
    return ""


def _privileged(path: Path) -> bool:
    if path.stat().st_mode & (stat.S_ISUID | stat.S_ISGID):
        return True
    try:
        return bool(os.getxattr(path, "security.capability"))
    except OSError:
        return False
