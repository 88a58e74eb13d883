"""Unique ids: every `generate` (output: an id) answers one that no other answered, whatever the key."""

from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical
from ..signatures import SOMETHING, Signature, Signatures
from ..verdict import Verdict


@dataclass(frozen=True)
class _UniqueIds:
    name: str = "unique-ids"

    def signatures(self, history: History) -> Signatures:
        return {"generate": Signature(output=SOMETHING)}

    def check(self, history: History, budget: Budget) -> Verdict:
        answered: dict[object, list[Operation]] = {}
        for operation in history.operations:
            if operation.f == "generate" and operation.outcome == "ok":
                answered.setdefault(canonical(operation.output), []).append(operation)
        twice = [each for each in answered.values() if len(each) > 1]
        wrong = [ValueAnomaly("given out twice", each[0].output, tuple(each)) for each in twice]
        total = sum(map(len, answered.values()))
        unknown = "" if total else "no id was generated"
        details = {"generated": total, "distinct": len(answered)}
        return verdict(self.name, wrong, f"all {total} ids are unique", unknown=unknown, details=details)


unique_ids: Checker = _UniqueIds()
"""The checker of unique ids."""
