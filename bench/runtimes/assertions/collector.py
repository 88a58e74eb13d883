"""Collects the assertions and events of all servers in a run, and adds them to the runtime's record.

files.py delivers `Chunk`s of bytes, which are split into lines here. A line holds a custom `Event`, or an `Evaluation`:
one result of an assertion. Each assertion is listed once as an `Assertion`, and gets a `Finding` if it was violated. If
lines may have been lost, the run cannot pass.
"""

import os
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from typing import Final

from msgspec.structs import replace

from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.model.assertions import MAY_BE_LOST, Assertion, AssertionKind, run_sentence
from splitbrain.reports.model.reason_codes import InconclusiveReason
from splitbrain.reports.model.record import Finding
from splitbrain.reports.model.server_record import LogLine

from ..runtime import RuntimeRecord
from .blocked_calls import Blocked, BlockedCalls, Unblocked
from .files import VOIDSTAR_PROBLEM, Chunk, Deliver, has_loaded_voidstar
from .lines import Evaluation, Event, entries_in, format_details
from .protocol import Fact, ProtocolChecker, Role
from .python_catalogue import declared_in

MAX_FINDINGS: Final = 20
MAX_ASSERTIONS: Final = 5000
"""Further assertions are not listed, but they are still checked."""
MAX_EVENTS: Final = 2000
"""Per server. Beyond this limit, events are dropped from the middle of the run."""
STDIO_BUFFER_BYTES: Final = 4096
"""The C library flushes a full file buffer in multiples of this many bytes."""
FLUSH_HINT: Final = "flush after each line (with the SDK for C++, call fflush(NULL))"


@dataclass
class _Stream:
    """The number of bytes received from a file, and its incomplete last line."""

    size: int = 0
    rest: bytearray = field(default_factory=bytearray)


