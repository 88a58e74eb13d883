"""Copies the parts of a run that are safe to share, for a redacted report.

Only the fields in `SHARED_FIELDS` are copied, so a new field stays private until it is added there. Free text is
omitted, because a crash description, an error or a warning can quote a log, a path or the value of a variable.
"""

import dataclasses
from collections.abc import Sequence
from pathlib import PurePath
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import OPERATIONS
from splitbrain.nemesis.fault import Effect

from ...events.row_context import RowContext
from ...events.schema import ESSENTIAL, Conclusions, Event, FileCall, KeyEventReason, Message, Send, Trace, Window
from ...model.checked_run import CheckedRun
from ...model.origin import CRASH, Origin
from ...model.record import Crash, Finding, Liveness, RunRecord
from ...model.server_record import ServerRecord
from ...trace.fault_fields import faults_field, no_return_field
from ...trace.history_events import nemesis_event
from ...trace.table_rows import main_events

REDACTED: Final = "(redacted)"
SHARED_FIELDS: Final[dict[type, str]] = {
    RunRecord: "grade again started_at warmed_at healed_at ended_at event_log clients server_count cut_short doubts "
    "reason_code",
    Crash: "node time excuse server",
    Origin: "finder error function line",
    Finding: "monitor node time is_assertion is_check is_ignored",
    Liveness: "promised met since",
    Effect: "unit family started stopped targets count detail packets moot kind",
    Operation: "index process f key input output outcome call return_ invoked completed node",
    ServerRecord: "names groups asked roles roles_are_polled unconfirmed",
    Trace: "format nodes total origin failure stall_start keys ownership",
    Conclusions: "required_faults needs_no_fault point_of_no_return",
    Window: "first last",
    Event: "id time kind node sender sent server cause operation fault targets role previous_role synced",
    Send: "to receipts",
    Message: "size connection",
    FileCall: "call path new_path offset size lost interrupted",
}
# The keys of `RunRecord.facts` (test parameters) and of `Verdict.details` that are copied.
SHARED_FACTS: Final = ("system", "bug", "workload", "seed", "servers", "clients", "mode")
SHARED_DETAILS: Final = ("findings", "levels", "model", "witness", "by_key")
EVENTS_WITH_SHARED_TEXT: Final = ("invoke", "complete", "timer", "fault", "heal", "role", "disconnect")


def redacted(run: CheckedRun) -> CheckedRun:
    """Return the run without source code, state, logs, error messages and network payloads."""
    history = run.history.with_operations(map(_shared, run.history.operations)).with_warnings(())
    run = _without_admin_responses(run)
    return CheckedRun(
        _record(run.record),
        history,
        [_verdict(verdict) for verdict in run.verdicts],
        run.servers and _shared(run.servers, logs=()),
        run.trace and _trace(run.trace, EVENTS_WITH_SHARED_TEXT, _conclusions(run.trace, run.record.effects)),
    )


def without_solution(run: CheckedRun) -> CheckedRun:
    """Return a lab's run without source code, state and logs. The student still needs the failure's description."""
    crashes = tuple(replace(crash, traceback=()) for crash in run.record.crashes)
    servers = run.servers and _shared(run.servers, logs=())
    trace = run.trace and _trace(run.trace, (*EVENTS_WITH_SHARED_TEXT, "violation", "crash"), run.trace.conclusions)
    return CheckedRun(replace(run.record, crashes=crashes), run.history, run.verdicts, servers, trace)


def without_host_errors(trace: Trace, nemesis: Sequence[NemesisEvent]) -> Trace:
    """Replace the error of a lost server by its name. Even the trace of a redacted history quotes that error."""
    losses = {(event.time, event.targets) for event in nemesis if event.what == "lost"}

    def shared(event: Event) -> Event:
        is_loss = event.kind == "fault" and event.fault is None and (event.time, event.targets) in losses
        return replace(event, text=f"lost {', '.join(event.targets)}") if is_loss else event

    return replace(trace, events=tuple(map(shared, trace.events)))


def _shared[S: Struct](original: S, **redacted_fields: Any) -> S:
    """Copy the `SHARED_FIELDS` of a record. Its other fields get `redacted_fields`, or else their defaults."""
    fields = {name: getattr(original, name) for name in SHARED_FIELDS[type(original)].split()}
    return type(original)(**fields, **redacted_fields)


