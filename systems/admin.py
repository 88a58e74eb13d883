"""The administrative operations of external servers, which the fault `admin` calls.

admin = {
    "compact": "POST /compact",                            # a request
    "step_down": step_down,                                # a function of the server's Site
    "read_only": ("POST /read-only", "POST /read-write"),  # a step, and the step that undoes it
    "move": Admin("POST /move/{key}/{other.name}", done="GET /settled", group="master"),
}
"""

import inspect
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from splitbrain.errors import UsageError

from .database import Adapter, Admin, AdminStep
lazy from .stores.fields import fields_in

ARGUMENTS: Final = ("key", "other")
"""A step may take a key in use, and a second server."""
_NAME: Final = re.compile(r"[A-Za-z][\w-]*")
_HTTP_REQUEST: Final = re.compile(r"[A-Z]+ +/")


def operations_of(adapter: Adapter) -> dict[str, Admin]:
    """Return the adapter's operations by name. Raises UsageError for a malformed declaration."""
    declared: object = getattr(adapter, "admin", {})
    if not isinstance(declared, Mapping):
        raise UsageError(f"admin must map names to operations, not {declared!r:.80}: if it holds other data, rename it")
    operations = {name: _operation(name, value) for name, value in declared.items()}
    for name, operation in operations.items():
        if error := next(_errors(name, operation, adapter), ""):
            raise UsageError(f"admin[{name!r}] {error}")
    return operations


def steps_of(adapter: Adapter) -> list[AdminStep]:
    return [step for operation in operations_of(adapter).values() for step in _steps_in(operation)]


def takes(operation: Admin, argument: str) -> bool:
    """Whether any step of the operation takes this one of the `ARGUMENTS`."""
    return any(argument in arguments_of(step) for step in _steps_in(operation))


def arguments_of(step: AdminStep) -> list[str]:
    """Return the `ARGUMENTS` that the step takes. A parameter with a default is not one, as in `lambda site, key=k`."""
    if isinstance(step, str):
        names = [name.partition(".")[0] for name in fields_in(step)]
    else:
        _, *parameters = inspect.signature(step).parameters.values()
        names = [each.name for each in parameters if each.default is each.empty]
    return [name for name in ARGUMENTS if name in names]


def is_function_of_site(function: Callable[..., object], *, with_arguments: bool = False) -> bool:
    try:
        arguments = dict.fromkeys(arguments_of(function)) if with_arguments else {}
        inspect.signature(function).bind("site", **arguments)
    except TypeError, ValueError:
        return False
    return not (inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function))


def _operation(name: object, value: AdminStep | tuple[AdminStep, ...] | list[AdminStep] | Admin) -> Admin:
    if not isinstance(value, tuple | list):
        return value if isinstance(value, Admin) else Admin(value)
    if len(value) not in (1, 2):
        raise UsageError(f"admin[{name!r}] has {len(value)} steps: pass one, or a pair of a step and its undo step")
    return Admin(*value)


def _steps_in(operation: Admin) -> list[AdminStep]:
    return [operation.step, *(step for step in (operation.undo, operation.done) if step is not None)]


def _errors(name: object, operation: Admin, adapter: Adapter) -> Iterator[str]:
    if not (isinstance(name, str) and _NAME.fullmatch(name)):
        yield "has an invalid name: start with a letter, followed by letters, digits, `_` or `-`"
    for group in (operation.group, operation.other_group):
        if group not in ("", *adapter.groups):
            choices = f"choose from {', '.join(adapter.groups)}" if adapter.groups else "declare it in `groups`"
            yield f"has the unknown group {group!r:.80}: {choices}"
    for step in _steps_in(operation):
        if callable(step):
            if not is_function_of_site(step, with_arguments=True):
                yield "must be a regular function that takes only a Site, and perhaps `key` and `other`"
        elif not isinstance(step, str) or not step.strip():
            yield f"has the step {step!r:.80}: pass a request, or a function that takes a Site"
        elif not (adapter._is_store or _HTTP_REQUEST.match(step)):
            yield f'is {step!r:.80}: pass an HTTP request such as "POST /compact", or a function that takes a Site'
