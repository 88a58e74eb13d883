"""Builds the events that every mode has: operations, faults, violations and crashes. The caller sets their ids."""

from typing import Final

from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.operation import Operation

from ..events.schema import CLIENT_ERROR, STILL_RUNS, TRACEBACK, Event
from ..formatting.labels import fault_name
from ..formatting.text import encodable, error_of, format_response, is_timed_out, keyed_request, truncate_text
from ..model.checked_run import CheckedRun
from ..model.record import Crash, Finding

_WHOLE: Final = 1 << 30
"""A limit that no value reaches. A row cuts a long value off, instead of stating its length."""


def invocation_event(operation: Operation, client: str, server: str = "") -> Event:
    return Event(
        id=0,
        time=operation.invoked,
        kind="invoke",
        node=client,
        server=server,
        text=_request(operation),
        operation=operation.index,
    )


def completion_event(run: CheckedRun, operation: Operation, client: str, server: str = "") -> Event:
    """Build the completion event of an operation, which must have a `completed` time."""
    assert operation.completed is not None
    return Event(
        id=0,
        time=operation.completed,
        kind="complete",
        node=client,
        server=server if _has_response(operation) else "",
        text=f"{_request(operation)}: {response_text(run, operation)}",
        operation=operation.index,
        details={CLIENT_ERROR: error_of(operation)} if operation.error else {},
    )


def response_text(run: CheckedRun, operation: Operation) -> str:
    return truncate_text(format_response(operation, _WHOLE, has_result=run.has_result(operation)), 200)


def nemesis_event(event: NemesisEvent) -> Event:
    """Build the event for a fault's start or end, or for a lost machine. For a crash, use `crash_event`."""
    fault = fault_text(event.fault or event.what, event.detail or ", ".join(event.targets))
    return Event(
        id=0,
        time=event.time,
        kind="heal" if event.what in ("stop", "heal") else "fault",
        text={"stop": f"end of {fault}", "heal": "heal all faults"}.get(event.what, fault),
        fault=event.unit,
        targets=event.targets,
    )


def fault_text(family: str, detail: str) -> str:
    """Format a fault with its targets."""
    return f"{fault_name(family)} {detail}".strip()


def finding_event(finding: Finding) -> Event:
    text = encodable(f"{finding.title}: {finding.sentence}")
    details = {"location": finding.location} if finding.location else {}
    if finding.stack:
        details[TRACEBACK] = encodable("\n".join(finding.stack))
    return Event(id=0, time=finding.time, kind="violation", node=finding.node, text=text, details=details)


def crash_event(crash: Crash) -> Event:
    details = {TRACEBACK: encodable("\n".join(crash.traceback))} if crash.traceback else {}
    if not crash.is_exit:
        details[STILL_RUNS] = "yes"
    return Event(id=0, time=crash.time, kind="crash", node=crash.node, text=encodable(crash.sentence), details=details)


def _has_response(operation: Operation) -> bool:
    return operation.outcome != "info" and not is_timed_out(operation)


def _request(operation: Operation) -> str:
    return truncate_text(keyed_request(operation, _WHOLE), 80)
