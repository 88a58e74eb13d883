"""Chooses the one-sentence headline for an anomaly, such as:

    process 1 read x = 1 at 0.600 s, expected 2 (already acknowledged: write of 2 by process 0 at 0.400 s)

A headline claims more than the checker proved, so it must be verified. Each *finder* looks for one pattern, and yields
a message only if the history supports it. `headline` takes the first message. The fallback, `_generic`, only restates
the checker's result, so it always holds. Finders use:

    case.operations, case.culprit   the counterexample, and its operation with the wrong response
    case.scope                      the key's history, for claims such as "no operation writes 4"
    case.try_to_install(v)          the operations in `scope` that would write v
    case.may_install(v)             the same without the *refused* ones, which reportedly had no effect
    a.precedes(b)                   whether a completed before b was invoked

The 40 in formatting calls is a length limit, in characters.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from typing import Final

from splitbrain.checkers.models.values import same
from splitbrain.histories.operation import Operation, Value

from ..formatting.clients import client_names
from ..formatting.implied_values import (
    WRITERS,
    attempted_value,
    can_be_composed,
    expected_base,
    installs,
    observed_value,
    refused,
    stored_value,
)
from ..formatting.text import format_key, format_response, format_value, noun, request
from . import collection_messages
from .context import MAX_OBSERVERS, AnomalyContext
lazy from .cas_chains import skipped_write

MAX_SEARCHED_CHARS: Final = 2_000
"""Values with more characters are not searched for duplicate appends."""

MAX_EXPECTED_CHARS: Final = 60
"""A longer list of allowed results is left out of a sentence that names the conflicting operation."""


def headline(case: AnomalyContext) -> str:
    """Return one sentence that describes the violation."""
    finders = (_conditional_write,) if case.has_tags else (*FINDERS_BY_ANOMALY.get(case.anomaly, ()), *COMMON_FINDERS)
    return next(chain.from_iterable(finder(case) for finder in finders), None) or _generic(case)


def _never_written(case: AnomalyContext) -> Iterator[str]:
    """Describe a read of a value that no operation writes. Point out a lookalike, such as "1" for 1."""
    for reader, value in _observations(case):
        attempts = case.try_to_install(value)
        has_appends = any(operation.f == "append" for operation in case.scope)
        if isinstance(value, str) and has_appends:
            if not can_be_composed(value, case.scope):
                on_key = case.key_text(" on ")
                yield f"{_observation_text(case, reader)}, which no sequence of puts and appends{on_key} produces"
        elif not attempts and value is not None:
            written = (attempt.value for op in case.scope if (attempt := attempted_value(op)) is not None)
            lookalike = next(
                (other for other in written if type(other) is not type(value) and str(other) == str(value)), None
            )
            yield f"{_observation_text(case, reader)}, but " + (
                f"no operation writes {format_value(value, 40)}{case.key_text(' to ')}"
                if lookalike is None
                else f"{format_value(lookalike, 40)} was written: {format_value(value, 40)} has a different type"
            )


def _another_type(case: AnomalyContext) -> Iterator[str]:
    """Describe a value that was read with a different type than it was written with, such as 1.0 for 1."""
    for reader, value in _observations(case):
        written = [attempt.value for op in case.try_to_install(value) if (attempt := attempted_value(op)) is not None]
        if written and not any(same(other, value) for other in written):
            other = format_value(written[0], 40)
            observation = _observation_text(case, reader)
            yield f"{observation}, but {other} was written: {format_value(value, 40)} has a different type"


def _refused_yet_visible(case: AnomalyContext) -> Iterator[str]:
    for reader, observation, verb, attempts in _observed_writes(case):
        if all(refused(attempt) for attempt in attempts):
            if len(attempts) == 1:
                (only,) = attempts
                yield (
                    f"{observation}, but the only operation that {verb}, {_attributed(only, reader)}, "
                    f"{_refusal(only)}{case.time_text(only)}"
                )
            else:
                yield f"{observation}, but every operation that {verb} failed"


def _explained_by_refusal(case: AnomalyContext) -> Iterator[str]:
    """Name the one failed write that, according to the checker, would explain the response if it took effect."""
    if case.culprit is not None and len(case.refusals) == 1:
        (write,) = case.refusals
        observation = _observation_text(case, case.culprit)
        yield (
            f"{observation}, which is possible if {_attributed(write, case.culprit)} took effect "
            f"(reported as failed{case.time_text(write)})"
        )


def _of_another_key(case: AnomalyContext) -> Iterator[str]:
    write = case.elsewhere
    seen = None if case.culprit is None else observed_value(case.culprit)
    if case.culprit is not None and write is not None and seen is not None:
        value = format_value(seen.value, 40)
        yield (
            f"{_observation_text(case, case.culprit)}, but no operation writes {value}{case.key_text(' to ')}: "
            f"process {write.process} {'wrote' if write.outcome == 'ok' else 'tried to write'} {value} "
            f"to {format_key(write.key)}{case.time_text(write)}"
        )


def _read_before_write(case: AnomalyContext) -> Iterator[str]:
    for reader, observation, verb, all_attempts in _observed_writes(case):
        attempts = [attempt for attempt in all_attempts if not refused(attempt)] or all_attempts
        if all(reader.precedes(attempt) for attempt in attempts):
            first = min(attempts, key=lambda attempt: attempt.call)
            which = "the only operation" if len(attempts) == 1 else "the first operation"
            others = ", excluding failed ones," if len(attempts) < len(all_attempts) else ""
            invoked = case.clock.at(first.invoked) or "later"
            yield f"{observation}, but {which} that {verb}{others} was not invoked until {invoked}"


def _overwritten(case: AnomalyContext) -> Iterator[str]:
    """Describe a read of a value that was definitely overwritten before the read began, and not written again."""
    # The report's title names the expected value, so cite the write of that value if possible.
    valid_writes = [
        op for op in case.scope if (written := stored_value(op)) and format_value(written.value) in case.valid_responses
    ]
    earlier = [op for op in valid_writes if case.culprit is not None and op.precedes(case.culprit)]
    candidates = (*_latest_first(earlier)[:1], *_latest_first(case.operations))
    for reader, value in _observations(case):
        writers = case.may_install(value)
        for overwrite in candidates:
            new_value = stored_value(overwrite)
            if new_value is None or new_value.value == value or not overwrite.precedes(reader):
                continue
            if all(writer.precedes(overwrite) or reader.precedes(writer) for writer in writers):
                yield f"{_with_expected(case, reader)} ({_acknowledged(case, overwrite)})"


def _seen_replaced(case: AnomalyContext) -> Iterator[str]:
    """Describe a read of an old value that was not written again after an earlier operation observed a newer one."""
    for reader, value in _observations(case):
        writers = case.may_install(value)
        for witness, new_value in _observations(case):
            if new_value == value or not witness.precedes(reader):
                continue
            if all(writer.precedes(witness) or reader.precedes(writer) for writer in writers):
                yield f"{_with_expected(case, reader)} (earlier: {_observation_text(case, witness)})"
            for first_reader, first_value in _observations(case):  # Reads of A, B and A again need two writes of A.
                if first_value == value and first_reader.precedes(witness) and len(writers) == 1:
                    earlier_reads = f"{_observation_text(case, first_reader)}, then {_observation_text(case, witness)}"
                    yield f"{_with_expected(case, reader)} (earlier: {earlier_reads}); {_only_one_writes(case, value)}"


def _read_of_vanished_write(case: AnomalyContext) -> Iterator[str]:
    if case.vanished is not None and case.culprit is not None:
        by_index = {operation.index: operation for operation in case.operations}
        write, read = by_index[case.vanished.write], by_index[case.vanished.read]
        yield (
            f"{_observation_text(case, read)} (never acknowledged: {_attributed(write, read)}); "
            f"later {_observation_text(case, case.culprit)}"
        )


def _lost_append(case: AnomalyContext) -> Iterator[str]:
    """Describe a read that lacks an acknowledged append, although no put can have overwritten it."""
    appends = [o for o in _latest_first(case.operations) if o.f == "append" and o.outcome == "ok"]
    puts = [o for o in case.scope if o.f not in ("append", "get", "read") and not refused(o)]
    for reader, value in _observations(case):
        for append in appends:
            piece = append.input
            if not isinstance(piece, str) or not isinstance(value, str) or piece in value:
                continue
            if append.precedes(reader) and all(put.precedes(append) for put in puts):
                yield f"{_with_expected(case, reader)} ({_acknowledged(case, append)})"


def _appended_to_another_value(case: AnomalyContext) -> Iterator[str]:
    """Describe an append whose result does not start with the value that an acknowledged write left."""
    if case.culprit is not None and (write := expected_base(case.culprit, case.valid_responses, case.scope)):
        yield f"{_with_expected(case, case.culprit)} ({_acknowledged(case, write)})"


def _skipped_by_chain(case: AnomalyContext) -> Iterator[str]:
    """Describe a chain of compare-and-sets that builds on an old write, and ignores a newer acknowledged one."""
    culprit = case.culprit
    if culprit is not None and (skipped := skipped_write(culprit, case.operations, case.scope)):
        start, write = skipped
        yield (
            f"{_observation_text(case, culprit)} ({_acknowledged(case, write)}); "
            f"the replaced value derives from the older {noun(start, 40)}"
        )


def _swapped_twice(case: AnomalyContext) -> Iterator[str]:
    """Describe two successful compare-and-sets that replaced a value that the key held only once."""
    winners = [o for o in case.operations if o.f == "cas" and not refused(o) and o.outcome == "ok"][-MAX_OBSERVERS:]
    for position, first in enumerate(winners):
        for second in winners[position + 1 :]:
            old, other = observed_value(first), observed_value(second)
            # Skip the pair unless both replaced the same value, and neither wrote it back.
            if old is None or old != other or installs(first, old.value) or installs(second, old.value):
                continue
            writers = case.may_install(old.value)
            # Skip a value that could have been there twice: it has two writers, or one and may be the initial null.
            if len(writers) > 1 or (writers and old.value is None):
                continue
            why = _only_one_writes(case, old.value) if writers else f"no operation writes {format_value(old.value, 40)}"
            requests = ", ".join(request(op, 40) + case.time_text(op) for op in (first, second))
            names = client_names((first, second, *case.scope))
            is_one_client = names[first.process] == names[second.process]
            outcome = "succeeded twice" if is_one_client else f"and process {second.process} both succeeded"
            yield (
                f"process {first.process} {outcome} in replacing"
                f"{case.key_text(' ', ' =')} {format_value(old.value, 40)} ({requests}), but {why}"
            )


def _conditional_write(case: AnomalyContext) -> Iterator[str]:
    """Describe the culprit's response from an object store. The rows show the other operations."""
    culprit = case.culprit
    on = case.key_text(" on ")
    if culprit is None or culprit.f == "get" or case.constraints == 1:
        return
    operation = f"process {culprit.process}'s `{request(culprit, 40)}`{on}"
    outcome = "was rejected" if culprit.output is False else "succeeded"
    conclusion = f"these {case.constraints} operations are not linearizable"
    yield f"{operation} {outcome}{case.time_text(culprit)}, so {conclusion}"


