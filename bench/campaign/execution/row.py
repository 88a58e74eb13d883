"""The stored result of one test of a campaign, which is one line of `results.jsonl`."""

from typing import Final, Literal, Self

import msgspec
from msgspec.structs import asdict, replace

from splitbrain.nemesis.cluster.suspension_points import STALL
from splitbrain.nemesis.fault_kinds import FAULT_KINDS
from splitbrain.nemesis.injection.point_kinds import kind_of
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.formatting.text import variant
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.assertions import Assertion
from splitbrain.reports.model.causes import inconclusive_name
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.failure import Failure
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.record import Doubt, Grade
from splitbrain.reports.model.run_counts import RunCounts, after_warm_up

from ...definition.choices import with_choices
from ...definition.recorded_walk import is_reduced, with_walk
from ...definition.test import Requests, Test
from ...exit_codes import exit_code_for
from .confirmation import Confirmation

VERSION: Final = 1
"""The format version. Later versions may add fields, but never change the meaning of existing ones."""

NOT_STARTED: Final = "not started"
DIED: Final = "died"
TIMED_OUT: Final = "timed out"
OUT_OF_MEMORY: Final = "out of memory"
ERROR: Final = "error"
INTERRUPTED: Final = "interrupted"
"""The `grade` values of jobs without a verdict.

In order: the system did not start, the worker died, the time or memory limit was exceeded, Splitbrain had an internal
error, or Ctrl-C came before there was a run to check.
"""
INCONCLUSIVE: Final = ("unknown", "vacuous", "inert")
"""The verdicts of runs that finished normally, but neither passed nor failed."""

SLOW_EXAMPLE_SECONDS: Final = 120
"""The CPU time from which a job is a poor example, even if it has few operations."""

type Arcs = dict[str, list[tuple[int, int]]]
"""The executed line transitions of each file, as (from, to) pairs in the format of coverage.py."""

type RerunPurpose = Literal["example", "plan", "test", "measure", "second"]
"""The purpose of a rerun.

- example: a stored example with its original seed.
- plan: the confirmation that an example is fixed. Up to release 0.12, its fault schedule with another seed.
- test, measure: runs of releases up to 0.12, which estimated failure rates.
- second: a rerun that failed differently from the original run.
"""


class FailureFields(msgspec.Struct, frozen=True):
    """The fields of a `ResultRow` that identify its failure."""

    key: str
    origin: Origin
    failure: str
    cause: str
    failed_operation: str
    failed_at: int
    missed_as: str | msgspec.UnsetType = msgspec.UNSET

    @classmethod
    def of(cls, failure: Failure) -> FailureFields:
        missed_as = failure.missed_as or msgspec.UNSET
        return cls(failure.key, failure.origin, failure.name, failure.cause, failure.operation, failure.time, missed_as)


