"""The operations on files that runs of simulated servers have seen, and those that they have interrupted."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from msgspec import Struct

from splitbrain.nemesis.fault import Effect

from ..formatting.text import pluralize
from .suspension import stall_sentence

LISTED: Final = 12
"""The number of files that a summary lists."""


class RunCoverage(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The sites of one run (nemesis/injection).

    In a campaign's rows, `seen` and `operations` have only the new ones.
    """

    seen: tuple[str, ...] = ()
    operations: tuple[str, ...] = ()
    """The calls with their files, such as `remove snap/#.db`."""
    tried: tuple[str, ...] = ()
    """The site of each fault that began at one."""
    interrupted: tuple[str, ...] = ()
    """The operations that these faults prevented."""
    stalled: tuple[str, ...] = ()
    """The stall point of each stall."""
    blamed: tuple[str, ...] = ()
    """The sites that the run's failure needs."""
    needs_earlier_faults: bool = False
    """Whether faults at the blamed sites alone do not repeat the failure."""
    unplaced: str = ""
    """The key of the run's failure, if no site alone repeats it."""
    masked_by: str = ""
    """The family of the last move before a failure that is not traced to a site."""
    has_sites: bool = False
    untried: int = 0
    """The number of sites that an aimed run has seen, and that no run has tried yet."""
    avoided: tuple[str, ...] = ()
    """The risky moves and the sizes that the system has minded (bench/search/risky_settings.py, churn/run.py)."""


@dataclass
class SiteCoverage:
    """The sum of the sites of many runs."""

    seen: set[str] = field(default_factory=set)
    tried: set[str] = field(default_factory=set)
    operations: set[str] = field(default_factory=set)
    interrupted: set[str] = field(default_factory=set)
    stalled: set[str] = field(default_factory=set)

    def add(self, run: RunCoverage) -> None:
        self.stalled.update(run.stalled)
        self.seen.update(run.seen, run.tried)
        self.tried.update(run.tried)
        self.operations.update(run.operations, run.interrupted)
        self.interrupted.update(run.interrupted)

    @property
    def sentence(self) -> str:
        seen = pluralize(len(self.seen), "crash point")
        return f"servers were stopped at {len(self.tried):,} of {seen}. File system calls observed:"

    def rows(self) -> Iterator[str]:
        """A row for each file, those with untried operations first: `log.#: create, write; not interrupted: remove`."""
        calls: defaultdict[str, dict[bool, list[str]]] = defaultdict(lambda: {True: [], False: []})
        for operation in sorted(self.operations):
            call, _, files = operation.partition(" ")
            file, _, new_name = files.partition(" to ")
            calls[file][operation in self.interrupted].append(f"{call} to {new_name}" if new_name else call)
        ordered = sorted(calls, key=lambda file: (not calls[file][False], file))
        for file in ordered[:LISTED]:
            parts = (("interrupted", calls[file][True]), ("not interrupted", calls[file][False]))
            name = "the server's directory" if file == "." else file
            yield f"{name}: " + "; ".join(f"{what} {', '.join(each)}" for what, each in parts if each)
        if len(ordered) > LISTED:
            yield f"… and {pluralize(len(ordered) - LISTED, 'more file')}: see `sites` in the output of --json"


def faults_at_place(effects: Iterable[Effect], blamed: int) -> tuple[list[Effect], bool]:
    """The last `blamed` faults at points, and whether the run fails without others at points."""
    at_points = [effect for effect in effects if effect.place is not None]
    if 0 < blamed < len(at_points) and all(each.family == "stall" for each in at_points):
        last_at = {each.place.site: each for each in at_points if each.place}  # A blame has many stalls at its points.
        at_points = sorted(last_at.values(), key=lambda each: each.started or 0)
    return at_points[-blamed:] if blamed else [], len(at_points) <= blamed


def place_label(effects: Iterable[Effect]) -> str:
    """The label for the `place` of a failed run that had these faults."""
    families = {effect.family for effect in effects if effect.place is not None}
    return "Race location" if "stall" in families else "Crash point" if families else "Fault sequence"


def place_sentence(effects: Iterable[Effect], others: Sequence[Effect] = ()) -> str:
    """Where these faults began: n2 was killed after it created `log.7`, and before it wrote to `log.7`."""
    parts = []
    for effect in effects:
        if effect.family == "stall":
            parts.append(stall_sentence(effect, others))
        elif (place := effect.place) is not None:
            stopped = "lost power" if effect.family == "power" else "was killed"
            who = f"{place.server}, along with the other servers," if len(effect.targets) > 1 else place.server
            parts.append(f"{who} {stopped}{' during its recovery,' * place.in_recovery} {place.words}")
    return "; then ".join(parts)
