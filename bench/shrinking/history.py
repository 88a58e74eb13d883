"""Shrinks the history of a real-time run, which cannot be repeated, to the operations that prove its violation."""

from collections.abc import Sequence

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History


def smallest(verdicts: Sequence[Verdict]) -> History | None:
    """Return the smallest self-contained counterexample as a history, or None if no checker found one.

    Operations that matter only through their invocation have no outcome in it.
    """
    proofs = [evidence.constraints for verdict in verdicts for evidence in verdict.evidence if evidence.is_proof]
    return History(min(proofs, key=lambda proof: len(proof))) if proofs else None
