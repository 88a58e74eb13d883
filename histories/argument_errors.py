"""Messages for arguments of the wrong type: they say what to write instead."""

import os
from collections.abc import Mapping

from splitbrain.errors import UsageError

from .operation import Operation


def argument_error(takes: str, argument: object, instead: str = "") -> UsageError:
    """Build an error that states the expected argument, the actual type, and what to write `instead`."""
    return UsageError(f"{takes}, not {describe_type(argument)}{instead and f': {instead}'}")


def describe_type(argument: object) -> str:
    """Describe an argument's type: `None`, `a list`, `an int`."""
    if argument is None:
        return "None"
    name = type(argument).__name__
    return f"{'an' if name[0].lower() in 'aeio' else 'a'} {name}"


def conversion_advice(argument: object) -> str:
    """Return advice on converting the argument to a history, or "" if there is none."""
    if isinstance(argument, str | bytes | os.PathLike):
        return "use splitbrain.load(path) to read a history file"
    if isinstance(argument, Operation):
        return "put operations in a list, as in History([operation])"
    if hasattr(argument, "itertuples"):
        return "use History.from_pandas(frame) to convert a data frame"
    if hasattr(argument, "history"):
        return "use result.history for the history of a run"
    if isinstance(argument, list | tuple) and argument and isinstance(argument[0], Mapping):
        return "use History.from_records(records) to convert dictionaries"
    if isinstance(argument, list | tuple):
        return "use History(operations) to build a history"
    return ""
