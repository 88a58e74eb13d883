"""A run as plain text, for `RunResult.explain` and the message of `verify`."""

from collections.abc import Iterator, Sequence

from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.nemesis.effects import describe_effect

from ..counterexample.explain import explain
from ..counterexample.responses import response_lines
from ..formatting.text import printable
from ..model.record import RunRecord
from .event_table import summary_text
from .verbose import headline


def run_lines(record: RunRecord, verdicts: Sequence[Verdict], history: History) -> Iterator[str]:
    """Yield the verdict and, for a failure, its counterexample and key events."""
    yield printable(headline(record).text)
    yield from (f"  {printable(line)}" for crash in record.crashes if not crash.excuse for line in crash.traceback)
    yield from (f"  {printable(line)}" for line in record.traceback)
    yield from (f"  {printable(line)}" for finding in record.findings for line in finding.stack)
    for verdict in verdicts:
        yield from (f"  {printable(line)}" for line in explain(verdict, history, record.started_at))
    yield from (f"  {printable(line)}" for line in response_lines(record.responses))
    if record.story is not None and record.story.sentences:
        yield from ("", "Key events:", *summary_text(record.story, record.started_at))
    elif record.grade != "valid":  # Without key events, list the faults that had an effect.
        yield from (f"  {printable(describe_effect(effect))}" for effect in record.effects if effect.count)
