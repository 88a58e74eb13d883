"""Versions that a database reports beside values: revisions and commit timestamps."""

from contextlib import suppress
from datetime import UTC, datetime
from fractions import Fraction

from splitbrain.errors import HistoryError
from splitbrain.histories.operation import Value

from ..models.values import format_model_value


def rank(version: Value) -> tuple[int | Fraction, ...]:
    """A sort key for a version. Raises HistoryError if its order is not known."""
    if isinstance(version, tuple):
        return tuple(part for each in version for part in rank(each))
    if type(version) is int:
        return (version,)
    with suppress(ValueError):
        if "/" not in str(version):  # `Fraction` would read `5/6` as a ratio.
            return (Fraction(str(version)),)
    with suppress(ValueError):
        time = datetime.fromisoformat(str(version))
        return (Fraction(time.replace(tzinfo=time.tzinfo or UTC).timestamp()),)
    raise HistoryError(
        f"the version {format_model_value(version)} cannot be ordered: use a number, an ISO 8601 time, "
        "or a list of these"
    )