def _appended_twice(case: AnomalyContext) -> Iterator[str]:
    """Describe a read that has a once-appended piece twice, if other pieces cannot spell the second copy."""
    inputs = dict.fromkeys(o.input for o in case.operations if o.f == "append")
    pieces = [piece for piece in inputs if isinstance(piece, str) and piece]
    for reader, value in islice(_observations(case), 3):
        if not isinstance(value, str) or len(value) > MAX_SEARCHED_CHARS:
            continue
        for piece in pieces:
            sources = [o for o in case.scope if o.f == "append" and o.input == piece]
            twice = value.count(piece) > 1 and len(sources) == 1
            if twice and not can_be_composed(value, case.scope, piece):
                yield f"{_observation_text(case, reader)} (duplicate: {format_value(piece, 40)}, appended once)"


def _another_total(case: AnomalyContext) -> Iterator[str]:
    """Describe two reads of the same accounts with different totals."""
    if case.culprit is None or (total := _total(case.culprit)) is None:
        return
    for other in chain(case.operations, case.scope):
        other_total = _total(other) if other.input == case.culprit.input else None
        if other_total is None or other_total == total:
            continue
        if (total > other_total) == (case.anomaly == "money appeared"):  # The difference must match the anomaly's name.
            yield (
                f"{_observation_text(case, case.culprit)}, a total of {total} (process {other.process} read a total of "
                f"{other_total}{case.time_text(other)})"
            )


