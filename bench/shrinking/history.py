"""Shrinks the history of a real-time run, which cannot be repeated, to the operations that prove its violation."""

from collections.abc import Sequence

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History


def smallest(verdicts: Sequence[Verdict]) -> History | None:
    """The fewest operations that prove a violation by themselves, None if no checker has named any.

    Operations of which only the call counts have no outcome there.
    """
    proofs = [evidence.constraints for verdict in verdicts for evidence in verdict.evidence if evidence.is_proof]
    return History(min(proofs, key=lambda proof: len(proof))) if proofs else None
