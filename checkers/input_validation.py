"""The gate before all checkers. It refuses operations that a checker would misread or pass over, and counts the rest.

A checker looks only at the operations and shapes that it expects. Without the gate it would find nothing wrong in a
history of another kind, and call it valid.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from splitbrain.errors import AnswerError, OperationError
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from .checker import Budget, Checker, model_in, stages
from .models.values import format_model_value
from .signatures import Signature, Signatures, signatures_of
from .verdict import Validity, Verdict

LEFT_OUT: Final = "none"
"""The meaning, in `--f NAME=none`, of operations that the user leaves out."""
LONGEST: Final = 60
"""How many characters of a value a message shows."""


def gated(
    checkers: Sequence[Checker], history: History, budget: Budget, *, requested: bool = False
) -> list[Iterator[Verdict]]:
    """The stages of each checker. Each verdict has the number of operations judged, and none is valid without any.

    Nor is any valid if the source of the history says that something is `unjudged`.

    Raises OperationError for the first operation that no checker knows, or whose input or output has another shape.

    `requested` says that the workload of these checkers requested the operations, as in a run. Nothing is refused then.
    An output of another shape is the system's fault and invalid, and operations that no checker knows are named.
    """
    declared = [signatures_of(checker, history) for checker in checkers]
    foreign = _foreign(declared, history)
    if not requested and (error := _first_misfit(checkers, declared, history, foreign)):
        raise error
    passed_over = "".join(
        f"; no checker covers the operation {f} ({count:,} in the history)" for f, count in foreign.items()
    )
    judge = _of_run if requested else stages
    return [
        _counted(judge(checker, history, budget), signatures, history, passed_over)
        for checker, signatures in zip(checkers, declared, strict=True)
    ]


def malformed_answer(checkers: Sequence[Checker], history: History, budget: Budget) -> AnswerError | None:
    """The error for an answer that its kind of operation can never have, such as a number from a `cas`."""
    for checker in checkers:
        try:
            if error := _misshapen(checker, signatures_of(checker, history), history):
                raise error
            next(stages(checker, history, budget))
        except AnswerError as error:
            return error
        except OperationError:
            continue
    return None


def _foreign(declared: Sequence[Signatures | None], history: History) -> Counter[str]:
    """How many operations of each name no checker knows. A failed operation had no effect, and does not count."""
    found: Counter[str] = Counter()
    for (f, outcome), count in history.counts.items():
        if outcome != "fail" and all(signatures is not None and f not in signatures for signatures in declared):
            found[f] += count
    return found


def _first_misfit(
    checkers: Sequence[Checker], declared: Sequence[Signatures | None], history: History, foreign: Counter[str]
) -> OperationError | None:
    errors = [_misshapen(checker, each, history) for checker, each in zip(checkers, declared, strict=True)]
    if foreign:
        errors.append(_unknown(checkers, declared, history, foreign))
    return min(filter(None, errors), key=lambda error: error.operation, default=None)


def _unknown(
    checkers: Sequence[Checker], declared: Sequence[Signatures | None], history: History, foreign: Counter[str]
) -> OperationError:
    """The error for the first operation whose name no checker knows."""
    first = next(each for each in history if each.f in foreign and each.outcome != "fail")
    f, known = first.f, {f for signatures in declared for f in signatures or ()}
    what = f"operation {first.index} is {'an' if f.startswith(tuple('aeio')) else 'a'} {f}"
    has = f"{' with '.join(map(_title, checkers))} supports {', '.join(sorted(known))}"
    advice = f"Choose another model or workload, or map it to a supported operation with --f {f}=NAME"
    if any(name in known for name, _ in history.counts):
        advice += f". If it neither reads nor changes state, ignore it with --f {f}={LEFT_OUT}"
    return OperationError(f"{what}: {has}. {advice}", first.index)


def _misshapen(checker: Checker, signatures: Signatures | None, history: History) -> OperationError | None:
    """The error for the first operation whose input or output does not have the shape that the checker reads."""
    shaped = {f: each for f, each in (signatures or {}).items() if each != Signature(judged=each.judged)}
    for operation in history if shaped else ():  # a long history in columns is not turned into objects without need
        if operation.f in shaped and (error := _misfit(checker, shaped[operation.f], operation)):
            return error
    return None


def _misfit(checker: Checker, signature: Signature, operation: Operation) -> OperationError | None:
    if not signature.input.fits(operation.input):
        kind, part, shape, value = OperationError, "input", signature.input, operation.input
    elif operation.outcome == "ok" and not signature.output.fits(operation.output):
        kind, part, shape, value = AnswerError, "output", signature.output, operation.output
    else:
        check = signature.mismatch if operation.outcome == "ok" else None
        why = check(operation.input, operation.output) if check else ""
        return AnswerError(f"operation {operation.index}: {why}", operation.index) if why else None
    shown = text if len(text := format_model_value(value)) <= LONGEST else f"{text[:LONGEST]}…"
    expected = f"for {_title(checker)}, the {part} of {operation.f} must be {shape.words}"
    return kind(f"operation {operation.index}: {expected}, not {shown}", operation.index)


def _title(checker: Checker) -> str:
    model = model_in(checker)
    return f"the model {model.name}" if model else f"the checker {checker.name}"


def _of_run(checker: Checker, history: History, budget: Budget) -> Iterator[Verdict]:
    """The stages of a checker in a run, whose history must be kept and graded whatever it holds."""
    try:
        if error := _misshapen(checker, signatures_of(checker, history), history):
            raise error
        yield from stages(checker, history, budget)
    except AnswerError as error:
        finding = {"anomaly": "malformed answer", "value": None, "operations": [error.operation]}
        yield Verdict("answers", Validity.INVALID, str(error), details={"findings": [finding]})
    except OperationError as error:
        yield Verdict(checker.name, Validity.UNKNOWN, str(error), judged=0)


def _counted(
    verdicts: Iterator[Verdict], signatures: Signatures | None, history: History, passed_over: str
) -> Iterator[Verdict]:
    names = None if signatures is None else [f for f, each in signatures.items() if each.judged]
    answered = sum(n for (f, outcome), n in history.counts.items() if outcome == "ok" and (names is None or f in names))
    for verdict in verdicts:
        judged = answered if verdict.judged is None else verdict.judged
        if verdict.validity is not Validity.VALID:
            yield replace(verdict, judged=judged)
        elif unjudged := history.source.unjudged:
            reason = f"no violation was found, but {unjudged}"
            yield replace(verdict, judged=judged, validity=Validity.UNKNOWN, reason=reason)
        elif judged:
            yield replace(verdict, judged=judged, reason=verdict.reason + passed_over)
        else:
            reason = f"{verdict.checker} had no response to check{passed_over}"
            yield replace(verdict, judged=0, validity=Validity.UNKNOWN, reason=reason)
