"""Names a violation, and gives the reason for each of its edges.

For example, the checker finds only the cycle (3, 7). This module looks up that transaction 7 read x from 3 (`wr`) but
missed its write of y (`rw`), and names the result "G-single (fractured read)".

The names are Adya's, as Elle uses them: G0 (only writes), G1c (writes and reads), G-single (one missed write),
G-nonadjacent (several, but never two in a row), G2-item (two in a row), G2 (two in a row, and a scan missed one).
The suffixes `-process` and `-realtime` mean that the cycle needs the order of a process, or of real time.

`Transactions` has integer columns. Transaction `t` owns the steps from `first[t]` up to `last[t]`. A step has a `kind`,
a `key` number `k`, and a version in `place`: counted from 1, with 0 for the initial state or an unread append, and -1
if unknown. Version v has the writer `writers[versions[k] + v - 1]` and the value `elements_of(k)[v - 1]`. An *open*
read is one that several writes could explain.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from itertools import compress, count, pairwise
from math import inf
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import (
    FAIL,
    LEFT_OUT,
    LIST,
    OK,
    READ,
    READS,
    UNORDERED,
    UNWRITTEN,
    WRITE,
    Transactions,
)
from splitbrain.histories.transactions.open_reads import Impossible
from splitbrain.histories.transactions.problems import COMMON_NAMES, NAMES, Problem

from ..models.values import canonical, same
from .versions import rank
from .violation import Violation

WW: Final = "ww"
WR: Final = "wr"
RW: Final = "rw"
PROCESS: Final = "process"
REALTIME: Final = "realtime"

NO_ORDER: Final = "no order"
"""The anomaly name for a *tangle*: transactions that no write order explains, although no single cycle shows it."""

_SCAN_ANOMALIES: Final = {"write skew": "write skew through a range", "fractured read": "phantom", "": "phantom"}
"""The common names of cycles with a predicate anti-dependency, by the names that they have without one."""


class Reason(Struct, frozen=True):
    """A dependency edge: why transaction `before` precedes transaction `after`.

    `kind` is one of:

    - `ww`: `before` wrote `value` to `key`, and then `after` wrote `later`. `witness` observed this order.
    - `wr`: `after` read the `value` that `before` wrote.
    - `rw`: `before` read `key` and missed `later`, which `after` wrote.
    - `process`: one process ran both in this order.
    - `realtime`: `before` returned before `after` was called.

    `via` is the path that proves an inferred write order on a register. For `rw`, it leads from the writer of `value`
    to `after`. For `ww`, it leads from `before` to the `witness`, which still read `later`, or to `after` if there is
    no witness. `versions` has the database's versions of `value` and `later`, if these determine the order.

    If the read of an `rw` edge is open, `rivals` has a path that rules out each write that could explain it. The path
    leads from that writer to `after`, or from `before` to that writer.
    """

    before: int
    after: int
    kind: str
    key: Value = None
    value: Value = None
    later: Value = None
    witness: int = -1
    via: tuple[Reason, ...] = ()
    versions: tuple[Value, ...] = ()
    rivals: tuple[tuple[Reason, ...], ...] = ()


class Anomaly(Struct, frozen=True):
    """An isolation anomaly: a cycle of `reasons`, a `problem` with one step, or a `tangle`.

    Attributes:
        also: Its common name, such as "write skew", or "" if it has none.
        seen: (transaction with an unknown outcome, transaction that read from it) pairs.
        reader: For a problem, the transaction that read `value` from `key`.
        others: The transactions that wrote that value or read the key differently. For a tangle, the readers that
            establish the order of its lists.
        tangle: Transactions that violate `level` under every write order.
        cases: The number of ways to resolve the open reads. This is the anomaly of the likeliest one, and each of the
            others also has an anomaly.
    """

    name: str
    also: str = ""
    reasons: tuple[Reason, ...] = ()
    seen: tuple[tuple[int, int], ...] = ()
    problem: Problem | None = None
    reader: int = -1
    key: Value = None
    value: Value = None
    others: tuple[int, ...] = ()
    tangle: tuple[int, ...] = ()
    level: str = ""
    cases: int = 1

    @property
    def title(self) -> str:
        """The name, followed by the common name if there is one."""
        return f"{self.name} ({self.also})" if self.also else self.name

    @property
    def transactions(self) -> tuple[int, ...]:
        """The distinct transactions involved."""
        if self.problem is None:
            return self.tangle or tuple(reason.before for reason in self.reasons)
        return tuple(dict.fromkeys((*self.others, self.reader)))


def anomaly_of(transactions: Transactions, violation: Violation) -> Anomaly:
    """Name a violation, and find the reason for each of its edges."""
    if violation.problem is not None:
        return _problem_anomaly(transactions, *violation.problem)
    if violation.tangle:
        # Add a reader of each whole list that the tangle uses, because it shows the order of the appends.
        used_keys = {
            transactions.key[step]
            for t in violation.tangle
            for step in range(transactions.first[t], transactions.last[t])
        }
        list_lengths = {
            k: transactions.versions[k + 1] - transactions.versions[k]
            for k in sorted(used_keys)
            if transactions.ordered[k] == LIST
        }
        reader_by_key = _readers(transactions, {k: {size} for k, size in list_lengths.items() if size})
        readers = tuple(dict.fromkeys(reader_by_key[k] for k in sorted(reader_by_key)))
        return Anomaly(NO_ORDER, tangle=violation.tangle, level=violation.level, others=readers)

    cycle = violation.cycle
    missed = violation.missed or (None,) * len(cycle)
    pairs = zip(cycle, (*cycle[1:], cycle[0]), missed, strict=True)
    reasons = tuple(reason_between(transactions, *pair, violation.proof_paths.get(pair[:2], ())) for pair in pairs)
    return anomaly_in(transactions, _as_visibility_path(reasons) if violation.by_visibility else reasons)


def anomaly_in(transactions: Transactions, cycle: Sequence[Reason]) -> Anomaly:
    """Build the anomaly for a cycle, rotated to end with an `rw` edge if it has one."""
    end = max((position for position, each in enumerate(cycle, 1) if each.kind == RW), default=0)
    reasons = _merge_process_edges((*cycle[end:], *cycle[:end]))
    involved = dict.fromkeys(each.before for each in flattened(reasons))
    name, common_name = name_of(reasons)
    if any(reason.kind == RW and is_absent_from_scans(transactions, reason.before, reason.key) for reason in reasons):
        name, common_name = name.replace("G2-item", "G2"), _SCAN_ANOMALIES.get(common_name, common_name)
    return Anomaly(
        name,
        common_name,
        reasons,
        tuple((t, _observer_of(transactions, t)) for t in involved if transactions.outcome[t] != OK),
    )


def is_absent_from_scans(transactions: Transactions, t: int, key: Value) -> bool:
    """Return whether the transaction read the key only by scans that omitted it, so a missed write is a phantom."""
    # `items` is set only if the history has predicate reads. LEFT_OUT is the read of a key that a scan omitted.
    if transactions.items is None:
        return False
    return {f for f, on, *_ in transactions.steps_of(t) if f in READS and same(on, key)} == {LEFT_OUT}


def _as_visibility_path(reasons: Sequence[Reason]) -> tuple[Reason, ...]:
    """Relabel the `ww` edges of a visibility path as process order, because overwriting does not imply visibility."""
    return tuple(Reason(reason.before, reason.after, PROCESS) if reason.kind == WW else reason for reason in reasons)


def _merge_process_edges(reasons: Sequence[Reason]) -> tuple[Reason, ...]:
    """Merge consecutive process order edges."""
    merged: list[Reason] = []
    for reason in reasons:
        joined = merged and merged[-1].kind == reason.kind == PROCESS
        merged.append(Reason(merged.pop().before, reason.after, PROCESS) if joined else reason)
    return tuple(merged)


def flattened(reasons: Sequence[Reason]) -> Iterator[Reason]:
    """Yield the reasons recursively, each after the reasons that prove it."""
    for reason in reasons:
        for proof in (reason.via, *reason.rivals):
            yield from flattened(proof)
        yield reason


def shapes(cycle: Sequence[Reason]) -> list[list[str]]:
    """The kinds of edges in the cycle, and in each cycle that reversing an inferred order of writes would close."""
    inferred = (each for each in flattened(cycle) if each.via)
    reversed_write_cycles = ([*(part.kind for part in each.via), RW if each.witness >= 0 else WW] for each in inferred)
    rival_cycles = ([*(part.kind for part in path), WW] for each in flattened(cycle) for path in each.rivals)
    return [[each.kind for each in cycle], *reversed_write_cycles, *rival_cycles]


def has_adjacent_misses(kinds: Sequence[str]) -> bool:
    """Whether a cycle has two `rw` edges in a row. Snapshot isolation allows only such cycles."""
    return (RW, RW) in pairwise((*kinds, kinds[0]))


def last_written(transactions: Transactions, t: int, key: Value) -> Value:
    """The last value that a transaction wrote to a key."""
    return [value for f, on, value, *_ in transactions.steps_of(t) if f not in READS and same(on, key)][-1]


def name_of(reasons: Sequence[Reason]) -> tuple[str, str]:
    """Return the cycle's formal name and its common name, which may be ""."""
    kinds = [reason.kind for reason in reasons]
    rw_count = kinds.count(RW)
    kinds_with_proofs = {each.kind for each in flattened(reasons)}
    if REALTIME in kinds_with_proofs:
        suffix = "-realtime"
    else:
        suffix = "-process" if PROCESS in kinds_with_proofs else ""
    # If the proof of an inferred edge needs two `rw` edges in a row, snapshot isolation allows the anomaly.
    if any(map(has_adjacent_misses, shapes(reasons)[1:])):
        return f"G2-item{suffix}", ""
    if not rw_count and any(reason.via for reason in reasons):
        return f"cyclic versions{suffix}", ""
    if not rw_count:
        name, common_name = ("G1c", "circular information flow") if WR in kinds else ("G0", "dirty write")
        return name + suffix, "" if suffix else common_name
    if has_adjacent_misses(kinds):
        if kinds == [RW, RW] and same(reasons[0].key, reasons[1].key):
            return f"G2-item{suffix}", "lost update"
        return f"G2-item{suffix}", "write skew" if rw_count == len(kinds) else ""
    if rw_count > 1:
        return f"G-nonadjacent{suffix}", "long fork" if sorted(kinds) == [RW, RW, WR, WR] else ""
    return f"G-single{suffix}", _name_of_single(reasons)


