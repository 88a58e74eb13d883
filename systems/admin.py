"""The administrative operations of external servers, which the fault `admin` calls.

admin = {
    "compact": "POST /compact",                            # a request
    "step_down": step_down,                                # a function of the server's Site
    "read_only": ("POST /read-only", "POST /read-write"),  # a step, and the step that undoes it
}
"""

import inspect
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from splitbrain.errors import UsageError

from .database import Adapter, AdminStep

_NAME: Final = re.compile(r"[A-Za-z][\w-]*")
_HTTP_REQUEST: Final = re.compile(r"[A-Z]+ +/")


class Operation(NamedTuple):
    step: AdminStep
    undo: AdminStep | None = None


def operations_of(adapter: Adapter) -> dict[str, Operation]:
    """Return the adapter's operations by name. Raises UsageError for a malformed declaration."""
    declared: object = getattr(adapter, "admin", {})
    if not isinstance(declared, Mapping):
        raise UsageError(f"admin must map names to operations, not {declared!r:.80}: if it holds other data, rename it")
    for name, value in declared.items():
        if error := next(_errors(name, _steps_in(value), adapter), ""):
            raise UsageError(f"admin[{name!r}] {error}")
    return {name: Operation(*_steps_in(value)) for name, value in declared.items()}


def steps_of(adapter: Adapter) -> list[AdminStep]:
    return [step for operation in operations_of(adapter).values() for step in operation if step]


def is_function_of_site(function: Callable[..., object]) -> bool:
    try:
        inspect.signature(function).bind("site")
    except TypeError, ValueError:
        return False
    return not (inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function))


def _steps_in(value: AdminStep | tuple[AdminStep, ...] | list[AdminStep]) -> tuple[AdminStep, ...]:
    return tuple(value) if isinstance(value, tuple | list) else (value,)


def _errors(name: object, steps: tuple[object, ...], adapter: Adapter) -> Iterator[str]:
    if not (isinstance(name, str) and _NAME.fullmatch(name)):
        yield "has an invalid name: start with a letter, followed by letters, digits, `_` or `-`"
    if len(steps) not in (1, 2):
        yield f"has {len(steps)} steps: pass one, or a pair of a step and its undo step"
    for step in steps:
        if callable(step):
            if not is_function_of_site(step):
                yield "must be a regular function that takes only a Site, as in `def compact(site):`"
        elif not isinstance(step, str) or not step.strip():
            yield f"is {step!r:.80}: pass a request, or a function that takes a Site"
        elif not (adapter._is_store or _HTTP_REQUEST.match(step)):
            yield f'is {step!r:.80}: pass an HTTP request such as "POST /compact", or a function that takes a Site'
