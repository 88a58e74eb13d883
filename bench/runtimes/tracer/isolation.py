"""The two ways in which the tracer isolates a run (_native/isolation/), and the variable that selects one."""

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, Literal

from splitbrain.errors import UsageError

from ..permission_hints import namespace_remedy

Isolation = Literal["namespaces", "translation"]

ISOLATIONS: Final[tuple[Isolation, ...]] = ("namespaces", "translation")
"""In order of preference."""
ISOLATION_VARIABLE: Final = "SPLITBRAIN_ISOLATION"

_QUERY_PERSONALITY: Final = 0xFFFFFFFF
_ADDR_NO_RANDOMIZE: Final = 0x40000


def allowed_isolations() -> tuple[Isolation, ...]:
    """Return the isolations that the environment allows, best first. Raises UsageError for an unknown name."""
    requested = os.environ.get(ISOLATION_VARIABLE) or "auto"
    allowed = tuple(isolation for isolation in ISOLATIONS if requested in (isolation, "auto"))
    if not allowed:
        raise UsageError(f"{ISOLATION_VARIABLE} is {requested!r}: set it to auto, namespaces or translation")
    return allowed


@contextmanager
def recorded_isolation(isolation: str | None) -> Iterator[None]:
    """Use a stored run's isolation, also in child processes, unless the user has chosen one.

    A run with namespaces needs no setting, because they are preferred wherever they work.
    """
    if isolation != "translation" or ISOLATION_VARIABLE in os.environ:
        yield
        return
    os.environ[ISOLATION_VARIABLE] = isolation
    try:
        yield
    finally:
        del os.environ[ISOLATION_VARIABLE]


def namespaces_required(subject: str) -> str:
    """Return the error message for a subject such as "n1 used UDP, which", with the setting that enables it."""
    step = namespace_remedy() if "namespaces" in allowed_isolations() else f"set {ISOLATION_VARIABLE}=auto"
    return f"{subject} can be simulated only with Linux namespaces: {step}"


def has_random_addresses() -> bool:
    """Return whether this Linux machine forbids disabling address randomization, as Docker does by default."""
    personality = ctypes.CDLL(None).personality
    original = personality(ctypes.c_ulong(_QUERY_PERSONALITY))
    is_refused: bool = personality(original | _ADDR_NO_RANDOMIZE) < 0
    personality(original)
    return is_refused
