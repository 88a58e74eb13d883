"""Facts about a whole trace that decide which fields and effects a row shows. None depends on a field's name."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from splitbrain.support.units import MILLISECOND, SECOND

from .schema import Event, Function, Json, Trace
from .values import is_key, words_in


@dataclass(frozen=True, kw_only=True)
class RowContext:
    """The defaults describe an event whose trace is unknown.

    Attributes:
        keys: The keys of the counterexample.
        data_path: The variable that holds these keys, if there is only one. Rows then show `x` for `store.data.x`.
        operation_words: The words and numbers in the clients' operations and their results.
        id_fields: The message fields in which clients send the index of their operation.
        open_operations: For an event that involves a client, the index of that client's latest operation.
        key_operations: The indexes of the operations that have a key event.
        last_kill: The id of the last kill before the failure. Only earlier disk writes can have been lost.
        fatal_error: The exception that ended the run.
        has_state: Whether state changes were recorded.
        is_about_state: Whether the failure is a crash, a liveness failure or a broken invariant, not a wrong response.
        is_stall: Whether it is a liveness failure.
    """

    keys: Sequence[str] = ()
    data_path: tuple[str, ...] = ()
    clients: frozenset[str] = frozenset()
    operation_words: frozenset[str] = frozenset()
    id_fields: frozenset[str] = frozenset()
    open_operations: Mapping[tuple[int, str], int | None] = field(default_factory=dict)  # By event id and client.
    key_operations: frozenset[int] = frozenset()
    functions: Sequence[Function] = ()  # The source code to which events refer by index.
    last_kill: int = -1  # Without a kill, this is below every event id.
    fatal_error: str = ""
    has_state: bool = False
    is_about_state: bool = False
    is_stall: bool = False

    @classmethod
    def of(cls, trace: Trace) -> RowContext:
        failure = next((event for event in trace.events if event.id == trace.failure), None)
        kills = [event.id for event in trace.events if event.kind == "kill"]
        operations = [event.text for event in trace.events if event.kind in ("invoke", "complete")]
        return cls(
            keys=trace.keys,
            data_path=_data_path(trace),
            clients=frozenset(node.name for node in trace.nodes if node.kind == "client"),
            operation_words=frozenset(words_in(operations)),
            id_fields=_id_fields(trace),
            open_operations=_open_operations(trace),
            key_operations=frozenset(event.operation for event in trace.key_events if event.operation is not None),
            functions=trace.functions,
            last_kill=max((kill for kill in kills if failure is None or kill <= failure.id), default=-1),
            fatal_error=_fatal_error(trace, failure),
            is_stall=trace.stall_start is not None,
            has_state=any(window.snapshots for window in trace.windows),
            is_about_state=failure is not None and failure.kind in ("violation", "crash"),
        )

    def is_timestamp(self, value: Json, event: Event) -> bool:
        """Return whether the value is a time within a second of the event, or a list of numbers that has one."""
        if isinstance(value, list):
            return all(type(item) is int for item in value) and any(self.is_timestamp(item, event) for item in value)
        # Early in a run, small counters are near the clock too. The minimum excludes them.
        is_near_clock = type(value) is int and value >= MILLISECOND and abs(value - event.time) <= SECOND
        return is_near_clock and str(value) not in self.operation_words

    def is_bystander(self, event: Event, client: str) -> bool:
        """Return whether, at a key event, the client is known to wait for an operation outside of the key events."""
        operation = self.open_operations.get((event.id, client))
        return event.key is not None and operation is not None and operation not in self.key_operations

    def is_current_request_id(self, event: Event, client: str, name: str, value: Json) -> bool:
        """Return whether a field only identifies the client's current operation. An outdated id is worth showing."""
        return name in self.id_fields and type(value) is int and value == self.open_operations.get((event.id, client))


def _data_path(trace: Trace) -> tuple[str, ...]:
    paths = {change.path for event in trace.events for change in event.changes if not change.is_on_disk}
    containers = {path[:-1] for path in paths if is_key(path[-1], trace.keys)}
    return containers.pop() if len(containers) == 1 else ()


def _fatal_error(trace: Trace, failure: Event | None) -> str:
    if failure is None or failure.kind != "crash":
        return ""
    return next((event.errors[-1] for event in trace.events if event.id == failure.cause and event.errors), "")


def _id_fields(trace: Trace) -> frozenset[str]:
    """Find the fields that equal the operation's index in every client request of some type.

    In `Put(op=1, value=1)` for `write x = 1`, either field could be the id, so that request is no evidence.
    """
    matching: set[tuple[str, str]] = set()
    differing: set[tuple[str, str]] = set()
    invocations: dict[str, Event] = {}
    for event in trace.events:
        if event.kind == "invoke":
            invocations[event.node] = event
        invocation = invocations.get(event.node)
        if invocation is None:
            continue
        for send in event.sends:
            for name, value in send.message.fields.items():
                if type(value) is not int or value != invocation.operation:
                    differing.add((send.message.type, name))
                elif str(value) not in words_in(invocation.text):
                    matching.add((send.message.type, name))
    return frozenset(name for _, name in matching - differing)


def _open_operations(trace: Trace) -> dict[tuple[int, str], int | None]:
    latest: dict[str, int | None] = {}
    operations: dict[tuple[int, str], int | None] = {}
    for event in trace.events:
        if event.kind == "invoke":
            latest[event.node] = event.operation
        for node in (event.node, event.sender, *(send.to for send in event.sends)):
            if node in latest:
                operations[event.id, node] = latest[node]
    return operations