def _without_admin_responses(run: CheckedRun) -> CheckedRun:
    """An administrative operation's detail quotes the server. The history has it from before the response."""
    starts = (event for event in run.history.nemesis if event.what == "start" and event.fault in OPERATIONS)
    start_of = {event.unit: event for event in starts}
    effects = tuple(
        replace(effect, detail=start_of[effect.unit].detail or "") if effect.unit in start_of else effect
        for effect in run.record.effects
    )
    trace = run.trace
    if trace is not None:
        events = (_without_response(event, start_of.get(event.fault)) for event in trace.events)
        trace = replace(trace, events=tuple(events))
    return CheckedRun(replace(run.record, effects=effects), run.history, run.verdicts, run.servers, trace)


def _without_response(event: Event, start: NemesisEvent | None) -> Event:
    if start is None or event.kind not in ("fault", "heal"):
        return event
    return replace(event, text=f"{'end of ' if event.kind == 'heal' else ''}{nemesis_event(start).text}")


def _record(record: RunRecord) -> RunRecord:
    # Even a shared fact can reveal a directory, as the system `/home/me/kv.py` does.
    has_no_path = [(name, value) for name, value in record.facts if PurePath(value).name == value]
    return _shared(
        record,
        sentence="the details of this run are redacted",
        facts=tuple((name, value) for name, value in has_no_path if name in SHARED_FACTS),
        command="",
        required_kinds=record.required_kinds if record.required_kinds_text else None,
        effects=tuple(map(_shared, record.effects)),
        findings=tuple(_shared(finding, sentence=REDACTED) for finding in record.findings),
        liveness=_shared(record.liveness, sentence=record.liveness.sentence and REDACTED),
        crashes=tuple(map(_crash, record.crashes)),
    )


def _crash(crash: Crash) -> Crash:
    origin = crash.origin or Origin(CRASH)
    sentence = f"{crash.node or crash.server or 'the system'} crashed: {origin.error or REDACTED}"
    return _shared(crash, sentence=sentence, origin=_shared(origin, file=PurePath(origin.file).name))


def _verdict(verdict: Verdict) -> Verdict:
    """A conclusive verdict only describes operations. The reason for an unknown one can quote an error."""
    return Verdict(
        checker=verdict.checker,
        validity=verdict.validity,
        reason=REDACTED if verdict.validity is Validity.UNKNOWN else verdict.reason,
        evidence=tuple(map(_counterexample, verdict.evidence)),
        details={name: value for name, value in verdict.details.items() if name in SHARED_DETAILS},
    )


def _counterexample(evidence: Evidence) -> Evidence:
    operations = tuple(map(_shared, evidence.operations))
    relaxed = tuple(map(_shared, evidence.relaxed))
    # `stuck`, the point where the checker's search ended, has further operations that are not redacted.
    return dataclasses.replace(evidence, operations=operations, relaxed=relaxed, stuck=None)


def _conclusions(trace: Trace, effects: Sequence[Effect]) -> Conclusions:
    """Rebuild the fields that have only fault types and times. The stored text of a field can quote anything."""
    found, fields = trace.conclusions, []
    if found.required_faults or found.needs_no_fault:
        # A power failure starts with its last event. The first one is its disk stall.
        starts = {event.fault: event.time for event in trace.events if event.kind == "fault"}
        required = (each for each in effects if each.unit in found.required_faults)
        retimed = (replace(_shared(each), started=starts.get(each.unit, each.started)) for each in required)
        fields.append(faults_field(retimed, trace.origin))
    fields += (no_return_field(event, trace.origin) for event in trace.events if event.id == found.point_of_no_return)
    return _shared(found, fields=tuple(fields))


def _trace(trace: Trace, kinds_with_text: tuple[str, ...], conclusions: Conclusions) -> Trace:
    # The choice of rows depends on state and code, so make it before they are removed.
    main = {event.id for event in main_events(trace, RowContext.of(trace))}
    events = tuple(
        _event(event, keeps_text=event.kind in kinds_with_text, is_key=event.id in main) for event in trace.events
    )
    return _shared(trace, events=events, windows=tuple(map(_shared, trace.windows)), conclusions=conclusions)


def _event(event: Event, *, keeps_text: bool, is_key: bool) -> Event:
    return _shared(
        event,
        text=event.text if keeps_text or not event.text else REDACTED,
        message=event.message and _message(event.message),
        sends=tuple(_shared(send, message=_message(send.message)) for send in event.sends),
        files=tuple(map(_shared, event.files)),
        key=KeyEventReason("", ESSENTIAL) if is_key else None,
        approximate_time=event.approximate_time,
        is_inferred=event.is_inferred,
    )


def _message(message: Message) -> Message:
    """Keep the messages of nodes. Bytes from a connection, decoded or not, can contain a login."""
    is_from_connection = message.size is not None or message.connection or message.data or message.is_decoded
    return _shared(message, type=message.type, fields={} if is_from_connection else message.fields)