def _name_of_single(reasons: Sequence[Reason]) -> str:
    """Return the common name of a cycle with exactly one `rw` edge, or ""."""
    if len(reasons) != 2:
        return "causality violation" if {reason.kind for reason in reasons} <= {RW, WR, PROCESS} else ""
    rw_edge, other = sorted(reasons, key=lambda each: each.kind != RW)
    if other.kind == WW:
        return "lost update" if other.key == rw_edge.key else ""
    return "fractured read" if other.kind == WR else "stale read"


def reason_between(
    transactions: Transactions, before: int, after: int, missed: bool | None, proof_path: Sequence[int] = ()
) -> Reason:
    """Find the reason for an edge. An inferred edge needs its `proof_path`.

    `missed` is True to look for an `rw` edge, False to exclude one, and None for any.
    """
    if proof_path:
        return _inferred_reason(transactions, before, after, proof_path)
    if not missed and (reason := _read_reason(transactions, before, after)):
        return reason
    if reason := _overwrite_reason(transactions, before, after, missed):
        return reason
    return Reason(before, after, PROCESS if transactions.in_session(before, after) else REALTIME)


def _read_reason(transactions: Transactions, before: int, after: int) -> Reason | None:
    """Find a `wr` edge: the last read by `after` that shows a write of `before`."""
    for step in reversed(range(transactions.first[after], transactions.last[after])):
        k, read_version = transactions.key[step], transactions.place[step]
        if transactions.kind[step] != READ or read_version <= 0:
            continue
        oldest_visible = 1 if transactions.ordered[k] == LIST else read_version
        base = transactions.versions[k]
        for version in range(read_version, oldest_visible - 1, -1):
            if transactions.writers[base + version - 1] == before:
                return _versioned_reason(transactions, before, after, WR, k, version, 0)
    return None


