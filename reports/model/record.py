"""`RunRecord` and its parts: the stored result of a run, apart from its history."""

from collections.abc import Iterable, Sequence
from typing import Any, Literal, NamedTuple

import msgspec

from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect
from splitbrain.systems.stores.exchange import Exchange

from ..formatting.text import pluralize
from .assertions import Assertion
from .caveat import Caveat
from .ignored_error import IgnoredError
from .origin import Origin
from .run_counts import RunCounts
from .server_record import LogLine
from .trace_summary import TraceSummary

Grade = Literal["valid", "invalid", "crashed", "unknown", "vacuous", "inert", "interrupted"]
Doubt = Literal[
    "risky-move",
    "control-pending",
    "partial-workload",
    "overloaded",
    "unchecked",
    "lost-assertions",
    "unclear-response",
    "checker-error",
]
"""A condition that qualifies a run's verdict. docs/reference/json.md describes each."""

EXACT_REPLAY = "replays it exactly"
EXACT_BUT_FOR_SETS = "reproduces it, unless a node depends on set iteration order"
SAME_SEED = "runs it again with the same seed"
NO_PROMISE = "runs the same test again"
COMMAND_LABELS = {EXACT_REPLAY: "Reproduce", SAME_SEED: "Run again", NO_PROMISE: "Run again"}
"""The values of `RunRecord.again` that need no caveat, with their labels. Runs store them, so do not reword them."""


class Size(NamedTuple):
    """A run's counts of operations, started faults and servers. Sizes compare in this order."""

    operations: int
    faults: int
    servers: int


