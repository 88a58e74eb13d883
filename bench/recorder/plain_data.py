"""Rejects Python objects that a user's model would misread. It sees plain data, as when it checks the saved history."""

from collections.abc import Mapping, Set
from datetime import date, timedelta
from enum import Enum
from numbers import Number

from splitbrain.checkers.models.values import same
from splitbrain.errors import UsageError
from splitbrain.histories.value import SCALARS

from .snapshots import Snapshot


def require_faithful(method: str, snapshot: Snapshot, *, is_argument: bool) -> None:
    """A label can stand for an identity, such as a job, but a model cannot compute with it."""
    for each in (snapshot, *snapshot.parts):
        is_quantity = isinstance(each.source, Number | date | timedelta) and isinstance(each.value, str)
        is_enum = is_argument and isinstance(each.source, Enum) and not isinstance(each.source, int | str)
        if is_quantity or is_enum:
            raise UsageError(
                f"your model would see {each.source!r:.60} of {method}() as {each.value!r:.60}: use record() to "
                "convert it to a finite number or a string"
            )


def strictly_same(result: object, allowed: object) -> bool:
    """Compare a result with a model's output. Raises UsageError if no result could ever match that output."""
    if not _is_plain(allowed):
        raise UsageError(
            f"your model returns {allowed!r:.60}, but results are recorded as plain data: return an enum's value, a "
            "dictionary for a dataclass, or a string for bytes, and use record() to convert other results"
        )
    return same(result, allowed)


def _is_plain(value: object) -> bool:
    if isinstance(value, Mapping):
        return all(map(_is_plain, value.items()))
    return all(map(_is_plain, value)) if isinstance(value, list | tuple | Set) else type(value) in SCALARS
