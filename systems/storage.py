"""A node's durable store as a pure data structure, which separates synced from unsynced writes."""

import re
from collections.abc import Callable, Collection, Iterable, Sequence

from .codec import check_value
from .node import Message

_DELETED = object()
_NUMBER = re.compile(r"\d+")


class Disk:
    """One node's store. Writes are visible at once, in order, and durable once a sync of them has finished.

    A sync is a barrier. The simulator lets a program go on while its sync is still running, but a real program waits.
    So a write that follows a sync survives a kill only together with all that the sync makes durable.
    """

    def __init__(self) -> None:
        self.visible: dict[str, object] = {}
        self._durable: dict[str, object] = {}
        self._unsynced: dict[int, tuple[str, object]] = {}
        """Writes by their numbers, in order."""
        self._last = 0
        """The number of the last write, or of the last mark of a sync of some keys."""
        self._syncs: dict[int, Collection[str] | None] = {}
        """The unfinished syncs by their marks, in order, each with the keys that it makes durable (None: all)."""

    def __repr__(self) -> str:
        """The durable values and the unsynced writes, equal for disks with the same content."""
        return f"<Disk: {sorted(self._durable.items())}, then {[*self._unsynced.values()]}>"

    def copy(self) -> "Disk":
        """A disk with the same content, which can be changed without changing this one."""
        other = Disk()
        other.visible, other._durable, other._last = dict(self.visible), dict(self._durable), self._last
        other._unsynced, other._syncs = dict(self._unsynced), dict(self._syncs)
        return other

    @property
    def writes(self) -> int:
        """The number of the last write."""
        return self._last

    def put(self, key: str, value: object) -> None:
        """Write a value."""
        self.visible[key] = value
        self._last += 1
        self._unsynced[self._last] = key, value

    def delete(self, key: str) -> None:
        """Remove a key; no error if there is none."""
        self.visible.pop(key, None)
        self._last += 1
        self._unsynced[self._last] = key, _DELETED

    def mark(self, keys: Collection[str] | None = None) -> int:
        """The point in the sequence of writes that a sync begun now makes durable, of these keys or of all.

        Syncs finish in the order in which they began.
        """
        if keys is not None or self._syncs.get(self._last) is not None:
            self._last += 1  # each sync that is for some keys only has a mark of its own
        self._syncs[self._last] = keys
        return self._last

    def written_after(self, mark: int) -> tuple[str, ...]:
        """The keys that were written after a sync began, so that it does not make their last values durable."""
        return tuple(key for number, (key, _) in self._unsynced.items() if number > mark)

    def covered_by(self, mark: int) -> list[str]:
        """The keys of the unsynced writes that the sync with this mark makes durable."""
        return [self._unsynced[number][0] for number in self._covered(mark, self._syncs.get(mark))]

    def changes_after(self, write: int) -> list[tuple[str, object]]:
        """The unsynced writes after the one with this number, in order, as `kind_of_write` takes them."""
        return [change for number, change in self._unsynced.items() if number > write]

    def finish(self, mark: int) -> None:
        """A sync is done: the writes before its mark are durable."""
        keys = self._syncs.pop(mark, None)
        if keys is None and mark == self._last:
            self._apply(self._unsynced.values())
            self._unsynced.clear()
            self._syncs.clear()
            return
        if keys is None:
            self._syncs = {later: its_keys for later, its_keys in self._syncs.items() if later > mark}
        self._apply(map(self._unsynced.pop, self._covered(mark, keys)))

    @property
    def unsynced(self) -> int:
        """How many writes a kill might lose."""
        return len(self._unsynced)

    def crash(self, keep_prefix: int) -> None:
        """A kill: of the unsynced writes only the first `keep_prefix` are kept."""
        self.crash_keeping([number < keep_prefix for number in range(len(self._unsynced))])

    def crash_keeping(self, kept: Sequence[bool], torn: float | None = None) -> None:
        """A kill that keeps any of the unsynced writes, in their order: those for which `kept` is true.

        The syncs that began before the last of them have finished, so their writes are kept too.
        Of the last one kept only the first part is written if `torn` is given, as a fraction of its length: of a text,
        bytes or a tuple; any other value is as it was before.
        """
        chosen = {number for number, is_kept in zip(self._unsynced, kept, strict=True) if is_kept}
        last = max(chosen, default=0)
        for mark, keys in self._syncs.items():
            if mark < last:
                chosen.update(self._covered(mark, keys))
        survivors = [write for number, write in self._unsynced.items() if number in chosen]
        if survivors and torn is not None:
            key, value = survivors.pop()
            if isinstance(value, str | bytes | tuple):
                survivors.append((key, value[: int(len(value) * torn)]))
        self._apply(survivors)
        self._unsynced.clear()
        self._syncs.clear()
        self.visible = dict(self._durable)

    def _covered(self, mark: int, keys: Collection[str] | None) -> list[int]:
        """The numbers of the unsynced writes that a sync makes durable."""
        unsynced = self._unsynced.items()
        return [number for number, (key, _) in unsynced if number <= mark and (keys is None or key in keys)]

    def _apply(self, writes: Iterable[tuple[str, object]]) -> None:
        for key, value in writes:
            if value is _DELETED:
                self._durable.pop(key, None)
            else:
                self._durable[key] = value


class NodeStorage:
    """What a handler sees of its disk (systems/node.py: Storage); keys of a nested node are kept under its prefix.

    `sync` is what the world does when the handler asks for one.
    """

    __slots__ = ("_disk", "_prefix", "sync")

    def __init__(self, disk: Disk, prefix: str, sync: Callable[[], None]) -> None:
        self._disk = disk
        self._prefix = prefix
        self.sync = sync

    def get(self, key: str, default: object = None) -> object:
        """The value last written under the key, durable or not."""
        return self._disk.visible.get(self._prefix + key, default)

    def put(self, key: str, value: object) -> None:
        """Write a value: one that a message field might have."""
        if not isinstance(value, Message):
            check_value(value, f"the value stored under {key!r}")
        self._disk.put(self._prefix + key, value)

    def delete(self, key: str) -> None:
        """Remove a key; no error if there is none."""
        self._disk.delete(self._prefix + key)

    def keys(self, prefix: str = "") -> list[str]:
        """The keys that begin with the prefix, sorted."""
        whole = self._prefix + prefix
        start = len(self._prefix)
        return sorted(key[start:] for key in self._disk.visible if key.startswith(whole))


def kind_of_write(key: str, value: object) -> str:
    """A write in words that similar writes share, such as `put log/#` or `delete log/#`."""
    return f"{'delete' if value is _DELETED else 'put'} {without_numbers(key)}"


def without_numbers(name: str) -> str:
    """The name of a key or a file, with `#` for each number in it."""
    return _NUMBER.sub("#", name)
