"""Decides which source files belong to the project, and finds them on this machine."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.traffic.execution import SourceFile
from splitbrain.systems.framework import Framework

MAX_FILE_BYTES: Final = 4 << 20

_SOURCE: Final = re.compile(r"\.(go|rs|py|[ch](pp|xx|\+\+)?|cc|hh|ipp|inl)$")
_LIBRARY: Final = re.compile(
    r"/usr/(local/)?(include|lib|lib64|share|go)/|^/etc/|/include/c\+\+/|/sysroot/|/lib/gcc/"
    r"|/lib(64)?/python|-packages/|/src/splitbrain/|/sitecustomize\.py"
    r"|/pkg/mod/|@v\d|^/rustc?/|/\.?(cargo|rustup)/|/(vendor|third_party|3rdparty|_?deps)/"
)
_GENERATED: Final = re.compile(r"\.pb\.(gw\.)?(go|cc|h)$|_pb2(_grpc)?\.py$|/target/.*/out/")
_GO_MODULE: Final = re.compile(r'^module\s+"?([^\s"]+)', re.MULTILINE)


class Project:
    """Without a `root`, every source file belongs to the project, except for libraries and generated code.

    A `framework` counts as a library.
    """

    def __init__(self, root: Path | None, framework: Framework | None = None) -> None:
        self._framework = framework or Framework()
        self._root = root
        self._files: dict[tuple[str, str], SourceFile | None] = {}
        self._directories: dict[str, dict[Path, str]] = {}

    def may_have_built(self, program: Path) -> bool:
        """A conda package often has large debug information, which is worth reading only if the user named a `root`."""
        return self._root is not None or not _is_in_conda_package(program)

    def source(self, path: str, program: str = "") -> SourceFile | None:
        """Return the file for a path that Python reports, or that is in the debug information of a `program`."""
        if (path, program) not in self._files:
            self._files[path, program] = None
            with suppress(OSError):
                self._files[path, program] = self._read(path, program)
        return self._files[path, program]

    def _read(self, path: str, program: str) -> SourceFile | None:
        if not is_project_path(path) or self._framework.contains(path):
            return None
        is_here = os.path.isabs(path) and os.path.isfile(path)
        file = Path(path) if is_here else self._relocated(Path(path), program)
        if file is None or _is_in_goroot(file) or file.stat().st_size > MAX_FILE_BYTES:
            return None
        if self._root is not None and not file.resolve().is_relative_to(self._root):
            return None
        name = min(os.path.relpath(file), str(file), key=len)
        return SourceFile(encodable(name), file.read_text("utf-8-sig", "replace"), file.stat().st_mtime)

    def _relocated(self, path: Path, program: str) -> Path | None:
        """Locate a source file of a container or `-trimpath` build by its longest matching suffix, if unambiguous."""
        if not program:
            return None
        if program not in self._directories:
            self._directories[program] = {folder: _go_module(folder) for folder in self._search_path(Path(program))}
        is_import_path = path.suffix == ".go" and not path.is_absolute()
        # For /build/src/kv.c, look for build/src/kv.c, then src/kv.c, then kv.c in each directory.
        for prefix in reversed(path.parents):
            matches = []
            for directory, module in self._directories[program].items():
                # A Go path must start with this directory's module, or with what Go records for files without one.
                if is_import_path and str(prefix) not in (module, ".", "command-line-arguments"):
                    continue
                if os.path.isfile(candidate := directory / path.relative_to(prefix)):
                    matches.append(candidate)
            if matches:
                return matches[0] if len(matches) == 1 else None
        return None

    def _search_path(self, program: Path) -> Iterator[Path]:
        start = self._root or Path.cwd()
        yield from (start, program.parent)
        yield from (child for child in start.iterdir() if os.path.isdir(child))
        for parent in (*start.parents, *program.parents):
            if any(os.path.exists(parent / marker) for marker in (".git", "go.mod", "Cargo.toml")):
                yield parent


def is_project_path(path: str) -> bool:
    """Whether a path names source code that is neither a library's nor generated."""
    return bool(_SOURCE.search(path)) and not _LIBRARY.search(path) and not _GENERATED.search(path)


def _is_in_conda_package(file: Path) -> bool:
    """Search the packages' file lists, because users also install their own builds into an environment."""
    for environment in file.parents:
        entry = os.fsencode(f'"{file.relative_to(environment)}"')
        if any(entry in package.read_bytes() for package in environment.glob("conda-meta/*.json")):
            return True
    return False


def _go_module(directory: Path) -> str:
    with suppress(OSError):
        if module := _GO_MODULE.search((directory / "go.mod").read_text(errors="replace")):
            return module[1]
    return ""


def _is_in_goroot(file: Path) -> bool:
    return file.suffix == ".go" and any(_go_module(parent) == "std" for parent in file.parents if parent.name == "src")
