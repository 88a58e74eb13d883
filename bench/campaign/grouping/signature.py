"""Failure signatures, and their matching against earlier campaigns and `known` patterns.

Releases have renamed some failures. A `known` pattern or a stored campaign may use any of the former names, so matching
tries all of them.
"""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from splitbrain.checkers.models.stale_or_lost import LOST, MAYBE_STALE, STALE, UNDECIDED
from splitbrain.compat import stored_text
from splitbrain.compat.former_causes import former_causes
from splitbrain.reports.formatting.labels import group_name
from splitbrain.reports.model import legacy
from splitbrain.reports.model.origin import Origin

from ..execution.row import INCONCLUSIVE, ResultRow


@dataclass(frozen=True)
class FailureSignature:
    """Identifies how a run failed. The fields come from `ResultRow`.

    A system with a planted bug counts as a different system.
    """

    system: str
    bug: str | None
    origin: Origin  # the check that failed and its reason, such as Origin("linearizable", "stale read")
    operation: str = ""
    crash_points: str = ""
    cause: str = field(default="", compare=False)  # the same as text, such as "linearizable: stale read, of get"
    formerly: str = field(default="", compare=False)  # the `cause` in earlier releases, if the anomaly was renamed

    @classmethod
    def of(cls, row: ResultRow) -> "FailureSignature":
        # Rows of releases up to 0.7 have no origin, so it is parsed from their text.
        origin = row.group_origin or legacy.origin_of(row.cause, row.sentence, row.found_by)
        operation = row.failed_operation if row.group_origin else stored_text.operation_of(row.cause)
        return cls(row.system, row.bug, origin, operation, row.crash_points, row.cause, row.formerly)

    @property
    def key(self) -> Hashable:
        """Equal for the same bug in two campaigns. If a failure has a crash point, nothing else matters."""
        return self.system, self.bug, self.crash_points or self.origin.across_versions

    @property
    def keys(self) -> set[Hashable]:
        """The key, and the texts by which a campaign history without origins may know this signature."""
        texts = () if self.crash_points else self.wordings
        return {self.key, *((self.system, self.bug, "text", each) for each in texts)}

    @property
    def wordings(self) -> list[str]:
        """The cause as this version and as earlier versions have stored it."""
        stored_texts = filter(None, (self.cause, self.formerly))
        versions = dict.fromkeys(each for cause in stored_texts for each in (cause, *former_causes(cause)))
        return [*versions, *map(stored_text.title, versions)]


def is_known(signature: FailureSignature, name: str, systems: Iterable[str], patterns: Sequence[str]) -> bool:
    """Whether a pattern matches a name or a wording of the signature, with or without one of its system's names."""
    if not patterns:
        return False
    if signature.origin.reason == LOST and legacy.origin_of(signature.formerly).reason in MAYBE_STALE:
        signature = replace(signature, formerly="")  # A pattern for stale reads never hides a witnessed loss.
    former_names = [stored_text.name_of(signature.cause, [signature.origin.finder])]
    if signature.formerly:
        former_names.append(stored_text.name_of_run(signature.formerly))
    if signature.origin.finder in INCONCLUSIVE:
        former_names += [stored_text.name_of(candidate, ()) for candidate in former_causes(signature.cause)]
    aliases = (*_missed_write_names(signature, name), *_in_other_workload(signature.cause))
    failure_names = (name, group_name(name), *former_names, *aliases, *signature.wordings)
    names = (*failure_names, *(f"{system}: {text}" for system in systems for text in failure_names))
    return any(candidate == pattern or fnmatchcase(candidate, pattern) for candidate in names for pattern in patterns)


def _missed_write_names(signature: FailureSignature, name: str) -> list[str]:
    """Return the other names and causes of a read that missed a write. Release 0.8 chose one without a witness.

    Such a read is STALE or LOST if a later read, the *witness*, shows whether the write survived. Otherwise it is
    UNDECIDED, and a pattern for either name matches it.
    """
    operations = [signature.operation] if signature.operation and name != LOST else ["read", "get", signature.operation]
    anomalies = {STALE: MAYBE_STALE, UNDECIDED: (*MAYBE_STALE, LOST), LOST: (LOST,)}.get(name, ())
    stored_texts = [f"{signature.origin.finder}: {anomaly}, of {f}" for anomaly in anomalies for f in operations]
    return [*anomalies, *stored_texts, *map(stored_text.title, stored_texts)]


def _in_other_workload(cause: str) -> list[str]:
    """A search mixes the `register` and `kv` workloads, whose reads have different names. A pattern covers both."""
    anomaly, separator, operation = cause.rpartition(", of ")
    other = {"read": "get", "get": "read"}.get(operation)
    return [f"{anomaly}{separator}{other}"] if other else []
