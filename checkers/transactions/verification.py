"""Double-checks an isolation anomaly before it is reported, so that a bug in the search cannot cause a false alarm.

The check uses the transactions' recorded steps, not the graphs that found the anomaly. For example, in this write skew,
each transaction must precede the other, because it missed the other's write:

    T1: read x = null, write y = 1      Reason(before=T1, after=T2, kind="rw", key="x", later=2)
    T2: read y = null, write x = 2      Reason(before=T2, after=T1, kind="rw", key="y", later=1)

`is_confirmed` finds each edge's read and write in the steps, and checks that the level forbids such a cycle.

`t` is a transaction number. A step is `(f, key, value)`, optionally followed by the database's version of the value. A
key is a list (appended to) or a register (overwritten). A read is *open* if several writes, its *rivals*, could explain
it. `canonical` converts keys and values for comparison.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from itertools import chain, combinations, permutations

from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import FAIL, OK, READS, UNORDERED, Step, Transactions
from splitbrain.histories.transactions.open_reads import INITIAL, AmbiguousRead
from splitbrain.histories.transactions.problems import Problem
from splitbrain.support.time_limit import in_time

from ..models.values import canonical, same
from .anomalies import PROCESS, REALTIME, RW, WR, WW, Anomaly, Reason, flattened, has_adjacent_misses, shapes
from .levels import MONOTONIC, VISIBILITY, respects_sessions, respects_time
from .refutation import Choice, Edges, is_refuted
from .versions import rank


def is_confirmed(
    transactions: Transactions, anomaly: Anomaly, level: str, spent: Callable[[], bool] = lambda: False
) -> bool:
    """Return whether the recorded steps prove the anomaly, which has one of three forms.

    - `problem`: a result that is wrong in any order, such as a read of an aborted write.
    - `tangle`: transactions that violate the level in every write order. This search gives up once `spent()` is true.
    - `reasons`: the edges of a dependency cycle.
    """
    if anomaly.problem is not None:
        return _RecordedSteps(transactions).proves_problem(anomaly)
    if anomaly.tangle:
        return _Tangle(transactions, anomaly).has_no_order(spent)
    reasons = anomaly.reasons
    steps = _RecordedSteps(transactions)
    ends = [edge.after for edge in reasons[-1:] + reasons[:-1]]  # Each edge must start where the previous one ends.
    reader_by_writer = dict(anomaly.seen)  # A writer with an unknown outcome counts only if its write was read.
    return (
        len(reasons) > 1
        and ends == [reason.before for reason in reasons]
        # An edge may have its own proof, a path of edges. `shapes` and `flattened` include those paths.
        and all(_forbids(level, kinds) for kinds in shapes(reasons))
        and all(steps.happened(edge.before, reader_by_writer) for edge in flattened(reasons))
        and all(map(steps.proves, reasons))
        and (level != MONOTONIC or steps.saw_first(reasons))
    )


def _forbids(level: str, kinds: Sequence[str]) -> bool:
    """Whether the level forbids a cycle with these kinds of edges."""
    if (PROCESS in kinds and not respects_sessions(level)) or (REALTIME in kinds and not respects_time(level)):
        return False
    if RW not in kinds or level.endswith("serializable"):
        return True
    if level in (*VISIBILITY, MONOTONIC):
        # A reader missed a write of a transaction that it saw: directly or, under `causal`, through others.
        return kinds.count(RW) == 1 and WW not in kinds and (level == "causal" or len(kinds) == 2)
    # Snapshot isolation allows only cycles with two consecutive `rw` edges, such as write skew.
    return level.endswith("snapshot-isolation") and not has_adjacent_misses(kinds)


class _RecordedSteps:
    """Looks up what transactions read and wrote, and checks single edges and problems against that."""

    def __init__(self, transactions: Transactions) -> None:
        self.transactions = transactions
        self._by_key: dict[int, dict[object, list[Step]]] = {}

    def on_key(self, t: int, key: Value) -> Sequence[Step]:
        """The steps of a transaction on one key. Its text is decoded once, however many keys are asked for."""
        if t not in self._by_key:
            self._by_key[t] = {}
            for step in self.transactions.steps_of(t):
                self._by_key[t].setdefault(canonical(step[1]), []).append(step)
        return self._by_key[t].get(canonical(key), ())

    @cached_property
    def registers(self) -> set[object]:
        """The keys that are written whole, although their values may be lists."""
        return {
            canonical(self.transactions.key_named(k))
            for k, kind in enumerate(self.transactions.ordered)
            if kind == UNORDERED
        }

    @cached_property
    def versions(self) -> dict[tuple[object, object], Value]:
        """The versions that the database reported, by key and value."""
        transactions = self.transactions
        steps: Iterator[Sequence[Value]] = (
            s for t in transactions.standing if transactions.outcome[t] == OK for s in transactions.steps_of(t)
        )
        versioned_steps = (
            [step for step in steps if len(step) > 3 and step[3] is not None] if transactions.revisions else []
        )
        return {(canonical(key), canonical(value)): version for _, key, value, version in reversed(versioned_steps)}

    def is_older(self, key: Value, value: object, later: object) -> bool:
        """Whether the database reported a lower version for a value than for another."""
        old, new = (self.versions.get((canonical(key), each)) for each in (value, later))
        return old is not None and new is not None and rank(old) < rank(new)

    def elements(self, key: Value, value: Value) -> list[object]:
        """The result of a read as a list: the elements of a list, or the one value of a register."""
        if isinstance(value, tuple) and not (value and canonical(key) in self.registers):
            return [*map(canonical, value)]
        return [] if value is None else [canonical(value)]

    def written(self, t: int, key: Value) -> list[object]:
        """Return the values that the transaction wrote to the key, in order."""
        return [canonical(value) for f, _, value, *_ in self.on_key(t, key) if f not in READS]

    def results(self, t: int, key: Value) -> list[list[object]]:
        """Return the `elements` of each committed read of the key by the transaction, excluding open reads."""
        if self.transactions.outcome[t] != OK:
            return []
        reads = [rest[0] if rest else None for f, _, *rest in self.on_key(t, key) if f in READS]
        return [self.elements(key, read) for read in reads if not isinstance(read, AmbiguousRead)]

    def open_reads(self, t: int, key: Value) -> list[AmbiguousRead]:
        """The reads of a key by a transaction that several writes would explain."""
        values: list[object] = [step[2] for step in self.on_key(t, key)] if self.transactions.open else []
        return [value for value in values if isinstance(value, AmbiguousRead)]

    def happened(self, t: int, seen: dict[int, int]) -> bool:
        """Return whether the transaction was acknowledged, or its reader in `seen` observed one of its writes."""
        if self.transactions.outcome[t] == OK:
            return True
        if self.transactions.outcome[t] == FAIL or t not in seen:
            return False
        keys = {canonical(key): key for f, key, *_ in self.transactions.steps_of(t) if f not in READS}.values()
        return any(not {*self.written(t, key)}.isdisjoint(chain(*self.results(seen[t], key))) for key in keys)

    def proves(self, reason: Reason) -> bool:
        """Return whether the recorded steps prove that transaction `before` precedes `after`.

        - `wr`: `after` read the `value` that `before` wrote.
        - `rw`: `before` read the key, and missed the value `later`, which `after` wrote.
        - `ww`: `before` wrote `value`, and then `after` wrote `later`.
        """
        before, after, key = reason.before, reason.after, reason.key
        if reason.kind == PROCESS:
            return self.transactions.in_session(before, after)
        if reason.kind == REALTIME:
            return self.transactions.precedes(before, after)
        value, later = canonical(reason.value), canonical(reason.later)
        if reason.kind == WR:
            return value in self.written(before, key) and any(value in result for result in self.results(after, key))

        if later not in self.written(after, key):
            return False
        if reason.rivals:  # an `rw` edge from an open read
            return any(self._rules_out(reason, read) for read in self.open_reads(before, key))
        if reason.versions:  # The database's version numbers order the two values.
            used = [value] in self.results(before, key) if reason.kind == RW else value in self.written(before, key)
            return used and self.is_older(key, value, later)
        if reason.kind == RW and canonical(key) not in self.registers:
            return any(later not in result for result in self.results(before, key))
        if reason.kind == RW:
            return self._has_missed(reason)

        # Only `ww` remains. Its proof is a path (`via`) to `after`, a path to a reader (`witness`) that still read
        # `later`, or a list in which the witness saw the order. `witness` is -1 if there is none.
        if reason.via and reason.witness < 0:
            return value in self.written(before, key) and self._is_proven_path(reason.via, before, after)
        if reason.via:
            leads = self._is_proven_path(reason.via, before, reason.witness)
            return leads and value in self.written(before, key) and [later] in self.results(reason.witness, key)
        orders = self.results(reason.witness, key) if reason.witness >= 0 else []
        return value in self.written(before, key) and any(_in_order(result, value, later) for result in orders)

    def _has_missed(self, reason: Reason) -> bool:
        """Return whether the recorded steps prove an `rw` edge on a register."""
        value = [] if reason.value is None else [canonical(reason.value)]
        if value not in self.results(reason.before, reason.key):
            return False
        writer_first_f = next((f for f, *_ in self.on_key(reason.after, reason.key)), "")
        if not value or (writer_first_f in READS and value in self.results(reason.after, reason.key)):
            return True  # It read the initial value, or a value that the writer read and replaced.

        # Otherwise, `via` must prove that the value was written before the missed one.
        writer = reason.via[0].before if reason.via else -1
        return (
            writer >= 0
            and value[0] in self.written(writer, reason.key)
            and self._is_proven_path(reason.via, writer, reason.after)
        )

    def saw_first(self, cycle: Sequence[Reason]) -> bool:
        """Whether each reader missed a write only after it had seen the writer, which monotonic atomic view forbids."""

        def reads_of(t: int, key: Value) -> list[tuple[int, list[object]]]:
            steps = enumerate(self.transactions.steps_of(t))
            return [(index, self.elements(key, s[2])) for index, s in steps if s[0] in READS and same(s[1], key)]

        for previous_edge, edge in zip((cycle[-1], *cycle), cycle, strict=False):
            if edge.kind == RW or edge.via:
                wr_edge = edge.via[0] if edge.via else previous_edge
                seen_at_step = min(
                    index
                    for index, result in reads_of(wr_edge.after, wr_edge.key)
                    if canonical(wr_edge.value) in result
                )
                later_reads = [result for index, result in reads_of(wr_edge.after, edge.key) if index > seen_at_step]
                # A later read must lack `later` for a plain `rw` edge, and return it for an inferred order (`via`).
                if not any((canonical(edge.later) in result) == bool(edge.via) for result in later_reads):
                    return False
        return True

    def _rules_out(self, reason: Reason, read: AmbiguousRead) -> bool:
        """Whether each write that would explain an open read is older than the missed one, or too late for the read."""
        older = {path[0].before for path in reason.rivals if self._is_proven_path(path, path[0].before, reason.after)}
        late = {path[-1].after for path in reason.rivals if self._is_proven_path(path, reason.before, path[-1].after)}
        return reason.after not in read.writers and read.writers.keys() <= {INITIAL, reason.before, *older, *late}

    def _is_proven_path(self, reasons: Sequence[Reason], begin: int, end: int) -> bool:
        """Return whether the reasons form a proven path from `begin` to `end`."""
        path = [begin, *(reason.after for reason in reasons)]
        return path[-1] == end and path[:-1] == [reason.before for reason in reasons] and all(map(self.proves, reasons))

    def proves_problem(self, anomaly: Anomaly) -> bool:
        """Return whether the reader's result has the claimed problem. `others[0]` is the other transaction involved."""
        key = anomaly.key
        value = canonical(anomaly.value)
        reader = anomaly.reader
        reads = self.results(reader, key)
        if anomaly.problem == Problem.UNWRITTEN:  # No transaction wrote the value.
            transactions = self.transactions
            keys = {*transactions.key[transactions.first[reader] : transactions.last[reader]]}
            possible_writers = {transactions.owner(step) for step, k in enumerate(transactions.key) if k in keys}
            return any(value in result for result in reads) and not any(
                value in self.written(t, key) for t in possible_writers
            )
        if anomaly.problem == Problem.DUPLICATE:
            return any(result.count(value) > 1 for result in reads)
        if anomaly.problem == Problem.INCOMPATIBLE:  # Of two reads of a list, neither is a prefix of the other.
            others = {*map(tuple, self.results(anomaly.others[0], key))}
            return any(a[: len(b)] != b[: len(a)] for a in {*map(tuple, reads)} for b in others)
        if anomaly.problem == Problem.ABORTED:
            writer = anomaly.others[0]
            seen = any(value in result for result in reads)
            return seen and self.transactions.outcome[writer] == FAIL and value in self.written(writer, key)
        if anomaly.problem == Problem.INTERMEDIATE:  # The read ends at a write that was not its writer's last.
            own = self.written(anomaly.others[0], key)
            return value in own[:-1] and any(result and result[-1] == value for result in reads)
        if anomaly.problem == Problem.MISPLACED:  # Here, `reader` made appends that the other saw out of order.
            own = self.written(reader, key)
            is_own = {*own}.__contains__
            observed_orders = [[*filter(is_own, result)] for result in self.results(anomaly.others[0], key)]
            return any(mine != own[: len(mine)] for mine in observed_orders)
        return self._contradicts_itself(reader, key)

    def _contradicts_itself(self, t: int, key: Value) -> bool:
        """Return whether a read contradicts the transaction's earlier steps, or returns one of its later writes."""
        if any(each.is_internal for each in self.open_reads(t, key)):
            return True
        # Each read must return `known_prefix + own_writes`. After `read [1]` and `append 2`, that is [1] + [2]. The
        # prefix is unknown until the first read, and a register write resets both parts.
        future_writes = Counter(self.written(t, key))
        known_prefix: list[object] | None = None
        own_writes: list[object] = []
        reads = iter(self.results(t, key))
        for f, _, value, *_ in self.on_key(t, key):
            if f not in READS:
                own_writes = own_writes if f == "append" else []
                own_writes.append(canonical(value))
                future_writes[own_writes[-1]] -= 1
                known_prefix = known_prefix if f == "append" else []
            if f not in READS or isinstance(value, AmbiguousRead):
                continue
            result = next(reads)
            if any(future_writes[each] for each in result):
                return True
            prefix = result[: len(result) - len(own_writes)] if own_writes else result
            if result[len(prefix) :] != own_writes or (known_prefix is not None and prefix != known_prefix):
                return True
            known_prefix = prefix
        return False