class Finding(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An invariant violation that a monitor observed on a node. `time` is in nanoseconds.

    For an assertion inside a server, `monitor` is its message. Its `location` (such as `store.py:25`) and its
    `function` are "" if the server did not report them. For a failed `Check`, `monitor` is its name, and `sentence` its
    output.
    """

    monitor: str
    sentence: str
    node: str
    time: int
    is_assertion: bool = False
    location: str = ""
    function: str = ""
    is_check: bool = False
    reason: str = ""
    """The `reason` of a `Broken`, or the error of a failed test program."""
    is_ignored: bool = False
    """Whether `--fail-on` ignores this invariant. It is recorded only because it helps to explain another failure."""
    events: tuple[LogLine, ...] = ()
    """The events that servers reported, and that together violate the invariant."""
    stack: tuple[str, ...] = ()
    """The lines that show where a call is blocked."""

    @property
    def name(self) -> str:
        """The invariant's name for use in a sentence: `one-vote`, or `“the log has no gaps”`."""
        return f"“{self.monitor}”" if self.is_assertion else self.monitor

    @property
    def title(self) -> str:
        """A short description, such as `invariant one-vote broken` or `check all_paid failed`."""
        return f"check {self.name} failed" if self.is_check else f"invariant {self.name} broken"


class Crash(msgspec.Struct, frozen=True, kw_only=True):
    """A crash of the system under test: a handler raised an exception, or a program exited unexpectedly.

    Attributes:
        node: The node that crashed, or "" if the crash belongs to none.
        time: The time in nanoseconds.
        excuse: The fault type because of which the crash is ignored, since the fault model guarantees nothing for it.
            It is "disk stall" for an exit while a sync hung. If this is "", the crash fails the run.
        traceback: A line for each frame of the system's code, and one with the values of variables.
    """

    node: str
    sentence: str
    time: int
    excuse: str = ""
    traceback: tuple[str, ...] = ()
    origin: Origin | None = None
    """None if only the `sentence` identifies the crash."""
    server: str = ""
    """The server that failed to restart, for a crash without a `node`."""
    summary: str = ""
    """The sentence without its time, and with only the fatal line of the `log`."""
    log: tuple[str, ...] = ()

    @property
    def is_exit(self) -> bool:
        """Whether the node stopped. After a logged report, it keeps running."""
        return not (self.origin and self.origin.is_logged)


class Liveness(msgspec.Struct, frozen=True, kw_only=True):
    """Whether the operations that were invoked after fault injection ended got timely responses.

    `promised` is False if the system does not guarantee liveness, or if the run ended too early to check it. `since` is
    the invocation time of the first unserved request, in nanoseconds.
    """

    promised: bool
    met: bool
    sentence: str
    since: int | None = None
    reason: str = ""
    """The `Origin.reason` of a liveness failure."""
    summary: str = ""
    """The first unserved request. The `notes` are the other parts of the `sentence`."""
    notes: tuple[str, ...] = ()
    problem: str = ""
    """The label of a violation other than a missed recovery, such as `unfinished operation`."""
    until: int | None = None
    """When it was established, if that was before the end of the run."""
    unit: int | None = None
    """The fault that it concerns: an outage, or an administrative operation."""

    @classmethod
    def violated(cls, summary: str, notes: Sequence[str] = (), **fields: Any) -> Liveness:
        sentence = "; ".join((summary, *notes))
        return cls(promised=True, met=False, sentence=sentence, summary=summary, notes=tuple(notes), **fields)

    @property
    def is_violated(self) -> bool:
        return self.promised and not self.met


class RunRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The stored summary of a checked run. Times are nanoseconds on the run's clock; reports show `started_at` as 0.

    Attributes:
        facts: The test parameters in display order.
        command: The command that reproduces the run.
        again: How faithfully that command reproduces it.
        event_log: A rolling hash of all events, or "" if the mode has none.
        clients: The number of client threads, or 0 if unknown. Process p belongs to thread p % clients.
        beyond: The weaker guarantees that a non-linearizable history still satisfies.
        waited: How long faults were postponed until clients were served again.
        story: The events that led to a violation, if known.
        tested: What the run exercised. None for runs stored without it.
        objection: The verdict and reason that apply even if every response is correct.
        assertions: The assertions that the servers reported.
        place: The crash point or race location that the failure requires, if known.
        carried_on: In a shrunk run, the result of searching for a client-visible violation after a broken invariant.
    """

    grade: Grade
    sentence: str
    facts: tuple[tuple[str, str], ...]
    command: str
    again: str
    healed_at: int | None  # When fault injection ended. None if the run never got that far.
    ended_at: int
    effects: tuple[Effect, ...]  # One record per fault. A `count` of 0 means that the fault affected nothing.
    findings: tuple[Finding, ...]
    liveness: Liveness
    event_log: str
    warnings: tuple[str, ...] = ()
    started_at: int = 0
    clients: int = 0
    beyond: tuple[str, ...] = ()
    crashes: tuple[Crash, ...] = ()
    waited: int = 0
    story: TraceSummary | None = None
    tested: RunCounts | None = None
    objection: tuple[Grade, str] | None = None
    assertions: tuple[Assertion, ...] = ()
    place: str = ""
    carried_on: str = ""
    unserved_majority: tuple[str, ...] = ()
    """The servers that formed a connected majority during a partition, and served no client."""
    cut_short: bool = False
    """Whether the run was interrupted. If it had failed by then, that is its verdict."""
    doubts: tuple[Doubt, ...] = ()
    ignored: tuple[str, ...] = ()
    """The `warnings` that explain why a failure is ignored. They are always printed."""
    server_count: int = 0
    """0 if it is unknown."""
    reason_code: str = ""
    """Why the run is inconclusive, such as `no-write`. docs/how-to/troubleshooting.md lists the codes."""
    responses: tuple[Exchange, ...] = ()
    """For a declared store, the raw responses of the counterexample, or the response whose meaning is unclear."""
    caveats: tuple[Caveat, ...] = ()
    """The limits of a pass."""
    summary: str = ""
    """For a pass, the checkers' result without the counts, `notes` and `caveats` that follow it in `sentence`."""
    notes: tuple[str, ...] = ()
    invariants: tuple[str, ...] = ()
    """The names of the invariants that were checked and never broken."""
    unconfirmed_failure: str = ""
    """The name of the failure that an inconclusive run observed, and that needs a declaration."""
    traceback: tuple[str, ...] = ()
    """The traceback of a checker or model that raised an exception, as for a `Crash`."""
    warmed_at: int = 0
    """The end of the warm-up. Reports do not count earlier operations. 0 without one."""
    ignored_errors: tuple[IgnoredError, ...] = ()
    """The servers' uncaught errors that do not count, such as lost connections."""
    required_kinds: tuple[str, ...] | None = None
    """In a shrunk run, the kinds of faults without which the failure was lost. None if that was not tested."""
    exclusion: str = ""
    """In a shrunk run, the advice on how to declare that the system need not tolerate a required fault."""

    @property
    def required_kinds_text(self) -> str:
        """Such as `kill, network (by kind)`. Empty if unknown, or if the `story` names each required fault."""
        if not self.required_kinds or (self.story and self.story.needs):
            return ""
        return f"{', '.join(self.required_kinds)} (by kind)"

    @property
    def is_complete(self) -> bool:
        return not self.cut_short and self.grade != "interrupted"

    @property
    def warm_up_note(self) -> str:
        """Explains why the checkers count more operations than the report does. Empty without a warm-up."""
        count = self.tested.warm_up_operations if self.tested else 0
        return f"warm-up: {pluralize(count, 'operation')}, included only in the check" if count else ""

    @property
    def faults_begun(self) -> int:
        return sum(effect.started is not None for effect in self.effects)

    def absences(self, effects: Iterable[Effect]) -> list[Effect]:
        """Return the effects that began after the fault phase, and no later than the first unserved request."""
        # These are outages during the liveness check, which the system must tolerate.
        healed, since = self.healed_at, self.liveness.since
        if healed is None or since is None:
            return []
        return [
            effect
            for effect in effects
            if effect.count and effect.started is not None and healed < effect.started <= since
        ]

    @property
    def command_label(self) -> str:
        """The words that introduce `command`: `Reproduce`, `Run again`, or a sentence with a caveat."""
        return COMMAND_LABELS.get(self.again, f"This {self.again}")

    def with_fault_ends(self, history: History) -> History:
        """Return the run's history with the times at which its faults ended."""
        ends = tuple((effect.unit, effect.stopped) for effect in self.effects if effect.stopped is not None)
        return history.with_source(fault_ends=ends) if ends else history

    def size(self, operations: int) -> Size:
        """Return the size of the run, given the number of operations in its history."""
        return Size(operations, self.faults_begun, self.server_count)

    def __repr__(self) -> str:
        return f"<RunRecord: {self.grade}, {self.sentence}>"


def short_command_label(record: RunRecord | None) -> str:
    """Return the label of a run's command where a caveat has no room. Without a record, nothing is promised."""
    if record is None:
        return COMMAND_LABELS[NO_PROMISE]
    is_seeded_pass = record.grade == "valid" and record.again == SAME_SEED  # Only simulated Python code gets this.
    is_verified = record.again in (EXACT_REPLAY, EXACT_BUT_FOR_SETS)
    return COMMAND_LABELS[EXACT_REPLAY if is_verified or is_seeded_pass else NO_PROMISE]
