"""Finds write-write, write-read and read-write dependencies. For registers it finds only write-read ones.

An append that was never read comes after all elements that were read, because every read shows a prefix of the list.
Failed transactions are left out, and so are transactions of unknown outcome whose writes were never read.
"""

from array import array
from collections.abc import Collection, Sequence
from itertools import pairwise

from msgspec import Struct

from splitbrain.histories.columns import NEVER
from splitbrain.histories.transactions.columns import (
    AMBIGUOUS,
    INFO,
    LIST,
    OK,
    READ,
    UNORDERED,
    UNWRITTEN,
    WRITE,
    Transactions,
)
from splitbrain.histories.transactions.problems import Problem


class Edges(Struct, frozen=True):
    """Pairs of nodes, the one that comes first and the other."""

    source: "array[int]"
    target: "array[int]"

    @classmethod
    def of(cls, pairs: Collection[tuple[int, int]]) -> "Edges":
        """The pairs in two columns."""
        return cls(array("i", [a for a, _ in pairs]), array("i", [b for _, b in pairs]))

    def __len__(self) -> int:
        return len(self.source)


class Dependencies(Struct, frozen=True):
    """Between transactions: `writes` (who wrote the next version), `reads` (who read a version), `overwrites` (who
    replaced, or appended to, a version that was read).

    There may be more `nodes` than transactions: whoever read the whole list comes before such a hub, and whoever
    appended what nobody has read comes after it. `happened` says which transactions took effect. `problems` are those
    of single steps: Problem, transaction, step. `unread` has the transactions that wrote versions of which nobody
    knows the order, key by key: groups of more than one.
    """

    nodes: int
    happened: "array[int]"
    writes: Edges
    reads: Edges
    overwrites: Edges
    problems: "array[int]"
    unread: Sequence[Sequence[int]]


def dependencies(given: Transactions) -> Dependencies:
    """Find the dependencies of transactions in linear time."""
    return _Search(given).found()


