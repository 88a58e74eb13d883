"""A node's durable store as a pure data structure, which separates synced from unsynced writes.

For example, after `put("a", 1)`, `sync = mark()`, `put("b", 2)` and `finish(sync)`, a kill can lose only "b".
"""

import re
from collections.abc import Callable, Collection, Iterable, Sequence

from .codec import check_value
from .node import Message

_DELETED = sentinel("_DELETED")
_NUMBER = re.compile(r"\d+")


class Disk:
    """One node's store. Writes are visible immediately, and durable once a sync that covers them has finished.

    Writes are numbered in order. A sync is identified by its *mark*, its position in that sequence.

    A sync is a barrier. The simulator lets a program continue during a sync, but a real program would wait. A write
    that follows a sync therefore survives a kill only if all writes covered by that sync survive too.
    """

    def __init__(self) -> None:
        self.visible: dict[str, object] = {}
        self._durable: dict[str, object] = {}
        self._unsynced: dict[int, tuple[str, object]] = {}
        """Writes by their numbers, in order."""
        self._last = 0
        """The latest sequence number, of a write or of a sync's mark."""
        self._syncs: dict[int, Collection[str] | None] = {}
        """The unfinished syncs by their marks, in order, each with the keys that it makes durable (None: all)."""

    def __repr__(self) -> str:
        """The durable values and the unsynced writes, equal for disks with the same content."""
        return f"<Disk: {sorted(self._durable.items())}, then {[*self._unsynced.values()]}>"

    def copy(self) -> Disk:
        """Return an independent copy."""
        other = Disk()
        other.visible = dict(self.visible)
        other._durable = dict(self._durable)
        other._last = self._last
        other._unsynced = dict(self._unsynced)
        other._syncs = dict(self._syncs)
        return other

    @property
    def writes(self) -> int:
        """The number of the last write."""
        return self._last

    def put(self, key: str, value: object) -> None:
        self.visible[key] = value
        self._last += 1
        self._unsynced[self._last] = key, value

    def delete(self, key: str) -> None:
        """Remove a key; no error if there is none."""
        self.visible.pop(key, None)
        self._last += 1
        self._unsynced[self._last] = key, _DELETED

    def mark(self, keys: Collection[str] | None = None) -> int:
        """Start a sync of `keys`, or of all keys, and return its mark.

        Syncs must finish in the order in which they started.
        """
        if keys is not None or self._syncs.get(self._last) is not None:
            self._last += 1  # a partial sync never shares its mark with another sync
        self._syncs[self._last] = keys
        return self._last

    def written_after(self, mark: int) -> tuple[str, ...]:
        """The keys that were written after a sync began, so that it does not make their last values durable."""
        return tuple(key for number, (key, _) in self._unsynced.items() if number > mark)

    def covered_by(self, mark: int) -> list[str]:
        """The keys of the unsynced writes that the sync with this mark makes durable."""
        return [self._unsynced[number][0] for number in self._covered(mark, self._syncs.get(mark))]

    def changes_after(self, write: int) -> list[tuple[str, object]]:
        """Return the (key, value) of each unsynced write after sequence number `write`, in order."""
        return [change for number, change in self._unsynced.items() if number > write]

    def finish(self, mark: int) -> None:
        """Complete a sync, which makes the writes that it covers durable."""
        keys = self._syncs.pop(mark, None)
        if keys is None and mark == self._last:  # A full sync with no later write: everything is durable.
            self._apply(self._unsynced.values())
            self._unsynced.clear()
            self._syncs.clear()
            return
        if keys is None:  # A full sync also completes all earlier ones.
            self._syncs = {later: its_keys for later, its_keys in self._syncs.items() if later > mark}
        self._apply(map(self._unsynced.pop, self._covered(mark, keys)))

    @property
    def unsynced(self) -> int:
        """How many writes a kill might lose."""
        return len(self._unsynced)

    def crash(self, keep_prefix: int) -> None:
        """Simulate a kill that keeps only the first `keep_prefix` unsynced writes."""
        self.crash_keeping([number < keep_prefix for number in range(len(self._unsynced))])

    def crash_keeping(self, survives: Sequence[bool], torn: float | None = None) -> None:
        """Simulate a kill that keeps a subset of the unsynced writes. `survives` has one flag per write, in order.

        Syncs that started before the last kept write count as finished, so their writes are kept too.

        With `torn`, the last kept write is truncated to that fraction of its length if it is a str, bytes or tuple. A
        torn write of any other type is lost.
        """
        chosen = {number for number, is_survivor in zip(self._unsynced, survives, strict=True) if is_survivor}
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
    """A handler's view of its disk (`Storage` in node.py). A nested node's keys are stored under its prefix.

    The runtime provides the `sync` callback.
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
        """Write a value, which must be valid as a message field."""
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
    """Return a label that similar writes share, such as `put log/#` or `delete log/#`."""
    return f"{'delete' if value is _DELETED else 'put'} {without_numbers(key)}"


def without_numbers(name: str) -> str:
    """Replace each number in a key or file name with `#`."""
    return _NUMBER.sub("#", name)
