"""Finds the solution in what a student has handed in: a folder, a zip file or a Python file.

Besides solution.py, a student's folder has the code that the lab provides (given.py), and a `MARKER` file (lab.toml)
that names the lab.
"""

import os
import re
import shutil
import zipfile
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath
from typing import Final

from splitbrain.errors import UsageError

from .handouts import MARKER, parse_marker
from .sources import MAX_SOLUTION_BYTES, TOO_LARGE

GENERATED_ENTRIES: Final = frozenset((".git", ".DS_Store", "__MACOSX", "__pycache__"))
"""Entries that tools generate, which are not part of a submission."""
SOLUTION: Final = "solution.py"
MAX_FOLDER_DEPTH: Final = 8
"""The maximum folder depth at which a solution is searched for."""
SOLUTION_SUFFIXES: Final = frozenset((".py", ".ipynb", ".zip", ".tar", ".gz", ".tgz", ".bz2", ".xz", ".7z", ".rar"))
"""Suffixes of files that could contain a solution."""

Read = Callable[[PurePosixPath], bytes]


def name_of(entry: Path) -> str:
    """Return a submission's name, escaping non-UTF-8 bytes such as old zip files produce."""
    return os.fsencode(entry.name).decode(errors="backslashreplace")


def is_single_submission(path: Path) -> bool:
    """Whether the path is one submission, and not a folder of them."""

    def is_nested_submission(file: PurePosixPath) -> bool:
        return file.suffix.lower() == ".zip" or (file.name == SOLUTION and len(file.parts) > 1)

    if not path.is_dir():
        return True
    return os.path.lexists(path / SOLUTION) and not any(map(is_nested_submission, _files(path)))


def solution_in(entry: Path, lab: str, unpacked: Path) -> Path:
    """The folder with the solution. Files that have no such folder are copied to `unpacked`.

    Raises UsageError with a sentence for the student if there is no solution, or more than one.
    """
    try:
        if not os.path.isdir(entry):
            return _from_file(entry, lab, unpacked)
        if os.path.lexists(entry / SOLUTION):
            return entry
        files = list(_files(entry))
        folder = _solution_folder(files, lab, lambda file: _read(entry / file))
        return entry / folder if folder is not None else _from_file(entry / _only_candidate(files), lab, unpacked)
    except OSError as error:
        if error.filename and Path(error.filename).is_relative_to(unpacked.parent):
            raise  # The teacher's disk is at fault, not the student.
        raise UsageError(f"it cannot be read: {error.strerror}") from None


def ungraded_files(entry: Path, lab: str) -> list[PurePosixPath]:
    """The files in a submission that could be a solution of this lab, and that are not graded.

    They may be the work of other students: `ben.py` beside a `solution.py` that does not import it, or
    `Ben/lab1/solution.py` in a zip file that has `Anna/solution.py`.
    """
    try:
        if os.path.isdir(entry):
            files = list(_files(entry))
            unused = _unused(files, lab, lambda file: _read(entry / file))
            archives = [file for file in files if file.suffix.lower() == ".zip" and file not in unused]
            return unused + [archive / inner for archive in archives for inner in ungraded_files(entry / archive, lab)]
        if entry.suffix.lower() == ".zip":
            _require_regular_file(entry)
            with _open_zip(entry) as (sizes, read):
                return _unused(sizes, lab, read)
    except OSError, UsageError:
        pass  # The submission cannot be read, and its row says so.
    return []


def _unused(files: Collection[PurePosixPath], lab: str, read: Read) -> list[PurePosixPath]:
    graded: set[PurePosixPath] = set()
    folder = None
    with suppress(UsageError):  # Then none of the files is graded.
        folder = _solution_folder(files, lab, read)
        graded = {_only_candidate(files)} if folder is None else _import_closure(folder / SOLUTION, files, read)

    def could_be_solution(file: PurePosixPath) -> bool:
        if file.suffix.lower() not in SOLUTION_SUFFIXES or file.name in ("given.py", "conftest.py"):
            return False
        if file.parent / MARKER in files and parse_marker(read(file.parent / MARKER)) not in (lab, ""):
            return False
        # Another solution is listed once, by its solution.py, without its helper modules.
        is_part_of_another = file.parent != folder and file.parent / SOLUTION in files and file.name != SOLUTION
        return not is_part_of_another and not file.name.startswith("test_")

    return sorted(file for file in files if file not in graded and could_be_solution(file))


def _import_closure(solution: PurePosixPath, files: Collection[PurePosixPath], read: Read) -> set[PurePosixPath]:
    """Return the solution and the sibling files that it imports, directly or indirectly."""
    reached = {solution}
    waiting = [solution]
    while waiting:
        # An approximation without parsing: any word on a line with `import` may name a module.
        lines = re.findall(r"(?m)^.*\bimport\b.*", read(waiting.pop()).decode(errors="replace"))
        named = {solution.with_name(f"{word}.py") for word in re.findall(r"\w+", " ".join(lines))}
        waiting += [file for file in named - reached if file in files]
        reached.update(waiting)
    return reached


