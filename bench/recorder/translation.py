"""Translates logged calls into a history that needs no further interpretation.

A user's own model sees arguments and results as they were. For bundled models, Python's conventions are translated:

    get("a", 0) → 0             read → null; an unknown outcome if 0 was also written
    get("a") → b"7"             read → 7, if 7 was written and all results are bytes
    pop("a") → 7                exchange null → 7
    del d["a"] → KeyError       read → null
    put(None)                   enqueue "<None>", because null means an empty queue

The translation records each meaning that it assumes, and guesses.py tries the others.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, MappingView, Sequence
from functools import cached_property
from itertools import count
from math import inf
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.formats.vocabulary import COUNTER_OPS, READ_OPS, words
from splitbrain.histories.history import History
from splitbrain.histories.operation import BY_KEY, Outcome, Value

from .arguments import ArgumentReader, history_key
from .call_log import Call, Return
from .exceptions import Meaning, usual_meaning
from .plain_data import require_faithful
from .snapshots import GUARD, NOTHING, TARGET, Snapshot, Snapshots
from .specification import HELPERS, STANDARD_QUEUES, Specification, declares_error, is_among, standard_name

RETURNING_VALUES: Final = words("read dequeue pop peek exchange compare-exchange")
"""The operations that return a stored value, or null."""
_INSERTS: Final = words("enqueue push")
_REMOVALS: Final = words("dequeue pop peek")
_PLAIN_WRITES: Final = _INSERTS | {"write"}
_NEVER_MISSING: Final = _PLAIN_WRITES | words("put create contains acquire release generate")
_RELEASING_METHODS: Final = ("__exit__", "__aexit__", "__del__", "release", "unlock", "close")
NONE_ELEMENT: Final = "<None>"
_EVICTION_NOTE: Final = "each cache miss is shown as a delete, because the key may have been evicted"


class TranslatedCall(Struct, frozen=True):
    f: str
    key: Value
    input: Value
    outcome: Outcome = "ok"
    output: Value = None


class Translation:
    """The checked calls of a log. Raises UsageError if a call has no meaning in the model.

    Attributes:
        helper_results: The results of calls such as `len()`, which the model lacks. Iterators and views have none.
        assumed_errors: The undeclared exceptions, each with the meaning that it was given.
        false_updates: The updates that returned False, which was taken for an acknowledgement.
        ambiguous_reads: The methods that returned a stored value which also stands for a missing one.
    """

    def __init__(self, events: Sequence[Call | Return], specification: Specification, snapshots: Snapshots) -> None:
        self.specification = specification
        self.snapshots = snapshots
        if specification.own_model and "release" not in specification.own_model.functions:
            events = [event for event in events if not call_of(event).acquire]
        self.log = events
        self.names = specification.operations({call_of(event).name for event in events})
        self.events = [event for event in events if call_of(event).name in self.names]
        self.returns = {event.call: event for event in self.events if isinstance(event, Return)}
        self.results: dict[str, set[Value]] = {method: set() for method in self.names}
        for call, end in self.returns.items():
            if end.result:
                self.results[call.name].add(end.result.value)
        self.helper_results = {
            end.call: end.result
            for end in events
            if isinstance(end, Return) and end.call.name in HELPERS and end.call.name not in self.names
            if end.result and not isinstance(end.result.source, Iterator | MappingView)
        }
        self.assumed_errors: set[tuple[type[BaseException], Meaning]] = set()
        self.false_updates: set[str] = set()
        self.ambiguous_reads: set[str] = set()
        self._granting_acquires = {
            call.name
            for call, end in self.returns.items()
            if self.is_acquire(call) and end.result and end.result is not GUARD
            if end.result.value == 1 or is_handle(end.result)
        }
        reader = ArgumentReader(specification, snapshots)
        calls = (event for event in self.events if isinstance(event, Call))
        self.arguments = {call: reader.read(call, self.names[call.name]) for call in calls}

        self.has_sums = not specification.own_model and self._is_counter()
        self._as_text = self._returns_only_bytes() if specification.as_text is None else specification.as_text
        self._shared: dict[int, Value] = {}
        self._find_shared_objects()
        self._written = self._first_writes()
        self._spellings = self._standard_spellings()

    def history(self) -> History:
        operations = self.operations
        if self.specification.evicts:
            operations = {call: _with_eviction(call, operation) for call, operation in operations.items()}
        return history_of(self.events, operations, self._notes()).with_initial(self._initial())

    @cached_property
    def operations(self) -> Mapping[Call, TranslatedCall]:
        """The operation of each checked call, without regard to evictions."""
        return {call: self._operation(call) for call in self.arguments}

    def meaning_of(self, call: Call, error: type[BaseException]) -> tuple[Meaning | None, bool]:
        """Return the meaning of a call's exception, if it has one, and whether the user has declared it."""
        specification = self.specification
        if declares_error(specification.missing, error) and (specification.own_model or self.can_miss(call)):
            return "missing", True
        # The narrower declaration wins, as in `failed=ConnectionRefusedError, unknown=OSError`.
        for base in error.__mro__:
            if is_among(base, (*specification.unknown, *specification.failed)):
                return "unknown" if is_among(base, specification.unknown) else "failed", True
        f = standard_name(self.names.get(call.name, call.name))
        return usual_meaning(error, f, can_miss=self.can_miss(call)), False

    def inputs(self) -> Iterator[tuple[Snapshot | None, Snapshot]]:
        """Yield each (key, value) that the object was given."""
        yield from self.specification.initial or ()
        for arguments in self.arguments.values():
            yield from ((arguments.key, snapshot) for snapshot in arguments.inputs)

    def returns_booleans(self, method: str) -> bool:
        """Redis returns them as 0 and 1."""
        return bool(self.results[method]) and self.results[method] <= {False, True}

    def is_acquire(self, call: Call) -> bool:
        return self.names.get(call.name) == "acquire" and not self.specification.own_model

    def can_miss(self, call: Call) -> bool:
        """Return whether an exception from this call could mean a missing key or an empty queue."""
        if call not in self.arguments:
            return False
        f, default = self.names[call.name], self.arguments[call].default
        if self.specification.own_model:
            return standard_name(f) not in _PLAIN_WRITES | {"put"}
        if f in {*COUNTER_OPS, "add", "append"}:  # Some stores require the key to exist.
            return self.specification.keyed and (f != "add" or self.has_sums)
        has_default = any(argument is default for argument in (*call.args, *call.kwargs.values()))
        return f not in _NEVER_MISSING and call.name != "contains" and not has_default

    def _notes(self) -> list[str]:
        chained = sorted({call.name for call, end in self.returns.items() if end.result is TARGET})
        notes = [f"{method}() returned the object itself, which is recorded as null" for method in chained]
        return [*notes, _EVICTION_NOTE] if self.specification.evicts else notes

    def _reads(self) -> Iterator[tuple[Call, Snapshot]]:
        """Yield the calls that returned a stored value or a placeholder."""
        for call, end in self.returns.items():
            if end.result and self.names[call.name] in RETURNING_VALUES | {"drain"}:
                yield call, end.result

    def _is_placeholder(self, call: Call, result: Snapshot) -> bool:
        missing, default = self.specification.missing, self.arguments[call].default
        return is_among(result.source, (*missing, default.source) if default else missing)

    def _returns_only_bytes(self) -> bool:
        """A store of bytes, such as Redis, returns each value as its text. One result of another type disproves it."""
        sources = [result.source for call, result in self._reads() if not self._is_placeholder(call, result)]
        values = [each for source in sources for each in (source if isinstance(source, list | set) else [source])]
        return all(isinstance(value, bytes | bytearray | None) for value in values)

    def _first_writes(self) -> dict[tuple[Value, Value], float]:
        """Return the time at which the object was first given each (key, value)."""
        times: dict[tuple[Value, Value], float] = {}
        for key, snapshot in self.specification.initial or ():
            times[history_key(key), self._value(snapshot)] = -inf
        for call, arguments in self.arguments.items():
            for snapshot in arguments.inputs:
                write = history_key(arguments.key), self._value(snapshot)
                times[write] = min(call.time, times.get(write, inf))
        return times

    def _standard_spellings(self) -> dict[tuple[Value, Value], Value]:
        """Map each (key, value) that a call may return to the written value that it stands for."""
        spellings = {(key, value): value for key, value in self._written}  # SQLite returns True as 1.
        for key, value in self._written:
            if self._as_text and isinstance(value, int | float):
                spellings.setdefault((key, str(value)), value)
        if self.specification.placeholder == "missing":  # Storing the placeholder is then the same as a delete.
            for call, result in self._reads():
                if self._is_placeholder(call, result):
                    spellings[history_key(self.arguments[call].key), self._value(result)] = None
        return spellings

    def _is_counter(self) -> bool:
        """Return whether some updates add numbers. A set has an `add` too, but its reads return no numbers."""
        operations = {*self.names.values()}
        if "add" not in operations or operations & COUNTER_OPS:
            return bool(operations & COUNTER_OPS)
        if self.specification.model:
            return not self.specification.model_kind.startswith("set")
        reads = (value for method, f in self.names.items() if f == "read" for value in self.results[method])
        is_register = not operations <= {"add", "remove", "contains", "read", "delete"}
        return is_register or any(isinstance(value, int | float | str) for value in reads)

    def _initial(self) -> Value:
        values = []
        for key, snapshot in self.specification.initial or ():
            if key is None:
                return self._value(snapshot)
            values.append((str(history_key(key)), self._value(snapshot)))
        return (BY_KEY, tuple(values)) if values else None

    def _find_shared_objects(self) -> None:
        """Find the objects that were stored by reference, and keep the first value of each, by its `id`.

        After `put(job); job.append(1)`, a correct `get()` returns `job` with contents that no call has written.
        """
        returned = set()
        for call, end in self.returns.items():
            if end.result:
                given = {id(each.source) for each in _with_parts(*self.arguments[call].inputs)}
                returned |= {id(each.source) for each in _with_parts(end.result)} - given
        for snapshot in _with_parts(*(snapshot for _, snapshot in self.inputs())):
            if id(snapshot.source) in returned:
                self._shared[id(snapshot.source)] = self._value(snapshot)

    def _value(self, snapshot: Snapshot) -> Value:
        if id(snapshot.source) in self._shared:
            return self._shared[id(snapshot.source)]
        if isinstance(snapshot.source, bytes) and not self._as_text and not self.specification.own_model:
            return repr(snapshot.source)
        value = tuple(map(self._value, snapshot.parts)) or snapshot.value
        if self.has_sums and self._as_text and isinstance(value, str) and re.fullmatch("0|-?[1-9][0-9]{0,30}", value):
            return int(value)  # Redis returns a counter as text.
        return value

    def _stored_value(self, call: Call, snapshot: Snapshot) -> Value:
        """Return one spelling for equal values."""
        value = self._value(snapshot)
        if self.specification.own_model or self.has_sums:
            return value
        key = history_key(self.arguments[call].key)
        if isinstance(value, tuple) and self.names[call.name] == "read" and "add" in self.names.values():
            return tuple(self._spellings.get((key, element), element) for element in value)
        return self._spellings.get((key, value), value)

    def _operation(self, call: Call) -> TranslatedCall:
        specification = self.specification
        operation = self._request(call)
        end = self.returns.get(call)
        if end is None:
            return replace(operation, outcome="info")
        if end.error:
            return self._with_error(operation, call, end.error)
        if call.acquire and operation.f == "release" and self._operation(call.acquire).outcome == "fail":
            return replace(operation, outcome="fail")  # The guard held nothing.

        if end.result is None and operation.f in READ_OPS | RETURNING_VALUES:
            raise UsageError(f"record({call.name!r}) has no result: set `call.result` inside `with … as call`")
        result = end.result or NOTHING
        if specification.own_model:
            require_faithful(call.name, result, is_argument=False)
            return replace(operation, output=self._value(result))
        if result is TARGET and operation.f in READ_OPS:
            raise UsageError(f"{call.name}() returned the object itself: return a copy, or make one inside record()")
        if operation.f in RETURNING_VALUES:
            return self._with_value(operation, call, result)
        return self._with_status(operation, call, result)

    def _request(self, call: Call) -> TranslatedCall:
        f, arguments = self.names[call.name], self.arguments[call]
        key = history_key(arguments.key)
        inputs = tuple(self._stored_value(call, snapshot) for snapshot in arguments.inputs)
        operation = TranslatedCall(f, key, inputs[0] if len(inputs) == 1 else inputs or None)
        if self.specification.own_model:
            for snapshot in arguments.inputs:
                require_faithful(call.name, snapshot, is_argument=True)
            return operation
        if self.has_sums and f in {"add", *COUNTER_OPS} and type(operation.input) not in (int, type(None)):
            amount = arguments.inputs[0].source
            advice = "pass keyed=True to Recorder if it is a key" if isinstance(amount, str) else "use an integer"
            raise UsageError(f"{call.name}() got the amount {amount!r:.60}: {advice}, or verify with your own model")
        if f == "push" and self.specification.model_kind == "priority-queue":
            _require_priority(arguments.inputs[0].source)
        if "append" in self.names.values() and not all(isinstance(value, str) for value in inputs):
            raise UsageError(
                f"append needs strings, but {call.name}() got {operation.input!r:.60}: pass strings, or name "
                "another model, as in verify('queue')"
            )
        if f in _INSERTS and operation.input is None:
            return replace(operation, input=NONE_ELEMENT)
        if f == "pop" and self.specification.keyed and "push" not in self.names.values():
            return replace(operation, f="exchange")
        return operation

    def _with_error(self, operation: TranslatedCall, call: Call, error: type[BaseException]) -> TranslatedCall:
        meaning, is_declared = self.meaning_of(call, error)
        if self.is_acquire(call):
            return replace(operation, outcome="info" if meaning == "unknown" else "fail")
        if meaning in ("missing", "failed") and not is_declared:
            self.assumed_errors.add((error, meaning))
        if meaning == "missing":
            return operation if self.specification.own_model else _with_missing_value(operation)
        return replace(operation, outcome="fail" if meaning == "failed" else "info")

    def _with_value(self, operation: TranslatedCall, call: Call, result: Snapshot) -> TranslatedCall:
        """Complete an operation that returned a stored value, or a placeholder for a missing one."""
        missing = self.specification.missing
        value = self._stored_value(call, result)
        first_write = min(self._written.get((key, value), inf) for key in (operation.key, None))
        was_written = first_write <= self.returns[call].time
        if value is None:
            if operation.f not in _REMOVALS or not was_written:
                return operation
            # None is an element. It may also mean an empty queue, unless that is reported differently.
            is_standard = type(getattr(call.method, "__self__", None)) in STANDARD_QUEUES
            is_element = is_standard or (bool(missing) and None not in missing)
            stored = replace(operation, output=NONE_ELEMENT)
            return stored if is_element else self._stored_or_missing(call, stored)

        stored = replace(operation, output=value)
        if not self._is_placeholder(call, result):
            return stored
        if type(value) is int and self.has_sums:  # It may be a sum.
            is_zero_count = value == 0 and {*self.names.values()} <= COUNTER_OPS | {"add", "read"}
            return stored if is_zero_count else self._stored_or_missing(call, stored)
        return self._stored_or_missing(call, stored) if was_written else operation

    def _stored_or_missing(self, call: Call, stored: TranslatedCall) -> TranslatedCall:
        self.ambiguous_reads.add(call.name)
        missing = replace(stored, output=None)
        meanings = {"stored": stored, "missing": missing, None: replace(missing, outcome="info")}
        return meanings[self.specification.placeholder]

    def _with_status(self, operation: TranslatedCall, call: Call, result: Snapshot) -> TranslatedCall:
        """Complete an operation whose result is a status, a sum or irrelevant."""
        f, value = operation.f, self._value(result)
        if f == "acquire" and is_handle(result) and not isinstance(value, tuple | int):  # Those may have a token.
            return operation
        if f in ("cas", "create", "contains"):
            return replace(operation, output=bool(value) if self.returns_booleans(call.name) else value)
        if is_among(result.source, self.specification.unknown):
            return replace(operation, outcome="info")
        if is_among(result.source, self.specification.failed) or (f in ("acquire", "release") and value is False):
            return replace(operation, outcome="fail")
        if f == "acquire" and (value is None or value is True):  # `with lock` has no result, and cannot be refused.
            is_refused = value is None and result is not NOTHING and call.name in self._granting_acquires
            return replace(operation, outcome="fail") if is_refused else operation
        if value is False and (f in _PLAIN_WRITES or self.has_sums) and f != "delete":
            self.false_updates.add(call.name)  # It may mean "rejected", or "the key is not new".
            return operation
        if f in _PLAIN_WRITES or f in ("delete", "append"):
            return operation
        if f == "add" and type(value) is bool and self.specification.keyed and not self.specification.model:
            raise UsageError(
                f"{call.name}() may create a key or add to a set: pass f={{{call.name!r}: 'create'}} to Recorder, or "
                "name the model, as in verify('set')"
            )
        if f in ("add", "remove") and not self.has_sums:
            is_checked = value is not None and self.results[call.name] <= {False, True, None}
            return replace(operation, output=bool(value)) if is_checked else operation
        return replace(operation, output=value)


