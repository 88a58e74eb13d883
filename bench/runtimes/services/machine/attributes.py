"""Patches attributes of any object, including classes written in C."""

import ctypes
import gc
from types import WrapperDescriptorType
from typing import Any, Final

IMMUTABLE: Final = 1 << 8
"""`Py_TPFLAGS_IMMUTABLETYPE`, the flag of classes whose attributes cannot be set."""
TP_HASH_OFFSET: Final = object.__basicsize__ + 13 * ctypes.sizeof(ctypes.c_void_p)
"""The offset of `tp_hash` in a class (https://docs.python.org/3/c-api/typeobj.html)."""

_original_hash_slots: Final[dict[type, int | None]] = {}
"""The original `tp_hash` of each patched class."""


class _Hashed:
    """Its `tp_hash` calls the attribute `__hash__`."""

    def __hash__(self) -> int:
        return id(self)


def set_attribute(holder: Any, name: str, value: Any) -> None:
    """Replace an attribute. None deletes it."""
    if isinstance(holder, type) and holder.__flags__ & IMMUTABLE:
        [namespace] = gc.get_referents(vars(holder))  # the writable dict behind the read-only proxy
        if value is None:
            del namespace[name]
        else:
            namespace[name] = value
        if name == "__hash__":
            _update_hash_slot(holder, value)
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(holder))
    elif value is None:
        delattr(holder, name)
    else:
        setattr(holder, name, value)


def _update_hash_slot(kind: type, method: Any) -> None:
    """`hash()` calls a C class's `tp_hash` directly. Make that call the new `__hash__`, or restore it."""
    slot = ctypes.c_void_p.from_address(id(kind) + TP_HASH_OFFSET)
    original = _original_hash_slots.setdefault(kind, slot.value)
    is_restored = method is None or isinstance(method, WrapperDescriptorType)  # A slot wrapper is C's original method.
    slot.value = original if is_restored else ctypes.c_void_p.from_address(id(_Hashed) + TP_HASH_OFFSET).value
