"""Counts and prints the runs of `splitbrain run --seeds`, in the order of their seeds.

`SeriesRunner` may run seeds in parallel, and passes each run's summary (a `ResultRow`) to `on_result`. If runs number
2, 0 and 1 finish in that order, 2 is buffered until 0 and 1 have been counted. `close` prints the totals.

A search may use time jumps or large values, which can make even a correct system fail. Such a failure is not *certain*
until a rerun with default settings confirms it. A run that needs a declaration is always listed.
"""

from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from shutil import rmtree
from time import monotonic
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.errors import ContractError
from splitbrain.reports.formatting.labels import verdict_label
from splitbrain.reports.model.failure import CONTROL_PENDING_WARNING
from splitbrain.reports.terminal.brief import command_line
from splitbrain.reports.terminal.line import TONES, Line
from splitbrain.support import shell
from splitbrain.support.units import SECOND

from ..campaign.execution.early_verdicts import early_sentence, is_certain, logs_notice
from ..campaign.execution.row import NOT_STARTED, ResultRow
from ..campaign.grouping.tally import Tally
from ..campaign.output.terminal import format_verdict_counts, ignored_lines, totals
from ..campaign.output.totals_table import totals_table
from ..definition.catalogue import declared_name
from ..exit_codes import INVALID, NOT_A_PASS, VALID, worst
from ..secondary_failures import secondary_failure_lines
from ..storage.run_directory import LATEST, LOGS, link_latest
from .run_output import failure_notice
from .terminal import announce, show
from .verbosity import verbosity

MAX_LISTED_SEEDS: Final = {True: 8, False: 3}
"""The maximum number of seeds listed without `-v`: failed (True), and otherwise not passed (False)."""
RERUN_NOTICE: Final = (
    "Rerunning to find which fault causes this failure (the key may change). Ctrl-C keeps the failure."
)


