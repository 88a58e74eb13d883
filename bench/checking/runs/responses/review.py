"""Keeps a guess about a response from deciding the verdict of a `store()`. It runs before the history is checked.

The history is checked under each meaning of the doubtful responses. If the verdicts differ, the run is inconclusive,
and its `ambiguous_response` tells the user what to declare. The recorded history never changes.

    response                               recorded as        may also be
    200 leadership lost                    a success          an error (confirmation.py)
    {"saved": true, "replicated": false}   unknown outcome    a success
    412 to the retry of a cas              unknown outcome    a failed comparison
    VALUE 14 999                           the value 14       a corrupt value
    200 with an empty body, to a read      a failed read      a lost or corrupt value
    200 no such key, after a write         a failed read      a lost value

Fewer results can only make a history valid, and more can only make it invalid. So one check covers all combinations
in each direction. The last three rows need none, because a lost or corrupt value is always a violation.
"""

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.event import Completion, Event, NemesisEvent
from splitbrain.histories.history import History
from splitbrain.systems.database import READS
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.responses import failure_words, is_readable, may_report_absence

from ...grades import CHECK_INTERRUPTED
from ...guarded_checker import GuardedChecker
from ...stages import Verdicts, check_in_stages
from ..finished_run import AmbiguousResponse, FinishedRun
from ..live_check import violations_so_far
from .ambiguities import describe_extra_text, describe_guess, describe_open_outcome, describe_unrecognized_reads
from .confirmation import HistoryIndex, unconfirmed_guesses
from .forms import form_of

_EMPTY_FIELD: Final = re.compile(r'":\s*(null|"")')


def review_responses(run: FinishedRun, clients: int, checkers: Sequence[Checker], budget: Budget) -> FinishedRun:
    """Return the run with the ambiguous response that decides its verdict, if there is one."""

    def validity_with(reinterpreted: Sequence[Exchange]) -> Validity:
        history = History.from_events(_events(run.history, reinterpreted, clients)) if reinterpreted else run.history
        if run.interrupted:
            checked = violations_so_far(history, checkers)
        else:
            checked = next(check_in_stages(history, [*map(GuardedChecker, checkers)], budget, requested=True))
        validities = {verdict.validity for verdict in checked.verdicts}
        return next((each for each in (Validity.INVALID, Validity.UNKNOWN) if each in validities), Validity.VALID)

    try:
        ambiguity = _deciding_response(run, validity_with) or _unchecked_read(run)
    except KeyboardInterrupt:  # The short check of an interrupted run must not rest on a guess either.
        return review_responses(replace_data(run, interrupted=CHECK_INTERRUPTED), clients, checkers, budget)
    return replace_data(run, ambiguous_response=ambiguity)


def undecided(checkers: Sequence[Checker]) -> Verdicts:
    """Return the verdicts of a history whose violation an ambiguous response may explain."""
    reason = "the verdict depends on an ambiguous response"
    return Verdicts(tuple(Verdict(checker.name, Validity.UNKNOWN, reason) for checker in checkers))


def _deciding_response(
    run: FinishedRun, validity_with: Callable[[Sequence[Exchange]], Validity]
) -> AmbiguousResponse | None:
    exchanges = run.summary.exchanges
    operations = run.history.operations
    guesses = [
        each for each in unconfirmed_guesses(run.history, exchanges) if operations[each.operation].outcome == "ok"
    ]
    open_outcomes = [exchange for exchange in exchanges if exchange.ambiguity in ("error-word", "retried-mismatch")]
    if not (guesses or open_outcomes):
        return None
    recorded = validity_with(())
    doubtful, describe = (
        (guesses, describe_guess) if recorded is Validity.INVALID else (open_outcomes, describe_open_outcome)
    )
    if not doubtful or validity_with(doubtful) is recorded:
        return None
    # Name the end of the shortest prefix that changes the verdict. The whole list is known to change it.
    prefix_ends = range(len(doubtful) - 1)
    last = bisect_left(prefix_ends, True, key=lambda end: validity_with(doubtful[: end + 1]) is not recorded)
    return describe(doubtful[last], exchanges)


def _unchecked_read(run: FinishedRun) -> AmbiguousResponse | None:
    """Find a successful read with text that the history does not record."""
    exchanges = run.summary.exchanges
    if reads := _unrecognized_reads(run.history, exchanges):
        return describe_unrecognized_reads(reads, exchanges)
    # Spaces around every value are part of the protocol.
    is_always_padded = all(exchange.ambiguity == "padding" for exchange in exchanges if exchange.meaning == "value")
    harmless = (None, "padding") if is_always_padded else (None,)
    reads = [exchange for exchange in exchanges if exchange.kind == "read" and exchange.ambiguity not in harmless]
    return describe_extra_text(reads) if reads else None


def _unrecognized_reads(history: History, exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Return the reads that may show lost or corrupt data. Error messages, such as `200 no leader`, do not."""
    reads = [exchange for exchange in exchanges if exchange.meaning == "unrecognized"]
    if not reads:
        return []
    # A word that also occurs in successful reads does not indicate an error.
    harmless_words = {
        word for exchange in exchanges if exchange.meaning == "value" for word in failure_words(exchange.text)
    }

    def is_error_message(text: str) -> bool:
        words = failure_words(text) - harmless_words
        if _EMPTY_FIELD.search(text):
            words.discard("false")  # as in {"value": null, "found": false}
        return bool(words) and is_readable(text)

    index = HistoryIndex(history)
    # However it is worded, the response for unwritten keys means a missing key, unless the store has another for that.
    has_misses = any(exchange.meaning == "missing" for exchange in exchanges)
    of_unwritten_keys = {form_of(read)[0] for read in reads if not has_misses and not index.follows_write(read)}

    def may_be_result(read: Exchange) -> bool:
        may_be_miss = may_report_absence(read.text) or form_of(read)[0] in of_unwritten_keys
        may_show_loss = may_be_miss and index.follows_write(read)
        return may_show_loss or index.is_written(read.text, read) or not is_error_message(read.text)

    return [*filter(may_be_result, reads)]


def _events(history: History, reinterpreted: Sequence[Exchange], clients: int) -> Iterator[Event]:
    """Yield the history's events, with the other meaning of these responses.

    An unknown outcome becomes a result, and a result becomes an error. As in the runner, that is `fail` for a read,
    and otherwise `info`. Such an operation stays pending forever, so its client continues under a new process number.
    """
    by_operation = {exchange.operation: exchange for exchange in reinterpreted}
    retired_processes: Counter[int] = Counter()
    for event in history.events():
        if isinstance(event, NemesisEvent):
            yield event
            continue
        # With 5 clients, client 2 uses the process numbers 2, 7, 12 and so on.
        client = event.process % clients
        changed = replace(event, process=event.process + retired_processes[client] * clients)
        if isinstance(event, Completion) and (exchange := by_operation.get(event.operation)):
            f = history.operations[event.operation].f
            if event.outcome == "ok":
                changed = replace(changed, outcome="fail" if f in READS else "info", output=None)
                retired_processes[client] += f not in READS
            else:
                is_applied = exchange.ambiguity == "error-word"
                changed = replace(changed, outcome="ok", output=is_applied if f == "cas" else None, error=None)
        yield changed
