"""Counts verdicts, and sorts the runs that did not pass into buckets by failure signature.

A signature says how a run failed, such as "raft, stale read, of get". failure_groups.py later merges buckets that seem
to have one cause. A *test* is an entry of the campaign plan, which runs with many seeds. A *configuration* is a row of
the summary table. They correspond one to one, unless a search varies a test's workload.
"""

from bisect import insort
from collections import Counter
from collections.abc import Container, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from splitbrain.nemesis.fault_kinds import FAULT_KINDS, provides
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.formatting.text import pluralize, sanitize_text
from splitbrain.reports.metrics.branches import Branches
from splitbrain.reports.metrics.crash_points import RunCoverage, SiteCoverage
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.model.assertions import AssertionCoverage, Share
from splitbrain.reports.model.pass_rule import PlainOutcome, permits_pass
from splitbrain.reports.model.run_counts import RunCounts

from ...checking.command_result import CommandResult, Runs, result_of
from ...exit_codes import INVALID, VALID
from ..execution.forecast import Outlook
from ..execution.row import INCONCLUSIVE, Arcs, ResultRow
from .caveats import CaveatCounts
from .signature import FailureSignature, is_known
from .tried import TriedFeatures
lazy from .branch_coverage import branches

GRADES: Final = ("valid", "invalid", "crashed", "inconclusive")
"""The columns that the summary table always has. Others are added when a run needs them."""


class ConfigurationKey(NamedTuple):
    """Identifies a row of the summary table."""

    system: str
    workload: str
    faults: str
    options: str = ""


@dataclass
class ConfigurationRuns:
    """The runs of one test of the plan. `configuration` is that of the first run; a search may vary the workload."""

    configuration: ConfigurationKey
    grades: Counter[str] = field(default_factory=Counter)
    count: int = 0
    seconds: float = 0.0
    highest_seed: int = -1

    def add(self, row: ResultRow) -> None:
        self.count += 1
        self.grades[row.grade] += 1
        self.highest_seed = max(self.highest_seed, row.seed)
        self.seconds += row.seconds


@dataclass
class SignatureBucket:
    """The runs with one failure signature. `examples` holds the simplest ones, and `count` excludes reruns."""

    signature: FailureSignature
    system_name: str
    count: int = 0
    rerun_count: int = 0
    examples: list[ResultRow] = field(default_factory=list)
    new: bool = False
    is_old: bool = False
    """Old if an earlier campaign run left it unresolved, and otherwise new. In the first campaign run it is neither."""
    known: bool = False  # whether the user has accepted this failure with a `known` pattern
    configurations: Counter[ConfigurationKey] = field(default_factory=Counter)
    """The number of runs with this signature, by configuration."""
    tests: Counter[int] = field(default_factory=Counter)
    """The same, by the test's index in the plan."""
    common_fault_types: frozenset[str] = frozenset()
    """The fault types that had an effect in every one of these runs."""
    common_kinds: frozenset[str] = frozenset(FAULT_KINDS)
    """The `fault_kinds` that every one of them provides."""

    @property
    def name(self) -> str:
        """The invariant or the anomaly. Several groups may have the same name."""
        return self.examples[0].name

    @property
    def failed(self) -> bool:
        """Whether these runs are definite failures, as opposed to runs without a verdict."""
        return self.examples[0].exit_code == INVALID

    @property
    def is_inconclusive(self) -> bool:
        """Whether these runs merely tested too little. An unconfirmed failure is worse."""
        return permits_pass(self.examples[0])

    @property
    def outcome(self) -> str:
        """The word under which the summary line counts these runs."""
        if self.known:
            return "known"
        if self.failed:
            return "failed"
        example = self.examples[0]
        return "inconclusive" if example.grade in INCONCLUSIVE else example.grade

    @property
    def rank(self) -> tuple[bool, bool, bool, int, str, str]:
        """The key for sorting groups: known ones last, then new before old, failures before others, frequent first."""
        return self.known, not self.new, not self.failed, -self.count, self.signature.system, self.signature.cause


