"""Shortens a failing trace by leaving steps out (Zeller and Hildebrandt's delta debugging)."""

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from .execution import Execution, Step


def shrink_trace(failed: Execution, should_continue: Callable[[], bool]) -> Execution:
    """Remove steps while the same property is violated, until none can be removed or `should_continue` is false."""
    best = failed

    def attempt(steps: Iterable[tuple[int, Step]]) -> None:
        nonlocal best
        # Steps keep their old numbers, by which deliveries refer to sends. `punctual`: no timer fires early.
        execution = Execution(failed.problem).replay(steps, punctual=failed.punctual)
        if execution.failure == failed.failure:
            best = execution

    def remove_label(label: str) -> None:
        if should_continue():
            attempt((number, step) for number, step in enumerate(best.steps, 1) if label not in _labels(step))

    def remove_range(numbers: range) -> None:
        if should_continue():
            attempt((number, step) for number, step in enumerate(best.steps, 1) if number not in numbers)

    previous_length = None
    while previous_length != len(best.steps) and should_continue():
        previous_length = len(best.steps)
        for label in sorted({label for step in best.steps for label in _labels(step)}):
            remove_label(label)

        size = len(best.steps)
        while size > 1:
            size = size // 2 if size > 4 else size - 1  # For 20 steps: ranges of 10, 5, 2 and 1.
            stride = size if size > 3 else 1
            for end in range(len(best.steps), 0, -stride):
                remove_range(range(end - size, end))

    # Finally, try the trace without its random draws, and then without its waits.
    for defaults in ({"draws": ()}, {"clock": 0}):
        attempt(enumerate([step._replace(move=replace(step.move, **defaults)) for step in best.steps], 1))
    return best


def _labels(step: Step) -> tuple[str, ...]:
    """Return the step's labels, such as its node. Steps that share a label are removed together."""
    move = step.move
    return move.node, step.request.f if step.request else move.subject or move.verb, f"{move.node} {move.subject}"
