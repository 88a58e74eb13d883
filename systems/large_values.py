"""The option `values=large`: servers get 100 kB strings instead of numbers, so that their files fill quickly.

    the history has    write x 7                          read x → 7
    the adapter gets   write x "7 f0a9c1…" (100 kB)       read x → "7 f0a9c1…"

The padding is derived from the number, so torn or mixed values are detected. It compresses poorly.
"""

from hashlib import shake_128
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

OPTION: Final = "values"
SIZES: Final = ("small", "large")
WORKLOADS: Final = ("register", "readers", "read_write")
"""The workloads whose values are opaque to the server."""
PADDING_CHARACTERS: Final = 100_000
QUOTED_CHARACTERS: Final = 20
"""The number of characters that the history keeps of a damaged value."""


def with_large_values(op: Invocation) -> Invocation:
    return replace(op, input=_padded(op.input))


def small_value(output: Value) -> Value:
    """Convert a padded value back to its number. A damaged value becomes a short string that was never written."""
    if not isinstance(output, str):
        return output
    number = output[:QUOTED_CHARACTERS].partition(" ")[0]
    if number.isdecimal() and output == _padded(int(number)):
        return int(number)
    return damaged(output)


def damaged(text: str) -> str:
    """Return a short string for a value that was never written."""
    return f"{text[:QUOTED_CHARACTERS]}… (damaged, {len(text):,} characters)"


def _padded(value: Value) -> Value:
    if isinstance(value, tuple):  # The (expected, new) of a compare-and-set.
        return tuple(map(_padded, value))
    return value if value is None else f"{value} {shake_128(str(value).encode()).hexdigest(PADDING_CHARACTERS // 2)}"