def _total(operation: Operation) -> int | None:
    """Return the sum of the balances that a read returned, or None for any other operation or result."""
    balances = operation.output
    if operation.f != "read" or operation.outcome != "ok" or not isinstance(balances, tuple):
        return None
    amounts = [balance for balance in balances if type(balance) is int]
    return sum(amounts) if len(amounts) == len(balances) else None


def _generic(case: AnomalyContext) -> str:
    subject = f"these {case.constraints} operations" if case.constraints > 1 else "this operation"
    if case.culprit is not None and case.culprit.f == "cas" and case.valid_responses == ("false",):
        return f"{_observation_text(case, case.culprit)}, but it should have returned false"
    if case.culprit is not None and case.expected:
        return f"{_observation_text(case, case.culprit)}; expected {case.expected}"
    if case.culprit is not None and case.constraints == 1:
        return f"{_observation_text(case, case.culprit)}, which no linearization allows"
    if case.culprit is not None and (observed_value(case.culprit) or case.culprit.f not in WRITERS):
        return f"{_observation_text(case, case.culprit)}, so {subject} are not linearizable"
    return f"there is no linearization of {subject}{case.key_text(' on ')}"


Finder = Callable[[AnomalyContext], Iterator[str]]

COMMON_FINDERS: Final[tuple[Finder, ...]] = (
    _overwritten,
    _seen_replaced,
    _lost_append,
    _appended_twice,
    _appended_to_another_value,
    _skipped_by_chain,
)
"""The finders for all anomalies, tried after the specific ones.

`_never_written` is not among them, because only the checker knows the initial value.
"""

