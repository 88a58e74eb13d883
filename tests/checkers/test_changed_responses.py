"""Changing one answer of a valid history to a value that nobody wrote never leaves it valid."""

import pytest
from msgspec.structs import replace
from samples.valid_histories import ARGUMENTS, of_model, of_workload, sequential_history

from splitbrain import Budget
from splitbrain.bench.checking.files.check_history import CheckOptions, check_history
from splitbrain.bench.definition.catalogue import WORKLOADS, workload
from splitbrain.checkers.models.catalogue import NAMES, named
from splitbrain.errors import HistoryError

TEXT, NUMBER = "nobody wrote this", 987_654_321_987
READS = {"read", "get", "dequeue", "pop"}
"""Operations whose answer nil is a value. For others it is only an acknowledgement."""
EACH = 6
"""How many answers of each operation are changed, spread over the history."""


def mutations(value, path=()):
    """The value with one part replaced, and the path to that part. Of a long list only the ends are replaced."""
    yield from ((path, new, new) for new in (TEXT, NUMBER))
    if isinstance(value, tuple):
        for place in range(len(value)) if len(value) <= 5 else (0, len(value) - 1):
            for where, new, part in mutations(value[place], (*path, place)):
                yield where, new, (*value[:place], part, *value[place + 1 :])


def is_unconstrained(history, operation, path, new):
    """Whether the system may choose this part of the answer, so that a new value is a right answer too."""
    match operation.f:
        case "generate":
            return True
        case "acquire":  # the last fencing token need only be greater than the others
            return new == NUMBER and operation == history.filter(f="acquire")[-1]
        case "append":  # a number is a length, which only acknowledges the update
            return new == NUMBER and not path
        case "send":  # offsets may have gaps, so a log's last operation may return any greater one
            return new == NUMBER and operation == history.by_key()[operation.key][-1]
        case "time":  # the error that a clock states, and the name of its round
            return new == NUMBER and path in ((1,), (2,))
        case "txn":  # a transaction that only writes may be acknowledged in any words
            return not path and all(step[0] in ("w", "append") for step in operation.input)
    return False


def grade(history, asked):
    try:
        return next(check_history(history, asked, Budget())).grade
    except HistoryError:
        return "refused"


def require_no_blind_spot(history, asked):
    assert grade(history, asked) == "valid"
    for f in {each.f for each in history}:
        answered = [each for each in history.filter(f=f, outcome="ok") if each.output is not None or f in READS]
        for operation in answered[:: -(-len(answered) // EACH) or 1]:
            for path, new, output in mutations(operation.output):
                if not is_unconstrained(history, operation, path, new):
                    wrong = replace(operation, output=output)
                    other = history.with_operations(wrong if each == operation else each for each in history)
                    assert grade(other, asked) != "valid", wrong


@pytest.mark.parametrize("name", NAMES)
def test_a_model_finds_every_changed_response(name):
    require_no_blind_spot(of_model(name), CheckOptions(named(ARGUMENTS.get(name, name))))


@pytest.mark.slow_except("broadcast")
@pytest.mark.parametrize("name", WORKLOADS)
def test_a_workload_finds_every_changed_response(name):
    require_no_blind_spot(of_workload(name), CheckOptions(workload=workload(name)))


def test_an_early_read_of_a_converging_counter_may_lack_any_additions():
    history = sequential_history([("add", 5, None), ("add", -2, None), ("read", None, -2), ("read", "s1", 3)])
    assert grade(history, CheckOptions(workload=workload("counter"))) == "valid"