def history_of(
    log: Sequence[Call | Return], operations: Mapping[Call, TranslatedCall], notes: Sequence[str] = ()
) -> History:
    """Return the history of these operations, in the order of the log."""
    events = [event for event in log if call_of(event) in operations]
    return History.from_events(_history_events(events, operations), notes).with_source(is_literal=True)


def call_of(event: Call | Return) -> Call:
    return event if isinstance(event, Call) else event.call


def is_handle(result: Snapshot) -> bool:
    """Return whether an acquire's result is an object that could release the lock, instead of a status or a token."""
    if result is GUARD or result is TARGET or callable(result.source):
        return True
    return any(hasattr(type(result.source), name) for name in _RELEASING_METHODS)


def _with_parts(*snapshots: Snapshot) -> list[Snapshot]:
    return [each for snapshot in snapshots for each in (*snapshot.parts, snapshot)]


def _require_priority(element: object) -> None:
    priority = element[0] if isinstance(element, tuple | list) and element else element
    if not isinstance(priority, int | float | str) or priority == float("-inf"):
        raise UsageError(f"cannot order {element!r:.60}: use finite numbers, strings or (priority, value) pairs")


def _with_missing_value(operation: TranslatedCall) -> TranslatedCall:
    """Complete an operation that found no value. An update that needs one is then a read."""
    if operation.f == "remove":
        return replace(operation, output=False)
    if operation.f == "exchange" and operation.input is not None:  # It may have written its value or not.
        return replace(operation, outcome="info")
    if operation.f == "drain":
        return replace(operation, output=())
    return operation if operation.f in {*_REMOVALS, "exchange"} else replace(operation, f="read", input=None)


