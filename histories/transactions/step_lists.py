"""Recognizes the steps of a transaction in their usual form, a list such as `["append", "x", 3]`."""

from typing import Final

from ..operation import Value
from .columns import APPEND, READS, WRITES

STEPS: Final = {f"{colon}{f}": f for f in (*READS, *WRITES, APPEND) for colon in ("", ":")}
"""The names of steps. Keywords of EDN may keep their colon in JSON."""


def are_steps(given: Value) -> bool:
    """Whether a value is a list of steps, each with a key, and perhaps a value and its version."""
    return isinstance(given, tuple) and all(
        isinstance(each, tuple) and 2 <= len(each) <= 4 and each[0] in STEPS for each in given
    )