def _overwrite_reason(transactions: Transactions, before: int, after: int, missed: bool | None) -> Reason | None:
    """Find an `rw` or `ww` edge: `after` wrote a later version of a key than `before` read or wrote."""
    written = _last_writes(transactions, after)
    read_by_after = _first_reads(transactions, after)
    # An append that was never read has version 0, and follows all versions that were read.
    newest = {k: inf if 0 in versions else max(versions) for k, versions in written.items()}
    for step in range(transactions.first[before], transactions.last[before]):
        k, version = transactions.key[step], transactions.place[step]
        kind = RW if transactions.kind[step] == READ else WW
        if version < 0 or k not in written or missed not in (None, kind == RW):
            continue
        last = written[k][-1]
        if transactions.ordered[k] != UNORDERED:
            if newest[k] > version and (kind == RW or version):
                later = next(other for other in written[k] if not other or other > version)
                return _versioned_reason(transactions, before, after, kind, k, version, later)
        elif reported := _reported_versions(transactions, k, version, last):
            values = transactions.elements_of(k)
            old, new = values[version - 1], values[last - 1]
            return Reason(before, after, kind, transactions.key_named(k), old, new, versions=reported)
        elif kind == RW and (not version or (k, version) in read_by_after):
            # A register write is known to follow only the initial value and the value that its transaction read.
            return _versioned_reason(transactions, before, after, kind, k, version, last)
    return None


