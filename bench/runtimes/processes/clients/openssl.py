"""Makes the handshakes of TLS repeatable in a traced worker.

OpenSSL mixes the address of its generator into its random numbers, and that address depends on all that Python has
loaded before. So the worker's OpenSSL takes its numbers from the kernel instead, where the seed decides them.
"""

import ctypes
import os
import sys
from contextlib import suppress
from typing import Final


def _fill(address: int, count: int) -> bool:
    ctypes.memmove(address, os.urandom(count), count)
    return True


_FILL: Final = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_int)(_fill)
_IS_READY: Final = ctypes.CFUNCTYPE(ctypes.c_int)(lambda: True)
_METHOD: Final = (ctypes.c_void_p * 6)(*(ctypes.cast(it, ctypes.c_void_p) for it in (0, _FILL, 0, 0, _FILL, _IS_READY)))
"""A `RAND_METHOD`: seed, bytes, cleanup, add, pseudorand and status."""


def draw_from_kernel() -> None:
    """Does nothing unless the adapter has loaded `ssl`, or if this Python hides the functions of its OpenSSL."""
    with suppress(KeyError, AttributeError, OSError):
        ctypes.CDLL(getattr(sys.modules["_ssl"], "__file__", None)).RAND_set_rand_method(_METHOD)
