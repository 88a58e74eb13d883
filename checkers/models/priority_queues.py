"""Priority queues: `push` adds a value, and `pop` takes a least or a greatest one, or nil if there is none."""

from typing import Any

from splitbrain.errors import UsageError
from splitbrain.histories.operation import Value

from .model import Model
from .stacks import push_and_pop


def priority_queue(first: str = "min") -> Model:
    """A queue that gives out the least value first, or with `max` the greatest. Of a list, the first element counts."""
    if first not in ("min", "max"):
        raise UsageError("a priority queue gives out min or max first, as in priority-queue:max")

    def tops(values: tuple[Value, ...]) -> list[int]:
        best = (min if first == "min" else max)(map(_priority, values))
        return [place for place, value in enumerate(values) if _priority(value) == best]

    summary = "pop and peek → a least value; of [priority, value] the priority counts"
    return push_and_pop("priority-queue", summary, lambda values, new: tuple(sorted((*values, new), key=repr)), tops)


def _priority(value: Value) -> tuple[bool, Any]:
    """A key by which any values can be compared: numbers come before texts."""
    first = value[0] if isinstance(value, tuple) and value else value
    return (False, first) if isinstance(first, int | float) else (True, str(first))
