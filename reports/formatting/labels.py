"""Display names for verdicts, failure groups, campaign statuses and fault types.

JSON and stored runs keep their released identifiers. Output for people translates them here. An identifier that is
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
    """`inconclusive` for the grade `vacuous`."""
    return VERDICTS.get(grade, grade)


def verdict_label(grade: str) -> str:
    """The first word of a verdict line, such as `VALID` or `INCONCLUSIVE`."""
    return verdict_name(grade).upper()


def group_name(name: str) -> str:
    """The name of a failure group. The stored name of inconclusive runs starts with their grade."""
    grade, colon, reason = name.partition(": ")
    return anomaly_name(verdict_name(grade) + colon + reason)


def status_name(status: str) -> str:
    """The status of a failure group in a campaign."""
    return STATUSES.get(status, status)


def shown_facts(facts: Iterable[tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """The parameters of a run. They store the mode as `world`, and the mode `real` as `local`.

    A parameter with several values, such as a database's limits, stores its name only with the first.
    """
    name = ""
    for stored_name, value in facts:
        name = stored_name or name
        if name == "world":
            yield "mode", value.replace("local", "real", 1)
        elif (name, value) == ("faults", "swarm"):
            yield name, "swarm (a random subset of the fault types)"
        else:
            yield name, value


def fault_name(family: str) -> str:
    """For descriptions of a run. Commands and `--faults` need the identifier."""
    return FAULT_TYPES.get(family, family)