def _with_eviction(call: Call, operation: TranslatedCall) -> TranslatedCall:
    """A miss is always legal, and the key then stays missing until the next write. So a miss is exactly a delete."""
    if operation.f not in ("read", "write", "delete", "exchange"):
        raise UsageError(f"evicts=True supports reads, writes and deletes, but not {call.name}(): use your own model")
    if operation.f in RETURNING_VALUES and operation.outcome == "ok" and operation.output is None:
        return replace(operation, f="delete" if operation.input is None else "write")
    return operation


def _history_events(events: Sequence[Call | Return], operations: Mapping[Call, TranslatedCall]) -> Iterator[Event]:
    """Number the calls and callers. A caller gets another process if its last call is open or its outcome unknown."""
    numbers = {call: number for number, call in enumerate(event for event in events if isinstance(event, Call))}
    new_processes = count()
    idle_processes = defaultdict[object, list[int]](list)
    processes: dict[Call, int] = {}
    time = 0
    for event in events:
        time = max(time, event.time - events[0].time)  # A thread may be suspended after it has read the clock.
        call = call_of(event)
        operation, number, idle = operations[call], numbers[call], idle_processes[call.caller]
        if isinstance(event, Call):
            process = processes[call] = idle.pop() if idle else next(new_processes)
            yield Invocation(
                operation=number, process=process, f=operation.f, key=operation.key, input=operation.input, time=time
            )
            continue
        if operation.outcome != "info":
            idle.append(processes[call])
        yield Completion(
            operation=number,
            process=processes[call],
            outcome=operation.outcome,
            output=operation.output,
            error=event.error.__name__ if event.error and operation.outcome != "ok" else None,
            time=time,
        )
