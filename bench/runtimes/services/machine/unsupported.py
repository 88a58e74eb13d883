"""Refuses operations that are not simulated, and names the line of the program that asked for them."""

import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, NoReturn

from splitbrain.errors import ContractError

from .machine import here
from .modules import SPLITBRAIN_PACKAGE, is_library


def unsupported_error(feature: str, advice: str) -> ContractError:
    """Return the error for an unsupported operation. It ends the run even if the program catches it."""
    error = ContractError(f"{line_of(sys._getframe())} uses {feature}, which is not simulated: {advice}")
    if here.machine is not None:
        here.machine.fail(error)
    return error


def rejecting(feature: str, advice: str) -> Callable[..., NoReturn]:
    """Return a replacement that rejects every call."""

    def replacement(*args: Any, **kwargs: Any) -> NoReturn:
        raise unsupported_error(feature, advice)

    return replacement


def line_of(frame: FrameType | None) -> str:
    """Return the program's innermost line in a stack, falling back on a library's, then the standard library's."""
    libraries: list[str] = []
    python: list[str] = []
    while frame is not None:
        name = str(frame.f_globals.get("__name__"))
        package = name.partition(".")[0]
        location = f"{frame.f_code.co_filename}:{frame.f_lineno}"
        if package in sys.stdlib_module_names:
            python.append(location)
        elif not is_library(name, frame.f_code.co_filename):
            return location
        elif package != SPLITBRAIN_PACKAGE:
            libraries.append(location)
        frame = frame.f_back
    return (libraries or python or ["the program"])[0]
