"""Branch coverage of the system under test, across many runs."""

from typing import Final

import msgspec

from ..formatting.text import pluralize

NEVER_CALLED: Final = "never called"


class Unreached(msgspec.Struct, frozen=True, kw_only=True):
    """A branch that no run took. `what` says which one, such as "never true", and `code` is the text of its line."""

    file: str
    line: int
    function: str
    what: str
    code: str

    @property
    def sentence(self) -> str:
        return f"{self.what}: {self.function if self.what == NEVER_CALLED else self.code}"


class Branches(msgspec.Struct, frozen=True, kw_only=True):
    """Branch counts for the `files` in which some code ran, and the branches at which unreached code begins."""

    total: int
    reached: int
    files: int
    unreached: tuple[Unreached, ...]

    @property
    def sentence(self) -> str:
        if not self.files:
            return "no code of the system was measured"
        return f"{self.reached:,} of {self.total:,} branches in {pluralize(self.files, 'file')} were reached"
