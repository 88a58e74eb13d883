"""Names the crash points of an external program, from the file system calls that it makes.

The search counts its tries by name, so the same code must get the same name in every run, in any language and on any
thread. A name, or *site*, is therefore built from calls (*steps*) and from paths with their numbers masked. `A > B`
means after A and just before B. For a server that saves a snapshot and then continues its busy log:

    pending step            site
    create tmp.7            > create tmp.#
    write tmp.7             create tmp.# > write1 tmp.#
    sync tmp.7              sync tmp.#
    rename tmp.7 to db.7    write1 tmp.# > rename tmp.# to db.#
    sync the directory      rename tmp.# to db.# > sync
    write log               rename tmp.# to db.# > ...
    write log, at once      write log (part 2)
    write log, later        write log

Syncs, and writes to a frequently written file, are *ordinary*. All other steps are *rare*. Only a rare step can be the
`A` of a site.
"""

import re
from collections import deque
from functools import lru_cache
from typing import Final, Literal, NamedTuple, cast

from msgspec import Struct

from splitbrain.support.units import MILLISECOND, SECOND

Call = Literal["create", "write", "extend", "truncate", "rename", "remove", "sync"]

OPERATION_WINDOW_NS: Final = 100 * MILLISECOND
"""Rare steps within this time of each other belong to one operation."""
RARE_WRITE_GAP_NS: Final = 2 * SECOND
"""A write is rare if its file has not been written for this long."""
FIRST_WRITES: Final = 2
"""The number of initial writes to an empty file that are rare. They are often a header and the first record."""
RECORD_WINDOW_NS: Final = MILLISECOND
"""Consecutive writes to one file within this time may be parts of one record."""
MAX_RECORD_PARTS: Final = 4
"""The number of parts of a record that get separate sites."""
MAX_RECENT_STEPS: Final = 30
"""The number of recent rare steps that are searched for a step's predecessor."""
DESTRUCTIVE_CALLS: Final = ("remove", "rename", "truncate")
ORDINARY: Final = "..."  # In a site, the first ordinary write after a rare step.

_PAST_TENSE: Final = {
    "create": "created",
    "write": "wrote to",
    "extend": "extended",
    "truncate": "truncated",
    "rename": "renamed",
    "remove": "removed",
    "sync": "synced",
}
_RANDOM: Final = re.compile(r"(?<![A-Za-z0-9])(?=\w*[a-z])(?=[A-Za-z0-9]*[A-Z][A-Za-z0-9]*[A-Z0-9])[A-Za-z0-9]{6,}")
"""A random mixed-case name, such as mkstemp generates: `aX3bQz`."""
_NUMBER: Final = re.compile(r"(?<![A-Za-z])(?=[a-f]*[0-9])[0-9a-f]+(?![g-z])|[0-9]+")
"""A hexadecimal or a decimal number."""


class FileStep(NamedTuple):
    """A call that a server is about to make. Paths are relative to the server's directory."""

    call: Call
    path: str
    new_path: str = ""
    """For a rename."""
    is_empty: bool = False
    """For a write: whether the file is empty."""
    others_are_unsynced: bool = False
    """For a sync: whether other files have unsynced writes."""

    @property
    def files(self) -> str:
        """Its paths, with their numbers masked."""
        first = without_numbers(self.path)
        return f"{first} to {without_numbers(self.new_path)}" if self.new_path else first

    @property
    def description(self) -> str:
        """For example: renamed `tmp-39-60` to `39-60`."""
        names = (f"`{path.rpartition('/')[2]}`" for path in filter(None, (self.path, self.new_path)))
        return f"{_PAST_TENSE[self.call]} {' to '.join(names)}"


class Extent(Struct, frozen=True, gc=False):
    """A write's range in its file, and its first bytes. For a truncation, `start` is the new size, or -1."""

    start: int
    size: int
    data: bytes


