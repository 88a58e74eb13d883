"""Finds the line of the user's code that raised an error."""

import sysconfig
import traceback
from pathlib import Path

_PACKAGE = str(Path(__file__).parents[1])
_BENCH = str(Path(_PACKAGE, "bench"))
_LIBRARIES = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")})


def line_of(error: BaseException) -> str:
    """The line that raised the error, or what it was made from, as in `store.py:42`; "" if that is not known.

    Of several it is the last outside of libraries and the bench, which is where its author looks first.
    """
    first, seen = error, {id(error)}
    while first.__cause__ is not None and id(first.__cause__) not in seen:  # `raise error from error` is a circle
        first = first.__cause__
        seen.add(id(first))
    frames = [
        frame for frame in traceback.extract_tb(first.__traceback__) if not frame.filename.startswith((_BENCH, "<"))
    ]
    own = [frame for frame in frames if not frame.filename.startswith(_LIBRARIES)]
    theirs = [frame for frame in own if not frame.filename.startswith(_PACKAGE)]
    for frame in reversed(theirs or own or frames):
        return f"{Path(frame.filename).name}:{frame.lineno}"
    return ""
