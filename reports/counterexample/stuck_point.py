"""The text of a counterexample that comes from the point where the search got stuck.

If the linearizability checker finds no short proof, it reports the end of the longest partial linearization. The
*culprit* is the operation that does not fit there, and `stuck.states` are some of the model's possible states.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.checkers.linearizability.partial_linearization.state_text import value_text
from splitbrain.checkers.verdict import Evidence, StuckPoint
from splitbrain.histories.operation import Operation
from splitbrain.support.masking import masked

from ..formatting.text import keyed_request, pluralize, printable

WIDTH: Final = 48
STATE_WIDTH: Final = 120
"""Longer responses and states are shortened."""


def stuck_headline(evidence: Evidence, stuck: StuckPoint, culprit: Operation, when: str) -> str:
    """Return a headline such as `process 3's balance returned 57 at 1.2 s; expected 112 or 120`.

    Only `evidence.answers` lists all valid responses. The responses from `stuck.states` are shown as examples.
    """
    output = elided(value_text(culprit.output))
    result = f"process {culprit.process}'s {keyed_request(culprit, WIDTH)} returned {output}{when}"
    if not stuck.is_confirmed:
        return f"{result}, where the search got stuck"
    if evidence.answers:
        return f"{result}; expected {_either_elided(evidence.answers)}"
    examples = [*dict.fromkeys(candidate.expected for candidate in stuck.states if candidate.expected)]
    if examples:
        return f"{result}; expected a result such as {_either_elided(examples[:2])}"
    return f"{result}, which no linearization allows"


def state_lines(stuck: StuckPoint, culprit: Operation) -> Iterator[str]:
    """Yield a line that says where the search stopped, then a line for each possible state."""
    if not stuck.is_confirmed:
        yield "The search could not confirm that this is the first invalid response. Concurrent operations include:"
        return
    progress = (
        f"The search linearized {pluralize(stuck.linearized, 'operation')} and got stuck at operation {culprit.index}."
    )
    yield f"{progress} Possible states there include:" if stuck.states else progress
    for candidate in stuck.states:
        origin = "" if candidate.produced_by is None else f" (after operation {candidate.produced_by})"
        if candidate.excludes is not None:
            outcome = f"the result fits, but then operation {candidate.excludes} cannot be linearized"
        else:
            outcome = (
                f"expected {elided(candidate.expected)}" if candidate.expected else "the model rejects the operation"
            )
        yield f"  state {elided(candidate.state, STATE_WIDTH)}{origin}: {outcome}"


def _either_elided(alternatives: Sequence[str]) -> str:
    """Join the alternatives. `either` would shorten a long one again, and state the length of the elided text."""
    *most, last = dict.fromkeys(printable(elided(text)) for text in alternatives)
    return f"{', '.join(most)} or {last}" if most else last


def elided(text: str, limit: int = WIDTH) -> str:
    """Shorten the text by removing its middle. The end matters, because strings and queues grow there."""
    if len(text) <= limit:
        return text
    text = masked(text)  # The ends of a secret may be too short to be recognized later.
    head, tail = text[: limit // 3], text[-(2 * limit // 3) :]
    if ", " in head and ", " in tail:  # Half of an item would show a wrong number.
        return f"{head.rpartition(', ')[0]}, …, {tail.partition(', ')[2]}"
    return f"{head}…{tail}"
