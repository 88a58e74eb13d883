"""A message that a fault has lost, delayed, duplicated or held. Shrinking uses these records."""

from typing import NamedTuple


class AffectedMessage(NamedTuple):
    """A message of class `type` that the fault with id `unit` affected. `sent` is in nanoseconds."""

    unit: int
    src: str
    dst: str
    type: str
    sent: int