class ResultRow(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one job.

    Attributes:
        number: The job's index in the plan.
        grade: The run's verdict, or one of the constants above.
        cause: A text that similar failures share, such as "linearizable: stale read, of get". Empty if the run passed.
        sentence: The reason for the verdict, with the details of this run.
        found_by: The checks that detected the failure.
        operations: The number of client operations, including the warm-up.
        faults_hit: The number of faults that had an effect.
        started: The start, in Unix time.
        at: The campaign's elapsed seconds when the job finished.
        seconds: The job's wall time. `cpu` is its CPU time.
        command: The command that reproduces the run. Empty if it passed, and a search chose its faults.
        directory: Where the run was saved. Empty if it was not.
        warnings: Problems that do not affect the verdict, such as files that could not be written.
        tested: Counts of successes, faults and failovers. None if the job had no result, or they were not stored.
        arcs: None unless coverage was measured. A stored row omits the arcs of its system's earlier rows.
        run_warnings: The warnings that a standalone run would print.
        sites: The crash-point coverage of simulated servers.
        plan: The fault schedule of a search run that did not pass. Its seed alone does not reproduce it.
        shrinking: Set only by jobs that shrink: why shrinking was incomplete, or empty.
        key: An identifier of the failure that does not depend on message text.
        others: The job's reruns that failed differently. They are not stored with this row.
        effort: For a search run, its strategy, its cost and the test sizes that the search chose.
    """

    version: int = VERSION
    number: int
    system: str
    workload: str
    faults: str
    bug: str | None = None
    options: tuple[tuple[str, str], ...] = ()
    world: str = "simulated"
    servers: int = 0
    seed: int
    grade: Grade | str
    cause: str = ""
    sentence: str = ""
    found_by: tuple[str, ...] = ()
    operations: int = 0
    faults_hit: int = 0
    started: float = 0.0
    at: float = 0.0
    seconds: float = 0.0
    cpu: float = 0.0
    command: str = ""
    directory: str = ""
    warnings: tuple[str, ...] = ()
    tested: RunCounts | None = None
    arcs: Arcs | None = None
    assertions: tuple[Assertion, ...] = ()
    run_warnings: tuple[str, ...] = ()
    warning_dir: str | msgspec.UnsetType = msgspec.UNSET
    """Where a passing run was saved because it has a new warning."""
    sites: RunCoverage | None = None
    plan: Plan | None = None
    shrinking: str | msgspec.UnsetType = msgspec.UNSET
    key: str = ""
    others: tuple[RerunRow, ...] | msgspec.UnsetType = msgspec.UNSET
    effort: SearchCost | msgspec.UnsetType = msgspec.UNSET
    origin: Origin | None = None
    """None if the run has not failed, or if only its `cause` identifies the failure."""
    failure: str = ""
    failed_operation: str = ""
    failed_at: int | None = None
    """The `name`, `operation` and `time` of the `Failure`."""
    missed_as: str | msgspec.UnsetType = msgspec.UNSET
    """Only for the read of a vanished write: the anomaly of the operation that missed that write."""
    worker: str | msgspec.UnsetType = msgspec.UNSET
    """The name and address of the Dask worker that ran it."""
    inputs: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    """The hashes of the project files that the run read. A stored row omits the files of earlier rows."""
    doubts: tuple[Doubt, ...] = ()  # codes that qualify the verdict, such as "overloaded"
    ignored: tuple[str, ...] = ()  # messages about failures that do not count
    caveats: tuple[Caveat, ...] = ()  # what a passed run did not test
    reason_code: str = ""  # why the run is inconclusive, such as "no-write"
    unconfirmed_failure: str = ""  # the name of a failure that an inconclusive run observed
    traceback: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET  # of a checker that raised an exception
    further_failures: tuple[FailureFields, ...] | msgspec.UnsetType = msgspec.UNSET
    """The other crashes and the consistency violations of a crashed run. They are not stored."""
    drawn_knobs: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The names of the `options` that the search has drawn."""
    handlers: HandlerCoverage | msgspec.UnsetType = msgspec.UNSET
    """The message handlers of Python nodes. A stored row omits the entries of its system's earlier rows."""
    requests: Requests | msgspec.UnsetType = msgspec.UNSET
    """The requests that belong to `plan`, if the run repeats a walk."""
    fault_kinds: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """Only for a consistency violation: the kinds of faults that had an effect before it."""
    required_kinds: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """Those of them that reruns have shown to be required."""
    exclusion: str | msgspec.UnsetType = msgspec.UNSET
    """The `RunRecord.exclusion` for these."""
    assumed_kinds: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """Without `required_kinds`, the required kinds of the failure group that the run has joined."""
    confirmation: Confirmation | msgspec.UnsetType = msgspec.UNSET
    variation: Test | msgspec.UnsetType = msgspec.UNSET
    """The test of the run, if a confirmation has ended with another test than its job's. It is not stored."""

    @property
    def group_kinds(self) -> tuple[str, ...] | None:
        """The kinds of faults by which the run is grouped, or None if it has none."""
        return next((kinds for kinds in (self.required_kinds, self.assumed_kinds) if kinds is not msgspec.UNSET), None)

    def named_after(self, failure: FailureFields) -> Self:
        return replace(self, **asdict(failure))

    def as_run(self, planned: Test) -> Test:
        """Return the planned test with the search's choices for this run applied."""
        sizes = dict(self.effort.sizes) if self.effort else {}
        test = replace(planned, workload=self.workload, **sizes)
        if self.drawn_knobs:
            test = replace(test, options=self.options)
        if self.plan is not None and self.requests:
            test = with_walk(test, self.plan, self.requests)
        if self.plan is not None:
            test = replace(test, seed=self.seed, options=self.options, plan=self.plan)
        return with_choices(test, sizes.items())

    @property
    def drawn_options(self) -> tuple[tuple[str, str], ...]:
        """The knobs that the search has drawn, with their values."""
        return tuple(option for option in self.options if option[0] in (self.drawn_knobs or ()))

    @property
    def variant(self) -> str:
        """The label by which runs are grouped: the bug and the options, without drawn knobs."""
        return variant(self.bug, [option for option in self.options if option not in self.drawn_options])

    @property
    def seed_label(self) -> str:
        """For example: seed 7 with compact_after=2."""
        knobs = variant(None, self.drawn_options)
        return f"seed {self.seed} with {knobs}" if knobs else f"seed {self.seed}"

    @property
    def exit_code(self) -> int:
        """The exit code that this run would have on its own."""
        return exit_code_for(self.grade)

    @property
    def name(self) -> str:
        """The name of its failure, or the reason why it has no verdict."""
        return self.failure or inconclusive_name(self.cause)

    @property
    def group_origin(self) -> Origin | None:
        """The origin by which runs are grouped: that of the failure, or the reason code of an inconclusive run."""
        return Origin(self.grade, self.reason_code) if self.reason_code else self.origin

    @property
    def crash_points(self) -> str:
        """The crash points that suffice to reproduce the failure. Empty if none are known.

        Suspension points are excluded: one race window contains many, and each would create its own failure group.
        """
        if self.sites is None or self.sites.needs_earlier_faults:
            return ""
        # `blamed` are the locations to which reruns have traced the failure.
        return ", then ".join(site for site in self.sites.blamed if kind_of(site) != STALL)

    @property
    def can_be_localized(self) -> bool:
        """Whether it failed in a search, with crash points or suspensions that reruns can narrow down."""
        plan = self.plan
        if plan is None or not self.found_by:
            return False
        return bool(plan.aim.most if plan.aim else plan.stalls)

    @property
    def counted_operations(self) -> int:
        return after_warm_up(self.operations, self.tested)

    @property
    def passed(self) -> bool:
        return self.grade == "valid"

    @property
    def is_from_seed(self) -> bool:
        """Whether `command` reproduces the run from its seed. Otherwise a search chose its faults."""
        return self.plan is None and bool(self.command)

    @property
    def warnings_of_pass(self) -> dict[str, str]:
        """A passing run's warnings, except ignored failures and caveats. Similar ones of a system have the same key."""
        reported = {*self.ignored, *(caveat.text for caveat in self.caveats)}
        texts = (text for text in self.run_warnings if self.passed and text not in reported)
        return {f"{self.system}: {normalize_message(text)}": text for text in texts}

    @property
    def is_discardable(self) -> bool:
        """Whether a rerun need not be counted. Ctrl-C has its own exit code."""
        return permits_pass(self) or self.grade == INTERRUPTED

    @property
    def needs_declaration(self) -> bool:
        """Whether the run is inconclusive, and blocks a pass until the user changes the test's setup."""
        return self.grade in INCONCLUSIVE and not permits_pass(self)

    @property
    def cost(self) -> tuple[bool, int, int, int, int]:
        """A sort key that puts the simplest of several similar failures first.

        In a campaign, only real-time runs have a directory. They sort last, because they cannot be shrunk, and so
        do runs that take minutes to trace. The fewer kinds of faults a run is known to need, the more surely it belongs
        to its group.
        """
        is_last = bool(self.directory) or self.cpu > SLOW_EXAMPLE_SECONDS
        kind_count = len(FAULT_KINDS if self.required_kinds is msgspec.UNSET else self.required_kinds)
        return is_last, kind_count, self.operations, self.faults_hit, self.seed


class RerunRow(ResultRow, frozen=True, kw_only=True):
    """One line of `repeats.jsonl`: a run outside the plan. `of` identifies the example that was rerun."""

    of: str
    purpose: RerunPurpose = msgspec.field(name="repeats")
    test: Test

    @property
    def is_discardable(self) -> bool:
        """A rerun for an earlier campaign's failure may also fail to start, because its settings can be out of date."""
        return super().is_discardable or (self.grade == NOT_STARTED and self.purpose in ("example", "plan", "test"))

    @property
    def cost(self) -> tuple[bool, int, int, int, int]:
        """A shrunk test sorts last too. As an example, it would lose the original test that a confirmation needs."""
        is_last, kind_count, operations, faults, seed = super().cost
        return is_last or is_reduced(self.test), kind_count, operations, faults, seed
