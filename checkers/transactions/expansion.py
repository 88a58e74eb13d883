"""Rewrites deletes, scans and conditional writes as reads and writes of registers, which the checker understands.

For example, x is initially 1, A deletes it, and B's scan does not return it. The delete becomes a write of a unique
tombstone, and the scan a read of that tombstone. If C also deletes x, either delete explains the scan. It then becomes
an *open read* (`AmbiguousRead`), for which the checker must choose a writer.

    observation                                    is explained by
    the key is absent (None)                       a delete, or an initial state without the key
    a scan's predicate excluded it (`Unmatched`)   the same, or a value that fails the predicate
    an `exists` step found it (`_Matched`)         a value that satisfies the predicate

A step is (f, key, value), optionally followed by the database's version. `t` is a transaction number, and `rows[t]` its
operation's number for messages.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from itertools import count
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import OperationError
from splitbrain.histories.formats.parsers.forms import key_of
from splitbrain.histories.initial import values_by_key
from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import APPEND, DELETE, EXISTS, FAIL, IF_EMPTY, OK, READS, SCAN, WRITES
from splitbrain.histories.transactions.open_reads import INITIAL, AmbiguousRead, Impossible, Numbered, recorded
from splitbrain.histories.transactions.predicates import Comparison, meets, parse
from splitbrain.support.advice import spelled
from splitbrain.support.time_limit import count_steps, in_time

from ..models.values import canonical, format_model_value, same
from .scans import Scans, Unmatched

_NO_ROW: Final = Impossible("row nobody wrote", "found a row of", "that no write explains")


class _Matched(Struct, frozen=True):
    """A placeholder for the unknown value of a row that existed and satisfied these comparisons."""

    comparisons: tuple[Comparison, ...] = ()


_ANY_ROW: Final = _Matched()
_PLACEHOLDERS: Final = (Unmatched, _Matched)


class Expansion:
    """The `steps` of each transaction as reads and writes. `omitted` is the reason if some cannot be fully checked."""

    def __init__(
        self,
        steps: Sequence[Any],
        outcomes: Sequence[int],
        rows: Sequence[int],
        initial: Value,
        *,
        phantoms: bool,
    ) -> None:
        """Without `phantoms`, a scan reads only the rows that it returned, and `exists` need not repeat a read.

        Raises OperationError, and OutOfTimeError at the time limit.
        """
        self.initial = initial
        self.initial_of = values_by_key(initial)
        self.outcomes = outcomes
        self.phantoms = phantoms
        self.omitted = ""

        # 1. Turn deletes and conditional writes into plain writes, and make every written value unique.
        plain = [[*_unconditional(*each)] for each in zip(in_time(steps), outcomes, rows, strict=True)]
        self.lists = {step[1] for each in plain for step in each if step[0] == APPEND}
        self.repeated = self._repeated(plain)
        self.writes: dict[Value, list[tuple[int, Any]]] = defaultdict(list)
        """All writes of each register, with their transactions."""
        self._number_writes(plain)

        # 2. Find the keys whose reads need resolving.
        keys = self._keys(plain)
        initialized_keys = {key for key in keys if self._initial_value(key) is not None}
        self.ambiguous_keys = {key for key, _ in self.repeated} | initialized_keys
        """The keys for which a read may not identify its writer."""
        self.keys_with_duplicates = {key for key, value in self.repeated if value is not None}
        # A cache of the possible writers for each (key, observation).
        self.open: dict[tuple[Value, Hashable], AmbiguousRead] = {}
        self.inserted = {key for own_steps in plain for key in _written_blindly(own_steps)}

        # 3. Turn scans and `exists` steps into reads, and match the reads with writes.
        scans = Scans(keys, phantoms=phantoms)
        self.steps = []
        for t, own_steps in enumerate(plain):
            expanded: list[Any] = []
            for step in own_steps:
                if step[0] == SCAN:
                    expanded += scans.reads(step[1], step[2], rows[t])
                elif step[0] == EXISTS:
                    expanded += self._existence(step[1], step[2], rows[t]) if outcomes[t] == OK else ()
                else:
                    expanded.append(step)
            count_steps(1 + len(expanded))
            self.steps.append(self._resolve_reads(t, expanded) if outcomes[t] == OK else expanded)
        self.omitted = scans.omitted or self.omitted

    def _existence(self, key: Value, where: Value, operation: int) -> list[Any]:
        """Convert an `exists` step to a read. Return no step if the history does not show where the row came from."""
        if self.initial is None and key not in self.inserted:
            why = f"operation {operation} found a row of key {format_model_value(key)}, which was never inserted"
            self.omitted = self.omitted or f"{why} (specify the initial rows with {spelled('initial')})"
            return []
        if where is None:
            return [("r", key, _ANY_ROW)]
        predicate = parse(where) if isinstance(where, str) else None
        # `meets` returns None if it cannot evaluate the comparisons.
        of_key = meets(predicate.of_key, key) if predicate else None
        if of_key is None:
            self.omitted = (
                self.omitted
                or f"the predicate {format_model_value(where)[:80]} of operation {operation} is not checked"
            )
        return [("r", key, _NO_ROW if of_key is False else _Matched(predicate.of_value if predicate else ()))]

    def _initial_value(self, key: Value) -> Value:
        first = self.initial if self.initial_of is None else self.initial_of.get(str(key))
        return None if first == () else first

    def _repeated(self, plain: Sequence[Any]) -> set[tuple[Value, Hashable]]:
        """Return the (key, value) pairs that occur more than once, counting the initial value and every delete."""
        written = Counter(
            (step[1], canonical(step[2]))
            for steps, outcome in zip(in_time(plain), self.outcomes, strict=True)
            for step in steps
            if step[0] in WRITES and (outcome != FAIL or step[2] is None)
        )
        return {
            (k, v) for (k, v), times in written.items() if times > 1 or v in (None, canonical(self._initial_value(k)))
        }

    def _number_writes(self, plain: Sequence[list[Any]]) -> None:
        """Fill `writes`, and make repeated values and deletes unique by wrapping them in `Numbered`, in place."""
        numbers = count()
        for t, steps in enumerate(in_time(plain)):
            for at, step in enumerate(steps):
                if step[0] in WRITES:
                    if (step[1], canonical(step[2])) in self.repeated:
                        steps[at] = (*step[:2], Numbered(step[2], next(numbers)), *step[3:])
                    self.writes[step[1]].append((t, steps[at][2]))

    def _keys(self, plain: Sequence[Any]) -> set[Value]:
        """Return the keys that a scan could miss. Initial values have string keys, which may represent integers."""
        keys = {*self.writes, *self.lists}
        if self.initial is None:
            return keys
        keys |= {step[1] for steps in plain for step in steps if step[0] != SCAN}
        has_texts = any(isinstance(key, str) for key in keys)
        known = {*map(str, keys)}
        others = (name for name in self.initial_of or () if name not in known)
        return keys | {int(name) if name.removeprefix("-").isdecimal() and not has_texts else name for name in others}

    def _resolve_reads(self, t: int, steps: list[Any]) -> list[Any]:
        """Resolve each ambiguous read to the value of a single write, or to an open read. A step is (f, key, value)."""
        ambiguous_keys = self.ambiguous_keys
        # The first test is a fast filter, because scans produce millions of steps.
        ambiguous = [
            index
            for index, step in enumerate(steps)
            if (
                step[1] in ambiguous_keys
                if step[2] is None
                else step[1] in self.keys_with_duplicates or type(step[2]) in _PLACEHOLDERS
            )
            and step[0] in READS
            and (step[2] is None or self._is_ambiguous(step))
        ]
        if not ambiguous:
            return steps

        original = [*steps]
        keys = [step[1] for step in steps]
        positions: dict[Value, list[int]] = defaultdict(list)
        if len({*keys}) < len(keys):
            for index, key in enumerate(keys):
                positions[key].append(index)

        for index in ambiguous:
            f, key, result = original[index][:3]
            if key in self.lists and result is None:
                continue
            if len(positions.get(key, ())) <= 1:
                steps[index] = f, key, self._external_value(t, key, result)
            else:
                steps[index] = f, key, self._value_on_reused_key(t, original, positions[key], index)

        reads = (original[index] for index in ambiguous)
        if self.lists and any(type(value) in _PLACEHOLDERS and key in self.lists for _, key, value, *_ in reads):
            self.omitted = self.omitted or "predicates on lists are not checked"
            return [new for new, old in zip(steps, original, strict=True) if type(old[2]) not in _PLACEHOLDERS]
        return steps

    def _value_on_reused_key(self, t: int, steps: Sequence[Any], positions: Sequence[int], index: int) -> Any:
        """Resolve a read of a key that the transaction uses at several `positions`, preferably by its own steps."""
        _, key, result = steps[index][:3]
        written, read = self._own_values(steps, positions, index)
        # Own writes take priority, latest first. Without any, the read should repeat the transaction's other reads.
        explaining = [value for value in written[::-1] or read if self._explains(value, result)]
        if explaining and type(result) is _Matched and not (written or self.phantoms):
            return self._external_value(t, key, result)  # Under read committed, an update finds the latest row.
        value = explaining[0] if explaining else self._external_value(t, key, result)
        return replace(value, is_internal=True) if type(value) is AmbiguousRead and (written or read) else value

    def _is_ambiguous(self, read: Any) -> bool:
        _, key, result = read[:3]
        if result is None:
            return key in self.ambiguous_keys
        return type(result) in _PLACEHOLDERS or (key, canonical(result)) in self.repeated

    def _own_values(self, steps: Sequence[Any], positions: Sequence[int], index: int) -> tuple[list[Any], list[Any]]:
        """Return the values that a transaction wrote to a key before this step, and those read before any write."""
        writes = [each for each in positions if steps[each][0] not in READS]
        reads = [steps[each] for each in positions if not writes or each < writes[0]]
        written_values = [steps[write][2] for write in writes if write < index]
        read_values = [read[2] for read in reads if not self._is_ambiguous(read)]
        return written_values, read_values

    def _explains(self, written: object, observed: object) -> bool:
        """Whether a read of this write gives this result."""
        value = recorded(written)
        if not isinstance(observed, Unmatched | _Matched):
            return same(value, observed)
        result = value is not None and meets(observed.comparisons, value)
        if result is None:
            self.omitted = self.omitted or f"a predicate is not checked on the value {format_model_value(value)[:80]}"
        # A predicate that cannot be evaluated (None) fits both observations, so it never causes a violation.
        return result is not False if type(observed) is _Matched else not result

    def _external_value(self, t: int, key: Value, observed: Any) -> Any:
        """Return the value of the only other transaction that explains a read, or an open read if there are several."""
        read = self.open.get((key, canonical(observed)))
        if read is None:
            final_values = {INITIAL: self._initial_value(key)} | {
                w: v for w, v in in_time(self.writes[key]) if self.outcomes[w] != FAIL
            }
            writers = {writer: value for writer, value in final_values.items() if self._explains(value, observed)}
            read = AmbiguousRead(
                None if type(observed) in _PLACEHOLDERS else observed, writers, exists=type(observed) is _Matched
            )
            self.open[key, canonical(observed)] = read
        # The open read is shared between transactions, so exclude this reader's own write here.
        if len(read.writers) - (t in read.writers) > 1:
            return read
        for writer, value in read.writers.items():
            if writer != t:
                return value
        # The read is a violation. Prefer an aborted, intermediate or future write, which identifies the anomaly.
        unwritten = _NO_ROW if read.exists else read.value
        return next((value for _, value in self.writes[key] if self._explains(value, observed)), unwritten)


def _written_blindly(steps: Sequence[Any]) -> Iterator[Value]:
    """The keys that a transaction may have inserted: it wrote them without having found their rows."""
    existing = set()
    for step in steps:
        if step[0] == EXISTS:
            existing.add(step[1])
        elif step[0] in (*WRITES, APPEND) and step[2] is not None and step[1] not in existing:
            yield step[1]


def _unconditional(steps: Sequence[Any], outcome: int, operation: int) -> Iterator[Any]:
    """Convert deletes and conditional writes to plain writes, and drop reads that have no result."""
    scan_result = None
    for step in steps:
        if type(step[1]) is not int and step[0] != SCAN:  # A dictionary would merge 1, 1.0 and true.
            step = (step[0], key_of(step[1]), *step[2:])
        f, key, value = step[:3]
        if f == SCAN:
            if len(step) == 4:  # its bounds are not in a list
                key, value = step[1:3], step[3]
            scan_result = value or ()
            if outcome == OK:
                yield f, key, value
        elif f == IF_EMPTY:
            if scan_result is None or sum(each[0] != SCAN and each[0] not in READS for each in steps) > 1:
                raise OperationError(f"operation {operation}: {f} must follow a scan, and be the only write", operation)
            # `w-if-empty` writes only if the preceding scan returned no rows. Without a response, it may have written.
            if outcome != OK or not scan_result:
                yield "w", key, value
        elif f == EXISTS:
            yield step
        elif f == DELETE and value not in (None, False, True):
            raise OperationError(
                f"operation {operation}: a delete has the result {format_model_value(value)[:80]}: use true, "
                "false or null, and record "
                "a value that it returned as a read before it",
                operation,
            )
        elif f == DELETE:  # A delete that removed nothing is a read.
            yield ("r", key, None) if value in (False, 0) and outcome == OK else ("w", key, None, *step[3:])
        elif outcome == OK or f not in READS:
            yield (f, key, None) if value == () and f != APPEND else step