FINDERS_BY_ANOMALY: Final[dict[str, tuple[Finder, ...]]] = {
    "value nobody wrote": (_another_type, _never_written),
    "refused, yet visible": (_refused_yet_visible, _explained_by_refusal),
    "value of another key": (_of_another_key,),
    "read before its write": (_read_before_write,),
    "stale read": (_overwritten, _seen_replaced, _lost_append, collection_messages.element_missing),
    "lost element": (collection_messages.element_missing, collection_messages.overtaken),
    "element nobody added": (collection_messages.element_from_nowhere,),
    "element nobody enqueued": (collection_messages.element_from_nowhere,),
    "dequeued twice": (collection_messages.taken_twice,),
    "popped twice": (collection_messages.popped_twice,),
    "out of order": (collection_messages.overtaken,),
    "went back": (collection_messages.went_back,),
    "two owners": (collection_messages.held_by_two,),
    "lost write": (_overwritten, _seen_replaced, _lost_append),
    "stale read or lost write": (_overwritten, _seen_replaced, _lost_append),
    "read of a vanished write": (_read_of_vanished_write,),
    "two successful compare-and-sets of one value": (_swapped_twice,),
    "duplicate append": (_appended_twice,),
    "money appeared": (_another_total,),
    "money vanished": (_another_total,),
}


