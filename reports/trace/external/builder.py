"""Builds a trace from the timeline of a run and a selection of its events.

The timeline is a list of `Ref(time, stage, subject)`, such as the stage `deliver` of a `Transfer`. Only the key events
and their context become `Event`s. These are built with `id=0`, and get their ids in `trace`.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from msgspec.structs import replace

from splitbrain.histories.event import NemesisEvent

from ...events.effects import file_text
from ...events.rows import message_text, row_of
from ...events.schema import FORMAT, Event, Field, KeyEventReason, Message, Node, Send, Trace, Window
from ...formatting.text import NO_CONNECTION, encodable, printable, truncate_text
from ...model.record import Crash, Finding
from ...model.server_record import Entry, LogLine, RoleSpan
from ...model.violation import Violation
from ...traffic.observations import FileCall
from ...traffic.transfer import Disconnect, Transfer
from ..history_events import completion_event, crash_event, finding_event, invocation_event, nemesis_event
from . import refs
from .code.activities import Activity
from .conclusions import conclusions_of
from .context import Context
from .faults import FaultEnd, InjectedFault, disk_stall_event, end_event, start_event
from .key_events import key_events
from .logs import log_text
from .network import disconnect_event, file_event
from .observed import ExternalTimeline
from .refs import Ref
from .rejections import rejection_note
from .undone_changes import UndoneChange
lazy from .code.annotation import with_code


@dataclass(frozen=True)
class Highlights:
    """The results of the selection rules.

    Attributes:
        focus: The time around which the trace is complete. It defaults to the time of the failure.
        routine: The least relevant traffic.
        offsets: The position to show in each long payload.
        words: A long result set is shortened to the rows that contain one of these.
        notes: Remarks to add to rows, such as the number of repetitions.
        undone: A directory change whose loss may explain the failure.
    """

    selected: Collection[tuple[Ref, KeyEventReason]]
    fields: Collection[Field] = ()
    focus: int | None = None
    routine: Collection[object] = ()
    offsets: Mapping[Transfer | FileCall, int] = field(default_factory=dict)
    words: Collection[str] = ()
    notes: Mapping[Ref, str] = field(default_factory=dict)
    undone: UndoneChange | None = None


class TraceBuilder:
    """Converts the key events and their context into `Event`s. An event's id is its index in the timeline."""

    def __init__(self, observed: ExternalTimeline, highlights: Highlights) -> None:
        self._observed = observed
        self._highlights = highlights
        self._clients = observed.run.clients
        undone = highlights.undone.selected() if highlights.undone else ()
        self._keys = key_events(observed, [*highlights.selected, *undone])
        key_ids = [id for ref in self._keys for id in observed.timeline.ids_of(ref)]
        focus = highlights.focus or (observed.failed_at if observed.failure else 0)
        self._context = Context(observed, key_ids, focus, highlights.routine)
        self._events = {id: self._event(observed.timeline[id]) for id in sorted(self._context.included_ids())}
        self._ids = {observed.timeline[id]: id for id in self._events}

    def trace(self) -> Trace:
        observed = self._observed
        window = self._context.window
        violation = self._observed.run.violation
        failure = self._ids.get(observed.failure_ref) if observed.failure_ref else None
        suspect_read = observed.contradicted if violation and violation.suspect_read is not None else None
        causes = dict(self._causes())
        nearby = set() if failure is None else self._nearby(failure, causes)
        receipts = {cause: (id,) for id, cause in causes.items()}
        events = tuple(
            replace(
                event,
                id=id,
                text=self._with_notes(event.text, observed.timeline[id]),
                key=self._keys.get(observed.timeline[id]),
                nearby=id in nearby,
                cause=causes.get(id),
                sends=tuple(replace(send, receipts=receipts.get(id, ())) for send in event.sends),
            )
            for id, event in self._events.items()
        )
        trace = Trace(
            format=FORMAT,
            nodes=tuple(self._nodes(events)),
            events=events,
            total=len(observed.timeline),
            origin=observed.run.record.started_at,
            failure=failure,
            suspect_read=None if suspect_read is None else self._ids.get(refs.outcome(suspect_read)),
            keys=(violation.key,) if violation and violation.key else (),
            windows=(Window(window[0], window[-1]),) if window else (),
            conclusions=conclusions_of(observed, self._ids, self._highlights.fields, self._highlights.undone),
            # Only simulated runs record traffic, and can be replayed exactly.
            can_stop=bool(observed.traffic.transfers),
        )
        if observed.attribution is None:
            return trace
        return with_code(trace, observed.timeline, observed.attribution)

    def excerpt(self) -> Iterator[Entry]:
        """Yield the rows of the most relevant traffic, for `servers.json`."""
        ranks = {id: rank for rank, id in enumerate(self._context.traffic)}
        omitted = 0
        for id, (time, _, subject) in self._observed.timeline.others.items():
            if not isinstance(subject, Transfer | FileCall):
                continue
            if id not in ranks:
                omitted += 1
                continue
            event = self._events[id]
            if isinstance(subject, FileCall):
                entry = Entry(time, "file", subject.server, file_text(event.files[0]), event.files[0].data)
            else:
                message = event.message or event.sends[0].message
                data = message_text(message) if message.fields else message.data
                entry = Entry(time, "transfer", subject.dst, row_of(event).label, data, subject.src)
            mark = "value" if subject in self._highlights.offsets else ""
            yield replace(entry, mark=mark, rank=ranks[id], omitted=omitted)
            omitted = 0

    def _event(self, ref: Ref) -> Event:
        observed, offsets = self._observed, self._highlights.offsets
        with_names = observed.servers.with_names
        match subject := ref.subject:
            case int():  # The index of an operation.
                operation = observed.operation(subject)
                client = self._clients[operation.process]
                server = observed.server_of(operation)
                if ref.stage == "invoke":
                    return invocation_event(operation, client, server)
                never_connected = (operation.error or "").startswith(NO_CONNECTION)
                # Name no server as the source of a response that never came.
                is_silent = observed.contacts.received_nothing(operation) or never_connected
                event = completion_event(observed.run, operation, client, "" if is_silent else server)
                return replace(event, details={name: with_names(text) for name, text in event.details.items()})
            case Transfer():
                return observed.network.event(ref, subject, offsets.get(subject, 0), self._highlights.words)
            case Disconnect():
                return disconnect_event(subject)
            case FileCall():
                return file_event(subject, offsets.get(subject, 0))
            case Activity():  # A server did work without having read a known message.
                return Event(id=0, time=ref.time, kind="timer", node=subject.server, text="or other wake-up")
            case InjectedFault():
                return disk_stall_event(subject) if ref.stage == "disk stall" else start_event(subject)
            case FaultEnd():
                return end_event(subject, ref.time)
            case NemesisEvent():
                return nemesis_event(subject)
            case RoleSpan():
                return _role_event(
                    subject, observed.previous_roles[subject], is_polled=observed.servers.roles_are_polled
                )
            case LogLine():
                return _log_event(subject, is_reported=ref.stage == "report")
            case Finding(is_check=True):  # It concerns the whole application, whichever server its record names.
                return replace(finding_event(subject), node="")
            case Finding():
                return finding_event(subject)
            case Crash():
                return crash_event(subject)
            case Violation():
                return Event(id=0, time=ref.time, kind="violation", text=encodable(subject.title))
            case Entry():
                return _excerpt_event(subject)
        raise TypeError(f"no event for {subject!r}")

    def _with_notes(self, text: str, ref: Ref) -> str:
        """Key events end at the failure, so a send says if its delivery comes later."""
        if isinstance(ref.subject, LogLine | InjectedFault | Crash):
            text = self._observed.servers.with_names(text)
        if ref.stage == "complete" and isinstance(ref.subject, int):
            text = f"{text} {rejection_note(self._observed.exchanges_by_operation[ref.subject])}".rstrip()
        is_key_send = ref.stage == "send" and ref in self._keys
        if is_key_send and isinstance(ref.subject, Transfer) and ref.subject.arrived > self._observed.failed_at:
            text = "(not delivered before the failure)"
        return " ".join(filter(None, (text, self._highlights.notes.get(ref))))

    def _nearby(self, failure: int, causes: Mapping[int, int]) -> set[int]:
        """Return the ids of the context events before the failure.

        Omit responses that their request's row shows, and an application's traffic before the related requests.
        """
        # Only applications set `focus`.
        first = 0 if self._highlights.focus is None else min(self._ids.get(ref, failure) for ref in self._keys)
        ids = {id for id in self._context.nearby() if first <= id < failure}
        return ids - {id for id, cause in causes.items() if cause in ids and self._events[cause].kind == "deliver"}

    def _causes(self) -> Iterator[tuple[int, int]]:
        """Yield `(effect, cause)` ids: a delivery with its sending event, or a completion with its invocation."""
        for ref, id in self._ids.items():
            effect = None
            if isinstance(ref.subject, Transfer):
                sent = ref.subject if ref.stage == "send" else self._observed.network.immediate_response(ref.subject)
                effect = refs.delivery(sent) if sent else None
            elif isinstance(ref.subject, int):
                effect = refs.outcome(self._observed.operation(ref.subject))
            if effect is not None and effect != ref and effect in self._ids:
                yield self._ids[effect], id

    def _nodes(self, events: Iterable[Event]) -> Iterator[Node]:
        named = {name for event in events for name in (event.node, event.sender, *(send.to for send in event.sends))}
        servers = self._observed.servers.nodes()
        clients = named - {"", *(server.name for server in servers)}
        yield from (Node(client, "client") for client in sorted(clients, key=lambda name: (len(name), name)))
        yield from servers


def _role_event(span: RoleSpan, previous: str, *, is_polled: bool) -> Event:
    """A server that was unreachable may report the same role again."""
    changed_from = None if previous == span.role else previous
    return Event(
        id=0,
        time=span.start,
        kind="role",
        node=span.server,
        role=span.role,
        previous_role=changed_from,
        approximate_time=is_polled,
        is_inferred=span.is_inferred,
    )


def _log_event(line: LogLine, *, is_reported: bool) -> Event:
    text = printable(truncate_text(log_text(line.text), 1_000))
    return Event(
        id=0, time=line.time, kind="event" if is_reported else "log", node=line.server, text=text, approximate_time=True
    )


def _excerpt_event(entry: Entry) -> Event:
    """Convert an entry of a run that has no trace. Its text says whether and when a transfer arrived."""
    if entry.kind == "transfer":
        sends = (Send(entry.node, Message(data=entry.data)),)
        return Event(id=0, time=entry.time, kind="send", node=entry.sender, sends=sends, text=entry.text)
    text = f"{entry.text} {entry.data}".strip()
    return Event(id=0, time=entry.time, kind="file" if entry.kind == "file" else "fault", node=entry.node, text=text)
