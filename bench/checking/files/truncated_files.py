"""Reports a violation in a file that is or may be truncated only if the lost records cannot explain it.

The last line may have lost its end, as in a read of 10 instead of 1037. So a violation counts only if it remains
without that line, or with each completion of it.

Whole records may be lost too. If one is a write, a correct read of its value looks like a violation. A level that
respects real time holds for every prefix of a history, so a violation counts if it is in the prefix before any lost
operation can have begun.
"""

from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterator
from functools import partial
from itertools import chain
from typing import Final

from msgspec.structs import asdict, replace

from splitbrain.checkers.consistency.levels import LINEARIZABLE
from splitbrain.checkers.models.operation_names import listed_inputs
from splitbrain.checkers.transactions.levels import respects_time
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import HistoryError
from splitbrain.histories.column_functions import scatter
from splitbrain.histories.columns import NEVER, NO_TIME, OUTCOMES
from splitbrain.histories.field_mapping import Options
from splitbrain.histories.formats.parsers.tables import NULL_SPELLINGS
from splitbrain.histories.formats.vocabulary import COUNTER_OPS, words
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.histories.source import Truncation, is_part
from splitbrain.histories.truncation import WITH_ENDING, WITHOUT_LAST_LINE

from ..stages import Verdicts
from .check_result import CheckResult
from .checker_choice import CheckerChoice

_IF_COMPLETE: Final = "if the file is complete, end it with a line break"
_MAX_COMPLETIONS: Final = 30
_COPYING: Final = words("register cas-register kv queue unordered-queue stack priority-queue")
"""The models whose operations, except for `append`, return only values that were written."""


def confirmed_results(
    history: History, check: Callable[[History], Iterator[CheckResult]], unknown: Callable[[str], CheckResult]
) -> Iterator[CheckResult]:
    """Yield the results of `check`, or an `unknown` one if a failure depends on the history's doubtful last line."""
    grade, results = _started(lambda: check(history))
    first = next(results) if grade == "invalid" else None
    if first is not None:
        results = chain([first], results)
    if grade != "valid":
        other_grade, other_results = _started(lambda: check(_without_last_line(history)))
        is_certain = first and other_grade in ("valid", "vacuous") and _is_always_invalid(history, first.choice, check)
        if other_grade == "invalid":
            results = other_results
        elif not is_certain and (grade == "invalid" or other_grade not in (grade, "error")):
            assert history.source.last_line is not None
            subject = f"{history.source.last_line.location} has no line break and may be truncated"
            found = "the violation" if grade == "invalid" else "the result"
            results = iter([unknown(f"{subject}, which may explain {found}: {_IF_COMPLETE}")])
    yield from results


def _started(check: Callable[[], Iterator[CheckResult]]) -> tuple[str, Iterator[CheckResult]]:
    """Return the grade and all results. After an error, the grade is "error", and the results raise it."""
    try:
        results = check()
        first = next(results)
    except HistoryError as error:
        return "error", _raising(error)
    return first.grade, chain([first], results)


def _raising(error: HistoryError) -> Iterator[CheckResult]:
    yield from ()
    raise error


