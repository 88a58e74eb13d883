"""A caveat names something that a passing run should have tested, and did not."""

from msgspec import Struct


class Caveat(Struct, frozen=True, omit_defaults=True):
    """A limit of a pass. `code` is stable, and docs/how-to/troubleshooting.md lists its values. `text` may change."""

    code: str
    text: str
    fault: str = ""
    """The untested fault, by its name in `RunCounts.episodes`, if the caveat is about one."""
