"""Replaces attributes of objects, also of classes that are written in C."""

import ctypes
import gc
from typing import Any, Final

IMMUTABLE: Final = 1 << 8
"""The flag of classes whose attributes cannot be set, as those written in C."""
HASH: Final = object.__basicsize__ + 13 * ctypes.sizeof(ctypes.c_void_p)
"""The offset of `tp_hash` in a class (https://docs.python.org/3/c-api/typeobj.html)."""


class _Hashed:
    """Its `tp_hash` calls the attribute `__hash__`."""

    def __hash__(self) -> int:
        return id(self)


def set_attribute(holder: Any, name: str, value: Any) -> None:
    """Replace an attribute. None deletes it."""
    if isinstance(holder, type) and holder.__flags__ & IMMUTABLE:
        [space] = gc.get_referents(vars(holder))
        if value is None:
            del space[name]
        else:
            space[name] = value
        if name == "__hash__":
            ctypes.memmove(
                id(holder) + HASH, id(object if value is None else _Hashed) + HASH, ctypes.sizeof(ctypes.c_void_p)
            )
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(holder))
    elif value is None:
        delattr(holder, name)
    else:
        setattr(holder, name, value)
