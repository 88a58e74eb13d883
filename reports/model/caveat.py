"""A caveat names something that a passing run should have tested, and did not."""

from msgspec import Struct


class Caveat(Struct, frozen=True):
    """A limit of a pass. `code` is stable, and docs/reference/results.md lists its values. `text` may be reworded."""

    code: str
    text: str
