"""Libraries that are compiled on the machine where they are used, when they are first needed."""

import hashlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError

COMPILERS: Final = ("cc", "gcc", "clang")
OPTIONS: Final = ("-shared", "-fPIC", "-O2", "-Wall", "-Wextra")
PRELOAD_SEPARATORS: Final = " :"
"""The separators in LD_PRELOAD, which a library's path must not contain."""
_HEADER: Final = Path(__file__).parents[2] / "arch" / "kernel.h"


def library(name: str, directory: Path) -> Path:
    """Compile `name`.c from this package into the directory, unless already done, and return the library's path.

    Raises UsageError if the compiler is missing or fails, or if the directory's path cannot be used in LD_PRELOAD.
    """
    directory = directory.resolve()
    if any(separator in str(directory) for separator in PRELOAD_SEPARATORS):
        raise UsageError(f"{directory}: a library cannot be loaded from here; use a path without spaces or colons")
    source = Path(__file__).with_name(f"{name}.c")
    text = b"".join(file.read_bytes() for file in (source, _HEADER))
    compiled = directory / f"{name}-{hashlib.blake2b(text, digest_size=6).hexdigest()}.so"
    if not compiled.exists():
        _compile(source, compiled)
    return compiled


def preloading(compiled: Path, variable: str, control: Path) -> Mapping[str, str]:
    """The environment variables for a program that is to load the library and to find its control file."""
    return {"LD_PRELOAD": str(compiled), variable: str(control)}


def missing() -> str:
    """Why nothing can be compiled here, "" if it can."""
    return "" if _compiler() else "no C compiler found: install gcc (Debian: apt-get install gcc libc6-dev)"


def _compile(source: Path, into: Path) -> None:
    if reason := missing():
        raise UsageError(f"{source.stem} shim: {reason}")
    number, unfinished = tempfile.mkstemp(suffix=".so", dir=into.parent)
    os.close(number)
    command = [_compiler(), *OPTIONS, "-o", unfinished, str(source), "-ldl"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        Path(unfinished).unlink(missing_ok=True)  # A failed linker removes it.
        first = next((line for line in done.stderr.splitlines() if "error" in line), f"code {done.returncode}")
        raise UsageError(f"{source.stem} shim: {command[0]} cannot compile it ({first}); install gcc and libc6-dev")
    os.chmod(unfinished, 0o755)
    os.replace(unfinished, into)


def _compiler() -> str:
    return next(filter(None, map(shutil.which, COMPILERS)), "")
