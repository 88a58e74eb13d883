"""A node's directory tree, built from directory updates that a power failure may keep or lose.

Files and directories have inode-like numbers. Renaming file 5 from "a" to "b" in the root directory is the update
`Names((Entry(ROOT, "a", GONE), Entry(ROOT, "b", 5)))`. file_log.py stores each update under a key.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from .node import Message

GONE: Final = 0
ROOT: Final = 1

FILE: Final = "file"
DIRECTORY: Final = "directory"
LINK: Final = "link"


class Entry(Message, frozen=True):
    """A directory entry, which binds `name` to a file number, or removes it if `number` is GONE.

    `kind` is FILE, DIRECTORY or LINK. `target` is the target of a symbolic link.
    """

    directory: int
    name: str
    number: int
    kind: str = FILE
    target: str = ""


class Names(Message, frozen=True):
    """Entries that change together, as by a rename: a kill keeps all of them or none.

    `needs` are the keys of earlier changes. If a kill loses one of those, it loses this one too.
    """

    entries: tuple[Entry, ...]
    needs: tuple[str, ...] = ()


class Tree:
    """Maps each directory's number to its entries, which map names to file numbers."""

    def __init__(self) -> None:
        self.directories: dict[int, dict[str, int]] = {ROOT: {}}
        self.targets: dict[int, str] = {}
        """The target of each symbolic link, by file number."""
        self.links = Counter[int]()
        """The link count of each file."""
        self._places: dict[int, tuple[int, str]] = {}
        """The (parent, name) of each directory."""

    def apply(self, names: Names) -> None:
        for entry in names.entries:
            entries = self.directories.setdefault(entry.directory, {})
            before = entries.pop(entry.name, GONE)
            if before:
                self.links[before] -= 1
            if entry.number == GONE:
                continue
            entries[entry.name] = entry.number
            self.links[entry.number] += 1
            if entry.kind == DIRECTORY:
                self.directories.setdefault(entry.number, {})
                self._places[entry.number] = entry.directory, entry.name
            elif entry.kind == LINK:
                self.targets[entry.number] = entry.target

    def find(self, directory: int, name: str) -> int:
        """The number of the file with this name, or GONE."""
        return self.directories.get(directory, {}).get(name, GONE)

    def path_to(self, directory: int) -> Iterator[tuple[int, str]]:
        """Yield (parent, name) for each component of a directory's path, innermost first."""
        while directory in self._places:
            directory, name = self._places[directory]
            yield directory, name

    def kind_of(self, number: int) -> str:
        """FILE, DIRECTORY or LINK."""
        if number in self.directories:
            return DIRECTORY
        return LINK if number in self.targets else FILE

    def entries(self) -> Iterator[Entry]:
        """Entries from which an equal tree can be built."""
        for directory, names in self.directories.items():
            for name, number in names.items():
                yield Entry(directory, name, number, self.kind_of(number), self.targets.get(number, ""))

    def walk(self, directory: int = ROOT, above: str = "") -> Iterator[tuple[str, int]]:
        """Yield (path, number) for everything reachable from `directory`, with directories before their contents."""
        for name, number in self.directories[directory].items():
            path = f"{above}{name}"
            yield path, number
            if number in self.directories:
                yield from self.walk(number, f"{path}/")
