"""The two ways in which the tracer isolates a run (_native/isolation/), and the variable that selects one."""

import os
from typing import Final, Literal

from splitbrain.errors import UsageError

Isolation = Literal["namespaces", "translation"]

ISOLATIONS: Final[tuple[Isolation, ...]] = ("namespaces", "translation")
"""In order of preference."""
VARIABLE: Final = "SPLITBRAIN_ISOLATION"


def allowed_isolations() -> tuple[Isolation, ...]:
    """Return the isolations that the environment allows, best first. Raises UsageError for an unknown name."""
    requested = os.environ.get(VARIABLE) or "auto"
    allowed = tuple(each for each in ISOLATIONS if requested in (each, "auto"))
    if not allowed:
        raise UsageError(f"{VARIABLE} is {requested!r}: set it to auto, namespaces or translation")
    return allowed
