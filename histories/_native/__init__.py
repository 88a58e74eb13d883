"""Native history readers and column functions: Python-independent C++ headers behind one binding."""

from splitbrain.support import native

try:
    from . import _reader as _reader
except ImportError:
    NATIVE = False
else:
    NATIVE = native.ENABLED
"""Whether native code is used."""
