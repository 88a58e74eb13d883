"""Explains isolation anomalies as text.

An anomaly is a `problem` with one step, a `tangle` of transactions that no write order explains, or a cycle of `Reason`
edges. An edge leads from transaction `before` to `after`; `value` is the older value of its key, and `later` the newer
one. The other fields tell how a write-write (`ww`) or read-write (`rw`) edge is proved:

    ww  `witness`           A transaction (-1 if none) read `value` with no `later` before it.
    ww  `via`, `witness`    The path `via` puts the witness after `before`, yet it still read `later`.
    ww  `via`               The path shows that `before` began before `after` committed, and writers must not overlap.
    rw  `via`               The path leads from the writer of `value` to `after`, so `value` is older.
    rw  `rivals`            Several writes could explain this *open read*. A path shows that each is too early or late.
    rw  none                The read saw the initial value, a list without `later`, or a value that `after` also read.
    any `versions`          The database's own version numbers order the two values.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import APPEND, LEFT_OUT, OK, READS, Transactions
from splitbrain.histories.transactions.open_reads import AmbiguousRead, Impossible, Numbered, recorded
from splitbrain.histories.transactions.problems import Problem

from ..models.values import format_model_value, same
from .anomalies import PROCESS, REALTIME, RW, WR, Anomaly, Reason, flattened, is_absent_from_scans, last_written
from .steps import NULL

MAX_EDGES: Final = 6
"""The number of edges shown for a long cycle."""

MAX_STEPS: Final = 20
"""The maximum number of steps shown for one transaction."""

MAX_NAMED_TRANSACTIONS: Final = 4
"""The longest cycle whose summary names its transactions."""

DELETION: Final = "the deletion"

MAX_RIVALS: Final = 3
"""The maximum number of rivals shown for an open read."""

MULTI_STEP_PROBLEMS: Final = (Problem.INTERNAL, Problem.INCOMPATIBLE, Problem.MISPLACED)
"""The problems whose explanation lists all steps on the key."""


class Explanation:
    """The explanation of an anomaly. `names` maps its transactions to the labels T1, T2, …

    For a long cycle, `edges` has the first edges and the last one, and `omitted_count` counts the edges between them.
    """

    def __init__(self, transactions: Transactions, anomaly: Anomaly) -> None:
        self.transactions = transactions
        self.anomaly = anomaly
        reasons = anomaly.reasons
        self.more_rivals: dict[Reason, int] = {}
        self.edges = self._abridged(
            reasons if len(reasons) <= MAX_EDGES + 1 else (*reasons[: MAX_EDGES - 1], reasons[-1])
        )
        self.omitted_count = len(reasons) - len(self.edges)
        involved = [t for each in (*self.edges, *flattened(self.edges)) for t in (each.before, each.after)]
        involved = involved if reasons else [*anomaly.transactions]
        witnesses = [each.witness for each in flattened(self.edges) if each.witness >= 0]
        seen = [reader for t, reader in anomaly.seen if t in involved]
        self.names = {t: f"T{number}" for number, t in enumerate(dict.fromkeys((*involved, *witnesses, *seen)), 1)}

    def _abridged(self, reasons: Sequence[Reason]) -> tuple[Reason, ...]:
        abridged = []
        for reason in reasons:
            rivals = tuple(map(self._abridged, reason.rivals[:MAX_RIVALS]))
            abridged.append(replace(reason, via=self._abridged(reason.via), rivals=rivals))
            self.more_rivals[abridged[-1]] = len(reason.rivals) - len(rivals)
        return tuple(abridged)

    @property
    def summary(self) -> str:
        """A one-sentence summary, without a final period."""
        if self.anomaly.problem is not None:
            return self._problem()
        if self.anomaly.tangle:
            return f"no order of {_join_names([*self.names.values()])} explains their reads"
        count = len(self.anomaly.reasons)
        if count > MAX_NAMED_TRANSACTIONS:
            return f"{count:,} transactions form a dependency cycle"
        first, *others = [self.names[reason.before] for reason in self.anomaly.reasons]
        return f"{first} comes before {', which comes before '.join((*others, first))}"

    def steps(self) -> Iterator[str]:
        """Yield the details: a sentence for each edge of the cycle, followed by the proofs of inferred edges."""
        if self.anomaly.tangle:
            yield from map(self._describe_steps, self.names)
        elif self.anomaly.problem in MULTI_STEP_PROBLEMS:
            yield from (self._describe_steps(t, (self.anomaly.key,)) for t in self.names)
        lines = [*map(self._line, self.edges)]
        if len(lines) > 1:
            lines[-1] = f"But {lines[-1]}"
        if self.omitted_count:
            lines.insert(-1, f"{self.omitted_count:,} more steps are not shown.")
        yield from lines
        for claim, (first, *more) in self._proofs().items():
            yield f"Why {claim}:" if more else f"Why {claim}: {first}"
            yield from (f"  {line}" for line in (first, *more) if more)
        for t, reader in self.anomaly.seen:
            if t in self.names:
                yield f"{self.names[t]} got no response, but took effect because {self.names[reader]} read from it."
        if (cases := self.anomaly.cases) > 1:
            yield f"Several writes would explain some reads. This is one of {cases} cases, and all violate the level."

    def legend(self) -> str:
        """Return the legend that maps each label to its operation and process."""
        named = (
            f"{name} is operation {self.transactions.rows[t]}, process {self.transactions.process[t]}"
            for t, name in self.names.items()
        )
        return f"{'; '.join(named)}."

    def _line(self, reason: Reason) -> str:
        return f"{self._describe_edge(reason)}, so {self.names[reason.before]} comes before {self.names[reason.after]}."

    def _proofs(self) -> dict[str, list[str]]:
        """For each claim that no single step shows, the sentences that prove it."""
        proofs: dict[str, list[str]] = {}
        queue = [*self.edges]
        for reason in queue:  # The loop extends the queue.
            if reason.via and (claim := self._claim(reason)) not in proofs:
                proofs[claim] = [*map(self._line, reason.via)]
                queue += reason.via
            if reason.rivals and (claim := self._claim(reason)) not in proofs:
                proofs[claim] = [*self._rivals(reason)]
                queue += [each for path in reason.rivals for each in path]
        return proofs

    def _rivals(self, reason: Reason) -> Iterator[str]:
        """Sentences that rule out each later write which would explain an open read."""
        for path in reason.rivals:
            is_late = path[0].before == reason.before
            rival = path[-1].after if is_late else path[0].before
            when = f"too late for {self.names[reason.before]}" if is_late else f"before {self.names[reason.after]}"
            yield f"{self._write(rival, reason.key, last_written(self.transactions, rival, reason.key))}, but {when}:"
            yield from (f"  {self._line(each)}" for each in path)
        if more := self.more_rivals[reason]:
            yield f"{more:,} more such writes are too early or too late as well."

    def _claim(self, reason: Reason) -> str:
        """Return the claim that the reason's `via` or `rivals` paths prove."""
        if reason.rivals:
            reader, writer = self.names[reason.before], self.names[reason.after]
            return f"{reader} saw no write of {format_key(reason.key)} after that of {writer}"
        if reason.kind == RW:
            older, newer = _format_written(reason.value), _format_written(reason.later)
            return f"{older} is older than {newer} in {format_key(reason.key)}"
        if reason.witness >= 0:
            return f"{self.names[reason.witness]} comes after {self.names[reason.before]}"
        return f"{self.names[reason.before]} began before {self.names[reason.after]} committed"

    def _describe_steps(self, t: int, keys: Sequence[Value] = ()) -> str:
        """Describe a transaction's steps, restricted to `keys` unless that is empty."""
        phrases = []
        for f, key, *rest in self.transactions.steps_of(t):
            result: object = rest[0] if rest else None
            value = recorded(result)
            if keys and not any(same(key, each) for each in keys):
                continue
            if f not in READS:
                is_delete = value is None and self.transactions.expanded
                phrases.append(
                    f"deleted {format_key(key)}"
                    if is_delete
                    else f"{_write_verb(f)} {_format_recorded(value)} to {format_key(key)}"
                )
            elif isinstance(result, Impossible):
                phrases.append(f"{result.verb} {format_key(key)} {result.rest}")
            elif isinstance(result, AmbiguousRead) and result.exists:
                phrases.append(f"found a row of {format_key(key)}")
            elif f == LEFT_OUT:
                phrases.append(f"scanned without finding {format_key(key)}")
            elif self.transactions.outcome[t] == OK:
                phrases.append(f"read {_format_recorded(value)} from {format_key(key)}")
        if len(phrases) > MAX_STEPS:
            phrases[MAX_STEPS // 2 : -MAX_STEPS // 2] = [f"took {len(phrases) - MAX_STEPS:,} more steps"]
        return f"{self.names[t]} {', then '.join(phrases)}."

    def _describe_edge(self, reason: Reason) -> str:
        before, after = self.names[reason.before], self.names[reason.after]
        if reason.kind == PROCESS:
            return f"{before} and {after} ran one after the other in one process"
        if reason.kind == REALTIME:
            return f"{before} completed before {after} was invoked"
        if reason.kind == WR:
            wrote = self._write(reason.before, reason.key, reason.value)
            if is_absent_from_scans(self.transactions, reason.after, reason.key):
                return f"{wrote}. A scan by {after} did not return {format_key(reason.key)}, so it saw that write"
            return f"{wrote}. {after} {'found it absent' if _format_written(reason.value) == DELETION else 'read it'}"

        value, later = _format_written(reason.value), _format_written(reason.later)
        if reason.versions:
            old_version, new_version = map(format_model_value, reason.versions)
            value += f" (version {old_version})"
            later += f" (version {new_version})"
        describe = self._describe_rw if reason.kind == RW else self._describe_ww
        return describe(reason, value, later)

    def _describe_rw(self, reason: Reason, value: str, later: str) -> str:
        reader, writer = self.names[reason.before], self.names[reason.after]
        key = format_key(reason.key)
        verb = self._verb(reason.after, reason.key)
        wrote = f"{writer} deleted {key}" if later == DELETION else f"{writer} {verb} {later} to {key}"
        if is_absent_from_scans(self.transactions, reason.before, reason.key) and not reason.via:
            return f"{wrote}. A scan by {reader} did not return {key}"
        if reason.rivals:
            return f"{wrote}. {reader} {self._open_read(reason.before, reason.key)}"
        if verb == _write_verb(APPEND):
            return f"{wrote}. {reader} read {key} without {later}"

        old = f"the initial value of {key}" if reason.value is None else f"the older value {value}"
        if value == DELETION:
            old = f"the earlier absence of {key}"
        if reason.via:
            old += f", which {self.names[reason.via[0].before]} wrote"
        elif reason.value is not None and not reason.versions:
            old = f"{old if value == DELETION else value}, which {writer} read and replaced"
        return f"{wrote}. {reader} read {old}"

    def _describe_ww(self, reason: Reason, value: str, later: str) -> str:
        before, after = self.names[reason.before], self.names[reason.after]
        key = format_key(reason.key)
        verb = self._verb(reason.after, reason.key)
        witness = self.names.get(reason.witness)
        if reason.via and witness:
            observation = f"{witness} comes after {before} and still read {later}, which {after} wrote"
            return f"{self._write(reason.before, reason.key, reason.value)}. {observation}"
        if reason.via:
            rule = f"{before} and {after} both {verb} to {key}, and two writers of a key must not overlap"
            return f"{rule}. {self._claim(reason)}"
        seen = f". {witness} read {value} with no {later} before it" if witness else ""
        return f"{before} {verb} {value} to {key}, and {after} {verb} {later}{seen}"

    def _write(self, t: int, key: Value, value: Value) -> str:
        what = "deleted" if _format_written(value) == DELETION else f"{self._verb(t, key)} {_format_written(value)} to"
        return f"{self.names[t]} {what} {format_key(key)}"

    def _open_read(self, t: int, key: Value) -> str:
        reads: Iterator[object] = (step[2] for step in self.transactions.steps_of(t) if same(step[1], key))
        read = next(each for each in reads if isinstance(each, AmbiguousRead))
        if read.exists:
            return f"found a matching row of {format_key(key)}"
        return f"found {format_key(key)} absent" if read.value is None else f"read {format_model_value(read.value)}"

    def _verb(self, t: int, key: Value) -> str:
        return _write_verb(next(f for f, on, *_ in self.transactions.steps_of(t) if f not in READS and same(on, key)))

    def _problem(self) -> str:
        anomaly = self.anomaly
        reader = self.names[anomaly.reader]
        key = format_key(anomaly.key)
        value = _format_written(anomaly.value)
        if isinstance(anomaly.value, Impossible):
            return f"{reader} {anomaly.value.verb} {key} {anomaly.value.rest}"
        # Predicate-many-preceders is a phantom within one transaction.
        if anomaly.name == "PMP":
            return f"a scan by {reader} did not return {key}, although another read by {reader} found it there"
        if anomaly.problem == Problem.UNWRITTEN and anomaly.value == NULL:
            return f"{reader} did not find {key}, which existed initially, and no write explains that"
        writer = self.names[anomaly.others[0]] if anomaly.others else ""
        all_names = _join_names([*self.names.values()])
        return {
            Problem.UNWRITTEN: f"{reader} read {value} in {key}, but that value was never written there",
            Problem.ABORTED: f"{reader} read {value} in {key}, which {writer} wrote, but {writer} was aborted",
            Problem.INTERMEDIATE: f"{reader} read {value} in {key}, which was not the last write of {writer} to it",
            Problem.INCOMPATIBLE: f"{all_names} read {key} as two lists, neither of which is a prefix of the other",
            Problem.MISPLACED: f"{reader} appended to {key} in a different order than {writer} read",
            Problem.DUPLICATE: f"{reader} read {value} twice in {key}, but it was appended once",
            Problem.FUTURE: f"{reader} read {value} in {key} before writing that value itself",
            Problem.INTERNAL: f"{reader} read a value of {key} that contradicts its own earlier reads or writes",
        }[Problem(anomaly.problem or 0)]


def edge_label(reason: Reason) -> str:
    """Return a short label for an edge in a diagram."""
    if reason.kind in (PROCESS, REALTIME):
        return "same process" if reason.kind == PROCESS else "returned before"
    key, value, later = format_key(reason.key), _format_written(reason.value), _format_written(reason.later)
    if reason.kind == WR:
        return f"{key}: read {value}"
    return f"{key}: missed {later}" if reason.kind == RW else f"{key}: {value}, then {later}"


def format_key(key: Value) -> str:
    """Format a key for a sentence. An identifier needs no quotes."""
    return key if isinstance(key, str) and key.isidentifier() else f"key {format_model_value(key)}"


def _format_written(value: object) -> str:
    # `Numbered` makes repeated values unique, and `recorded` unwraps it. A delete is a numbered write of None.
    return DELETION if isinstance(value, Numbered) and value.value is None else format_model_value(recorded(value))


def _format_recorded(value: Value) -> str:
    """Format a value as in a history file."""
    if isinstance(value, tuple):
        return f"[{', '.join(map(_format_recorded, value))}]"
    return "null" if value is None else format_model_value(value)


def _write_verb(f: str) -> str:
    return "appended" if f == APPEND else "wrote"


def _join_names(names: Sequence[str]) -> str:
    *most, last = names
    return f"{', '.join(most)} and {last}" if most else last
