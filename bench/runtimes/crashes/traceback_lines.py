"""Condenses a crash's traceback to the system's own frames and the variables of the innermost one."""

import linecache
import re
from collections.abc import Iterator
from types import FrameType
from typing import Final

from splitbrain.reports.events.values import encode, text
from splitbrain.reports.formatting.text import encodable, truncate_text
from splitbrain.support.tracebacks import file_of, own_frames, path_of

MAX_FRAMES: Final = 6
"""Number of frames that are shown, the innermost ones."""

MAX_VARIABLES: Final = 6
"""Number of variables that are shown."""

_NAMES: Final = re.compile(r"""(?:"[^"]*"|'[^']*'|#.*)|(?<![\w.])([A-Za-z_]\w*(?:\.\w+)*)""")
"""Captures dotted names such as `self.log`. Strings and comments match with an empty group, which skips their words."""
_MISSING: Final = sentinel("_MISSING")


def traceback_lines(error: BaseException) -> tuple[str, ...]:
    """Return one line per frame, innermost last, then the values of the variables in the innermost source line."""
    frames = own_frames(error)[-MAX_FRAMES:]
    if not frames:
        return ()
    lines = [
        f"{file_of(frame)}:{line} in {frame.f_code.co_name}: {truncate_text(_source(frame, line), 110)}"
        for frame, line in frames
    ]
    values = [*dict.fromkeys(_values(*frames[-1]))][:MAX_VARIABLES]
    if values:
        lines.append(f"where {', '.join(values)}")
    return tuple(map(encodable, lines))


def _source(frame: FrameType, line: int) -> str:
    return linecache.getline(path_of(frame), line).strip()


def _values(frame: FrameType, line: int) -> Iterator[str]:
    """Format the plain-data locals and attributes that a source line mentions, without calling any property."""
    for dotted in filter(None, _NAMES.findall(_source(frame, line))):
        name, *attributes = dotted.split(".")
        value = frame.f_locals.get(name, _MISSING)
        for attribute in attributes:
            if (inner := _attribute(value, attribute)) is _MISSING:
                break
            name = f"{name}.{attribute}"
            value = inner
        if _is_data(value):
            size = f" ({len(value)} elements)" if isinstance(value, list | tuple) and len(value) > 1 else ""
            yield f"{name} = {text(encode(value, depth=4), 50)}{size}"


def _attribute(value: object, name: str) -> object:
    if name in getattr(type(value), "__struct_fields__", ()):
        return getattr(value, name)
    return getattr(value, "__dict__", {}).get(name, _MISSING)


def _is_data(value: object, depth: int = 3) -> bool:
    """Return whether the value can be formatted without calling user code."""
    if type(value) in (list, tuple, dict) and depth:
        assert isinstance(value, list | tuple | dict)
        parts = (*value, *value.values()) if isinstance(value, dict) else value
        return all(_is_data(part, depth - 1) for part in parts)
    return type(value) in (bool, int, float, str, bytes, type(None)) or hasattr(type(value), "__struct_fields__")
