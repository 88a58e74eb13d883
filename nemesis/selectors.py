"""Reads the selectors that refer to another fault or to a role, such as `unit:3` and `role:leader`."""

from typing import Final, NamedTuple

OF_UNITS: Final = ("unit", "others", "rest")
"""They select the servers that a fault has hit, those that it has not hit, and those that it has hit but one."""
REFERRING: Final = ("role", *OF_UNITS)


class Reference(NamedTuple):
    """A selector's parts before and after its colon. Both are "" for any other selector."""

    kind: str
    name: str

    @property
    def unit(self) -> int | None:
        """The number of the fault to which it refers, if it does."""
        return int(self.name) if self.kind in OF_UNITS and self.name.isdecimal() else None


def reference_in(selector: str) -> Reference:
    kind, _, name = selector.partition(":")
    return Reference(kind, name) if kind in REFERRING and name else Reference("", "")