class Point(Struct, frozen=True, gc=False):
    """A server is about to take `step`. `earlier` is the preceding step to which the site refers, if any."""

    site: str
    step: FileStep
    earlier: FileStep | None = None

    @property
    def description(self) -> str:
        """For example: after it created `log.7`, and before it wrote to `log.7`."""
        if self.earlier is not None and self.earlier.description == self.step.description and self.step.call == "write":
            return f"between two writes {self.step.description.removeprefix('wrote ')}"
        before = f"before it {self.step.description}"
        return before if self.earlier is None else f"after it {self.earlier.description}, and {before}"

    @property
    def operation(self) -> str:
        """The call and its files, as in `remove snap/#.db`."""
        return f"{self.step.call} {self.step.files}"


def step_of(details: bytes) -> tuple[FileStep, Extent]:
    """Decode the tracer's description of a pending file system call (points.hpp)."""
    call, flag, path, new_path, start, count, data = details.split(b"\0", 6)
    return _decode_step(call, flag, path, new_path), Extent(int(start), int(count), data)


def is_at_sync(site: str) -> bool:
    """Return whether the site is before a sync, where only a power failure loses data and a kill does not."""
    return site.startswith("sync ") or site.endswith(" > sync")


def rare_step(site: str) -> str:
    """Return the site's pending step, such as `remove log.#`, or "" for an ordinary write or a sync."""
    _, separator, step = site.rpartition("> ")
    return step if separator and step not in (ORDINARY, "sync") else ""


def rank(site: str) -> int:
    """Return 0 for the sites that are most likely to expose bugs, and 1 for the rest.

    The likely sites are next to a step that destroys data, or where a new file is still empty under its final name.
    """
    steps = [step.strip() for step in site.split(">")]
    if steps[1:] == ["sync"]:
        return 1  # Nothing is durable yet, so most power failures leave the old state.
    if any(step.startswith(DESTRUCTIVE_CALLS) for step in steps):
        return 0
    # 0 only after the creation of a file that is not temporary.
    return int(not steps[0].startswith("create") or "tmp" in steps[0])


@lru_cache(maxsize=4096)
def without_numbers(path: str) -> str:
    """`snap/0000002f-1.tmp` becomes `snap/#-#.tmp`. An address such as `10.0.0.1:80` counts as one number."""
    return re.sub(r"#([.:]#)+", "#", _NUMBER.sub("#", _RANDOM.sub("#", path)))


class _RareStep(Struct, frozen=True, gc=False):
    time: int
    name: str
    step: FileStep


