"""Refuses operations that are not simulated, and names the line of the program that asked for them."""

import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, NoReturn

from splitbrain.errors import ContractError

from .machine import here
from .modules import OURS, is_library


def refuse(what: str, instead: str) -> ContractError:
    """The error to raise. The run ends with it even if the program catches it."""
    error = ContractError(f"{line_of(sys._getframe())} uses {what}, which is not simulated: {instead}")
    if here.machine is not None:
        here.machine.fail(error)
    return error


def refused(what: str, instead: str) -> Callable[..., NoReturn]:
    """A stand-in that refuses every call."""

    def answer(*args: Any, **kwargs: Any) -> NoReturn:
        raise refuse(what, instead)

    return answer


def line_of(frame: FrameType | None) -> str:
    """The innermost line of the program in a stack; without one, that of a library, or else of Python."""
    libraries: list[str] = []
    python: list[str] = []
    while frame is not None:
        name = str(frame.f_globals.get("__name__"))
        package, place = name.partition(".")[0], f"{frame.f_code.co_filename}:{frame.f_lineno}"
        if package in sys.stdlib_module_names:
            python.append(place)
        elif not is_library(name, frame.f_code.co_filename):
            return place
        elif package != OURS:
            libraries.append(place)
        frame = frame.f_back
    return (libraries or python or ["the program"])[0]
