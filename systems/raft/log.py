"""The log of one replica, in memory and on its disk (sections 5.3 and 7)."""

from collections.abc import Sequence

from ..node import Storage
from .messages import Entry, Snapshot


class Log:
    """The entries from index `base + 1` on. Earlier entries are committed, and have been compacted into a snapshot.

    A kill may keep any prefix of the writes, and each prefix must leave a valid log. Entries are therefore written in
    ascending order, and conflicting entries are deleted in descending order before they are replaced.
    """

    def __init__(self, members: Sequence[str]) -> None:
        self.base = 0
        self.base_term = 0
        self.last = 0
        """The index of the last entry."""
        self.entries: list[Entry] = []
        self.configurations = [(0, tuple(members))]
        """The (index, members) of each configuration, with the current one last."""

    @property
    def last_term(self) -> int:
        """The term of the last entry."""
        return self.entries[-1].term if self.entries else self.base_term

    @property
    def members(self) -> tuple[str, ...]:
        """The present members of the group: a configuration counts as soon as it is in the log, committed or not."""
        return self.configurations[-1][1]

    @property
    def changed(self) -> int:
        """The index of the entry with the present configuration."""
        return self.configurations[-1][0]

    def entry(self, index: int) -> Entry:
        """The entry at an index after `base`."""
        return self.entries[index - self.base - 1]

    def term(self, index: int) -> int:
        """The term of the entry at an index from `base` on."""
        return self.base_term if index == self.base else self.entries[index - self.base - 1].term

    def since(self, index: int, limit: int) -> tuple[Entry, ...]:
        """Return up to `limit` entries, starting at `index`."""
        start = index - self.base - 1
        return tuple(self.entries[start : start + limit])

    def holds(self, index: int, term: int) -> bool:
        """Return whether the log has an entry with this index and term. Compacted entries are committed, so they always
        match.
        """
        return index <= self.base or (index <= self.last and self.entries[index - self.base - 1].term == term)

    def conflict(self, index: int) -> int:
        """Return the index that the leader should try next after a mismatch at `index` (section 5.3).

        If the log is too short, this is its end. Otherwise it is the first entry of the conflicting term, because the
        leader may lack all entries of that term.
        """
        if index > self.last:
            return self.last + 1
        first = index
        while first - 1 > self.base and self.term(first - 1) == self.term(index):
            first -= 1
        return first

    def members_at(self, index: int) -> tuple[str, ...]:
        """Return the membership as of the entry at this index."""
        changed, members = self.configurations[-1]
        if changed > index:
            members = next(members for changed, members in reversed(self.configurations) if changed <= index)
        return members

    def append(self, storage: Storage, entry: Entry) -> None:
        """Add an entry at the end."""
        self.last += 1
        self.entries.append(entry)
        if entry.members is not None:
            self.configurations.append((self.last, entry.members))
        storage.put(f"entry/{self.last}", entry)

    def cut(self, storage: Storage, index: int) -> None:
        """Remove the entries from this index on."""
        while self.last >= index:
            storage.delete(f"entry/{self.last}")
            self.entries.pop()
            self.last -= 1
        while self.configurations[-1][0] >= index:
            self.configurations.pop()

    def forget(self, storage: Storage, upto: int) -> None:
        """Discard the entries up to this index, which a snapshot must cover."""
        if upto <= self.base:
            return
        self.configurations = [
            (upto, self.members_at(upto)),
            *(changed for changed in self.configurations if changed[0] > upto),
        ]
        self.base_term = self.term(upto)
        for index in range(self.base + 1, upto + 1):
            storage.delete(f"entry/{index}")
        del self.entries[: upto - self.base]
        self.base = upto

    def install(self, storage: Storage, snapshot: Snapshot) -> None:
        """Make a stored snapshot the log's base. Keep later entries only if the log matches it (section 7)."""
        if self.holds(snapshot.index, snapshot.term):
            self.forget(storage, snapshot.index)
            return
        self.cut(storage, self.base + 1)
        self.base = self.last = snapshot.index
        self.base_term = snapshot.term
        self.configurations = [(snapshot.index, snapshot.members)]

    def load(self, storage: Storage, snapshot: Snapshot) -> None:
        """Load the entries from disk, and discard any that the snapshot supersedes, as a kill may leave behind."""
        stored = sorted(int(key.removeprefix("entry/")) for key in storage.keys("entry/"))
        self.base = self.last = stored[0] - 1 if stored else snapshot.index
        self.base_term = snapshot.term
        self.configurations = [(self.base, snapshot.members)]
        for index in stored:
            entry = storage.get(f"entry/{index}")
            assert isinstance(entry, Entry)
            self.entries.append(entry)
            self.last += 1
            if entry.members is not None:
                self.configurations.append((index, entry.members))
        self.install(storage, snapshot)