class _Search:
    def __init__(self, given: Transactions) -> None:
        self.given = given
        self.problems = array("i", given.odd)
        self.happened = _happened(given)
        self.replaced = bytearray(len(given.writers))
        """Of each version, whether its own transaction went on to write the key."""
        self.unread: dict[int, list[int]] = {}
        """Who appended to each list what nobody has read."""
        self.full: dict[int, list[int]] = {}
        """Who has read all of a list that was appended to later."""
        self.dirty = [NEVER] * len(given.ordered)
        """How many elements of each list come before the first that was aborted, or that nobody wrote."""
        self.before: tuple[list[int], list[int]] = [], []
        self.seen: tuple[list[int], list[int]] = [], []
        self.after: tuple[list[int], list[int]] = [], []

    def found(self) -> Dependencies:
        self._order_writes()
        self._own_writes()
        self._follow_reads()
        nodes = len(self.given)
        for k, writers in self.unread.items():
            nodes = self._link(self.full.get(k, []), writers, nodes)
        writes, reads, overwrites = (
            Edges(array("i", some), array("i", others)) for some, others in (self.before, self.seen, self.after)
        )
        unread = [writers for writers in self.unread.values() if len(writers) > 1]
        return Dependencies(nodes, self.happened, writes, reads, overwrites, _sorted(self.problems), unread)

    def _order_writes(self) -> None:
        """Who wrote a version comes before who wrote the next."""
        versions, writers, happened = self.given.versions, self.given.writers, self.happened
        source, target = self.before
        for k, (first, last) in enumerate(pairwise(versions)):
            if self.given.ordered[k] == UNORDERED:
                continue
            clean = False
            before = -1
            for place in range(first, last):
                writer = writers[place]
                if writer < 0 or not happened[writer]:
                    if writer != AMBIGUOUS and not clean:
                        self.dirty[k], clean = place - first, True
                    continue
                if before != writer and before >= 0:
                    source.append(before)
                    target.append(writer)
                before = writer

    def _own_writes(self) -> None:
        """Find versions that their own transaction replaced, and appends that nobody has read."""
        given, happened = self.given, self.happened
        kind, key, place, versions = given.kind, given.key, given.place, given.versions
        writer, latest = [-1] * len(given.ordered), [0] * len(given.ordered)
        for t, (first, last) in enumerate(zip(given.first, given.last, strict=True)):
            for step in range(first, last):
                if kind[step] == READ:
                    continue
                k, at = key[step], place[step]
                if writer[k] == t:
                    before = latest[k]
                    if before and happened[t]:
                        self.replaced[versions[k] + before - 1] = 1
                    if at and (not before or at <= before) and happened[t] and given.ordered[k] != UNORDERED:
                        self.problems.extend((Problem.MISPLACED, t, step))
                writer[k], latest[k] = t, at
                if not at and happened[t]:
                    some = self.unread.setdefault(k, [])
                    if not some or some[-1] != t:
                        some.append(t)
        source, target = self.before
        for k, some in self.unread.items():
            own = reversed(given.writers[versions[k] : versions[k + 1]])
            end = next((writer for writer in own if writer >= 0 and happened[writer]), -1)
            if end < 0:
                continue
            for t in some:
                if t != end:
                    source.append(end)
                    target.append(t)

    def _follow_reads(self) -> None:
        """Who wrote a version comes before who read it, and that one before who wrote the next."""
        given, happened, replaced, dirty = self.given, self.happened, self.replaced, self.dirty
        kind, key, place, versions, ordered = given.kind, given.key, given.place, given.versions, given.ordered
        writers, problems = given.writers, self.problems
        seen_source, seen_target = self.seen
        after_source, after_target = self.after
        keys = len(ordered)
        user, known, own, own_first, own_last = ([-1] * keys for _ in range(5))
        for t, (first, last) in enumerate(zip(given.first, given.last, strict=True)):
            if given.outcome[t] != OK:
                continue
            once = last - first == 1 or len({*key[first:last]}) == last - first  # then nothing can contradict itself
            for step in range(first, last):
                k, at = key[step], place[step]
                if once:
                    if kind[step] == WRITE:
                        continue
                elif user[k] != t:
                    user[k], known[k], own[k] = t, -1, 0
                if kind[step] == WRITE:
                    if not own[k]:
                        own_first[k] = at
                    own[k] += 1
                    own_last[k] = at
                    continue
                if at < 0:
                    continue
                if not once:
                    outside = at
                    if own[k]:
                        outside = at - own[k] if ordered[k] == LIST else known[k]
                        if not at or own_last[k] != at or (ordered[k] == LIST and own_first[k] != outside + 1):
                            problems.extend((Problem.INTERNAL, t, step))
                    if known[k] not in (-1, outside):
                        problems.extend((Problem.INTERNAL, t, step))
                    known[k] = outside
                version = versions[k] + at
                if at:
                    writer = writers[version - 1]
                    if at > dirty[k] or (
                        ordered[k] != LIST and writer != AMBIGUOUS and not (writer >= 0 and happened[writer])
                    ):
                        self._find_dirty(t, step, k, at)
                    if writer == t:
                        if not any(kind[s] == WRITE and key[s] == k and place[s] == at for s in range(first, step)):
                            problems.extend((Problem.FUTURE, t, step))
                    elif writer >= 0 and happened[writer]:
                        if replaced[version - 1]:
                            problems.extend((Problem.INTERMEDIATE, t, step))
                        seen_source.append(writer)
                        seen_target.append(t)
                if ordered[k] == UNORDERED:
                    continue
                if version < versions[k + 1]:
                    writer = writers[version]
                    if writer >= 0 and writer != t and happened[writer]:
                        after_source.append(t)
                        after_target.append(writer)
                elif k in self.unread:
                    self.full.setdefault(k, []).append(t)

    def _find_dirty(self, t: int, step: int, k: int, at: int) -> None:
        """Say which elements should not have been read: those of a list, or the one value of a register."""
        base = self.given.versions[k]
        begin = self.dirty[k] if self.given.ordered[k] == LIST else at - 1
        found = {self.given.writers[base + place] for place in range(begin, at)}
        if UNWRITTEN in found:
            self.problems.extend((Problem.UNWRITTEN, t, step))
        if any(writer >= 0 and writer != t and not self.happened[writer] for writer in found):
            self.problems.extend((Problem.ABORTED, t, step))

    def _link(self, readers: list[int], writers: list[int], nodes: int) -> int:
        """Let who read the whole list come before who appended what nobody has read; how many nodes there are then.

        That takes few edges: through someone who did both, or else through a node of its own.
        """
        source, target = self.after
        if len(writers) == 1 or len(readers) <= 1:
            pairs = [(reader, writer) for reader in readers for writer in writers if reader != writer]
        else:
            both = min(set(readers).intersection(writers), default=nodes)
            pairs = [(reader, both) for reader in readers if reader != both]
            pairs += [(both, writer) for writer in writers if writer != both]
            nodes += both == nodes
        source += [reader for reader, _ in pairs]
        target += [writer for _, writer in pairs]
        return nodes


def _sorted(problems: "array[int]") -> "array[int]":
    """The problems by kind, then by transaction."""
    triples = sorted(zip(problems[::3], problems[1::3], problems[2::3], strict=True))
    return array("i", [number for triple in triples for number in triple])


def _happened(given: Transactions) -> "array[int]":
    """Which transactions took effect: those that were ok, and those of unknown outcome of which somebody read."""
    happened = array("B", [outcome == OK for outcome in given.outcome])
    if INFO not in given.outcome:
        return happened
    for k, (first, last) in enumerate(pairwise(given.versions)):
        if given.ordered[k] != LIST:
            continue
        for writer in given.writers[first:last]:
            if writer >= 0 and given.outcome[writer] == INFO:
                happened[writer] = 1
    for kind, k, at in zip(given.kind, given.key, given.place, strict=True):
        if kind == READ and at > 0 and given.ordered[k] != LIST:
            writer = given.writers[given.versions[k] + at - 1]
            if writer >= 0 and given.outcome[writer] == INFO:
                happened[writer] = 1
    return happened