class Collector:
    """Parses chunks of assertion files, which any thread may deliver. `now` is a monotonic clock in nanoseconds."""

    def __init__(self, now: Callable[[], int]) -> None:
        self.protocol = ProtocolChecker()
        self.blocked_calls = BlockedCalls()
        self.on_role: Callable[[str, str], None] = lambda _server, _role: None
        self._now = now
        self._project = os.path.join(os.getcwd(), "")
        """Files below it are shown by their relative paths."""
        self._lock = threading.Lock()
        self._streams: dict[tuple[str, str], _Stream] = {}
        self._assertions: dict[tuple[AssertionKind, str], Assertion] = {}
        self._sources: set[str] = set()
        """The source files that contain the listed assertions."""
        self._findings: dict[str, Finding] = {}
        self._events: dict[str, list[LogLine]] = {}
        self._dropped = Counter[str]()
        self._has_written: dict[str, bool] = {}
        """For each server that has opened an assertion file, whether it has written anything."""
        self._problem = ""
        """The first reason why a broken assertion may have been missed."""
        self._warnings: dict[str, str] = {}
        """Keyed by subject, so that each warning appears once."""

    @property
    def has_violation(self) -> bool:
        """Whether an assertion or a protocol invariant has been broken by now."""
        return bool(self._findings or self.protocol.findings)

    def note_on(self, error: BaseException) -> None:
        """Add the first failed assertion as a note to an error that aborts the run, such as a failed start."""
        for first in self._sorted_findings()[:1]:
            error.add_note(f"before that, {first.node} violated {first.name}: {first.sentence}")

    def deliver_from(self, server: str) -> Deliver:
        """Return the callback that receives this server's chunks."""
        return partial(self._on_chunk, server)

    def added_to(self, record: RuntimeRecord, end: int, origin: int = 0) -> RuntimeRecord:
        """Return the record with the collected results. Times become relative to `origin`, clamped to [0, `end`]."""

        def within_run(time: int) -> int:
            return min(max(0, time - origin), end)

        def shifted(events: Iterable[LogLine]) -> tuple[LogLine, ...]:
            return tuple(replace(event, time=within_run(event.time)) for event in events)

        if has_loaded_voidstar([os.getpid()]):  # Simulated services run here, and adapters are imported here.
            self._record_possible_loss("the Python SDK", VOIDSTAR_PROBLEM)
        for source in sorted(self._sources):  # Also list the assertions in these files that no server reached.
            for entry in declared_in(source):
                self._record_assertion(entry)
        assertions = tuple(self._assertions[key] for key in sorted(self._assertions))
        findings = self._sorted_findings()
        events = sorted(chain(*self._events.values(), self.protocol.events()), key=lambda each: each.time)
        if problem := self._problem or self._unflushed():
            record = replace(record, inconclusive_reason=InconclusiveReason(problem), doubts=("lost-assertions",))
        return replace(
            record,
            assertions=assertions,
            findings=tuple(replace(each, time=within_run(each.time), events=shifted(each.events)) for each in findings),
            events=shifted(events),
            remark="; ".join(filter(None, (record.remark, self.protocol.summary))),
            facts=(*record.facts, ("assertions", run_sentence(assertions))) if assertions else record.facts,
            warnings=(*record.warnings, *self._all_warnings()),
        )

    def _sorted_findings(self) -> list[Finding]:
        return sorted((*self._findings.values(), *self.protocol.findings.values()), key=lambda each: each.time)

    def _unflushed(self) -> str:
        """Describe the problem if all files are empty. Every SDK first writes its version, so buffers were lost."""
        if not self._has_written or any(self._has_written.values()):
            return ""
        return (
            f"{MAY_BE_LOST}, because the servers opened their assertion files but left them empty; write a first line "
            f'such as {{"started": true}}, and {FLUSH_HINT}'
        )

    def _all_warnings(self) -> Iterator[str]:
        yield from self._warnings.values()
        for server, count in self._dropped.items():
            yield f"{server} wrote too many events, so {count:,} from the middle of the run are not shown"

    def _on_chunk(self, server: str, chunk: Chunk) -> None:
        with self._lock:
            time = self._now() + chunk.offset  # `offset` is a time difference, not a file position.
            stream = self._streams.setdefault((server, chunk.file), _Stream())
            stream.size += len(chunk.data)
            self._has_written[server] = self._has_written.get(server, False) or bool(chunk.data)
            # A writer that continues at its old offset in a truncated file leaves zeros before it.
            whole, newline, rest = chunk.data.replace(b"\0", b"").rpartition(b"\n")
            if newline:
                for line in bytes(stream.rest + whole).split(b"\n"):
                    self._on_line(server, line, time)
                stream.rest.clear()
            stream.rest += rest
            if chunk.problem:
                self._record_possible_loss(server, chunk.problem)
            if chunk.is_last:
                self._on_stream_end(server, self._streams.pop((server, chunk.file)), time)

    def _on_line(self, server: str, line: bytes, time: int) -> None:
        if reason := self._parse_line(server, line, time):
            text = truncate_text(line.decode(errors="replace"), 200)
            self._record_possible_loss(server, f"wrote a line that cannot be read; {reason}: {text}")

    def _on_stream_end(self, server: str, stream: _Stream, time: int) -> None:
        """Parse the unterminated last line. A kill may truncate it, which matters only if a buffer was lost."""
        is_cut = bool(self._parse_line(server, bytes(stream.rest), time))
        if is_cut and stream.size % STDIO_BUFFER_BYTES == 0:
            self._record_possible_loss(
                server, f"buffers its assertion file, so a kill lost its last lines; {FLUSH_HINT}"
            )

    def _parse_line(self, server: str, line: bytes, time: int) -> str:
        """Record the entries of a line. Return the parse error, or ""."""
        try:
            for entry in entries_in(line.decode(errors="replace")):
                if isinstance(entry, Event):
                    self._record_event(server, entry, time)
                elif isinstance(entry, Role):
                    self.on_role(entry.endpoint or server, "leader" if entry.is_leader else "follower")
                elif isinstance(entry, Blocked | Unblocked):
                    self.blocked_calls.add(server, entry, time)
                elif isinstance(entry, Fact):
                    self.protocol.add(server, entry, time)
                else:
                    self._record_assertion(entry)
                    if entry.is_violated:
                        self._record_violation(server, entry, time)
        except ValueError as error:
            return truncate_text(str(error), 200)
        return ""

    def _record_possible_loss(self, server: str, problem: str) -> None:
        summary, _, details = problem.partition("; ")
        self._problem = self._problem or f"{MAY_BE_LOST}, because a server {summary}; {server}: {details}"

    def _record_event(self, server: str, event: Event, time: int) -> None:
        events = self._events.setdefault(server, [])
        events.append(LogLine(server, time, event.text))
        if len(events) > MAX_EVENTS:
            del events[MAX_EVENTS // 2]
            self._dropped[server] += 1

    def _record_assertion(self, evaluation: Evaluation) -> None:
        kind, name = evaluation.kind, evaluation.name
        known = self._assertions.get((kind, name))
        if known is None and len(self._assertions) >= MAX_ASSERTIONS:
            self._warnings.setdefault(
                "assertions",
                f"only the first {MAX_ASSERTIONS:,} assertions are listed: put values into the details of an "
                "assertion, not into its message",
            )
        # An assertion is met once it was reached or, for a `sometimes`, once it was true.
        elif known is None or (evaluation.is_met and not known.met):
            location = self._location(evaluation)
            self._assertions[kind, name] = Assertion(kind=kind, message=name, location=location, met=evaluation.is_met)
            if evaluation.location is not None and evaluation.location.file:
                self._sources.add(evaluation.location.file)

    def _record_violation(self, server: str, evaluation: Evaluation, time: int) -> None:
        """Keep the earliest finding of each assertion. The files of different servers are not read in order."""
        known = self._findings.get(evaluation.name)
        if known is None and len(self._findings) >= MAX_FINDINGS:
            return
        if known is None or time < known.time:
            self._findings[evaluation.name] = _finding(server, evaluation, self._location(evaluation), time)

    def _location(self, evaluation: Evaluation) -> str:
        return evaluation.source_location.removeprefix(self._project)


def _finding(server: str, evaluation: Evaluation, location: str, time: int) -> Finding:
    function = evaluation.function
    details = format_details(evaluation.details)
    sentence = "unreachable code was reached" if evaluation.kind == "unreachable" else "the assertion is false"
    sentence += f" at {location}" if location else ""
    sentence += f" in {function}" if function else ""
    sentence += f", with {details}" if details else ""
    return Finding(
        monitor=evaluation.name,
        sentence=sentence,
        node=server,
        time=time,
        is_assertion=True,
        location=location,
        function=function,
    )
