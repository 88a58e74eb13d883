"""The disk's model against fsync(2) and rename(2), on random programs.

The judge shares no code with the model. It keeps a snapshot of the file system after each call of the program, and
states what the manual pages promise about a power cut in terms of these snapshots.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import product

import pytest

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.injection.disk_after_kill import after_kill
from splitbrain.systems.file_log import FileLog
from splitbrain.systems.file_tree import DIRECTORY, FILE, GONE, ROOT, Entry
from splitbrain.systems.storage import Disk, NodeStorage

Place = tuple[int, str]


@dataclass
class Snapshot:
    """The file system after a call. `synced` is the file or directory that this call has synced."""

    names: dict[Place, int] = field(default_factory=dict)
    contents: dict[int, bytes] = field(default_factory=dict)
    synced: int | None = None

    def reachable(self, directory: int = ROOT) -> Iterator[int]:
        for (above, _), number in self.names.items():
            if above == directory:
                yield number
                yield from self.reachable(number)


def log_on(disk: Disk) -> FileLog:
    return FileLog(NodeStorage(disk, "", lambda: None))


def found_on(disk: Disk) -> Snapshot:
    log = log_on(disk)
    names = {(above, name): number for above, inside in log.tree.directories.items() for name, number in inside.items()}
    return Snapshot(names, log.contents)


class Program:
    """Makes calls on the model and on plain dictionaries. As in the simulator, it does not wait for its syncs."""

    def __init__(self) -> None:
        self.disk = Disk()
        self.log = log_on(self.disk)
        self.snapshots = [Snapshot()]
        self.directories = {ROOT}
        self.running: list[tuple[int, int]] = []
        self.finished = 0
        """The latest call of which the world knows that it has returned."""

    def create(self, place: Place, kind: str = FILE) -> int:
        number = self._next().names[place] = self.log.new_file()
        if kind == DIRECTORY:
            self.directories.add(number)
        self.log.name(Entry(*place, number, kind))
        return number

    def write(self, file: int, start: int, data: bytes, truncate: bool = False) -> None:
        contents = self._next().contents
        before = contents.get(file, b"")
        contents[file] = before[:start] + data + (b"" if truncate else before[start + len(data) :])
        self.log.write(file, start, data, len(contents[file]))

    def rename(self, source: Place, target: Place) -> None:
        names = self._next().names
        number = names[target] = names.pop(source)
        self.log.name(Entry(*source, GONE), Entry(*target, number, DIRECTORY if number in self.directories else FILE))

    def remove(self, place: Place) -> None:
        del self._next().names[place]
        self.log.name(Entry(*place, GONE))

    def fsync(self, number: int) -> None:
        self._next().synced = number
        self.running.append((self.disk.mark(self.log.to_sync(number)), len(self.snapshots) - 1))

    def finish_sync(self) -> None:
        mark, self.finished = self.running.pop(0)
        self.disk.finish(mark)

    def outcomes(self) -> Iterator[Snapshot]:
        """All that `disk.reorder` may leave."""
        for kept in product((False, True), repeat=self.disk.unsynced):
            disk = self.disk.copy()
            disk.crash_keeping(kept)
            yield found_on(disk)

    def _next(self) -> Snapshot:
        last = self.snapshots[-1]
        self.snapshots.append(Snapshot(dict(last.names), dict(last.contents)))
        return self.snapshots[-1]


def random_program(rng: random.Random) -> Program:
    program = Program()
    for step in range(1, rng.randint(4, 30)):
        now = program.snapshots[-1]
        numbers = [ROOT, *now.reachable()]
        directories = [number for number in numbers if number in program.directories]
        place, target = ((rng.choice(directories), rng.choice("ab")) for _ in range(2))
        number, call = now.names.get(place), rng.random()
        if call < 0.25:
            program.fsync(rng.choice(numbers))
        elif call < 0.35 and program.running:
            program.finish_sync()
        elif number is None:
            program.create(place, DIRECTORY if rng.random() < 0.3 else FILE)
        elif call < 0.6 and number not in program.directories:
            start = rng.randint(0, len(now.contents.get(number, b"")))
            program.write(number, start, bytes([step]) * rng.randint(0, 3), truncate=rng.random() < 0.2)
        elif call < 0.9:
            into_itself = target[0] in (number, *now.reachable(number))
            both_files = {number, now.names.get(target)}.isdisjoint(program.directories)
            if target != place and not into_itself and (target not in now.names or both_files):
                program.rename(place, target)
        elif not any(now.reachable(number)):
            program.remove(place)
    return program


def is_allowed(program: Program, found: Snapshot) -> bool:
    """Whether the power can have failed after some call, so that the disk has `found`."""
    calls = range(program.finished, len(program.snapshots))
    return any(fits(program.snapshots[: last + 1], found) for last in calls)


def fits(past: list[Snapshot], found: Snapshot) -> bool:
    def since_sync(number: int) -> list[Snapshot]:
        return past[max((call for call, each in enumerate(past) if each.synced == number), default=0) :]

    # fsync(2) of a directory: each name means what it meant at the last sync, or at some time since.
    for place in {*found.names, *(place for each in past for place in each.names)}:
        if all(each.names.get(place) != found.names.get(place) for each in since_sync(place[0])):
            return False
    # fsync(2) of a file: each byte is as it was at the last sync, or at some time since. A new byte may still be zero.
    for file in {*found.contents, *past[-1].contents}:
        versions, content = [each.contents.get(file, b"") for each in since_sync(file)], found.contents.get(file, b"")
        if not min(map(len, versions)) <= len(content) <= max(map(len, versions)):
            return False
        for at, byte in enumerate(content):
            if all(version.ljust(at + 1, b"\0")[at] != byte for version in versions):
                return False
    # rename(2): no file has two paths, and one that had a durable path and was only renamed since has one.
    reachable = list(found.reachable())
    for number in past[-1].reachable():
        if number not in reachable and any(has_durable_path(past[:end], number) for end in range(1, len(past) + 1)):
            return False
    return len(reachable) == len(set(reachable))


def has_durable_path(past: list[Snapshot], number: int) -> bool:
    """Whether each name on the path to a file has stayed the same since a sync of its directory."""
    if number == ROOT:
        return True
    for place in (place for place, named in past[-1].names.items() if named == number):
        for each in reversed(past):
            if each.names.get(place) != number:
                return False
            if each.synced == place[0]:
                return has_durable_path(past, place[0])
    return False


@pytest.mark.slow
@pytest.mark.parametrize("family", ["kill", "disk.reorder", "disk.torn"])
def test_a_power_cut_leaves_only_what_posix_allows(family: Family, share: float) -> None:
    for seed in range(int(3000 * share)):
        rng = random.Random(seed)
        program = random_program(rng)
        for _ in range(4):
            disk = after_kill(program.disk.copy(), family, lambda *_, rng=rng: rng.random())
            assert is_allowed(program, found_on(disk)), seed


def data_after_replacing(sync_the_file: bool) -> set[bytes]:
    program = Program()
    old = program.create((ROOT, "data"))
    program.write(old, 0, b"old")
    for number in (old, ROOT):
        program.fsync(number)
        program.finish_sync()
    new = program.create((ROOT, "new"))
    program.write(new, 0, b"new")
    if sync_the_file:
        program.fsync(new)
    program.rename((ROOT, "new"), (ROOT, "data"))
    program.fsync(ROOT)
    return {found.contents.get(found.names[ROOT, "data"], b"") for found in program.outcomes()}


def test_a_file_that_is_synced_before_its_rename_is_replaced_as_a_whole() -> None:
    assert data_after_replacing(sync_the_file=True) == {b"old", b"new"}
    assert data_after_replacing(sync_the_file=False) == {b"old", b"new", b""}


def test_the_sync_of_a_file_keeps_neither_its_name_nor_other_files() -> None:
    program = Program()
    one, other = program.create((ROOT, "one")), program.create((ROOT, "other"))
    program.write(other, 0, b"x")
    program.write(one, 0, b"y")
    program.fsync(one)
    program.finish_sync()
    outcomes = list(program.outcomes())
    assert {found.contents[one] for found in outcomes} == {b"y"}
    assert len({(tuple(found.names), other in found.contents) for found in outcomes}) == 8


def test_a_new_file_does_not_overtake_the_rename_that_freed_its_name() -> None:
    program = Program()
    log = program.create((ROOT, "log"))
    program.fsync(ROOT)
    program.finish_sync()
    program.rename((ROOT, "log"), (ROOT, "log.1"))
    program.create((ROOT, "log"))
    assert all(log in found.reachable() for found in program.outcomes())


def test_no_write_of_a_node_overtakes_its_sync() -> None:
    disk = Disk()
    disk.put("snapshot", 1)
    disk.mark()
    disk.put("pointer", 1)
    disk.crash_keeping([False, True])
    assert disk.visible == {"snapshot": 1, "pointer": 1}