def _in_order(elements: Sequence[object], value: object, later: object) -> bool:
    """Whether a list shows `value` before `later`. Lists only grow, so an absent `later` comes afterwards."""
    return value in elements and (later not in elements or elements.index(value) < elements.index(later))


class _Tangle:
    """Proves that no order of a few transactions' starts and commits explains their reads.

    `start` and `commit` map transactions to graph nodes, and the edge (a, b) means that a comes first. All `certain`
    edges hold. Each of the `choices` has alternative lists of edges, of which one must hold.
    """

    def __init__(self, transactions: Transactions, anomaly: Anomaly) -> None:
        self.steps = _RecordedSteps(transactions)
        self.anomaly = anomaly
        self.start = {t: node for node, t in enumerate(anomaly.tangle)}
        # Under snapshot isolation, a transaction's start and commit are two graph nodes. Otherwise, they are one.
        offset = len(self.start) if anomaly.level.endswith("snapshot-isolation") else 0
        self.commit = {t: node + offset for t, node in self.start.items()}
        self.certain = [(node, node + offset) for node in range(offset)]
        self.choices: list[Choice] = []

    def has_no_order(self, spent: Callable[[], bool]) -> bool:
        """Return whether every combination of alternatives has a cycle."""
        transactions, level = self.steps.transactions, self.anomaly.level
        for a, b in in_time(permutations(self.start, 2)):
            by_session = respects_sessions(level) and transactions.in_session(a, b)
            if by_session or (respects_time(level) and transactions.precedes(a, b)):
                self.certain.append((self.commit[a], self.start[b]))
        keys = {canonical(key): key for t in self.start for _, key, *_ in transactions.steps_of(t)}
        for key in keys.values():
            self._constrain(key)
        choices = dict.fromkeys(tuple(map(tuple, sides)) for sides in self.choices)  # keys often repeat them
        return is_refuted(max(self.commit.values()) + 1, self.certain, [*choices], spent)

    def _constrain(self, key: Value) -> None:
        """Add the edges and choices that follow from one key. Only each transaction's last write to it counts."""
        steps, start, commit = self.steps, self.start, self.commit
        is_list = canonical(key) not in steps.registers
        writes = {t: own[-1] for t in start if (own := steps.written(t, key))}
        reads = [(t, result) for t in start for result in steps.results(t, key)]
        orders = [result for t in self.anomaly.others for result in steps.results(t, key)] if is_list else []

        def ordered(a: int, b: int) -> Edges:
            """The edges if `a` wrote before `b`. On a register, the readers of `a` then start before `b` commits."""
            readers = (t for t, result in reads if not is_list and result == [writes[a]] and t != b)
            return [(commit[a], start[b]), *((start[t], commit[b]) for t in readers)]

        # 1. A reader starts after the commits that it saw, and before those that it provably missed.
        for t, result in reads:
            for writer in in_time(sorted(writes.keys() - {t})):
                if writes[writer] in result:
                    self.certain.append((commit[writer], start[t]))
                elif (
                    is_list
                    or not result  # It read the initial value.
                    or result in steps.results(writer, key)  # It read the value that the writer replaced.
                    or steps.is_older(key, result[0], writes[writer])
                ):
                    self.certain.append((start[t], commit[writer]))

        # 2. Two writes occur in one order or the other. Versions or an observed list may determine which.
        for a, b in in_time(permutations(writes, 2)):
            if steps.is_older(key, writes[a], writes[b]) or any(
                _in_order(each, writes[a], writes[b]) for each in orders
            ):
                self.certain += ordered(a, b)
        self.choices += [(ordered(a, b), ordered(b, a)) for a, b in in_time(combinations(writes, 2))]

        # 3. An open read cannot directly follow a write, or the initial state, that does not explain it.
        for t in start:
            for read in steps.open_reads(t, key):
                for writer in in_time(sorted({INITIAL, *writes} - {t, *read.writers})):
                    self._constrain_open_read(t, read, writer)

    def _constrain_open_read(self, t: int, read: AmbiguousRead, writer: int) -> None:
        """Add a choice: the open read precedes `writer`, which cannot explain it, or a rival lies between the two."""
        start, commit, precedes = self.start, self.commit, self.steps.transactions.precedes
        rivals = sorted(read.writers.keys() - {INITIAL, t})
        if respects_time(self.anomaly.level):
            rivals = [r for r in rivals if not (precedes(t, r) or (writer != INITIAL and precedes(r, writer)))]
        if not start.keys() >= {*rivals}:  # A writer outside the tangle may explain the read.
            return
        if writer == INITIAL:
            self.choices.append(tuple([(commit[r], start[t])] for r in rivals))
        else:
            between = ([(commit[writer], start[r]), (commit[r], start[t])] for r in rivals)
            self.choices.append(([(start[t], commit[writer])], *between))
