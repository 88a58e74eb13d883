"""Short histories without concurrency, such as `in_sequence(op("write", 1), op("read", None, 1, process=1))`."""

from msgspec.structs import replace

from splitbrain import Budget, History, Operation


def op(f, value=None, output=None, outcome="ok", *, key="x", process=0):
    return Operation(process=process, f=f, key=key, input=value, output=output, outcome=outcome, call=0)


def in_sequence(*operations, nemesis=()):
    """Operation n lasts from time 2n to 2n + 1."""
    timed = []
    for index, operation in enumerate(operations):
        end = None if operation.outcome == "info" else 2 * index + 1
        timed.append(replace(operation, index=index, call=2 * index, invoked=2 * index, return_=end, completed=end))
    return History(timed, nemesis)


def result_of(checker, history):
    """Return "valid", "caveat", "unknown" or "invalid"."""
    verdict = checker.check(history, Budget())
    return "caveat" if "caveat" in verdict.details else verdict.validity.value
