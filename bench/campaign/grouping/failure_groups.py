"""Merges failure signatures that appear to have one cause.

The tally has one bucket of runs per signature, but one bug often has several signatures: a stale value may be seen by a
`get` in one run and by a `cas` in another. Each bucket becomes a `Part`, and `belongs_to` decides which parts form a
`FailureGroup`. In doubt they stay separate, so that no bug is hidden.

A signature's `Origin` has a `finder`, such as the checker "linearizable", and a `reason`, such as "stale read". A
failure is `known` if it matches a pattern in the campaign file. Runs without a verdict form groups too, for which
`failed` is false.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec import UNSET

from splitbrain.checkers.models.model import UNNAMED
from splitbrain.checkers.models.stale_or_lost import LOST, STALE, UNDECIDED
from splitbrain.nemesis.family import Family, type_of
from splitbrain.nemesis.fault_kinds import distinguishing, provides
from splitbrain.reports.formatting.labels import group_name
from splitbrain.reports.model.origin import CRASH, LIVENESS, Origin

from ..execution.row import ResultRow
from .explanation import Explanation, explanation_of
from .signature import FailureSignature
from .statuses import Status
from .tally import ConfigurationKey, SignatureBucket, Tally

RunLocator = Callable[[ResultRow], Path | None]
"""Returns the directory of a saved run."""
VAGUENESS: Final = {UNDECIDED: 1, UNNAMED: 2}
"""A group has one of these names only if none of its parts has a more specific one."""


@dataclass(frozen=True)
class Part:
    """The runs with one failure signature, and the details of the simplest one."""

    bucket: SignatureBucket
    explanation: Explanation

    @property
    def kinds(self) -> tuple[str, ...] | None:
        """The kinds of faults that a consistency violation needs, or None.

        Its shrunk example knows them best, but does not overrule what the reruns of other runs have shown.
        """
        row, results = self.explanation.row, self.explanation.results
        of_example = results.record.required_kinds if results and row.fault_kinds is not UNSET else None
        has_other_evidence = row.required_kinds is not UNSET and self.bucket.count + self.bucket.rerun_count > 1
        return self.bucket.signature.kinds if of_example is None or has_other_evidence else of_example


@dataclass(frozen=True)
class FailureGroup:
    """Failures that probably have one cause. The first part provides the group's name and explanation."""

    parts: tuple[Part, ...]

    @property
    def signature(self) -> FailureSignature:
        return self.parts[0].bucket.signature

    @property
    def system(self) -> str:
        return self.signature.system

    @property
    def system_name(self) -> str:
        return self.parts[0].bucket.system_name

    @property
    def bug(self) -> str | None:
        return self.signature.bug

    @property
    def name(self) -> str:
        return self.parts[0].bucket.name

    @property
    def full_name(self) -> str:
        return f"{self.system_name}: {group_name(self.name)}"

    @property
    def other_names(self) -> list[str]:
        return list(dict.fromkeys(group_name(part.bucket.name) for part in self.parts))[1:]

    @property
    def explanation(self) -> Explanation:
        return self.parts[0].explanation

    @property
    def required_kinds(self) -> tuple[str, ...] | None:
        """The kinds of faults that all its consistency violations need, or None if unknown."""
        return _common_kinds(self.parts)

    @property
    def exclusion(self) -> str:
        """The advice on how to declare that the system need not tolerate a required fault, or ""."""
        results = self.explanation.results
        if results and results.record.required_kinds is not None:
            return results.record.exclusion
        return next((row.exclusion for row in self.examples if row.exclusion), "")

    @property
    def examples(self) -> list[ResultRow]:
        return [row for part in self.parts for row in part.bucket.examples]

    @property
    def count(self) -> int:
        return sum(part.bucket.count for part in self.parts)

    @property
    def rerun_count(self) -> int:
        return sum(part.bucket.rerun_count for part in self.parts)

    @property
    def configurations(self) -> Counter[ConfigurationKey]:
        return _sum(part.bucket.configurations for part in self.parts)

    @property
    def tests(self) -> Counter[int]:
        """The number of runs in the group, by the test's index in the plan."""
        return _sum(part.bucket.tests for part in self.parts)

    @property
    def options(self) -> str:
        """The options of its tests; "" if none has any."""
        options = sorted({kind.options for kind in self.configurations})
        return "; ".join(each or "no options" for each in options) if any(options) else ""

    @property
    def common_fault_types(self) -> frozenset[str]:
        """The fault types that had an effect in every run of the group."""
        return frozenset.intersection(*(part.bucket.common_fault_types for part in self.parts))

    @property
    def new(self) -> bool:
        """Whether there were earlier campaign runs, and none of the group's signatures was open."""
        return all(part.bucket.new for part in self.parts)

    @property
    def known(self) -> bool:
        return self.parts[0].bucket.known

    @property
    def failed(self) -> bool:
        return self.parts[0].bucket.failed

    @property
    def is_inconclusive(self) -> bool:
        return self.parts[0].bucket.is_inconclusive

    @property
    def status(self) -> Status:
        """In a campaign's first run, every failure that is not listed as known is `new`."""
        if self.known or not self.failed:
            return "known" if self.known else "no verdict"
        return "still there" if any(part.bucket.is_old for part in self.parts) else "new"


