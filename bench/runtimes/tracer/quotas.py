"""How much of the real disk and memory each machine of a run may use. The tracer enforces it (_native/quotas.hpp)."""

from collections.abc import Mapping
from typing import Final

from splitbrain.errors import UsageError

DEFAULT_MEGABYTES: Final = {"SPLITBRAIN_MAX_LOG": 100, "SPLITBRAIN_MAX_FILES": 4000, "SPLITBRAIN_MAX_MEMORY": 4000}
"""The default quotas, keyed by the environment variables that override them."""


def quotas(caller: Mapping[str, str]) -> dict[str, str]:
    """Return the quota variables for the tracer, converted to bytes. Raise UsageError for an invalid value."""
    settings = {name: caller.get(name) or str(default) for name, default in DEFAULT_MEGABYTES.items()}
    for name, text in settings.items():
        if not text.isdecimal() or not 0 < int(text) < 10**12:
            raise UsageError(f"{name} is {text!r}: set it to a number of megabytes, such as {DEFAULT_MEGABYTES[name]}")
    return {name: str(int(text) * 10**6) for name, text in settings.items()}