def _reported_versions(transactions: Transactions, k: int, earlier: int, later: int) -> tuple[Value, ...]:
    """The versions that the database gave to two values of a register, if they are in this order."""
    old = transactions.revisions.get((k, earlier))
    new = transactions.revisions.get((k, later))
    return (old, new) if old is not None and new is not None and rank(old) < rank(new) else ()


def _inferred_reason(transactions: Transactions, before: int, after: int, path: Sequence[int]) -> Reason:
    """Build the reason for an inferred edge from the path that proves it (see `Violation.proof_paths`)."""
    via = _merge_process_edges([reason_between(transactions, *pair, missed=False) for pair in pairwise(path)])
    is_rw = path[-1] == after
    # Find a key that `reader` read from `writer`, and that `other_writer` also wrote.
    reader, writer, other_writer = (before, path[0], after) if is_rw else (path[-1], after, before)
    written = _last_writes(transactions, other_writer)
    for step in range(transactions.first[reader], transactions.last[reader]):
        k, version = transactions.key[step], transactions.place[step]
        if (
            transactions.kind[step] == READ
            and version > 0
            and k in written
            and transactions.writers[transactions.versions[k] + version - 1] == writer
        ):
            values = transactions.elements_of(k)
            observed, new = values[version - 1], values[written[k][-1] - 1]
            if is_rw:
                return Reason(before, after, RW, transactions.key_named(k), observed, new, via=via)
            return Reason(before, after, WW, transactions.key_named(k), new, observed, reader, _as_visibility_path(via))
    raise AssertionError(path)


def _first_reads(transactions: Transactions, t: int) -> set[tuple[int, int]]:
    """Return (key number, version) for each key whose first step in the transaction is a read."""
    reads, used = set(), set()
    for step in range(transactions.first[t], transactions.last[t]):
        k = transactions.key[step]
        if transactions.kind[step] == READ and k not in used:
            reads.add((k, transactions.place[step]))
        used.add(k)
    return reads


def _last_writes(transactions: Transactions, t: int) -> dict[int, list[int]]:
    """The versions of each key that a transaction wrote."""
    written: dict[int, list[int]] = {}
    for step in range(transactions.first[t], transactions.last[t]):
        if transactions.kind[step] == WRITE:
            written.setdefault(transactions.key[step], []).append(transactions.place[step])
    return written


def _versioned_reason(
    transactions: Transactions, before: int, after: int, kind: str, k: int, earlier: int, later: int
) -> Reason:
    """Build the reason for an edge from two versions of a key. A `ww` edge also gets a witness."""
    elements = transactions.elements_of(k)
    key = transactions.key_named(k)
    value = elements[earlier - 1] if earlier else None
    if kind == WR:
        return Reason(before, after, WR, key, value)
    new = elements[later - 1] if later else _first_unread_append(transactions, after, key, elements)
    if kind == RW:
        return Reason(before, after, RW, key, value, new)
    return Reason(before, after, WW, key, value, new, _reader(transactions, k, later or earlier))


