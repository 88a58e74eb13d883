"""The stored result of one test of a campaign, which is one line of `results.jsonl`."""

from typing import Final, Literal, TypeAlias

import msgspec
from msgspec.structs import replace

from splitbrain.nemesis.injection.point_kinds import kind_of
from splitbrain.nemesis.injection.suspension_points import STALL
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model import legacy
from splitbrain.reports.model.assertions import Assertion
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.record import Doubt, Grade
from splitbrain.reports.model.run_counts import RunCounts

from ...definition.test import Test
from ...exit_codes import BAD_INPUT, OWN_ERROR, exit_code_for

VERSION: Final = 1
"""Of the format. A later one may add fields, and never changes what these mean."""

NOT_STARTED: Final = "not started"
DIED: Final = "died"
TIMED_OUT: Final = "timed out"
OUT_OF_MEMORY: Final = "out of memory"
ERROR: Final = "error"
INTERRUPTED: Final = "interrupted"
"""What may become of a test beside the grades of a run: the system does not start; the process in which it ran ended;
it took longer, or more memory, than a test may; an error of Splitbrain's own; Ctrl-C came before there
was a run to grade."""
INCONCLUSIVE: Final = ("unknown", "vacuous", "inert")
"""The grades of runs that have ended as planned, but prove nothing."""

Arcs: TypeAlias = dict[str, list[tuple[int, int]]]
"""For each file, the pairs of lines of which the second one ran right after the first, as coverage.py has them."""

Repeated: TypeAlias = Literal["example", "plan", "test", "measure", "second"]
"""A repeat runs an example itself, its plan with another seed, or today's test in its place. Or it measures a plan.

A `second` is a repeat of a failed run that has failed in another way.
"""


class ResultRow(msgspec.Struct, frozen=True, kw_only=True):
    """One test, and what came of it.

    `number` is its place in the plan. `grade` is that of the run, or one of the words above. `cause` is equal for runs
    that fail alike, "" if it passed; `found_by` names what found it. `operations` counts what clients asked,
    `faults_hit` the faults that had an effect. `started` is in seconds since 1970, `at` in seconds of the campaign when
    the test was over, `seconds` how long it took, `cpu` the seconds of the processor. `command` shows the run again,
    `directory` is where it was kept, "" if it was not. `warnings` says which files could not be written.
    `tested` is None if the test came to no result, or was stored without it. `arcs` is None unless coverage
    was measured; a stored row has only those that no earlier row of its system has. `run_warnings` are the warnings
    that the run alone would have printed. `sites` are those of simulated servers. `plan` is that of an aimed run that
    did not pass, because its seed alone does not repeat it. Only a job that shrinks has `shrinking`, which says why
    that ended early, and is "" if it did not. `formerly` is the cause that earlier versions gave to this run, if its
    anomaly has a more exact name now. `key` names the cause without a sentence. `others` are the repeats within the job
    that have failed in another way; they are not stored with it. Only a run of a search has an `effort`.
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
    sites: RunCoverage | None = None
    plan: Plan | None = None
    formerly: str = ""
    shrinking: str | msgspec.UnsetType = msgspec.UNSET
    key: str = ""
    others: "tuple[RerunRow, ...] | msgspec.UnsetType" = msgspec.UNSET
    effort: SearchCost | msgspec.UnsetType = msgspec.UNSET
    origin: Origin | None = None
    """None if the run has not failed, or a release up to 0.7 stored the row. Then the next three are empty too."""
    failure: str = ""
    failed_operation: str = ""
    failed_at: int | None = None
    """The `name`, `operation` and `time` of the `Failure`."""
    worker: str | msgspec.UnsetType = msgspec.UNSET
    """The name and address of the Dask worker that ran it."""
    inputs: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    """As in `Provenance`. A line of `results.jsonl` has only the files that no earlier line has."""
    doubts: tuple[Doubt, ...] = ()
    ignored: tuple[str, ...] = ()
    caveats: tuple[Caveat, ...] = ()
    reason_code: str = ""
    """As in `RunRecord`."""

    def as_run(self, planned: Test) -> Test:
        """The planned test with all that a search has chosen for this run."""
        sizes = dict(self.effort.sizes) if self.effort else {}
        test = replace(planned, workload=self.workload, **sizes)
        return test if self.plan is None else replace(test, seed=self.seed, options=self.options, plan=self.plan)

    @property
    def exit_code(self) -> int:
        """That of the test alone."""
        return {NOT_STARTED: BAD_INPUT, ERROR: OWN_ERROR}.get(self.grade) or exit_code_for(self.grade)

    @property
    def name(self) -> str:
        """The name of its failure, or the reason why it has no verdict."""
        return self.failure or legacy.name_of(self.cause, self.found_by)

    @property
    def group_origin(self) -> Origin | None:
        """The origin by which runs are grouped: that of the failure, or the reason code of an inconclusive run."""
        return Origin(self.grade, self.reason_code) if self.reason_code else self.origin

    @property
    def place(self) -> str:
        """The sites that alone repeat the failure; "" if none are known.

        Stall points do not count, because the window of one race has many, and each would make a cause of its own.
        """
        if self.sites is None or self.sites.needs_earlier_faults:
            return ""
        return ", then ".join(site for site in self.sites.blamed if kind_of(site) != STALL)

    @property
    def passed(self) -> bool:
        return self.grade == "valid"

    @property
    def other_warnings(self) -> list[str]:
        """The run's warnings that are not shown as an ignored failure or as a caveat."""
        shown = {*self.ignored, *(caveat.text for caveat in self.caveats)}
        return [text for text in self.run_warnings if text not in shown]

    @property
    def is_doubted(self) -> bool:
        """Whether it has seen a failure that may be no bug. Even one such run keeps a campaign from passing."""
        return "risky-move" in self.doubts or "unclear-response" in self.doubts

    @property
    def cost(self) -> tuple[bool, int, int, int]:
        """Of several runs that fail alike, the one with the least is the easiest to understand.

        In a campaign, only a run in real time has a directory. It comes last, because it cannot be shrunk.
        """
        return bool(self.directory), self.operations, self.faults_hit, self.seed


class RerunRow(ResultRow, frozen=True, kw_only=True):
    """A run that is not in the plan, which is one line of `repeats.jsonl`. It `repeats` a part `of` an example."""

    of: str
    repeats: Repeated
    test: Test

    @property
    def has_looked(self) -> bool:
        """Whether it has passed. An aimed run must also have stopped a server at the place of its example's failure."""
        blamed = self.test.plan.blamed if self.test.plan else ()
        return self.passed and set(blamed) <= set(self.sites.tried + self.sites.stalled if self.sites else ())
