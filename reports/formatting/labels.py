"""Display names for verdicts, failure groups, campaign statuses and fault types.

JSON and stored runs keep their released identifiers, which human-readable output translates here. An identifier that is
not in a table is displayed unchanged.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from splitbrain.checkers.anomaly_names import anomaly_name

INCONCLUSIVE: Final = "inconclusive"

VERDICTS: Final[Mapping[str, str]] = dict.fromkeys(("unknown", "vacuous", "inert"), INCONCLUSIVE)

STATUSES: Final[Mapping[str, str]] = {"back": "regressed", "gone": "resolved", "no verdict": INCONCLUSIVE}

FAULT_TYPES: Final[Mapping[str, str]] = {
    "moving": "rolling partition",
    "kinds": "per-type message fault",
    "late": "delay past failover",
    "away": "availability check",
}


def verdict_name(grade: str) -> str:
    """Return a verdict's display name, such as `inconclusive` for `vacuous`."""
    return VERDICTS.get(grade, grade)


def verdict_label(grade: str) -> str:
    """Return the first word of a verdict line, such as `VALID` or `INCONCLUSIVE`."""
    return verdict_name(grade).upper()


def group_name(name: str) -> str:
    """Return a failure group's display name. For inconclusive runs, the stored name starts with the verdict."""
    grade, colon, reason = name.partition(": ")
    return anomaly_name(verdict_name(grade) + colon + reason)


def status_name(status: str) -> str:
    """Return the display name of a failure group's status in a campaign."""
    return STATUSES.get(status, status)


def display_facts(facts: Iterable[tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """Yield a run's parameters for display.

    A parameter with several values, such as a database's limits, stores its name only with the first.
    """
    name = ""
    for stored_name, value in facts:
        name = stored_name or name
        if (name, value) == ("faults", "swarm"):
            yield name, "swarm (a random subset of the fault types)"
        else:
            yield name, value


def fault_name(family: str) -> str:
    """Return a fault type's display name. Commands and `--faults` need the identifier instead."""
    return FAULT_TYPES.get(family, family)
