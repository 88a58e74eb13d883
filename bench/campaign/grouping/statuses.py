"""The statuses of a failure group in a campaign run.

- new, still there, back: It occurred, and was previously absent, open or resolved, respectively.
- not seen, gone: It did not recur. It is gone (resolved) once enough runs have passed.
- known: It matches a `known` pattern in the campaign file.
- no verdict: Its runs neither passed nor failed.
- not tested: The campaign no longer tests its system.
"""

from typing import Final, Literal, get_args

Status = Literal["new", "back", "still there", "not seen", "no verdict", "known", "gone", "not tested"]
STATUSES: Final[tuple[Status, ...]] = get_args(Status)
"""In display order."""
FAILING: Final = ("new", "back", "still there", "not seen")
"""A group with one of these statuses fails the campaign."""
