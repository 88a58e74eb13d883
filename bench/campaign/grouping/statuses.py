"""The statuses that a cause can have in a campaign."""

from typing import Final, Literal, TypeAlias, get_args

Status: TypeAlias = Literal["new", "back", "still there", "not seen", "no verdict", "known", "gone", "not tested"]
STATUSES: Final[tuple[Status, ...]] = get_args(Status)
"""In the order in which causes are listed."""
FAILING: Final = ("new", "back", "still there", "not seen")
"""A cause with such a status makes the campaign fail."""
