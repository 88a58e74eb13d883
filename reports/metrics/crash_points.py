"""Crash-point coverage: the file operations that simulated servers performed, and the ones that faults interrupted.

A *site* is the identifier of a crash point (see `nemesis/injection/`).

An `Effect` is the record of one fault. Its `place` is the point in a server's execution at which the fault began, if it
targeted one. The fault type `stall` suspends a thread there.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from msgspec import Struct

from splitbrain.nemesis.family import fault_predicate
from splitbrain.nemesis.fault import Effect

from ..formatting.text import pluralize
from .suspension import stall_sentence

MAX_LISTED_FILES: Final = 12
"""The number of files that a summary lists."""


class RunCoverage(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The crash-point coverage of one run.

    In a campaign's rows, `seen` and `operations` list only new entries.
    """

    seen: tuple[str, ...] = ()  # The sites that the servers reached.
    operations: tuple[str, ...] = ()
    """The calls with their files, such as `remove snap/#.db`."""
    tried: tuple[str, ...] = ()
    """The sites at which faults were injected."""
    interrupted: tuple[str, ...] = ()
    """The operations that these faults prevented."""
    stalled: tuple[str, ...] = ()
    """The location of each thread suspension."""
    blamed: tuple[str, ...] = ()
    """The sites to which the run's failure was localized."""
    suspect: str = ""
    """The site at which the failure most likely began, if it was not localized."""
    needs_earlier_faults: bool = False
    """Whether faults at the `blamed` sites alone fail to reproduce the failure."""
    unplaced: str = ""
    """The key of the run's failure, if no single site reproduces it."""
    masked_by: str = ""
    """The type of the fault during or after which the run failed, if the failure was not localized to a site."""
    has_sites: bool = False  # Whether any file operation was observed, new or not.
    untried: int = 0
    """The number of sites that this crash-point run has seen, and that no run has tried yet."""
    avoided: tuple[str, ...] = ()
    """The risky faults and sizes that the system did not tolerate (see `bench/search/risky_settings.py`)."""
    pairs: tuple[str, ...] = ()
    """For each fault of a walk that had an effect, the name of its moment and its move."""
    first_start: int = 0
    """The simulated time that the servers needed for their first start, in nanoseconds."""


@dataclass
class SiteCoverage:
    """The combined crash-point coverage of many runs."""

    seen: set[str] = field(default_factory=set)
    tried: set[str] = field(default_factory=set)
    operations: set[str] = field(default_factory=set)
    interrupted: set[str] = field(default_factory=set)
    stalled: set[str] = field(default_factory=set)
    pairs: Counter[str] = field(default_factory=Counter)

    def add(self, run: RunCoverage) -> None:
        self.stalled.update(run.stalled)
        self.pairs.update(run.pairs)
        self.seen.update(run.seen, run.tried)
        self.tried.update(run.tried)
        self.operations.update(run.operations, run.interrupted)
        self.interrupted.update(run.interrupted)

    @property
    def sentence(self) -> str:
        seen = pluralize(len(self.seen), "crash point")
        return f"servers were stopped at {len(self.tried):,} of {seen}. File system calls observed:"

    def rows(self) -> Iterator[str]:
        """Yield a row per file, such as `log.#: interrupted create, write; not interrupted remove`.

        Files with untried operations come first.
        """
        # The calls on each file, by whether they were interrupted.
        calls: defaultdict[str, dict[bool, list[str]]] = defaultdict(lambda: {True: [], False: []})
        for operation in sorted(self.operations):
            call, _, files = operation.partition(" ")
            file, _, new_name = files.partition(" to ")
            calls[file][operation in self.interrupted].append(f"{call} to {new_name}" if new_name else call)
        ordered = sorted(calls, key=lambda file: (not calls[file][False], file))
        for file in ordered[:MAX_LISTED_FILES]:
            parts = (("interrupted", calls[file][True]), ("not interrupted", calls[file][False]))
            name = "the server's directory" if file == "." else file
            yield f"{name}: " + "; ".join(f"{label} {', '.join(names)}" for label, names in parts if names)
        if len(ordered) > MAX_LISTED_FILES:
            omitted = pluralize(len(ordered) - MAX_LISTED_FILES, "more file")
            yield f"… and {omitted}: see `sites` in the output of --json"


def last_faults_at_points(effects: Iterable[Effect], count: int) -> tuple[list[Effect], bool]:
    """Return the last `count` faults at crash or suspension points, and whether the run has no other such faults."""
    at_points = [effect for effect in effects if effect.place is not None]
    at_points.sort(key=lambda effect: effect.started or 0)  # Triggers can fire in another order than the plan's.
    if 0 < count < len(at_points) and all(effect.family == "stall" for effect in at_points):
        # Fault localization suspends threads many times at each point. Keep only the last suspension.
        last_at = {effect.place.site: effect for effect in at_points if effect.place}
        at_points = sorted(last_at.values(), key=lambda effect: effect.started or 0)
    last_faults = at_points[-count:] if count else []
    return last_faults, len(at_points) <= count


def location_label(effects: Iterable[Effect]) -> str:
    """Return the label for the `place` of a failed run that had these faults."""
    families = {effect.family for effect in effects if effect.place is not None}
    if "stall" in families:
        return "Race location"
    return "Crash point" if families else "Fault sequence"  # A run of 0.13 may list its steps there.


def describe_locations(effects: Iterable[Effect], others: Sequence[Effect] = ()) -> str:
    """Describe where the faults began, as in "n2 was killed after it created `log.7`"."""
    parts = []
    for effect in effects:
        if effect.family == "stall":
            parts.append(stall_sentence(effect, others))  # `others` may have a kill during the suspension.
        elif (point := effect.place) is not None:
            subject = f"{point.server}, along with the other servers," if len(effect.targets) > 1 else point.server
            phase = " during its recovery," if point.in_recovery else ""
            if point.in_upgrade:
                phase = " just after its upgrade,"
            parts.append(f"{subject} {fault_predicate(effect.family)}{phase} {point.words}")
    return "; then ".join(parts)
