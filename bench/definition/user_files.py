"""Finds the user's files that a test depends on, without running them.

These are the system and workload modules, the `--bin` programs, and the non-installed files that they import or name. A
run records their hashes, so that it is never confused with a run of different code.
"""

import hashlib
import os
import shlex
import shutil
import sys
import sysconfig
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.module_path import STANDARD_MODULES
from splitbrain.systems.running.names import is_cluster, is_url

from .catalogue import SOLUTION, is_simulated_compose_file
from .included_paths import included_paths
from .python_files import locate
from .secret_files import is_likely_secret
from .source_references import Mentions, mentions_in
from .test import Test
lazy from ..applications.declare import hashes_of

SCRIPTS: Final = frozenset((".py", ".js", ".mjs", ".ts", ".rb", ".lua", ".pl", ".sh", ".jar"))
"""A file named in a string counts as code if it is executable or has one of these suffixes."""
SYSTEM_FOLDERS: Final = ("/usr", "/opt", "/bin", "/sbin", "/lib", "/lib64", "/etc", "/nix", "/snap", "/proc", "/sys")


@dataclass(frozen=True)
class UserFile:
    """A file as a `name` below a `folder`: `store/server.py` below `src`. The name is the same on every machine."""

    folder: Path
    name: str

    @property
    def path(self) -> Path:
        return self.folder / self.name


def project_files_of(test: Test) -> set[UserFile]:
    """The files that the test names, and the modules and programs that these use."""
    return _with_dependencies([*_modules(test), *_non_module_files(test), *included(test.include)])


def included(patterns: str) -> Iterator[UserFile]:
    """The files of `--include`. A folder stands for all files below it."""
    return filter(None, map(file_at, included_paths(patterns)))


def unbundled_data(test: Test) -> list[Path]:
    """The project files that the user's modules name, but that are neither code nor included."""
    files = project_files_of(test)
    named = {each.path for file in files for each in _named_by(file)}
    return sorted(filter(is_in_project, named - {file.path for file in files}))


def programs_on_path(test: Test) -> dict[str, str]:
    """The paths of the installed programs that the user's commands start. Python is identified by its version."""
    names = {name for file in project_files_of(test) for name in _mentions(file).programs}
    names |= {word for _, command in test.binaries for word in command.split()[:1]}
    bare_names = (name for name in sorted(names) if os.sep not in name and not name.startswith("python"))
    return {name: path for name in bare_names if (path := shutil.which(name))}


def hashes(test: Test) -> dict[str, str]:
    """A short hash of the content of each of the user's files, by the file's name."""
    digests_by_name: dict[str, list[str]] = {}
    for file in project_files_of(test):
        if digest := short_hash(file.path):
            digests_by_name.setdefault(file.name, []).append(digest)
    if is_simulated_compose_file(test.system, test.mode):
        with suppress(UsageError):
            of_services = hashes_of(test.system, dict(test.options))
            digests_by_name |= {name: [digest] for name, digest in of_services.items()}
    # Files in different folders can have the same name, which then lists all their hashes.
    return {name: " ".join(sorted(digests)) for name, digests in sorted(digests_by_name.items())}


def short_hash(path: Path) -> str:
    """Return the first digits of a file's SHA-256, or "" if it is not a readable regular file."""
    return (file_hash(path) or "")[:16]


def file_hash(path: str | Path) -> str | None:
    """Return a file's SHA-256, or None if it is not a readable regular file."""
    with suppress(OSError):
        if os.path.isfile(path):
            with open(path, "rb") as file:
                return hashlib.file_digest(file, "sha256").hexdigest()
    return None


def file_at(path: str | Path) -> UserFile | None:
    whole = Path(os.path.abspath(path))
    return UserFile(whole.parent, whole.name) if os.path.isfile(whole) else None


def named_paths(test: Test) -> tuple[str, ...]:
    """The paths, from the working directory, of the files that the test names and that are not installed."""
    files = (*_modules(test), *_non_module_files(test))
    return tuple(os.path.relpath(file.path) for file in files if not is_installed(file.path))


def module_file(name: str) -> UserFile | None:
    """The file of a system or workload such as `store:system` or `tests/store.py:system`; None for any other name."""
    module = name.rpartition(":")[0]
    if name.endswith(".py") or module.endswith(".py"):
        return _python_file(name if name.endswith(".py") else module)
    if is_url(name) or SOLUTION.fullmatch(name) or not all(map(str.isidentifier, module.split("."))):
        return None
    return _module(module, [Path(each) for each in ("", *sys.path)])


