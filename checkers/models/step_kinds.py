"""Marks the step functions of bundled models, so that the engines which are made for one model can find it.

The mark is on the function and not on the model. A model in which somebody has replaced the step must lose the engine.
"""

from collections.abc import Callable
from types import FunctionType
from typing import Final, TypeVar

from .bytecode import CompiledStep
from .model import Model

F = TypeVar("F")

_KINDS: Final[dict[object, str]] = {}


def kind(name: str) -> Callable[[F], F]:
    """Mark a step function, as in `@kind("queue")`."""

    def mark(step: F) -> F:
        _KINDS[step] = name
        return step

    return mark


def kind_of(model: Model) -> str:
    """The mark of the model's step; "" if it has none, or if the model is a register."""
    step = model.step.original if isinstance(model.step, CompiledStep) else model.step
    return _KINDS.get(step, "") if model.access is None and isinstance(step, FunctionType) else ""
