"""Finds the operations that a checker would misread or skip, and counts the checked operations.

A checker examines only the operations and value shapes that it expects. Without this validation, it would find no
violation in a history of a different workload, and report it as valid.

A checker's `Signatures` map each operation name to the shapes of its input and output; None accepts any operation.
`Signature.judged` says whether such operations count as checked, and `Verdict.judged` is the resulting count.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from splitbrain.errors import InvalidResponseError, OperationError, UnsupportedOperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.support.advice import spelled

from .checker import Budget, Checker, model_in, stages
from .linearizability.remaining_budget import Deadline
from .models.operation_names import listed_inputs, listed_outputs, with_values
from .models.values import canonical, format_model_value
from .responses import check_both_meanings, counter_updates
from .signatures import Signature, Signatures, signatures_of
from .verdict import Validity, Verdict

IGNORED_OPERATION: Final = "none"
"""The value in `--f NAME=none`, which ignores the operations with that name."""
RESPONSE_CHECKER: Final = "answers"
"""The checker's name in the verdict on a malformed response."""
MAX_VALUE_CHARACTERS: Final = 60
"""Maximum number of characters of a value in an error message."""
MAX_EXAMPLES: Final = 100
"""The number of distinct responses that are searched for a well-formed one."""


def validate_and_check(
    checkers: Sequence[Checker], history: History, budget: Budget, *, from_workload: bool = False
) -> list[Iterator[Verdict]]:
    """Validate the history, and return an iterator over each checker's verdicts (see `stages`).

    Each verdict records the number of checked operations. A valid verdict becomes unknown if that number is zero, or if
    `history.source.unjudged` reports unchecked input.

    A malformed response is a violation. Raise OperationError for the first operation that no checker supports or whose
    input has the wrong shape, and for a response that may be a recorder's own notation, or that of another model.

    `from_workload` means that the checkers' workload generated the operations, as in a run. Then nothing is rejected:
    every malformed response is the system's fault, and unsupported operations are listed in the verdict's reason.
    """
    declared = [signatures_of(checker, history) for checker in checkers]
    unsupported = _count_unsupported(declared, history)
    if unsupported and not from_workload:
        raise _unsupported_error(checkers, declared, history, unsupported)
    unsupported_note = "".join(
        f"; no checker covers the operation {f} ({count:,} in the history)" for f, count in unsupported.items()
    )
    return [
        _with_checked_count(
            _validated_stages(checker, signatures, history, budget, from_workload),
            signatures,
            history,
            unsupported_note,
        )
        for checker, signatures in zip(checkers, declared, strict=True)
    ]


def find_malformed_response(
    checkers: Sequence[Checker], history: History, budget: Budget
) -> InvalidResponseError | None:
    """Return the error for a response that its operation can never have, such as a number from a `cas`, or None."""
    for checker in checkers:
        try:
            _decide(checker, history, budget)
        except InvalidResponseError as error:
            return error
        except Exception, SystemExit:  # The check of the complete history reports any other error.
            continue
    return None


def _count_unsupported(declared: Sequence[Signatures | None], history: History) -> Counter[str]:
    """Count the operations that no checker supports, by name. Skip failed operations, which had no effect."""
    counts: Counter[str] = Counter()
    for (f, outcome), count in history.counts.items():
        if outcome != "fail" and all(signatures is not None and f not in signatures for signatures in declared):
            counts[f] += count
    return counts


def _unsupported_error(
    checkers: Sequence[Checker], declared: Sequence[Signatures | None], history: History, unsupported: Counter[str]
) -> OperationError:
    """Return the error for the first operation that no checker supports."""
    first = next(operation for operation in history if operation.f in unsupported and operation.outcome != "fail")
    f, known = first.f, {f for signatures in declared for f in signatures or ()}
    problem = f"operation {first.index} is {'an' if f.startswith(tuple('aeio')) else 'a'} {f}"
    supported = f"{' with '.join(map(_title, checkers))} supports {', '.join(sorted(known))}"
    advice = f"Choose another model or workload, or map it to a supported operation with {spelled('f', {f: 'NAME'})}"
    if any(name in known for name, _ in history.counts):
        advice += f". If it neither reads nor changes state, ignore it with {spelled('f', {f: IGNORED_OPERATION})}"
    return UnsupportedOperationError(f"{problem}: {supported}. {advice}", first.index)


def require_shapes(checker: Checker, signatures: Signatures | None, history: History) -> None:
    """Raise OperationError for the first operation whose input or output does not match its signature."""
    # Skip the signatures that accept any value. They equal the default, apart from `judged`.
    shaped = {f: each for f, each in (signatures or {}).items() if each != Signature(judged=each.judged)}
    suspects = {f for f, signature in shaped.items() if signature.mismatch or not _all_fit(history, f, signature)}
    if not suspects:
        return  # Iterating would create an object for every row of a columnar history.
    for operation in history:
        if operation.f in suspects and (error := _shape_error(checker, shaped[operation.f], operation)):
            raise error


def _all_fit(history: History, f: str, signature: Signature) -> bool:
    inputs_fit = all(map(signature.input.fits, listed_inputs(history, {f})))
    return inputs_fit and all(map(signature.output.fits, listed_outputs(history, f)))