class FileSiteNamer:
    """Names the file crash points of one server process, from its start until it exits."""

    def __init__(self) -> None:
        self._writes: dict[str, tuple[int, int]] = {}
        """For each file, the number of writes since it was empty, and the time of the last one."""
        self._recent: deque[_RareStep] = deque(maxlen=MAX_RECENT_STEPS)
        self._unfollowed: _RareStep | None = None
        """The last rare step, until an ordinary write follows it."""
        self._destruction: _RareStep | None = None
        """The last step that destroyed data, until the second sync after it."""
        self._syncs = 0  # The number of syncs since `_destruction`.
        self._last = FileStep("sync", ""), 0
        """The last step, and its time."""
        self._part = 1
        """The position of the last write within its record, from 1."""

    def point_of(self, details: bytes, time: int) -> Point:
        return self.point(_decode_step(*details.split(b"\0", 4)[:4]), time)

    def point(self, step: FileStep, time: int) -> Point:
        """Return the point before the server's next step. `time` is on the server's clock, in nanoseconds."""
        last, last_time = self._last
        self._last = step, time
        continues_record = (
            step.call == last.call == "write" and step.path == last.path and time - last_time < RECORD_WINDOW_NS
        )
        self._part = self._part + 1 if continues_record else 1

        if step.call == "sync":
            return self._before_sync(step)
        call = self._kind_of_write(step, time) if step.call == "write" else step.call
        if call != "write":  # This includes the rare writes: `write1`, `write2` and `rewrite`.
            return self._before_rare_step(call, step, time)

        # An ordinary write: the first after a rare step, a later part of a record (a body after its header), or plain.
        if (rare := self._unfollowed) is not None:
            self._unfollowed = None
            return _point_after(rare, ORDINARY, step)
        if 1 < self._part <= MAX_RECORD_PARTS:
            return Point(f"write {step.files} (part {self._part})", step, last)
        return Point(f"write {step.files}", step)

    def _before_rare_step(self, call: str, step: FileStep, time: int) -> Point:
        rare = self._unfollowed = _RareStep(time, f"{call} {step.files}", step)
        if call == "rewrite":  # A timer may cause it at any time, so it is never another rare step's predecessor.
            return _point_after(None, rare.name, step)

        if call in DESTRUCTIVE_CALLS:
            self._destruction = rare
            self._syncs = 0
        if step.call not in ("write", "extend"):
            # Only a truncation makes the next writes rare here. A new file's first write has `is_empty` for that.
            write_count = 0 if call == "truncate" else FIRST_WRITES
            self._writes[step.new_path or step.path] = write_count, time

        predecessor = self._rare_step_before(rare)
        self._recent.append(rare)
        return _point_after(predecessor, rare.name, step)

    def _kind_of_write(self, step: FileStep, time: int) -> str:
        """Classify a write: `write1` and `write2` start an empty file, and `rewrite` follows a long pause."""
        # The default makes this process's first write to an existing, non-empty file a `rewrite`.
        write_count, last_write_time = (
            (0, time) if step.is_empty else self._writes.get(step.path, (FIRST_WRITES, time - 2 * RARE_WRITE_GAP_NS))
        )
        self._writes[step.path] = write_count + 1, time
        if write_count < FIRST_WRITES:
            return f"write{write_count + 1}"
        return "rewrite" if time - last_write_time > RARE_WRITE_GAP_NS else "write"

    def _rare_step_before(self, rare: _RareStep) -> _RareStep | None:
        """Find a step's predecessor. Skip distant directories, where unrelated operations may run concurrently."""
        for earlier in reversed(self._recent):
            if rare.time - earlier.time < OPERATION_WINDOW_NS and _are_near(earlier.step.path, rare.step.path):
                return earlier
        return None

    def _before_sync(self, step: FileStep) -> Point:
        """Name the point before a sync.

        The first sync after a destructive step A would make it durable, and is `A > sync`. If other files still have
        unsynced writes, the second is `A > sync > sync`. Any other is `sync FILE`.
        """
        destruction = self._destruction
        self._syncs += 1
        if destruction is not None and self._syncs == 1:
            return _point_after(destruction, "sync", step)
        self._destruction = None
        if destruction is not None and step.others_are_unsynced:
            return _point_after(destruction, "sync > sync", step)
        return Point(f"sync {step.files}", step)


@lru_cache(maxsize=4096)
def _decode_step(*words: bytes) -> FileStep:
    """Decode the tracer's fields. `flag` means `is_empty` for a write, and `others_are_unsynced` for a sync."""
    call, flag, path, new_path = (word.decode(errors="replace") for word in words)
    return FileStep(cast(Call, call), path, new_path, call == "write" and bool(flag), call == "sync" and bool(flag))


def _point_after(rare: _RareStep | None, name: str, step: FileStep) -> Point:
    return Point(f"> {name}", step) if rare is None else Point(f"{rare.name} > {name}", step, rare.step)


@lru_cache(maxsize=4096)
def _are_near(path: str, other: str) -> bool:
    """Whether the directories of two files are the same, or a parent and its child, or siblings."""
    folders, others = path.split("/")[:-1], other.split("/")[:-1]
    depth = max(len(folders), len(others)) - 1
    return depth < 1 or folders[:depth] == others[:depth]
