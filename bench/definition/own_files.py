"""Finds the user's own files on which a test depends, without running any of them.

These are the modules of the system and the workload, the programs of `--bin`, and all that these files import or name
and that is not installed. A run records their hashes, so that it is never mixed up with a run of other code.
"""

import ast
import hashlib
import os
import shlex
import shutil
import sys
import sysconfig
import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.loading import resolve
from splitbrain.systems.running.names import is_cluster, is_url

from .catalogue import SOLUTION, is_simulated_compose_file
from .test import Test

SCRIPTS: Final = frozenset((".py", ".js", ".mjs", ".ts", ".rb", ".lua", ".pl", ".sh", ".jar"))
"""A file that a module names in a string counts if it is executable, or has such an ending. Others may be data."""


@dataclass(frozen=True)
class OwnFile:
    """A file as a `name` below a `folder`: `store/server.py` below `src`. The name is the same on every machine."""

    folder: Path
    name: str

    @property
    def path(self) -> Path:
        return self.folder / self.name


def hashes(test: Test) -> dict[str, str]:
    """A short hash of the content of each of the user's files, by the file's name."""
    found: dict[str, list[str]] = {}
    for file in _reached_from([*_modules(test), *_others(test)]):
        with suppress(OSError), open(file.path, "rb") as opened:
            found.setdefault(file.name, []).append(hashlib.file_digest(opened, "sha256").hexdigest()[:16])
    if is_simulated_compose_file(test.system, test.world):
        with suppress(UsageError):
            of_services = resolve("splitbrain.bench.applications.declare:hashes_of")(test.system, dict(test.options))
            found |= {name: [digest] for name, digest in of_services.items()}
    return {name: " ".join(sorted(digests)) for name, digests in sorted(found.items())}


def named_paths(test: Test) -> tuple[str, ...]:
    """The paths, from the working directory, of the files that the test names and that are not installed."""
    files = (*_modules(test), *_others(test))
    return tuple(os.path.relpath(file.path) for file in files if not is_installed(file.path))


def module_file(name: str) -> OwnFile | None:
    """The file of a system or workload such as `store:system` or `tests/store.py:system`; None for any other name."""
    module = name.rpartition(":")[0]
    if name.endswith(".py") or module.endswith(".py"):
        return _file_at(name if name.endswith(".py") else module)
    if is_url(name) or SOLUTION.fullmatch(name) or not all(map(str.isidentifier, module.split("."))):
        return None
    return _module(module, [Path(each) for each in ("", *sys.path)])


def is_installed(path: Path) -> bool:
    """Whether the file belongs to Python or to an installed package."""
    parts = path.absolute().parts
    return "site-packages" in parts or "dist-packages" in parts or path.is_relative_to(sysconfig.get_path("stdlib"))


def _modules(test: Test) -> Iterator[OwnFile]:
    return filter(None, map(module_file, (test.system, test.workload)))


def _others(test: Test) -> Iterator[OwnFile]:
    """The programs, the file that describes a cluster, and the files of a lab's solution."""
    paths = [path for _, command in test.binaries for path in _words(command)]
    paths += test.upgrade.rpartition("=")[2].split(":")
    if solution := SOLUTION.fullmatch(test.system):
        paths += map(str, sorted(Path(solution[4]).glob("*.py")))
    elif is_cluster(test.system) and not is_url(test.system):
        paths.append(test.system.partition("#")[0])
    return filter(None, map(_file_at, dict.fromkeys(paths)))


def _words(command: str) -> list[str]:
    """The words of a command that may be files. An interpreter on the PATH is not the user's, but a lone program is."""
    if os.path.isfile(command):
        return [command]
    try:
        words = [word.rpartition("=")[2] for word in shlex.split(command)]
    except ValueError:
        return []
    return [shutil.which(word) or word for word in words] if len(words) == 1 else words


def _file_at(path: str | Path) -> OwnFile | None:
    whole = Path(os.path.abspath(path))
    return OwnFile(whole.parent, whole.name) if os.path.isfile(whole) else None


def _module(module: str, folders: Sequence[Path]) -> OwnFile | None:
    """The source of a module: of the one that is loaded, or else the first in these folders."""
    if module.partition(".")[0] in ("splitbrain", *sys.stdlib_module_names):
        return None
    stem = module.replace(".", "/")
    names = (f"{stem}/__init__.py", f"{stem}.py")
    loaded = getattr(sys.modules.get(module), "__file__", None)
    if loaded is None:
        files = (OwnFile(folder.absolute(), name) for folder in folders for name in names)
        return next((file for file in files if os.path.isfile(file.path)), None)
    path = Path(loaded).absolute()
    for name in names:
        if path.as_posix().endswith(f"/{name}"):
            return OwnFile(path.parents[name.count("/")], name)
    return _file_at(path)


def _reached_from(first: Sequence[OwnFile]) -> set[OwnFile]:
    """The files, and all that they use. Of installed files, only those count that are in a package of `first`."""
    packages = {file.name.partition("/")[0] for file in first}
    found, waiting = set(first), list(first)
    while waiting:
        for used in _used_by(waiting.pop()):
            is_own = not is_installed(used.path) or used.name.partition("/")[0] in packages
            if is_own and used not in found:
                found.add(used)
                waiting.append(used)
    return found


def _used_by(file: OwnFile) -> Iterator[OwnFile]:
    """The modules that a Python file imports, and the programs that it names, as in `["node", "server.js"]`."""
    try:
        source = file.path.read_bytes() if file.name.endswith(".py") else b""
    except OSError:
        return
    modules, strings = _mentioned(source, tuple(file.name.split("/")[:-1]))
    folders = [file.folder, *map(Path, sys.path)]
    yield from filter(None, (_module(module, folders) for module in modules))
    for string in strings:
        named = _file_at(file.path.parent / string) or _file_at(string)
        if named is not None and (named.path.suffix in SCRIPTS or os.access(named.path, os.X_OK)):
            yield named


@lru_cache(maxsize=1024)
def _mentioned(source: bytes, package: tuple[str, ...]) -> tuple[frozenset[str], frozenset[str]]:
    """The names of all modules that the source may import, also in functions, and its strings that may be paths."""
    try:
        with warnings.catch_warnings(action="ignore"):  # The user sees these when the file is imported.
            tree = ast.parse(source)
    except (SyntaxError, ValueError):
        return frozenset(), frozenset()
    imported, strings = [package], set[str]()
    for node in ast.walk(tree):
        match node:
            case ast.Import(names):
                imported += [tuple(each.name.split(".")) for each in names]
            case ast.ImportFrom(module, names, level):
                base = package[: len(package) - level + 1] if level else ()
                imported += [(*base, *(module.split(".") if module else ()), each.name) for each in names]
            case ast.Call(ast.Name("store") | ast.Attribute(attr="store")):
                strings |= _words_of_strings(tree)
            case ast.Constant(str(text)) if len(text) < 200 and text.isprintable():
                strings.add(text)
    with_parents = (".".join(parts[:length]) for parts in imported for length in range(1, len(parts) + 1))
    return frozenset(with_parents), frozenset(strings)


def _words_of_strings(tree: ast.AST) -> set[str]:
    """A declared store names its programs inside command lines, as in `node {here}/server.js --port {port}`."""
    texts = (node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str))
    return {word.strip("'\"").removeprefix("{here}/") for text in texts for word in text.split() if word.isprintable()}
