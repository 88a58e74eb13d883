"""The directory tree of a node, built from changes of names that a power cut may keep or lose."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from splitbrain.systems.node import Message

GONE: Final = 0
ROOT: Final = 1

FILE: Final = "file"
DIRECTORY: Final = "directory"
LINK: Final = "link"


class Entry(Message, frozen=True):
    """What a name in a directory stands for from now on: the number of a file, GONE if there is none any more.

    `kind` is FILE, DIRECTORY or LINK. `target` is where a symbolic link leads to.
    """

    directory: int
    name: str
    number: int
    kind: str = FILE
    target: str = ""


class Names(Message, frozen=True):
    """Entries that change together, as by a rename: a kill keeps all of them or none."""

    entries: tuple[Entry, ...]


class Tree:
    """Directories by their numbers, with the numbers of the files in them by name."""

    def __init__(self) -> None:
        self.directories: dict[int, dict[str, int]] = {ROOT: {}}
        self.targets: dict[int, str] = {}
        """Where symbolic links lead to, by their numbers."""
        self.links = Counter[int]()
        """How many names a file has."""

    def apply(self, names: Names) -> None:
        """Have these entries change."""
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
            elif entry.kind == LINK:
                self.targets[entry.number] = entry.target

    def kind_of(self, number: int) -> str:
        """FILE, DIRECTORY or LINK."""
        return DIRECTORY if number in self.directories else LINK if number in self.targets else FILE

    def walk(self, directory: int = ROOT, above: str = "") -> Iterator[tuple[str, int]]:
        """Paths below the root, and numbers: directories before what is in them. What no path leads to is left out."""
        for name, number in self.directories[directory].items():
            path = f"{above}{name}"
            yield path, number
            if number in self.directories:
                yield from self.walk(number, f"{path}/")
