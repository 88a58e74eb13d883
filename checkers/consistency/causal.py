"""Causal consistency of registers whose values are written once, over all keys together.

An operation comes causally before another if its process did it earlier, if the other one read what it wrote, or
through others in this way. A history is causally consistent exactly if none of four patterns is in it (Bouajjani, Enea,
Guerraoui & Hamza, "On verifying causal consistency", POPL 2017, section 5, for the weakest of its variants, CC):

* a read of a value that nobody wrote;
* a cycle in the causal order;
* a read of the initial value, causally after a write to the same key;
* a read of an overwritten value: its write comes causally before another write to the key, which comes causally before
  the read.

`read` answers a value, None for the initial one; `write` has it as input. `delete` writes None: a read of None may have
found any delete or the initial value, so it is wrong only if none of them will do.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ..checker import Budget, Checker
from ..findings import ValueAnomaly, verdict
from ..models.values import canonical, format_model_value
from ..orders.causal_past import CausalPast
from ..signatures import Signature, Signatures
from ..verdict import Verdict


@dataclass(frozen=True)
class _Causal:
    name: str
    together: bool

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(("read", "write", "delete"), Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        wrong: list[ValueAnomaly] = []
        parts = [history.operations] if self.together else list(history.by_key().values())
        for part in parts:
            operations = relevant(part)
            wrong += from_nowhere(operations) or overwritten(operations)
        reads = sum(each.f == "read" and each.outcome == "ok" for each in history.operations)
        unknown = "" if reads else "no read succeeded, so there is nothing to check"
        twice = repeated(history.operations)
        if twice is not None:
            wrong, unknown = (
                [],
                f"{format_model_value(twice.input)} was written twice, so reads cannot be matched to writes",
            )
        where = "across all keys" if self.together else "(checked per key)"
        return verdict(self.name, wrong, f"{reads} reads {where} are causally consistent", unknown=unknown)


causal: Checker = _Causal("causal", together=True)
"""The checker of causal consistency."""

causal_per_key: Checker = _Causal("causal-per-key", together=False)
"""The checker of causal consistency of each key by itself: the session guarantees, and no value comes back."""


def repeated(operations: Sequence[Operation]) -> Operation | None:
    """A write of a value that was written to the key before, or of None."""
    seen = set()
    for each in operations:
        if each.f == "write":
            written = canonical(each.key), canonical(each.input)
            if written in seen or each.input is None:
                return each
            seen.add(written)
    return None


def relevant(operations: Sequence[Operation]) -> list[Operation]:
    """Reads that were answered, and what was written, as far as anybody saw: not what failed."""
    found = {(canonical(each.key), canonical(each.output)) for each in operations if each.f == "read" and _ok(each)}
    return [
        each
        for each in operations
        if (each.f in ("read", "write", "delete") and _ok(each))
        or (each.f == "write" and each.outcome == "info" and (canonical(each.key), canonical(each.input)) in found)
        or (each.f == "delete" and each.outcome == "info")
    ]


def from_nowhere(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Reads of what nobody wrote."""
    written = {(canonical(each.key), canonical(each.input)) for each in operations if each.f == "write"}
    return [
        ValueAnomaly("value nobody wrote", each.output, (each,))
        for each in operations
        if each.f == "read" and each.output is not None and (canonical(each.key), canonical(each.output)) not in written
    ]


def overwritten(operations: Sequence[Operation]) -> list[ValueAnomaly]:
    """Cycles, and reads that come causally after the write that replaced what they found."""
    past = CausalPast(operations)
    if past.unordered:
        return [ValueAnomaly("cycle in the causal order", None)]
    wrong = []
    for newer, read in past.missed():
        found = operations[read].output
        name = f"{'initial' if found is None else 'overwritten'} value read causally after it was replaced"
        wrong.append(ValueAnomaly(name, found, (operations[newer], operations[read])))
    return wrong


def _ok(operation: Operation) -> bool:
    return operation.outcome == "ok"
