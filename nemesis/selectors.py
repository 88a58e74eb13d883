"""Parses selectors that refer to another fault or to a role, such as `unit:3` and `role:leader`."""

from typing import Final, NamedTuple

FAULT_REFERENCE_KINDS: Final = ("unit", "others", "rest")
"""These select a fault's targets, all other servers, and all but one of its targets."""
REFERENCE_KINDS: Final = ("role", *FAULT_REFERENCE_KINDS)


class Reference(NamedTuple):
    """A selector's parts before and after its colon. Both are "" for any other selector."""

    kind: str
    name: str

    @property
    def unit(self) -> int | None:
        """The id of the fault to which it refers, if any."""
        return int(self.name) if self.kind in FAULT_REFERENCE_KINDS and self.name.isdecimal() else None


def parts_of(selector: str) -> list[str]:
    """Split a list such as `leader, n3`."""
    return [part.strip() for part in selector.split(",")]


def reference_in(selector: str) -> Reference:
    kind, _, name = selector.partition(":")
    return Reference(kind, name) if kind in REFERENCE_KINDS and name else Reference("", "")