def _first_unread_append(transactions: Transactions, t: int, key: Value, elements: Sequence[Value]) -> Value:
    """Return the first element that the transaction appended to the key and that was never read."""
    written = (value for f, on, value, *_ in transactions.steps_of(t) if f not in READS and same(on, key))
    seen = {*map(canonical, elements)}
    return next(value for value in written if canonical(value) not in seen)


def _reader(transactions: Transactions, k: int, version: int) -> int:
    """The first transaction that has read this version of the key, or a longer list; -1 if there is none."""
    return _readers(transactions, {k: {version}}).get(k, -1)


def _readers(transactions: Transactions, versions: Mapping[int, Set[int]]) -> dict[int, int]:
    """For each key, the first transaction that has read one of its versions, or a longer list."""
    shortest = {k: min(key_versions) for k, key_versions in versions.items() if key_versions}
    readers: dict[int, int] = {}
    # Visit only the steps on keys that are still in `shortest`.
    for step in compress(count(), map(shortest.__contains__, transactions.key)):
        k, version = transactions.key[step], transactions.place[step]
        if transactions.kind[step] == READ and (
            version >= shortest[k] if transactions.ordered[k] == LIST else version in versions[k]
        ):
            readers[k] = transactions.owner(step)
            del shortest[k]
            if not shortest:
                break
    return readers


def _observer_of(transactions: Transactions, t: int) -> int:
    """Return a transaction that read one of the writes of `t`."""
    written = {k: {*versions} - {0} for k, versions in _last_writes(transactions, t).items()}
    readers = _readers(transactions, written)
    return next(readers[k] for k in written if k in readers)


def _problem_anomaly(transactions: Transactions, problem: Problem, t: int, step: int) -> Anomaly:
    """Build the anomaly for a problem. For DUPLICATE, `step` is a key number instead of a step."""
    if problem == Problem.DUPLICATE:
        elements = transactions.elements_of(step)
        first = {canonical(value): at for at, value in reversed([*enumerate(elements)])}
        duplicate = next(value for at, value in enumerate(elements) if first[canonical(value)] < at)
        reader = _reader(transactions, step, len(elements))
        return Anomaly(
            NAMES[problem],
            problem=problem,
            reader=reader,
            key=transactions.key_named(step),
            value=duplicate,
            others=(t,),
        )

    # Find the offending value and the other transactions involved. `at` is the version of the step.
    k, at = transactions.key[step], transactions.place[step]
    key = transactions.key_named(k)
    elements = transactions.elements_of(k)
    base = transactions.versions[k]
    value = elements[at - 1] if at > 0 else None
    others: tuple[int, ...] = ()
    if problem == Problem.INCOMPATIBLE:
        others = (_reader(transactions, k, len(elements)),)
    elif problem in (Problem.UNWRITTEN, Problem.ABORTED, Problem.INTERMEDIATE):
        for version in range(1 if transactions.ordered[k] == LIST else at, at + 1):
            writer = transactions.writers[base + version - 1]
            is_culprit = (
                writer == UNWRITTEN
                if problem == Problem.UNWRITTEN
                else writer >= 0 and transactions.outcome[writer] == FAIL
            )
            if is_culprit or (problem == Problem.INTERMEDIATE and version == at):
                value = elements[version - 1]
                others = (writer,) if writer >= 0 else ()
                break
    elif problem == Problem.MISPLACED:
        others = (_reader(transactions, k, at),)
    # A placeholder for a result that no write can explain, such as a row that one scan returned twice.
    if isinstance(value, Impossible):
        return Anomaly(value.anomaly, problem=problem, reader=t, key=key, value=value)
    common_name = COMMON_NAMES.get(problem, "")
    if problem == Problem.INTERNAL and all(
        transactions.kind[s] == READ for s in range(transactions.first[t], step) if transactions.key[s] == k
    ):
        common_name = "non-repeatable read"
        if any(f == LEFT_OUT and same(on, key) for f, on, *_ in transactions.steps_of(t)):
            # Predicate-many-preceders: a scan omitted a row that another read of the transaction found.
            return Anomaly("PMP", "phantom", problem=problem, reader=t, key=key, value=value)
    return Anomaly(NAMES[problem], common_name, problem=problem, reader=t, key=key, value=value, others=others)