def _shape_error(checker: Checker, signature: Signature, operation: Operation) -> OperationError | None:
    if not signature.input.fits(operation.input):
        error_type = OperationError
        part = "input"
        shape = signature.input
        value = operation.input
    elif operation.outcome == "ok" and not signature.output.fits(operation.output):
        error_type = InvalidResponseError
        part = "output"
        shape = signature.output
        value = operation.output
    else:
        check = signature.mismatch if operation.outcome == "ok" else None
        mismatch = check(operation.input, operation.output) if check else ""
        return InvalidResponseError(f"operation {operation.index}: {mismatch}", operation.index) if mismatch else None
    text = format_model_value(value)
    excerpt = text if len(text) <= MAX_VALUE_CHARACTERS else f"{text[:MAX_VALUE_CHARACTERS]}…"
    expected = f"for {_title(checker)}, the {part} of {operation.f} must be {shape.words}"
    return error_type(f"operation {operation.index}: {expected}, not {excerpt}", operation.index)


def _title(checker: Checker) -> str:
    model = model_in(checker)
    return f"the model {model.name}" if model else f"the checker {checker.name}"


def _stages_of_recording(checker: Checker, history: History, budget: Budget) -> Iterator[Verdict]:
    """Yield a checker's verdicts on a third-party history, whose recorder may have stored status codes as results."""
    model = model_in(checker)
    if model is None or model.is_own:
        return stages(checker, history, budget)
    deadline = Deadline(budget)

    def check(variant: History) -> Iterator[Verdict]:
        return stages(checker, variant, budget if variant is history else deadline.left())

    return check_both_meanings(check, history, counter_updates(model.functions), "sums")


def _validated_stages(
    checker: Checker, signatures: Signatures | None, history: History, budget: Budget, from_workload: bool
) -> Iterator[Verdict]:
    """Yield a checker's verdicts. In a run, input errors become verdicts, so that it is still saved and reported."""
    try:
        require_shapes(checker, signatures, history)
        yield from stages(checker, history, budget) if from_workload else _stages_of_recording(checker, history, budget)
    except InvalidResponseError as error:
        if not from_workload and _may_be_own_notation(checker, history, error.operation, budget):
            raise
        finding = {"anomaly": "malformed answer", "value": None, "operations": [error.operation]}
        yield Verdict(RESPONSE_CHECKER, Validity.INVALID, str(error), details={"findings": [finding]})
    except OperationError as error:
        if not from_workload:
            raise
        yield Verdict(checker.name, Validity.UNKNOWN, str(error), judged=0)


def _may_be_own_notation(checker: Checker, history: History, index: int, budget: Budget) -> bool:
    """Return whether the malformed response of this operation may be the recorder's way to write a correct one."""
    malformed = next(operation for operation in history if operation.index == index)
    if not _has_well_formed_response(checker, history, malformed, budget):
        return True

    # A cas may return true or else the current value. Then its other responses, read as false, must be correct.
    booleans = {output for output in listed_outputs(history, malformed.f) if type(output) is bool}
    if len(booleans) != 1:
        return False
    opposite = not booleans.pop()

    def as_boolean(operation: Operation) -> Operation:
        is_unrecorded = operation.output is None and malformed.output is not None
        is_other = operation.f == malformed.f and operation.outcome == "ok" and type(operation.output) is not bool
        return structs.replace(operation, output=opposite) if is_other and not is_unrecorded else operation

    try:
        return _decide(checker, with_values(history, as_boolean), budget).validity is not Validity.INVALID
    except OperationError:  # Another operation may have such a notation too.
        return True


def _has_well_formed_response(checker: Checker, history: History, malformed: Operation, budget: Budget) -> bool:
    """Return whether the recorder uses the checker's notation for this operation.

    Another response of the same operation can show that, and so can one item of the malformed list. Null shows nothing,
    because most notations have it.
    """
    examples: dict[Hashable, Operation] = {}
    for operation in history:
        if operation.f == malformed.f and operation.outcome == "ok" and operation.output is not None:
            examples.setdefault(canonical(operation.output), operation)
        if len(examples) == MAX_EXAMPLES:
            break
    others = [each for each in examples.values() if each.index != malformed.index]
    items = malformed.output[:MAX_EXAMPLES] if isinstance(malformed.output, tuple) else ()
    candidates = (*others, *(structs.replace(malformed, output=(item,)) for item in items))
    return any(_is_well_formed(checker, history.with_operations([each]), budget) for each in candidates)


def _is_well_formed(checker: Checker, history: History, budget: Budget) -> bool:
    try:
        _decide(checker, history, budget)
    except OperationError:
        return False
    return True


def _decide(checker: Checker, history: History, budget: Budget) -> Verdict:
    """Return the verdict, or raise OperationError for a malformed operation. Some are detected only while checking."""
    require_shapes(checker, signatures_of(checker, history), history)
    return next(stages(checker, history, budget))


def _with_checked_count(
    verdicts: Iterator[Verdict], signatures: Signatures | None, history: History, unsupported_note: str
) -> Iterator[Verdict]:
    names = None if signatures is None else [f for f, each in signatures.items() if each.judged]
    ok_count = sum(n for (f, outcome), n in history.counts.items() if outcome == "ok" and (names is None or f in names))
    for verdict in verdicts:
        checked = ok_count if verdict.judged is None else verdict.judged
        if verdict.validity is not Validity.VALID:
            yield replace(verdict, judged=checked)
        elif unchecked := history.source.unjudged:
            reason = f"no violation was found, but {unchecked}"
            yield replace(verdict, judged=checked, validity=Validity.UNKNOWN, reason=reason)
        elif checked:
            yield replace(verdict, judged=checked, reason=verdict.reason + unsupported_note)
        else:
            reason = f"{verdict.checker} had no response to check{unsupported_note}"
            yield replace(verdict, judged=0, validity=Validity.UNKNOWN, reason=reason)
