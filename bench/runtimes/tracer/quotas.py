"""How much of the real disk and memory each machine of a run may use. The tracer enforces it (_native/quotas.hpp)."""

from collections.abc import Mapping

from splitbrain.support.limits import QUOTAS, quota


def quotas(caller: Mapping[str, str]) -> dict[str, str]:
    """Return the quota variables for the tracer, converted to bytes. Raise UsageError for an invalid value."""
    return {name: str(quota(name, caller)) for name in QUOTAS}
