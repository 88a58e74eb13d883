"""Keeps misinterpreted responses from deciding the verdict of a `store()`. It runs before the history is checked.

The client sometimes has to *guess* what a response means. Suppose that it takes `200 leadership lost` as an
acknowledgement, and later reads miss the value. That looks like a lost write. So if the history is invalid, all
operations with unconfirmed guesses (confirmation.py) get an unknown outcome, and the revised history is checked:
- If it is still invalid, the violation is real.
- Otherwise the run is inconclusive, and its `ambiguous_response` tells the user which response to declare.

A successful read whose response the client did not recognize also prevents a pass, because it may show lost data.
So does a *discarded acknowledgement*, such as `200 {"success": true, "replicated": false}`, if the history would be
invalid with that write as a success. The client took it for an error only because of the word "false".

An `Exchange` is a request with its raw response, and the `meaning` that the client assigned to it.
"""

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace as replace_data
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.event import Completion, Event, NemesisEvent
from splitbrain.histories.history import History
from splitbrain.systems.database import READS
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.responses import failure_words, is_readable

from ....definition.test import Test
from ...grades import CHECK_INTERRUPTED
from ...guarded_checker import GuardedChecker
from ...stages import check_in_stages
from ..finished_run import FinishedRun
from .ambiguities import describe_discarded_acknowledgement, describe_guess, describe_unrecognized_reads
from .confirmation import contested_guesses, unconfirmed_guesses, values_in, written_by

UNCONFIRMED: Final = "the result depends on an unconfirmed response"
_EMPTY_FIELD: Final = re.compile(r'":\s*(null|"")')


def review_responses(run: FinishedRun, test: Test, checkers: Sequence[Checker], budget: Budget) -> FinishedRun:
    """Return the run with the history to check, and with any ambiguous response that keeps it from passing."""
    exchanges = run.summary.exchanges
    if reads := _unrecognized_reads(exchanges):
        run = replace_data(run, ambiguous_response=describe_unrecognized_reads(reads, exchanges))

    def is_invalid(history: History) -> bool:
        verdicts = next(check_in_stages(history, [*map(GuardedChecker, checkers)], budget, requested=True)).verdicts
        return any(verdict.validity is Validity.INVALID for verdict in verdicts)

    run = _review_guesses(run, test.clients, is_invalid)
    if run.is_revised or run.interrupted or run.ambiguous_response:  # It cannot pass anyway.
        return run
    return _review_discarded_acknowledgements(run, is_invalid)


def _review_guesses(run: FinishedRun, clients: int, is_invalid: Callable[[History], bool]) -> FinishedRun:
    """Keep a violation from resting on unconfirmed guesses."""
    history, exchanges = run.history, run.summary.exchanges
    guesses = [*dict.fromkeys(unconfirmed_guesses(history, exchanges) + contested_guesses(history, exchanges))]
    if not guesses:
        return run
    revised = replace_data(run, history=_without_guesses(history, guesses, clients), is_revised=True)
    if run.interrupted:
        return revised
    try:
        if not is_invalid(history):  # Without a violation, the guesses do no harm.
            return run
        if is_invalid(revised.history):
            return revised
        guess = _decisive(guesses, lambda ignored: not is_invalid(_without_guesses(history, ignored, clients)))
    except KeyboardInterrupt:
        return replace_data(revised, interrupted=CHECK_INTERRUPTED)
    return replace_data(revised, ambiguous_response=describe_guess(guess, exchanges))


def _review_discarded_acknowledgements(run: FinishedRun, is_invalid: Callable[[History], bool]) -> FinishedRun:
    """Keep a pass from resting on the guess that these responses are errors."""
    exchanges = run.summary.exchanges
    discarded = [exchange for exchange in exchanges if exchange.is_discarded_acknowledgement]

    def is_invalid_with(acknowledgements: Sequence[Exchange]) -> bool:
        return is_invalid(History.from_events(_with_successes(run.history, acknowledgements)))

    try:
        if not discarded or not is_invalid_with(discarded) or is_invalid(run.history):
            return run
        decisive = _decisive(discarded, is_invalid_with)
    except KeyboardInterrupt:
        return replace_data(run, interrupted=CHECK_INTERRUPTED)
    return replace_data(run, ambiguous_response=describe_discarded_acknowledgement(decisive, exchanges))


def _decisive(guesses: Sequence[Exchange], changes_verdict: Callable[[Sequence[Exchange]], bool]) -> Exchange:
    """Find a guess that the verdict depends on: the end of the shortest prefix whose reversal changes the verdict."""
    # The last index needs no check: the caller has tried all the guesses.
    index = bisect_left(range(len(guesses) - 1), True, key=lambda last: changes_verdict(guesses[: last + 1]))
    return guesses[index]


def _with_successes(history: History, acknowledgements: Sequence[Exchange]) -> Iterator[Event]:
    """Yield the history's events, with the writes that got these responses as successes."""
    acknowledged = {exchange.operation for exchange in acknowledgements}
    for event in history.events():
        if isinstance(event, Completion) and event.operation in acknowledged:
            is_cas = history.operations[event.operation].f == "cas"
            yield replace(event, outcome="ok", output=True if is_cas else None, error=None)
        else:
            yield event


def _unrecognized_reads(exchanges: Sequence[Exchange]) -> list[Exchange]:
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

    return [exchange for exchange in reads if not is_error_message(exchange.text)]


def _without_guesses(history: History, guesses: Sequence[Exchange], clients: int) -> History:
    """Return the history in which no outcome depends on these responses."""
    doubtful = {guess.operation for guess in guesses}
    for guess in guesses:
        # The client retried this write. If it was not really rejected, it may have been applied twice. That could
        # explain any later `cas` result, and any later response with its value.
        if guess.meaning == "not_leader":
            write = history.operations[guess.operation]
            later = (op for op in history.by_key()[write.key] if not op.precedes(write))
            doubtful |= {op.index for op in later if op.f == "cas" or written_by(write) & values_in(op.output)}
    return History.from_events(_with_unknown_outcomes(history, doubtful, clients))


def _with_unknown_outcomes(history: History, doubtful: Collection[int], clients: int) -> Iterator[Event]:
    """Yield the history's events, with the results of the `doubtful` operations (by index) removed.

    As in the runner, a read becomes `fail`, because it has no effect. Any other operation becomes `info` (unknown). It
    then stays pending forever, so its client continues under a new process number.
    """
    retired_processes: Counter[int] = Counter()
    for event in history.events():
        if isinstance(event, NemesisEvent):
            yield event
            continue
        # With 5 clients, client 2 uses the process numbers 2, 7, 12 and so on.
        client = event.process % clients
        renumbered = replace(event, process=event.process + retired_processes[client] * clients)
        if isinstance(event, Completion) and event.operation in doubtful and event.outcome != "info":
            is_read = history.operations[event.operation].f in READS
            renumbered = replace(renumbered, outcome="fail" if is_read else "info", output=None, error=UNCONFIRMED)
            retired_processes[client] += not is_read
        yield renumbered
