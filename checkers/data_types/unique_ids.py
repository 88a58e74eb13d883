"""Checks that no two `generate` operations return the same id, regardless of their keys."""

from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import while_time_lasts

from ..checker import Budget, Checker, time_limited
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical
from ..signatures import SOMETHING, Signature, Signatures
from ..verdict import Verdict


@dataclass(frozen=True)
class _UniqueIds:
    name: str = "unique-ids"

    def signatures(self, history: History) -> Signatures:
        return {"generate": Signature(output=SOMETHING)}

    @time_limited
    def check(self, history: History, budget: Budget) -> Verdict:
        by_id: dict[object, list[Operation]] = {}
        for operation in while_time_lasts(history.operations):
            if operation.f == "generate" and operation.outcome == "ok":
                by_id.setdefault(canonical(operation.output), []).append(operation)
        duplicates = [each for each in by_id.values() if len(each) > 1]
        anomalies = [ValueAnomaly("given out twice", each[0].output, tuple(each)) for each in duplicates]
        total = sum(map(len, by_id.values()))
        unknown = "" if total else "no id was generated"
        details = {"generated": total, "distinct": len(by_id)}
        return verdict(self.name, anomalies, f"all {total} ids are unique", unknown_reason=unknown, details=details)


unique_ids: Checker = _UniqueIds()
"""Checks that generated ids are unique."""