def _observations(case: AnomalyContext) -> Iterator[tuple[Operation, Value]]:
    """Yield `(operation, observed value)` for the counterexample: the culprit, then the latest first."""
    for operation in case.observers():
        seen = observed_value(operation)
        if seen is not None:
            yield operation, seen.value


def _observed_writes(case: AnomalyContext) -> Iterator[tuple[Operation, str, str, list[Operation]]]:
    """Yield `(reader, observation text, verb phrase, attempted writes)` for each observed value with such attempts.

    If the counterexample has appends, yield a tuple for each appended piece in the value instead.
    """
    appended = dict.fromkeys(o.input for o in case.operations if o.f == "append")
    for reader, value in _observations(case):
        seen = _observation_text(case, reader)
        if not appended:
            attempts = case.try_to_install(value)
            if attempts:
                yield reader, seen, f"writes {format_value(value, 40)}", attempts
            continue
        for piece in appended:
            if isinstance(piece, str) and piece and isinstance(value, str) and piece in value:
                attempts = [o for o in case.scope if o.f not in ("get", "read") and _mentions(o, piece)]
                if all(attempt.f == "append" for attempt in attempts):
                    yield (
                        reader,
                        f"{seen}, which contains {format_value(piece, 40)}",
                        f"appends {format_value(piece, 40)}",
                        attempts,
                    )


def _latest_first(operations: Sequence[Operation]) -> list[Operation]:
    return sorted(
        operations, key=lambda operation: -1 if operation.return_ is None else operation.return_, reverse=True
    )


def _mentions(operation: Operation, piece: str) -> bool:
    """Return whether the operation may have written the piece. An input that is not a string may have."""
    return not isinstance(operation.input, str) or piece in operation.input


def _observation_text(case: AnomalyContext, operation: Operation) -> str:
    """Describe the value that an operation observed, as in `process 3 read x = 4 at 1.204 s`, or else its response."""
    seen = observed_value(operation)
    if seen is None:
        request_text = f"{request(operation, 40)}{case.key_text(' on ')}"
        response = format_response(operation, 60, has_result=operation == case.culprit and bool(case.expected))
        result = format_value(operation.output) if isinstance(operation.output, bool) else response
        return f"process {operation.process}'s {request_text} returned {result}{case.time_text(operation)}"
    value_text = f"{case.key_text(' ', ' =')} {format_value(seen.value, 40)}"
    verb = "read" if operation.f in ("read", "get") else "observed"
    if operation.f == "cas" and stored_value(operation) is not None:
        request_text = f"{request(operation, 40)}{case.key_text(' on ')}"
        return f"process {operation.process}'s {request_text} succeeded{case.time_text(operation)}"
    if operation.f == "append":
        verb = f"appended {format_value(operation.input, 40)} and got"
    return f"process {operation.process} {verb}{value_text}{case.time_text(operation)}"


def _refusal(operation: Operation) -> str:
    return "failed" if operation.outcome == "fail" else "reported a mismatch"


def _with_expected(case: AnomalyContext, reader: Operation) -> str:
    """For example `process 3 read x = 4 at 1.204 s, expected 7`. Only the culprit's allowed results are known."""
    expected = case.expected if reader is case.culprit and reader.f != "cas" else ""
    observation = _observation_text(case, reader)
    return f"{observation}, expected {expected}" if 0 < len(expected) <= MAX_EXPECTED_CHARS else observation


def _acknowledged(case: AnomalyContext, write: Operation) -> str:
    return f"already acknowledged: {noun(write, 40)} by process {write.process}{case.time_text(write)}"


def _only_one_writes(case: AnomalyContext, value: Value) -> str:
    has_failed_writers = len(case.try_to_install(value)) > 1
    return f"only one operation writes {format_value(value, 40)}" + (" without failing" if has_failed_writers else "")


def _attributed(operation: Operation, reader: Operation) -> str:
    description = noun(operation, 40)
    return (
        f"its own {description}"
        if operation.process == reader.process
        else f"the {description} by process {operation.process}"
    )
