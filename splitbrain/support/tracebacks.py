"""Distinguishes a system's code from library and bench code in tracebacks."""

import os
import re
import sysconfig
import traceback
from functools import cache
from pathlib import Path, PurePath
from types import FrameType


def _folder_of(layer: str) -> str:
    """In a checkout without symbolic links, the layers are beside the package instead of inside it."""
    package = Path(__file__).parents[1]
    return str(package / layer if (package / layer).is_dir() else package.parent / layer) + os.sep


_BENCH, _SYSTEMS, *_OTHER_LAYERS = map(_folder_of, ("bench", "systems", "histories", "checkers", "nemesis", "reports"))
_PACKAGE = (str(Path(__file__).parents[1]) + os.sep, _BENCH, _SYSTEMS, *_OTHER_LAYERS)
_CONTRACT = (
    "node.py", "system.py", "storage.py", "file_log.py", "file_tree.py", "codec.py", "random_streams.py", "database.py",
    "services", "stores", "external/declare.py",
)  # fmt: skip
"""The parts of `systems/` that belong to the bench, and to no system."""
_PROGRAMMING_ERRORS = (
    AttributeError, NameError, UnboundLocalError, TypeError, KeyError, IndexError, ZeroDivisionError, AssertionError,
    ImportError, ModuleNotFoundError, NotImplementedError, RecursionError,
)  # fmt: skip
_LIBRARIES = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")})


def line_of(error: BaseException) -> str:
    """Return the location of the error's root cause, such as `store.py:42`, or "" if it is unknown.

    Prefer the innermost frame outside libraries and the bench, where the code's author would look first.
    """
    frames = [(path_of(frame), line) for frame, line in traceback.walk_tb(first_cause(error).__traceback__)]
    outside_bench = [(path, line) for path, line in frames if not path.startswith((_BENCH, "<"))]
    outside_libraries = [(path, line) for path, line in outside_bench if not path.startswith(_LIBRARIES)]
    user_frames = [(path, line) for path, line in outside_libraries if not path.startswith(_PACKAGE)]
    for path, line in reversed(user_frames or outside_libraries or outside_bench):
        return f"{Path(path).name}:{line}"
    return ""


def path_of(frame: FrameType) -> str:
    """Return a frame's source file. cloudpickle erases it from the lambdas and closures that it sends to workers."""
    path = frame.f_code.co_filename
    return str(frame.f_globals.get("__file__") or path) if path == "<dynamic-code>" else path


def is_programming_error(error: BaseException) -> bool:
    """Return whether the exception type indicates a programming error, such as a typo, and not a server failure."""
    return type(error) in _PROGRAMMING_ERRORS


def is_in_bench(filename: str) -> bool:
    """Return whether a file belongs to the bench."""
    return filename.startswith(_BENCH)


def own_frames(error: BaseException) -> list[tuple[FrameType, int]]:
    """The frames of a system's own code with their lines, in the traceback of the error that caused this one."""
    frames = traceback.walk_tb(first_cause(error).__traceback__)
    return [(frame, line) for frame, line in frames if is_own(path_of(frame))]


@cache
def is_own(filename: str) -> bool:
    """Whether a file has code of the user or of a bundled system."""
    if filename.startswith(_SYSTEMS):
        path = PurePath(filename).relative_to(_SYSTEMS)
        return not any(path.is_relative_to(part) for part in _CONTRACT)
    return not filename.startswith(("<", *_PACKAGE, *_LIBRARIES)) and not re.search("(site|dist)-packages", filename)


def file_of(frame: FrameType) -> str:
    """The file of a frame from its top-level package on, as in `store/server.py`."""
    return _file(path_of(frame), str(frame.f_globals.get("__name__")))


@cache
def _file(filename: str, module: str) -> str:
    depth = module.removeprefix("splitbrain.").count(".") + 1 + filename.endswith("__init__.py")
    return "/".join(PurePath(filename).parts[-depth:])


def first_cause(error: BaseException) -> BaseException:
    """The exception at the start of a chain of `raise … from`."""
    first, seen = error, {id(error)}
    while first.__cause__ is not None and id(first.__cause__) not in seen:  # `raise error from error` is a cycle
        first = first.__cause__
        seen.add(id(first))
    return first
