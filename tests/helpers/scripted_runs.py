"""Gives the verdict of a declared store whose operations ran one after another, outside a run."""

from types import SimpleNamespace
from typing import Any, NamedTuple

from splitbrain import Budget, Completion, History, Invocation, Refused, Unknown, cas_register, linearizable
from splitbrain.bench.checking.runs.finished_run import FinishedRun
from splitbrain.bench.checking.runs.responses.review import review_responses
from splitbrain.bench.checking.stages import check_in_stages
from splitbrain.systems.database import outcome_of

CHECKERS = [linearizable(cas_register())]


class Step(NamedTuple):
    invocation: Invocation
    completion: Completion
    exchanges: tuple[Any, ...]


def execute(connection: Any, index: int, f: str, key: str, given: Any = None) -> Step:
    ids = {"operation": index, "process": index}
    op = Invocation(**ids, f=f, key=key, input=given, time=2 * index)
    try:
        outcome, output = "ok", connection.invoke(op)
    except (Refused, Unknown) as error:
        outcome, output = outcome_of(op, error), None
    completion = Completion(**ids, outcome=outcome, output=output, time=2 * index + 1)
    return Step(op, completion, tuple(connection.store_exchanges))


def reviewed(steps: list[Step]) -> FinishedRun:
    history = History.from_events(event for step in steps for event in step[:2])
    summary = SimpleNamespace(exchanges=[exchange for step in steps for exchange in step.exchanges])
    run = review_responses(FinishedRun(history, summary, (), None), len(steps), CHECKERS, Budget())
    assert run.history is history
    return run


def verdict_of(steps: list[Step]) -> str:
    """Return "valid", "invalid", or the reason code of an inconclusive run."""
    run = reviewed(steps)
    is_valid = all(next(check_in_stages(run.history, CHECKERS, Budget(), requested=True)).verdicts)
    question = run.ambiguous_response
    if question and (is_valid or question.explains_violation):
        return question.code
    return "valid" if is_valid else "invalid"