def _is_always_invalid(
    history: History, choice: CheckerChoice, check: Callable[[History], Iterator[CheckResult]]
) -> bool:
    """Whether the history is invalid however its last word continues: `read,5` with 57, if that was written."""
    file, line = history.source.file, history.source.last_line
    if file is None or history.columns is not file.loaded.columns or line is None or not line.last_word:
        return False
    possible = _possible_words(history, choice)
    if possible is None or _may_lack_a_write(choice, _without_last_line(history)):
        return False
    endings = {word.removeprefix(line.last_word) for word in possible if word.startswith(line.last_word)} - {""}
    if len(endings) > _MAX_COMPLETIONS:
        return False
    # This stands for all other endings. It gives a value or a key that the file lacks, or a time after all others.
    unused = "9" * (1 + max(map(len, (*endings, str(history.span[1] // history.labels.unit)))))
    completions: list[Options] = [{WITH_ENDING: unused, ("answers", line.last_word + unused): "value"}]
    completions += [{WITH_ENDING: ending} for ending in sorted(endings)]

    def check_with(completion: Options) -> Iterator[CheckResult]:
        return check(file.read(completion).with_initial(history.initial))

    return all(_started(partial(check_with, each))[0] == "invalid" for each in completions)


def _possible_words(history: History, choice: CheckerChoice) -> Iterator[str] | None:
    """Return the words that a correct last field can be, or None if the model computes too many values."""
    model, mapping = choice.model, history.reading
    if model is None or model.is_own or mapping is None:
        return None
    name, _, initial = model.name.partition(" ")[0].partition(":")
    values = [*_atoms((*history.columns.values, choice.history.initial)), initial.strip('"')]
    if name == "counter":
        amounts = (op.input or 1 for op in choice.history if op.f in COUNTER_OPS | {"add"})
        largest = sum(abs(amount) for amount in (*amounts, model.initial) if type(amount) is int)
        if largest > 100_000 or float in map(type, listed_inputs(choice.history, COUNTER_OPS | {"add"})):
            return None
        values += range(-largest, largest + 1)
    elif name not in _COPYING or "append" in choice.history.columns.functions:
        return None
    tokens = (token for meanings in (*mapping.answers.values(), *mapping.outcomes.values()) for token in meanings)
    return chain(map(str, values), NULL_SPELLINGS, ("true", "false"), tokens)


def _atoms(value: Value) -> Iterator[Value]:
    if isinstance(value, tuple):
        yield from chain.from_iterable(map(_atoms, value))
    else:
        yield value


def _may_lack_a_write(choice: CheckerChoice, shorter: History) -> bool:
    """Whether the last line may have read a write whose record is lost, as an earlier read has preceded its write."""
    if shorter.source.truncation is None or _lacks_no_write(choice):
        return False
    first_reads: dict[tuple[Value, Value], int] = {}
    for operation in shorter:
        if operation.output is not None and operation.completed is not None:
            read = operation.key, operation.output
            first_reads[read] = min(operation.completed, first_reads.get(read, operation.completed))
    for write in shorter:
        ends = (first_reads.get((write.key, value)) for value in _atoms(write.input) if value is not None)
        if any(
            end is not None and (write.completed is None or write.invoked <= end <= write.completed) for end in ends
        ):
            return True
    return False


def _without_last_line(history: History) -> History:
    """Read the history again. Raises HistoryError if that fails, or if the user has changed its operations."""
    file, reread = history.source.file, history.reread
    if file is None or reread is None:
        raise HistoryError("the file cannot be read again")
    if history.columns is file.loaded.columns:
        return reread({WITHOUT_LAST_LINE: ""})
    if not is_part(history.operations, file.loaded.operations):
        raise HistoryError("the operations are not those of the file")
    selected = {(operation.process, operation.invoked, operation.key) for operation in history}
    shorter = file.read({WITHOUT_LAST_LINE: ""}).with_initial(history.initial)
    return shorter.filter(lambda operation: (operation.process, operation.invoked, operation.key) in selected)


def certain_verdicts(
    choice: CheckerChoice, truncation: Truncation, check: Callable[[CheckerChoice], Iterator[Verdicts]]
) -> Iterator[Verdicts]:
    """Yield the stages of `check`, but with an unknown verdict instead of a violation that a lost write may explain."""
    stages = check(choice)
    first = next(stages)
    violated = _violations(first)
    if not violated:
        yield from chain([first], stages)
        return

    complete_before = truncation.complete_before() if truncation.complete_before else None
    if complete_before is not None:
        prefix_stages = check(replace(choice, history=_prefix(choice.history, complete_before)))
        of_prefix = next(prefix_stages)
        certain = _violations(of_prefix)
        if certain and all(each.checker == LINEARIZABLE or respects_time(each.checker) for each in certain):
            # Weaker guarantees that hold for the prefix may not hold for the file.
            for stage in chain([of_prefix], prefix_stages):
                yield replace(stage, graded=None)
            return

    if truncation.is_doubtful and _lacks_no_write(choice):
        yield from chain([first], stages)
        return
    advice = _IF_COMPLETE if truncation.is_doubtful else "complete that line, or delete it if no write is missing"
    state = "may be" if truncation.is_doubtful else "is"
    reason = f"{truncation.location} {state} truncated, and a lost write may explain the violation in the other records"
    yield Verdicts((Verdict(violated[0].checker, Validity.UNKNOWN, f"{reason}: {advice}"),))


def _violations(stage: Verdicts) -> list[Verdict]:
    return [verdict for verdict in stage.verdicts if verdict.validity is Validity.INVALID]


def _lacks_no_write(choice: CheckerChoice) -> bool:
    """Whether registers get a new value from each write, and every value that was read has its write.

    Further writes of new values then cannot explain a violation, at any level.
    """
    history = choice.history
    if choice.model is None or choice.model.is_own or not history.columns.functions <= {"read", "get", "write", "put"}:
        return False
    writes = [operation for operation in history if operation.f in ("write", "put")]
    key_of_value = {operation.input: operation.key for operation in writes if operation.input is not None}
    reads = (operation for operation in history if operation.f in ("read", "get") and operation.output is not None)
    return len(key_of_value) == len(writes) and all((read.output, read.key) in key_of_value.items() for read in reads)


def _prefix(history: History, time: int) -> History:
    """Return the history as it was just before this time."""
    count = bisect_left(history.columns.invoked, time)
    arrays = {name: column[:count] for name, column in asdict(history.columns).items() if isinstance(column, array)}
    pending = array("i", [row for row, end in enumerate(arrays["completed"]) if end >= time])
    unknown = {"outcome": OUTCOMES.index("info"), "output": 0, "error": 0, "return_": NEVER, "completed": NO_TIME}
    for name, cell in unknown.items():
        scatter(arrays[name], pending, cell)
    prefix = history.with_columns(replace(history.columns, **arrays, lines=None))
    if history.is_whole:
        return prefix
    return prefix.with_operations(replace(new, index=old.index) for new, old in zip(prefix, history, strict=False))
