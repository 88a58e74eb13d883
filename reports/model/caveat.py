"""A caveat names something that a passing run should have tested, and did not.

Most are about a *subject* that the user has declared, such as an invariant. Another run of the command may reach it.
If none does although the runs had enough chances, the command is inconclusive.
"""

from typing import Final

from msgspec import Struct

NEVER_SUCCEEDED: Final = "operation-never-succeeded"
ADMIN_NEVER_SUCCEEDED: Final = "admin-never-succeeded"
NEVER_MET: Final = "assertion-never-met"
FAIR_CHANCES: Final = 10
FAIR_CHANCES_BY_CODE: Final = frozendict({NEVER_SUCCEEDED: 20, ADMIN_NEVER_SUCCEEDED: 20, NEVER_MET: 100})
"""How many chances are enough. The attempts of one run often fail together, and `sometimes` marks rare states."""


class Caveat(Struct, frozen=True, omit_defaults=True):
    """A limit of a pass. `code` is stable, and docs/how-to/troubleshooting.md lists its values. `text` may change."""

    code: str
    text: str
    fault: str = ""
    """The untested fault, by its name in `RunCounts.episodes`, if the caveat is about one."""
    subject: str = ""
    """The name under which `RunCounts.reached` lists the missed thing, such as `the invariant one-vote`."""
    chances: int = 0
    """How often the subject could have been reached."""

    @property
    def had_fair_chance(self) -> bool:
        return self.chances >= FAIR_CHANCES_BY_CODE.get(self.code, FAIR_CHANCES)