def failure_groups_of(tally: Tally, locate_run: RunLocator) -> list[FailureGroup]:
    """Merge the tally's buckets into failure groups, and return them in display order."""
    parts = [
        Part(bucket, explanation_of(bucket.examples[0], locate_run(bucket.examples[0]))) for bucket in tally.sorted()
    ]
    groups: list[list[Part]] = []
    # Parts are compared with a group's first one, so start with known required faults, and then with frequent parts.
    parts.sort(key=lambda part: (part.kinds is None, part.explanation.required_fault_types is None, -part.bucket.count))
    for part in parts:
        matching = next((others for others in groups if belongs_to(part, others)), None)
        if matching is None:
            groups.append([part])
        else:
            matching.append(part)
    for group in groups:
        group.sort(key=lambda part: (VAGUENESS.get(part.bucket.name, 0), not part.explanation.is_shrunk))
    return sorted((FailureGroup(tuple(each)) for each in groups), key=_rank)


def belongs_to(part: Part, others: Sequence[Part]) -> bool:
    """Return whether `part` appears to have the same cause as `others`, which are the parts of one group.

    Violations of one checker belong together if they need the same kinds of faults. For other failures, the ends of
    their traces are compared once they are shrunk, but only with the group's first part. Otherwise an unshrunk part
    could link two parts whose traces end differently. Without any of that, the same anomaly is enough.
    """
    if _merge_key(part.bucket) != _merge_key(others[0].bucket):
        return False
    required = None if part.bucket.signature.crash_points else _common_kinds(others)
    if required is not None:
        if part.kinds is not None:
            is_same_checker = part.bucket.signature.origin.finder == others[0].bucket.signature.origin.finder
            return is_same_checker and distinguishing(part.kinds) == distinguishing(others[0].kinds or ())
        return provides(part.bucket.common_kinds, required) and any(_show_same_anomaly(part, each) for each in others)
    if {LOST, STALE} <= {each.bucket.signature.origin.reason for each in (part, *others)}:
        return False  # A lost write must not hide behind a stale read.
    if part.bucket.signature.crash_points:
        return True  # The merge keys are equal, so they have the same crash point.
    if part.explanation.required_fault_types is None:
        return any(_show_same_anomaly(part, other) for other in others)
    return _have_same_ending(part, others[0])


def anomaly_of(bucket: SignatureBucket) -> Origin:
    """Equal for groups that differ only in the operation that shows the failure, such as `get` or `cas`."""
    origin = bucket.signature.origin
    if not (bucket.failed or bucket.examples[0].reason_code):
        return Origin(origin.finder, bucket.name)  # Runs such as timeouts have only a message to compare.
    # Which operation a stuck system fails to serve first is a matter of chance.
    return Origin(LIVENESS) if origin.finder == LIVENESS else origin


def _common_kinds(parts: Sequence[Part]) -> tuple[str, ...] | None:
    known = [part.kinds for part in parts if part.kinds is not None]
    return tuple(kind for kind in known[0] if all(provides(each, [kind]) for each in known)) if known else None


def _merge_key(bucket: SignatureBucket) -> tuple[object, ...]:
    """Return the properties that all parts of a group must share."""
    return bucket.signature.system, bucket.signature.bug, bucket.signature.crash_points, bucket.known, bucket.failed


def _have_same_ending(one: Part, other: Part) -> bool:
    """Return whether both runs require the same fault kinds, and call the same functions in their last step."""
    first = one.explanation
    second = other.explanation
    if first.required_fault_types is None or second.required_fault_types is None:
        return False
    if (
        _fault_kinds(first.required_fault_types) != _fault_kinds(second.required_fault_types)
        or first.calls != second.calls
    ):
        return False
    finders = {one.bucket.signature.origin.finder, other.bucket.signature.origin.finder}
    # Equal calls prove nothing if no code was traced, and crashes with different exceptions are different bugs.
    if not first.calls or CRASH in finders:
        return _show_same_anomaly(one, other)

    # One bug may violate several invariants. Other failures must come from the same checker.
    both_violate_invariants = first.finding is not None and second.finding is not None
    if both_violate_invariants and one.bucket.new != other.bucket.new:
        return False  # Invariants often break in the same handler, where a new bug must not hide behind an old one.
    return len(finders) == 1 or both_violate_invariants


def _show_same_anomaly(one: Part, other: Part) -> bool:
    return anomaly_of(one.bucket) == anomaly_of(other.bucket)


def _fault_kinds(families: Iterable[Family]) -> set[str]:
    """Return the fault kinds, excluding network faults: messages are also delayed without any fault."""
    # All types that kill a server count as one kind. For the others, drop the subtype after the dot.
    types = (fault_type for fault_type in map(type_of, families) if not fault_type.resembles_network)
    return {"kill" if fault_type.kills else fault_type.name.partition(".")[0] for fault_type in types}


def _sum[T](counters: Iterable[Counter[T]]) -> Counter[T]:
    """Sum the counters. Unlike `+`, preserve zero counts, which mark failures seen only in reruns."""
    total: Counter[T] = Counter()
    for each in counters:
        total.update(each)
    return total


def _rank(group: FailureGroup) -> tuple[bool, bool, bool, int, str]:
    """Return the sort key: known groups last, then failures first, new before old, and frequent before rare."""
    return group.known, not group.failed, not group.new, -group.count, group.full_name