class Tally:
    """The totals of all finished runs. Its size grows with the configurations and signatures, not with the runs.

    Args:
        keep: The number of examples per bucket.
        before: The signature keys of earlier campaign runs. None if there were none: nothing then counts as new.
        known: Names or glob patterns of failures that need no attention.
        variants: `CampaignPlan.variants`, if there is a plan.
        names: The declared name of each system.
    """

    def __init__(
        self,
        keep: int = 1,
        before: Container[Hashable] | None = None,
        known: Iterable[str] = (),
        variants: Sequence[str] = (),
        names: Mapping[str, str] | None = None,
    ) -> None:
        self.configurations: dict[ConfigurationKey, Counter[str]] = {}
        self.buckets: dict[tuple[FailureSignature, bool], SignatureBucket] = {}
        """By signature and by whether a `known` pattern matches, so that a pattern covers only matching runs."""
        self.runs: dict[int, ConfigurationRuns] = {}
        """By the test's index in the plan."""
        self.exit_codes: Counter[int] = Counter()  # of the runs that did not pass; known failures count under 0
        self.count = 0
        self.rerun_counts: Counter[str] = Counter()
        """Rerun counts, with the keys `passed`, `failed` and `inconclusive`."""
        self.elapsed_seconds = 0.0
        self.by_system: dict[str, RunCounts] = {}
        """The summed run counters of each system."""
        self.operations: Counter[str] = Counter()
        """The number of operations in the runs of each system, without their warm-ups."""
        self.warned: dict[str, tuple[int, ResultRow]] = {}
        """By a warning's key, how many runs passed with it, and the first of them, preferably a saved one."""
        self.passing_examples: dict[str, ResultRow] = {}
        """For each system, the passed run that best shows what was tested."""
        self.caveats = CaveatCounts()
        self.ignored: dict[tuple[str, str], tuple[int, str]] = {}
        """The first seed and warning of each ignored failure, by system and normalized message."""
        self.sites: dict[str, SiteCoverage] = {}
        """The crash-point coverage of each system."""
        self.tried: dict[str, TriedFeatures] = {}
        """The features of each system's runs that passed or failed."""
        self.outlook = Outlook()
        """Set after the last run."""
        self._arcs: dict[str, dict[str, set[tuple[int, int]]]] = {}
        self._handlers: dict[str, HandlerCoverage] = {}
        self._lacks_handlers: set[str] = set()  # The systems with a run that recorded none, so that any may have run.
        self._assertion_counts: dict[str, AssertionCoverage] = {}
        self._max_examples = max(1, keep)
        self._earlier_keys = before
        self._known = tuple(known)
        self._variants = variants
        self._names = names or {}

    def add(self, row: ResultRow) -> SignatureBucket | None:
        """Count a planned run. Return its bucket if the run created it."""
        self.count += 1
        self.elapsed_seconds = max(self.elapsed_seconds, row.at)
        index, configuration = self._configuration_of(row)
        self.runs.setdefault(index, ConfigurationRuns(configuration)).add(row)
        self.configurations.setdefault(configuration, Counter())[row.grade] += 1

        # What the run tested, by system.
        self.operations[row.system] += row.counted_operations
        if row.tested is not None:
            self.by_system[row.system] = self.by_system.get(row.system, RunCounts()) + row.tested
            self._assertion_counts.setdefault(row.system, AssertionCoverage()).add(row.assertions)
        if row.sites is not None:
            self.sites.setdefault(row.system, SiteCoverage()).add(row.sites)
        if row.exit_code in (VALID, INVALID) or row.unconfirmed_failure:
            self.tried.setdefault(row.system, TriedFeatures()).add(row)
        self._add_handlers(row)
        if row.arcs is not None:
            files = self._arcs.setdefault(row.system, {})
            for file, arcs in row.arcs.items():
                files.setdefault(file, set()).update(arcs)

        # Remarks for the summary.
        self.caveats.add(row)
        for text in row.ignored:
            self.ignored.setdefault((row.system, normalize_message(text)), (row.seed, text))
        for key in row.warnings_of_pass:
            runs, example = self.warned.get(key, (0, row))
            self.warned[key] = runs + 1, min(example, row, key=lambda each: (not each.warning_dir, each.number))
        if not row.passed:
            return self._add_to_bucket(row, is_test=True)
        # A run that made the search abandon a setting passed only without it, so its job would not repeat the pass.
        if row.sites is None or not row.sites.avoided:
            self.passing_examples[row.system] = max(
                self.passing_examples.get(row.system, row), row, key=_value_as_example
            )
        return None

    def add_rerun(self, row: ResultRow) -> SignatureBucket | None:
        """Like `add`, for a rerun. One that merely tested too little gets no bucket."""
        self.elapsed_seconds = max(self.elapsed_seconds, row.at)
        self._add_handlers(row)
        if row.confirmation and row.confirmation.passes:
            self.rerun_counts["passed"] += row.confirmation.passes
        if not (row.confirmation and row.is_discardable):
            self.rerun_counts[{VALID: "passed", INVALID: "failed"}.get(row.exit_code, "inconclusive")] += 1
        return None if row.is_discardable else self._add_to_bucket(row, is_test=False)

    def with_new_failure_first(self, row: ResultRow) -> ResultRow:
        """Name a run after its first failure that is not known, so that a known crash hides no other bug."""
        if not row.further_failures:
            return row
        candidates = (row, *map(row.named_after, row.further_failures))
        return next((candidate for candidate in candidates if not self.is_known(candidate)), row)

    def is_known(self, row: ResultRow) -> bool:
        if "checker-error" in row.doubts:  # The run was not checked, so it may have any other failure.
            return False
        systems = row.system, self._names.get(row.system, row.system)
        names = (row.name, row.unconfirmed_failure) if row.unconfirmed_failure else (row.name,)
        signature = FailureSignature.of(row)
        return any(is_known(signature, name, systems, self._known, row.required_kinds or ()) for name in names)

    def update_age(self, bucket: SignatureBucket) -> None:
        """Compare the bucket with the earlier campaign runs. Their keys change when a fix is confirmed."""
        if self._earlier_keys is not None:
            bucket.is_old = any(key in self._earlier_keys for key in bucket.signature.keys)
            bucket.new = not bucket.is_old

    def result(self) -> CommandResult:
        """The result of a command that made these runs. Each test includes all workloads that its search chose."""
        tests = sorted(self.runs.items(), key=lambda item: item[1].configuration)
        names = {index: self._name_of_test(test.configuration) for index, test in tests}
        runs = [Runs(PlainOutcome("valid"), test.grades["valid"], index, names[index]) for index, test in tests]
        for bucket in self.buckets.values():
            for index, number in bucket.tests.items():
                runs.append(Runs(bucket.examples[0], number, index, names.get(index, ""), bucket.known))
        return result_of(runs, {self.name_of(system): counts for system, counts in self.by_system.items()})

    def runs_of(self, tests: Iterable[int]) -> int:
        """The number of runs of the tests with these positions in the plan."""
        return sum(self.runs[test].count for test in tests if test in self.runs)

    def name_of(self, system: str) -> str:
        return system_display_name(system, self._names)

    @property
    def caveat_sentences(self) -> list[str]:
        """One line for each system and each type of caveat that applies to its runs as a whole."""
        return [f"{self.name_of(each.system)}: {each.sentence}" for each in self.caveats.warnings()]

    @property
    def recovery_sentences(self) -> list[str]:
        """For each system whose declaration has excused runs that did not recover, a line with their number."""
        counts = ((system, tested.unrecovered) for system, tested in sorted(self.by_system.items()))
        return [
            f"{self.name_of(system)}: {pluralize(count, 'run')} did not recover" for system, count in counts if count
        ]

    @property
    def unreached_handlers(self) -> dict[str, HandlerCoverage]:
        """The coverage of each system without failures that has message handlers which no run reached."""
        failing = {bucket.signature.system for bucket in self.buckets.values() if bucket.failed and not bucket.known}
        return {
            system: handlers
            for system, handlers in sorted(self._handlers.items())
            if handlers.unreached and system not in failing | self._lacks_handlers
        }

    def new_handlers(self, row: ResultRow) -> HandlerCoverage | UnsetType:
        """Return the part of the row's handler coverage that is new for its system."""
        return UNSET if row.handlers is UNSET else row.handlers - self._handlers.get(row.system, HandlerCoverage())

    def new_arcs(self, row: ResultRow) -> Arcs | None:
        """Return the row's coverage arcs that are new for its system."""
        covered = self._arcs.get(row.system, {})
        new = {file: sorted(set(arcs) - covered.get(file, set())) for file, arcs in (row.arcs or {}).items()}
        return row.arcs and {file: arcs for file, arcs in new.items() if arcs}

    def new_sites(self, row: ResultRow) -> RunCoverage | None:
        """Return the row's crash-point coverage, without the sites and operations already seen for its system."""
        covered = self.sites.get(row.system)
        if row.sites is None or covered is None:
            return row.sites
        new_points = tuple(each for each in row.sites.seen if each not in covered.seen)
        operations = tuple(each for each in row.sites.operations if each not in covered.operations)
        return replace(row.sites, seen=new_points, operations=operations)

    @cached_property
    def coverage(self) -> dict[str, Branches]:
        """The branch coverage of each measured system. It is cached, so read it only after the last run."""
        if not self._arcs:
            return {}
        return {system: branches(arcs) for system, arcs in sorted(self._arcs.items())}

    @property
    def assertions(self) -> dict[str, tuple[Share, ...]]:
        """For each system with assertions that runs should meet, how many runs met each."""
        return {
            system: listed for system, shares in sorted(self._assertion_counts.items()) if (listed := shares.listed())
        }

    @property
    def failures(self) -> int:
        """The number of definite failures that match no `known` pattern."""
        return self.exit_codes[INVALID]

    @property
    def outcome(self) -> str:
        """The runs in a few words, such as `680 passed, 2 failed, 4 known, 1 rerun failed`."""
        counts = Counter({"passed": self.grades["valid"], "failed": 0})
        for bucket in self.buckets.values():
            counts[bucket.outcome] += bucket.count
        tests = ", ".join(f"{count:,} {word}" for word, count in counts.items() if count) or "no run finished"
        reruns = [f"{pluralize(count, 'rerun')} {word}" for word, count in sorted(self.rerun_counts.items())]
        return ", ".join((tests, *reruns))

    @property
    def slowest_test_seconds(self) -> float:
        """The mean run duration of the slowest test, in seconds."""
        return max((runs.seconds / runs.count for runs in self.runs.values()), default=0.0)

    @property
    def grades(self) -> Counter[str]:
        """The number of runs with each verdict."""
        return sum(self.configurations.values(), Counter())

    @property
    def tested(self) -> RunCounts:
        """The summed counters of all runs."""
        return sum(self.by_system.values(), RunCounts())

    @property
    def headings(self) -> tuple[str, ...]:
        """The fields of `ConfigurationKey` that the table shows: the options only if a test has some."""
        return (
            ConfigurationKey._fields
            if any(configuration.options for configuration in self.configurations)
            else ConfigurationKey._fields[:-1]
        )

    def variants(self, system: str) -> dict[str, Counter[str]]:
        """Return a system's verdict counts, by options."""
        by_options: dict[str, Counter[str]] = {}
        for configuration, grades in sorted(self.configurations.items()):
            if configuration.system == system:
                by_options.setdefault(configuration.options, Counter()).update(grades)
        return by_options

    @property
    def columns(self) -> tuple[str, ...]:
        """The verdict names that the table shows."""
        return *GRADES, *sorted(set(map(verdict_name, self.grades)) - set(GRADES))

    def sorted(self) -> Iterator[SignatureBucket]:
        """Return the buckets in display order."""
        return iter(sorted(self.buckets.values(), key=lambda bucket: bucket.rank))

    def _name_of_test(self, test: ConfigurationKey) -> str:
        """Return the system's name, followed by the configuration if the system has several."""
        has_others = sum(each.configuration.system == test.system for each in self.runs.values()) > 1
        return sanitize_text(", ".join(filter(None, (self.name_of(test.system), *(test[1:] if has_others else ())))))

    def _add_handlers(self, row: ResultRow) -> None:
        if row.handlers is UNSET:
            self._lacks_handlers.add(row.system)
        else:
            self._handlers[row.system] = row.handlers | self._handlers.get(row.system, HandlerCoverage())

    def _configuration_of(self, row: ResultRow) -> tuple[int, ConfigurationKey]:
        """Return the plan index and the configuration of a row's test."""
        index = row.number % (len(self._variants) or 1)  # The plan runs its tests round-robin.
        options = self._variants[index] if self._variants else row.variant
        return index, ConfigurationKey(row.system, row.workload, row.faults, options)

    def _add_to_bucket(self, row: ResultRow, *, is_test: bool) -> SignatureBucket | None:
        """Add a run that did not pass. `is_test` is false for a rerun. Return the bucket if it is new."""
        signature = FailureSignature.of(row)
        index, configuration = self._configuration_of(row)
        fault_types = frozenset(row.tested.episodes if row.tested else ())  # the fault types that had an effect
        known = self.is_known(row)
        is_new_bucket = (signature, known) not in self.buckets
        if is_new_bucket:
            self.buckets[signature, known] = SignatureBucket(
                signature, self.name_of(row.system), known=known, common_fault_types=fault_types
            )
            self.update_age(self.buckets[signature, known])

        bucket = self.buckets[signature, known]
        planned_runs = 1 if is_test else 0  # Adding 0 for a rerun still records its test as a key.
        bucket.count += planned_runs
        bucket.rerun_count += 1 - planned_runs
        bucket.configurations[configuration] += planned_runs
        bucket.tests[index] += planned_runs
        bucket.common_fault_types &= fault_types
        bucket.common_kinds = frozenset(kind for kind in bucket.common_kinds if provides(row.fault_kinds or (), [kind]))
        # Keep the simplest runs as examples, without duplicates: a rerun may repeat one of them.
        if not row.command or all(_run_of(row) != _run_of(each) for each in bucket.examples):
            insort(bucket.examples, row, key=lambda each: each.cost)
        del bucket.examples[self._max_examples :]
        self.exit_codes[0 if bucket.known else row.exit_code] += 1
        return bucket if is_new_bucket else None


def system_display_name(system: str, names: Mapping[str, str]) -> str:
    """The declared name of a system. Systems that declare the same name are shown by their modules."""
    name = names.get(system, system)
    return name if [*names.values()].count(name) == 1 else system


def _run_of(row: ResultRow) -> tuple[object, ...]:
    """Return a key that is equal for two rows of the same simulated run."""
    return row.command, row.plan, row.directory


def _value_as_example(row: ResultRow) -> tuple[int, ...]:
    """Rank a passed run. One that is already saved comes first: it ran in real time, and cannot be rerun."""
    has_failover = bool(row.tested and row.tested.failovers)
    if row.warnings_of_pass:  # A Dask worker cannot save it, and a rerun adds its trace.
        return bool(row.directory), True, -row.number
    return bool(row.directory), False, row.is_from_seed, has_failover, row.faults_hit > 0, not row.caveats, -row.number