class Series:
    """Prints results in seed order, regardless of the order in which runs finish.

    Valid runs are only counted, except with `-v`. With `until_failure`, `failure` is the failed run with the lowest
    seed. `has_failed` is set as soon as any run fails, so that no new run starts.
    """

    def __init__(
        self, system: str, runs: Path, seeds: int | None, until_failure: bool, time_limit: int | None = None
    ) -> None:
        self.time_limit = time_limit
        self.seeds = seeds
        # The totals, with three examples of each failure.
        self.tally = Tally(keep=3, names={system: declared_name(system)})
        self.failure: ResultRow | None = None
        self.has_failed = False
        self._started_at = monotonic()
        self._verbose = verbosity() == "verbose"
        self._unpassed: Counter[bool] = Counter()
        """The number of runs that failed (True), and that neither failed nor passed (False)."""
        # The number of those runs that exceeded `MAX_LISTED_SEEDS`.
        self._unlisted = 0
        self.runs = runs
        self.until_failure = until_failure
        self._buffered: dict[int, ResultRow] = {}
        # The failure that `on_early_failure` has announced.
        self._announced: ResultRow | None = None
        self._has_output = False
        self._has_shown_logs = False

    @property
    def count(self) -> int:
        return self.tally.count

    @property
    def seconds(self) -> float:
        return monotonic() - self._started_at

    @property
    def is_complete(self) -> bool:
        """Whether all seeds have run, or at least one has and the time limit (nanoseconds) has passed."""
        if self.time_limit is None:
            return self.count == self.seeds
        return self.count > 0 and self.seconds >= self.time_limit / SECOND

    @property
    def exit_code(self) -> int:
        return worst([self.tally.result().exit_code, VALID if self.is_complete else NOT_A_PASS])

    def on_result(self, row: ResultRow) -> None:
        """Buffer a result until all earlier seeds are shown. Raises ContractError if the first run did not start."""
        if row.grade == NOT_STARTED and row.number == 0:
            # The next seed would probably not start either.
            raise ContractError(f"{row.seed_label}: {row.sentence}" if row.drawn_knobs else row.sentence)
        self._buffered[row.number] = row
        self.has_failed |= self.until_failure and row.exit_code == INVALID
        while self.count in self._buffered:
            self._show(self._buffered.pop(self.count))

    def on_early_failure(self, row: ResultRow, *, localizes: bool) -> None:
        """Announce the first failure while its job still runs, and once more when it has become certain."""
        if self._announced is None or (is_certain(row) and not is_certain(self._announced)):
            self._announced = row
            # Reruns will look for the cause, unless the failure goes straight to the shrinker.
            will_rerun = localizes and is_certain(row) and row.can_be_localized
            is_brief = is_certain(row) and not self._verbose
            notice = failure_notice(row.seed_label, [anomaly_name(row.name)]) if is_brief else early_sentence(row)
            announce(notice)
            if will_rerun:
                announce(RERUN_NOTICE)
        if row.directory and not self.tally.failures:
            link_latest(self.runs, Path(row.directory))  # The reruns replace the directory, but this link follows.
            if not self._has_shown_logs and (self.runs / LATEST / LOGS).is_dir():
                self._has_shown_logs = True
                announce(logs_notice(self.runs / LATEST))

    def close(self) -> None:
        """Print the results that are still buffered behind an unfinished run, and then the totals."""
        for _, row in sorted(self._buffered.items()):
            self._show(row)
        if self._verbose:
            show([*totals(self.tally, verbose=True), Line(format_verdict_counts(self.tally), "strong")])
            return
        elsewhere = "" if self.runs == Path("runs") else f" --runs-dir {shell.quote(str(self.runs))}"
        if self._unlisted:
            advice = f"see `splitbrain list runs{elsewhere}`, or run with -v"
            self._print([Line(f"… and {self._unlisted:,} more: {advice}", "dim")])
        if self.failure is None or self.tally.coverage:
            self._print([*totals_table(self.tally), *totals(self.tally)])
        else:
            self._print([replace(line, tone="dim") for line in ignored_lines(self.tally)])  # From other seeds.
        if self._unpassed[True] and self.failure is None:
            self._print([command_line("Inspect", f"splitbrain show latest{elsewhere}")])

    def introduce(self, failure: ResultRow) -> None:
        """Print a heading for the failure's trace, if lines about other seeds could be mistaken for one."""
        if self._has_output:
            self._print([Line(""), Line(f"Seed {failure.seed} failed:", "strong")])

    def _show(self, row: ResultRow) -> None:
        """Count a run and print it if it is listed. Seeds after the one that ends --until-failure are ignored."""
        if row.warning_dir and (self.failure or row.warnings_of_pass.keys() <= self.tally.warned.keys()):
            rmtree(row.warning_dir, ignore_errors=True)  # A series on one core would not have saved it.
        if self.failure is not None:
            return
        # Only a search lists unreached handlers, because other series do not vary knobs.
        self.tally.add(replace(row, at=self.seconds, handlers=row.handlers if self.until_failure else UNSET))
        failed = row.exit_code == INVALID
        if self.until_failure and failed:
            self.failure = row
        # Once a run has failed, only another failure moves the `latest` link.
        if row.directory and (failed or not self._unpassed[True]):
            link_latest(self.runs, Path(row.directory))
        if not row.passed:
            self._unpassed[failed] += 1
        if self._verbose:
            listed = not (self.until_failure and row.passed)
        else:
            # List the first few runs that did not pass, except the failure whose full trace the caller prints.
            explained = row is self.failure and row.directory and not row.warnings
            listed = not row.passed and not explained and self._unpassed[failed] <= MAX_LISTED_SEEDS[failed]
            if not (row.passed or explained or listed or row.needs_declaration):
                self._unlisted += 1

        is_announced = self._announced is not None and self._announced.number == row.number
        if listed or row.needs_declaration:
            self._print(list(row_lines(row)))
            return
        for other in row.others or ():
            if other.needs_declaration:  # Unlike a rerun's definite failure, it is not saved with this run.
                self._print(list(row_lines(other)))
        if row is self.failure and not is_announced:  # Its trace follows after shrinking, which takes seconds.
            announce(failure_notice(row.seed_label, row.found_by))

    def _print(self, lines: list[Line]) -> None:
        self._has_output |= bool(lines)
        show(lines)


def row_lines(row: ResultRow) -> Iterator[Line]:
    """The lines that a series shows for one run."""
    if row.grade == NOT_STARTED:
        yield Line(f"{'FAILED':8} {row.seed_label}  it did not start: {row.sentence}", "bad")
        return
    yield Line(f"{verdict_label(row.grade):8} {row.seed_label}  {row.sentence}", TONES.get(row.grade, "unsure"))
    yield from (Line(f"  {line}") for line in row.traceback or ())
    yield from (Line(f"  note: {text}", "unsure") for text in row.warnings)
    if not is_certain(row):
        yield Line(f"  note: {CONTROL_PENDING_WARNING}", "unsure")
    if row.exit_code:
        yield Line(f"  {row.command}", "command")
    # Reruns of this seed that failed in a different way.
    for other in row.others or ():
        yield from secondary_failure_lines(other.sentence, other.command, other.doubts)
