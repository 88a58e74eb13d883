"""Removes source code and state from a report, so that it can be shared.

It works on the finished page. So it needs neither the system under test nor a rerun.
"""

import re
from typing import Final

from msgspec.structs import replace

from ..trace.rows import rows_of
from ..trace.schema import Event, Trace
from .packing import packed, unpacked

RUN_DATA: Final = re.compile(r'(?<=<script class="run-data" type="text/plain">)[^<]+')
_PRIVATE: Final = re.compile(r"<!--private-->.*?<!--/private-->", re.DOTALL)
"""The templates put these comments around tracebacks and logs. Recorded text is escaped, so it cannot have them."""


def redacted_page(page: str) -> str:
    """Raises ValueError for a page without the viewer, as releases up to 0.7 wrote it."""
    page, runs = RUN_DATA.subn(lambda found: _redacted_data(found[0]), _PRIVATE.sub("", page))
    if not runs:
        raise ValueError("the page has no trace")
    return page


def redacted_trace(trace: Trace) -> Trace:
    """The trace without functions, executed lines, exceptions, logs, memory, and the content of disks and files."""
    return replace(
        trace,
        events=tuple(map(_redacted_event, trace.events)),
        windows=tuple(replace(window, snapshots={}) for window in trace.windows),
        functions=(),
        final_states=(),
    )


def _redacted_data(text: str) -> str:
    data = unpacked(text)
    trace = redacted_trace(replace(data.trace, events=tuple(event for event, _ in data.rows)))
    rows = rows_of(trace)
    return packed(replace(data, trace=replace(trace, events=()), rows=rows, logs=[], is_redacted=True))


def _redacted_event(event: Event) -> Event:
    return replace(
        event,
        text="(redacted)" if event.kind in ("log", "event") else event.text,  # Nodes log their tracebacks.
        changes=(),
        code=(),
        errors=(),
        sends=tuple(replace(send, at=None) for send in event.sends),
        files=tuple(replace(file, data="", at=None) for file in event.files),
        details={},  # They may have a traceback.
        key=event.key and replace(event.key, reason=""),  # A reason may name a field.
    )
