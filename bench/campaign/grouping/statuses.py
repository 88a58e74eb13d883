"""The statuses of a failure group in a campaign run."""

from typing import Final, Literal, TypeAlias, get_args

Status: TypeAlias = Literal["new", "back", "still there", "not seen", "no verdict", "known", "gone", "not tested"]
STATUSES: Final[tuple[Status, ...]] = get_args(Status)
"""In display order."""
FAILING: Final = ("new", "back", "still there", "not seen")
"""A group with one of these statuses fails the campaign."""