def is_installed(path: Path) -> bool:
    """Whether the file belongs to Python or to an installed package."""
    parts = path.absolute().parts
    return "site-packages" in parts or "dist-packages" in parts or path.is_relative_to(sysconfig.get_path("stdlib"))


def is_in_project(path: Path) -> bool:
    """Return whether the file is portable to another machine. Installed programs may need their libraries and path."""
    if is_installed(path) or path.parent == Path(sysconfig.get_path("scripts")):
        return False
    # The root directory has no name. As the working directory, it would make every file part of the project.
    if Path.cwd().name and path.is_relative_to(Path.cwd()):
        return True
    # A project may itself be in a system folder such as /opt.
    system_folders = (folder for folder in SYSTEM_FOLDERS if not Path.cwd().is_relative_to(folder))
    return str(path.parent) not in os.get_exec_path() and not any(map(path.is_relative_to, system_folders))


def _python_file(path: str) -> UserFile | None:
    """Name a file from its import root, so that its relative imports can be followed."""
    file = file_at(path)
    if file is None:
        return None
    root = locate(path).root
    return UserFile(root, file.path.relative_to(root).as_posix())


def _modules(test: Test) -> Iterator[UserFile]:
    return filter(None, map(module_file, (test.system, test.workload)))


def _non_module_files(test: Test) -> Iterator[UserFile]:
    """The programs, the file that describes a cluster, and the files of a lab's solution."""
    paths = [path for _, command in test.binaries for path in _words(command)]
    # `upgrade` is `[NAME=]OLD:NEW`.
    paths += test.upgrade.rpartition("=")[2].split(":")
    if solution := SOLUTION.fullmatch(test.system):
        # Group 4 is the folder in a name such as `raft@my/folder`.
        paths += map(str, sorted(Path(solution[4]).glob("*.py")))
    elif is_cluster(test.system) and not is_url(test.system):
        paths.append(test.system.partition("#")[0])
    return filter(None, map(file_at, dict.fromkeys(paths)))


def _words(command: str) -> list[str]:
    """The words of a command that may be files. An interpreter on the PATH is not the user's, but a lone program is."""
    if os.path.isfile(command):
        return [command]
    try:
        words = [word.rpartition("=")[2] for word in shlex.split(command)]
    except ValueError:
        return []
    return [shutil.which(word) or word for word in words] if len(words) == 1 else words


def _module(module: str, folders: Sequence[Path]) -> UserFile | None:
    """Return the source file of a module: the loaded one, or else the first match in `folders`."""
    if module.partition(".")[0] in ("splitbrain", *STANDARD_MODULES):
        return None
    stem = module.replace(".", "/")
    names = (f"{stem}/__init__.py", f"{stem}.py")
    loaded = getattr(sys.modules.get(module), "__file__", None)
    if loaded is None:
        files = (UserFile(folder.absolute(), name) for folder in folders for name in names)
        return next((file for file in files if os.path.isfile(file.path)), None)
    path = Path(loaded).absolute()
    for name in names:
        if path.as_posix().endswith(f"/{name}"):
            # Go up to the import root: `src` for `src/store/server.py` with the name `store/server.py`.
            return UserFile(path.parents[name.count("/")], name)
    return file_at(path)


def _with_dependencies(first: Sequence[UserFile]) -> set[UserFile]:
    """Return `first` and its transitive dependencies. Installed files count only if they share a package with it."""
    packages = {file.name.partition("/")[0] for file in first}
    reached = set(first)
    waiting = list(first)
    while waiting:
        for used in _used_by(waiting.pop()):
            is_own = not is_installed(used.path) or used.name.partition("/")[0] in packages
            if is_own and used not in reached:
                reached.add(used)
                waiting.append(used)
    return reached


def _used_by(file: UserFile) -> Iterator[UserFile]:
    """The modules that a Python file imports, and the programs that it names, as in `["node", "server.js"]`."""
    folders = [file.folder, *map(Path, sys.path)]
    yield from filter(None, (_module(module, folders) for module in _mentions(file).modules))
    for named in _named_by(file):
        is_program = named.path.suffix in SCRIPTS or os.access(named.path, os.X_OK)
        if is_program and not is_likely_secret(named.path):
            yield named


def _named_by(file: UserFile) -> Iterator[UserFile]:
    """The files that a Python file names, relative to itself or to the working directory."""
    return filter(None, (file_at(file.path.parent / path) or file_at(path) for path in _mentions(file).paths))


def _mentions(file: UserFile) -> Mentions:
    try:
        source = file.path.read_bytes() if file.name.endswith(".py") else b""
    except OSError:
        return Mentions()
    return mentions_in(source, tuple(file.name.split("/")[:-1]))