def _from_file(file: Path, lab: str, unpacked: Path) -> Path:
    if file.suffix.lower() not in (".py", ".zip"):
        raise UsageError("it is not a folder, a zip file or a Python file")
    _require_regular_file(file)
    sources = _read_zip_sources(file, lab) if file.suffix.lower() == ".zip" else {SOLUTION: _read(file)}
    shutil.rmtree(unpacked, ignore_errors=True)
    unpacked.mkdir(parents=True)
    for name, source in sources.items():
        (unpacked / name).write_bytes(source)
    return unpacked


def _read_zip_sources(file: Path, lab: str) -> Mapping[str, bytes]:
    """The Python files beside the solution, by their names."""
    with _open_zip(file) as (sizes, read):
        folder = _solution_folder(sizes, lab, read)
        if folder is None:
            return {SOLUTION: read(_only_candidate([path for path in sizes if path.suffix == ".py"]))}
        modules = [path for path in sizes if path.parent == folder and _is_module(path)]
        if sum(sizes[path] for path in modules) > MAX_SOLUTION_BYTES:
            raise UsageError(TOO_LARGE)
        return {path.name: read(path) for path in modules}


@contextmanager
def _open_zip(file: Path) -> Iterator[tuple[Mapping[PurePosixPath, int], Read]]:
    """The files in a zip file with their sizes, and a function that reads one. Raises UsageError if it is damaged."""
    try:
        with zipfile.ZipFile(file) as archive:
            named = {PurePosixPath(info.filename.replace("\\", "/")): info for info in archive.infolist()}
            members = {path: info for path, info in named.items() if not info.is_dir() and not _is_hidden(path)}

            def read(path: PurePosixPath) -> bytes:
                with archive.open(members[path]) as member:
                    return member.read(MAX_SOLUTION_BYTES + 1)

            yield {path: member.file_size for path, member in members.items()}, read
    except UsageError:
        raise
    except Exception as error:  # Each method of compression has its own errors.
        raise UsageError(f"the zip file cannot be read: {type(error).__name__}: {error}") from None


def _solution_folder(files: Collection[PurePosixPath], lab: str, read: Read) -> PurePosixPath | None:
    """Return the folder of solution.py. Among several, prefer one marked for this lab, then the outermost."""

    def rank(folder: PurePosixPath) -> tuple[bool, int]:
        is_for_this_lab = folder / MARKER in files and parse_marker(read(folder / MARKER)) == lab
        return not is_for_this_lab, len(folder.parts)

    ranks = {file.parent: rank(file.parent) for file in files if file.name == SOLUTION}
    if not ranks:
        return None
    best = min(ranks.values())
    first, *others = sorted(folder for folder in ranks if ranks[folder] == best)
    if others:
        raise UsageError(f"it has a {SOLUTION} in {str(first)!r} and in {str(others[0])!r}: submit only one")
    return first


def _only_candidate(files: Collection[PurePosixPath]) -> PurePosixPath:
    """Return the only Python or zip file, which must be the solution. Raises UsageError unless there is exactly one."""
    candidates = [file for file in files if file.suffix.lower() in (".py", ".zip") and file.name != "given.py"]
    if len(candidates) != 1:
        raise UsageError(f"it has no {SOLUTION}")
    return candidates[0]


def _files(folder: Path) -> Iterator[PurePosixPath]:
    """The files in a folder and below it. Links to folders are not followed."""
    os.listdir(folder)  # raises the error that `walk` would hide
    for parent, folders, names in os.walk(folder):
        inner = PurePosixPath(*Path(parent).relative_to(folder).parts)
        folders[:] = [name for name in folders if len(inner.parts) < MAX_FOLDER_DEPTH and not _is_hidden(inner / name)]
        yield from (inner / name for name in names if not _is_hidden(inner / name))


def _is_hidden(path: PurePosixPath) -> bool:
    return any(part.startswith(".") or part in GENERATED_ENTRIES for part in path.parts)


def _is_module(path: PurePosixPath) -> bool:
    return path.suffix == ".py" and path.stem.isidentifier() and len(path.stem.encode()) < 200


def _read(file: Path) -> bytes:
    _require_regular_file(file)
    with file.open("rb") as opened:
        return opened.read(MAX_SOLUTION_BYTES + 1)  # The extra byte lets the later size check fail.


def _require_regular_file(file: Path) -> None:
    if file.is_symlink() or not file.is_file():  # A link could lead to the secret, or to the reference.
        raise UsageError(f"{name_of(file)} is not a regular file: replace it with one")
