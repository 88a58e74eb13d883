"""Shortens a failing trace by leaving steps out (Zeller and Hildebrandt's delta debugging)."""

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from .execution import Execution, Step


def shortened(failed: Execution, go_on: Callable[[], bool]) -> Execution:
    """Remove steps while the same property is violated, until none can be removed or `go_on` returns False."""
    best = failed

    def fails(steps: Iterable[tuple[int, Step]]) -> bool:
        nonlocal best
        tried = Execution(failed.problem).repeat(steps, punctual=failed.punctual)
        if tried.failure == failed.failure:
            best = tried
        return best is tried

    def without(unwanted: Callable[[int, Step], bool]) -> bool:
        return go_on() and fails(
            (number, step) for number, step in enumerate(best.steps, 1) if not unwanted(number, step)
        )

    before = None
    while before != len(best.steps) and go_on():
        before = len(best.steps)
        for word in sorted({word for step in best.steps for word in _words(step)}):
            without(lambda _, step, word=word: word in _words(step))  # type: ignore[misc]
        size = len(best.steps)
        while size := size // 2 if size > 4 else max(0, size - 1):
            for end in range(len(best.steps), 0, -size if size > 3 else -1):
                without(lambda number, _, part=range(end - size, end): number in part)  # type: ignore[misc]
    for plain in ({"draws": ()}, {"clock": 0}):
        fails(enumerate([step._replace(move=replace(step.move, **plain)) for step in best.steps], 1))
    return best


def _words(step: Step) -> tuple[str, ...]:
    """Return the step's labels, such as its node. Steps that share a label are removed together."""
    move = step.move
    return move.node, step.request.f if step.request else move.subject or move.verb, f"{move.node} {move.subject}"
