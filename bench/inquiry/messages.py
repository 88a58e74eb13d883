"""Explains the failure of a Maelstrom program from the messages that its nodes sent."""

from collections.abc import Sequence
from itertools import chain
from typing import Final

from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.event import Event, Invocation
from splitbrain.histories.operation import Value
from splitbrain.reports.story.account import Account
from splitbrain.reports.story.details import detailed
from splitbrain.reports.story.events import Narrator
from splitbrain.reports.story.message_steps import overheard
from splitbrain.reports.story.missed_messages import Fates
from splitbrain.reports.story.steps import MOST
from splitbrain.reports.story.story import Story
from splitbrain.reports.story.suspects import named_operations, one_key_of, proven
from splitbrain.reports.story.trace import Trace
from splitbrain.reports.times import TimeFormat

from ..judging.played import Played

NOTE: Final = "This account rests on messages alone. For the state of the nodes, read their logs."
FORGETFUL: Final = ("seq-kv", "lww-kv")
"""Services that may answer with what was there before, as Maelstrom's do."""


def story_of(played: Played, events: Sequence[Event], verdicts: Sequence[Verdict]) -> Story | None:
    """What led to the first violation that can be told of; None if there is none, or there were too many messages.

    `events` are those of the history.
    """
    invalid = [verdict for verdict in verdicts if verdict.validity is Validity.INVALID]
    messages = list(played.world.trace.events()) if invalid else []
    if not messages or len(messages) > MOST:
        return None
    clock = TimeFormat(played.summary.started_at)
    heard = overheard(messages, events, {**_in_transactions(events), **played.world.trace.keys})
    begun = {each.node for each in heard.steps if each.kind == "invoke"}
    trace = Trace(heard.steps, sorted({each.node for each in heard.steps} - begun))
    for whole in chain(proven(invalid, played.history), named_operations(invalid, played.history)):
        evidence = one_key_of(whole)
        if evidence is None:
            continue
        account = Account(trace, Fates(trace, played.summary.units, played.effects, clock))
        if told := account.of(evidence):
            lines = (heard.lines[position] for position in account.messages if position in heard.lines)
            node = told[-1].node
            note = f"{node} may answer with an old state, as it does in Maelstrom. {NOTE}"
            note = note if node in FORGETFUL else NOTE
            story = Story(sentences=told, note=note, messages=tuple(sorted(lines)))
            return detailed(story, Narrator(trace, ""), played.history, evidence.operations, ())
    return None


def _in_transactions(events: Sequence[Event]) -> dict[str, Value]:
    """The keys that transactions use, which are names of fields where an object stands for a state."""
    asked = [event.input for event in events if isinstance(event, Invocation) and event.f == "txn"]
    steps = (step for steps in asked if isinstance(steps, tuple) for step in steps)
    return {str(step[1]): step[1] for step in steps if isinstance(step, tuple)}
