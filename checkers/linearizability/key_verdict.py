"""The result of checking one object."""

from msgspec import Struct

from splitbrain.histories.operation import Value

from ..verdict import Evidence, Validity
from .engines.engine import EngineResult


class KeyVerdict(Struct, frozen=True):
    """What was found out about the operations of one object, called by its `key`.

    `result` is the engine's (see engines/choose.py), its order verified. `reason` says why it is unknown, how far the
    engine got and what to try; or what is wrong where the engine knows.
    """

    key: Value
    operations: int
    result: EngineResult
    evidence: Evidence | None = None
    reason: str = ""

    @property
    def validity(self) -> Validity:
        return self.result.validity

    @property
    def engine(self) -> str:
        return self.result.engine

    @property
    def order(self) -> tuple[int, ...]:
        """The operation indexes of a linearization, if there is one."""
        return tuple(self.result.order)
