"""Labels the step functions of bundled models, so that specialized engines and the verifier can recognize them.

The label is on the function instead of the model, so that replacing a model's step disables the specialized engine.
"""

from collections.abc import Callable
from types import FunctionType
from typing import Final
from weakref import WeakKeyDictionary

from .bytecode import CompiledStep
from .model import Model

_KINDS: Final[WeakKeyDictionary[object, str]] = WeakKeyDictionary()  # Some steps are closures.


def kind[F](name: str) -> Callable[[F], F]:
    """Label a step function, as in `@kind("queue")`."""

    def mark(step: F) -> F:
        _KINDS[step] = name
        return step

    return mark


def kind_of(model: Model) -> str:
    """Return the label of the model's step, or "" if it has none or the model is a register."""
    step = model.step.original if isinstance(model.step, CompiledStep) else model.step
    return _KINDS.get(step, "") if model.access is None and isinstance(step, FunctionType) else ""
