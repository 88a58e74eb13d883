"""The result of checking one object."""

from msgspec import Struct

from splitbrain.histories.operation import Value

from ..verdict import Evidence, Validity
from .engines.engine import EngineResult


class KeyVerdict(Struct, frozen=True):
    """The verdict for one object.

    `result` comes from the engine, and any linearization in it is verified. For an unknown verdict, `reason` gives the
    limit, the search's progress and advice. For an invalid one, it describes the violation if the engine identified it.
    """

    key: Value
    operations: int  # Includes failed operations.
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
