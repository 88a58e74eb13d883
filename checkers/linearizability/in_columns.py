"""Judges registers in columns. `Operation` objects are created only for the few operations of the evidence."""

from collections.abc import Mapping
from contextlib import suppress

from msgspec import Struct

from ...histories.collector import without_collector
from ...histories.history import History
from ...histories.operation import Value
from ..models.model import Model
from ..verdict import Evidence, Validity
from .engines import choose
from .engines.engine import EngineResult
from .engines.meter import SpentError
from .engines.registers import Register, is_register, registers
from .judgement import Judgement
from .remaining_budget import Clock

FIRST_LOOK = 20_000
MORE = 4
"""Configurations searched for each object, and more for each of its operations, before any is searched further."""


class Known(Struct):
    """What columns tell of registers: all `keys`; those that are linearizable, and the columns of those that are not.

    It takes operations to judge the others, and to say what is wrong.
    """

    keys: list[Value] = []
    valid: dict[Value, Judgement] = {}
    invalid: dict[Value, tuple[EngineResult, Register]] = {}

    def is_all(self) -> bool:
        """Whether nothing is left to be decided."""
        return bool(self.keys) and len(self.valid) + len(self.invalid) == len(self.keys)

    def judgements(self, evidence: Mapping[Value, Evidence]) -> tuple[Judgement, ...]:
        """What is known of each key, if that is all."""
        invalid = {
            key: Judgement(key, of.operations, result, evidence.get(key)) for key, (result, of) in self.invalid.items()
        }
        return tuple([self.valid.get(key) or invalid[key] for key in self.keys])


def from_columns(model: Model, history: History, clock: Clock) -> Known:
    """What the columns of the history tell; nothing if the model is no register."""
    known = Known()
    if not is_register(model) or not history.is_whole:
        return known
    with without_collector(), suppress(SpentError):  # Those that it does not come to are undecided.
        found = registers(model, history.columns, clock.limits(FIRST_LOOK))
        known.keys.extend(each.key for each in found)
        for each in found:
            result = choose.decide_columns(each, clock.limits(FIRST_LOOK + MORE * each.operations))
            if result.validity is Validity.VALID:
                known.valid[each.key] = Judgement(each.key, each.operations, result)
            elif result.validity is Validity.INVALID:
                known.invalid[each.key] = result, each
    return known
