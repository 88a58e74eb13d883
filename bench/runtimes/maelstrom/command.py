"""Rewrites the relative paths in the command of `--bin`, so that it works in each node's own directory."""

import hashlib
import os
import shlex
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.errors import UsageError

HINT = "pass --bin ./node, or --bin 'python3 node.py'"
BUILD_COMMANDS = {"go run": "go build -o node .", "cargo run": "cargo build --release", "dotnet run": "dotnet build"}


def command_of(program: str, chosen: Mapping[str, str]) -> list[str]:
    """Split the `--bin` command into words. Raise UsageError if the program does not exist.

    The executable and any arguments that name existing files or paths, even after a `=`, become absolute.
    """
    if set(chosen) != {program}:  # `chosen` maps program names to the user's commands.
        raise UsageError(f"maelstrom needs a program to test: {HINT}")
    words = _words_of(chosen[program])
    if not words:
        raise UsageError(f"--bin is empty: {HINT}")
    if (advice := advice_to_build(words)) and not _names_its_sources(words):
        raise UsageError(f"--bin: each node runs in its own directory, without your sources: {advice}")

    path = shutil.which(words[0]) or shutil.which(f"./{words[0]}")
    if path is None and os.path.isfile(words[0]):
        raise UsageError(
            f"--bin: {words[0]} is not executable: run chmod +x {shlex.quote(words[0])}, or prefix it with its "
            "interpreter"
        )
    if path is None:
        raise UsageError(f"--bin: {chosen[program]} is not an executable: check its path and permissions")
    return [str(Path(path).absolute()), *map(_with_absolute_path, words[1:])]


def advice_to_build(command: Sequence[str]) -> str:
    """Return advice for a command that builds the program on every run, such as `go run`, or "" for others."""
    build = BUILD_COMMANDS.get(" ".join([Path(command[0]).name, *command[1:2]]))
    return f"build it first ({build}), and pass the executable to --bin" if build else ""


def fingerprint(command: Sequence[str]) -> str:
    """Return a short hash of the files that the command names."""
    digest = hashlib.sha256()
    for path in (Path(word.rpartition("=")[2]) for word in command):
        with suppress(OSError):
            digest.update(path.read_bytes() if path.is_file() else b"")
    return digest.hexdigest()[:12]


def _words_of(command: str) -> list[str]:
    """Split a command like a shell, unless the whole string is a file path, which may contain spaces."""
    if os.path.isfile(command):
        return [command]
    try:
        return shlex.split(command)
    except ValueError as error:
        raise UsageError(f"--bin: {command} cannot be parsed ({str(error).lower()}): {HINT}") from None


def _names_its_sources(words: Sequence[str]) -> bool:
    """Whether a command that builds a program works in any directory."""
    # Examples: `go run main.go`, `go run example.com/node@v1`, `dotnet run --project node.csproj`.
    return any(word.endswith((".go", ".toml", "proj")) or "@" in word or word in ("-C", "--project") for word in words)


def _with_absolute_path(word: str) -> str:
    before, sign, value = word.rpartition("=")
    path = Path(value)
    # Unlike the methods of Path, these accept an argument that is too long for a file name.
    if os.path.isfile(path) or ("/" in value and os.path.exists(path)):
        return f"{before}{sign}{path.absolute()}"
    return word


def folders_of(command: Sequence[str]) -> list[Path]:
    """Return the entries of the working directory, such as folders and Python modules, that bare arguments name.

    A bare name could mean something else, so it is not rewritten. The runtime links it into each node's directory.
    """
    names = [word.rpartition("=")[2] for word in command[1:]]
    bare_names = [name for name in names if name.strip(".") and "/" not in name]  # Excludes "." and "..".
    candidates = (Path(name + suffix) for name in bare_names for suffix in ("", ".py"))
    return sorted({path.absolute() for path in candidates if os.path.exists(path)})
