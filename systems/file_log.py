"""Models a file system as a log of changes, so that a simulated power failure can lose any that were not synced.

Each change is one key in the node's key-value `Storage`. Files and directories have inode-like numbers:

    file = log.new_file()                            # 2, because the root directory is 1
    log.name(Entry(ROOT, "data", file))              # stores the key "000000000001 names"
    log.write(file, start=0, data=b"abc", size=3)    # stores "000000000002 2 0 3": file, start, size
    log.to_sync(file)                                # returns only the second key, for the caller to make durable

After a power failure, a new `FileLog` replays the surviving keys. Here the name "data" may be lost, because ROOT was
never synced. The rules are those of fsync(2) and rename(2):

- A sync of a file makes its content durable, but not its name. A sync of a directory makes the names in it durable.
- A directory update (`Names`), such as a rename, is atomic. It survives only with the earlier updates that it `needs`.
- A change that follows a sync survives only if the synced changes do (storage.py).

This module does no I/O. A runtime logs a program's file operations, and builds real files from the result.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from .file_tree import GONE, ROOT, Entry, Names, Tree
from .node import Storage


class Write(NamedTuple):
    """A write of `data` at offset `start`, after which the file has `size` bytes, or fewer if the write was torn."""

    file: int
    start: int
    data: bytes
    size: int

    def apply(self, content: bytearray) -> None:
        content += bytes(max(0, self.start - len(content)))
        content[self.start : self.start + len(self.data)] = self.data
        del content[self.size :]


class FileLog:
    """A node's files during one boot. Files and directories are identified by inode-like numbers.

    `tree` holds the names that the program sees. `writes` holds the writes found in storage at boot.
    """

    def __init__(self, storage: Storage) -> None:
        self.tree = Tree()
        self.writes: list[Write] = []
        self._storage = storage
        self._changes = 0
        """The sequence number of the latest change. A change's storage key begins with its number."""
        self._newest = ROOT
        """The highest file number so far."""
        self._unsynced: defaultdict[int, set[str]] = defaultdict(set)
        """For each file or directory, the keys of the changes that its next sync makes durable."""
        self._needs: dict[str, tuple[str, ...]] = {}
        """For each unsynced directory update, the earlier updates that must reach the disk first."""
        self._latest: defaultdict[int, dict[str, str]] = defaultdict(dict)
        """For each directory, the key of the latest change of each name in it."""
        self._names_of: defaultdict[int, set[str]] = defaultdict(set)
        """For each file or directory, the keys of the changes that have given it a name."""
        self._replay()

    @property
    def contents(self) -> dict[int, bytes]:
        """The bytes that each file had at the start of the boot."""
        contents: defaultdict[int, bytearray] = defaultdict(bytearray)
        for write in self.writes:
            write.apply(contents[write.file])
        return {file: bytes(content) for file, content in contents.items()}

    @property
    def has_unsynced(self) -> bool:
        """Whether some change waits for a sync."""
        return any(self._unsynced.values())

    def new_file(self) -> int:
        """Allocate a number for a new, unnamed file, directory or symbolic link."""
        self._newest += 1
        return self._newest

    def write(self, file: int, start: int, data: bytes, size: int) -> str:
        """Log a write of `data` at `start` that leaves the file with `size` bytes. Return the change's key."""
        key = self._put(f"{file} {start} {size}", data)
        self._unsynced[file].add(key)
        return key

    def name(self, *entries: Entry, after: str = "") -> str:
        """Log an atomic update of directory entries, ordered after the change with key `after`. Return its key."""
        # Only unsynced updates are in `_needs`, so this drops synced ones, and the "" that stands for no change.
        needs = tuple(sorted({key for key in (*self._earlier(entries), after) if key in self._needs}))
        names = Names(entries, needs)
        key = self._put("names", names)
        self.tree.apply(names)

        # Record which later syncs will make this update durable.
        self._needs[key] = needs
        for entry in entries:
            self._unsynced[entry.directory].add(key)
            self._latest[entry.directory][entry.name] = key
            ancestor_keys = (
                self._latest[directory].get(name, "") for directory, name in self.tree.path_to(entry.directory)
            )
            self._names_of[entry.number].update((key, *ancestor_keys))
        return key

    def to_sync(self, number: int, *, with_path: bool = False) -> Collection[str]:
        """Start a sync of a file or directory, and return the keys of the changes that it makes durable.

        `with_path` also includes its directory entry and the entries of its ancestors.
        """
        keys = self._unsynced.pop(number, set())
        if with_path:
            keys |= self._names_of.pop(number, set())
        pending = [*keys]  # Add the updates that these depend on, transitively.
        while pending:
            needs = self._needs.pop(pending.pop(), ())
            keys.update(needs)
            pending += needs
        return keys

    def synced_all(self) -> None:
        """Record that a sync of the whole storage has started."""
        self._unsynced.clear()
        self._needs.clear()

    def _earlier(self, entries: Sequence[Entry]) -> Iterator[str]:
        """Yield the keys of the updates that must reach the disk before this one, so that a rename loses no file."""
        is_move = len({entry.directory for entry in entries}) > 1
        for entry in entries:
            # Changes of one name stay in order: a new "log" cannot be on the disk without `rename("log", "old")`.
            yield self._latest[entry.directory].get(entry.name, "")
            replaced = self.tree.find(entry.directory, entry.name)
            # A directory is removed (not just renamed) only after its files have left it.
            if all(replaced != other.number for other in entries):
                yield from self._latest.get(replaced, {}).values()
            # A file moves into another directory only after that directory has a path. The GONE entry is the source.
            if is_move and entry.number != GONE:
                yield from (self._latest[above].get(name, "") for above, name in self.tree.path_to(entry.directory))

    def _put(self, label: str, change: Names | bytes) -> str:
        self._changes += 1
        key = f"{self._changes:012} {label}"
        self._storage.put(key, change)
        return key

    def _replay(self) -> None:
        """Apply the changes that the storage has kept, in their order."""
        applied: set[str] = set()
        for key in self._storage.keys():  # noqa: SIM118 - not a mapping
            change = self._storage.get(key)
            count, *fields = key.split()
            self._changes = int(count)
            if isinstance(change, Names):
                for entry in change.entries:
                    self._newest = max(self._newest, entry.directory, entry.number)
                if applied.issuperset(change.needs):  # An update is lost if one that it depends on was lost.
                    applied.add(key)
                    self.tree.apply(change)
            elif isinstance(change, bytes):
                file, start, size = map(int, fields)
                self._newest = max(self._newest, file)
                self.writes.append(Write(file, start, change, size))
