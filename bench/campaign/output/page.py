"""Collects the content of a campaign's page from the campaign's directory.

The failure table lists the groups that occurred, and then the *absent* ones: earlier failures that did not recur. Each
group is shown by one example run, its `explanation`. A *tone* selects a colour.
"""

import os
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final
from urllib.parse import quote

from splitbrain.reports.formatting.text import pluralize as number_of
from splitbrain.reports.html import campaign_page as view
from splitbrain.reports.model.checked_run import shrinkage
from splitbrain.reports.model.record import short_command_label

from ...exit_codes import INVALID, VALID
from ...runner.replay_command import replay_command
from ...storage.file_names import PAGE, REPORT, SHRUNK_DIR
from ...storage.saved_runs import has_passed, has_report
from ..execution.plan import CampaignPlan
from ..execution.row import ResultRow
from ..execution.store import CampaignMetadata, read_rows
from ..grouping.failure_groups import FailureGroup, RunLocator
from ..grouping.tally import Tally
from ..tracking.failure_db import StatusEntry, tone_of
from ..tracking.triage import Triage, UnseenFailure
from .search_coverage import coverage_sentences, pair_counts
from .stored_groups import saved_example, tracked_group_row, trend
from .terminal import (
    absence_sentences,
    format_verdict_counts,
    labelled_faults,
    listed_groups,
    required_faults_text,
    table,
)
from .totals_table import HEADER, totals_by_system

MAX_LISTED: Final = 500
"""The page lists at most this many failure groups, and this many runs of each verdict besides the examples."""
VERDICTS: Final = {VALID: ("PASSED", "good"), INVALID: ("FAILED", "bad")}


@dataclass(frozen=True)
class ReportLinks:
    """`locate` returns the directory of a row's run, and `url_of` the link to the report in a run directory."""

    locate: RunLocator
    url_of: Callable[[Path], str]

    def to_run(self, directory: Path | None) -> str:
        """Return "" if the run was not saved."""
        return self.url_of(directory) if directory and has_report(directory) else ""

    def to_row(self, row: ResultRow) -> str:
        return self.to_run(self.locate(row))


def overview(
    directory: Path,
    plan: CampaignPlan,
    triage: Triage,
    spent: str,
    origin: str,
    shrinking: Callable[[ResultRow], str],
    links: ReportLinks,
) -> view.Overview:
    """Build the page content. `spent` is the formatted duration, and `origin` describes the code versions.

    `shrinking` returns the reason why an example was not fully shrunk.
    """
    tally = triage.tally
    failure_groups = listed_groups(triage)
    groups = [
        _group(directory, plan, triage, group, shrinking(group.explanation.row), links)
        for group in failure_groups[:MAX_LISTED]
    ]
    groups += [_absent_group(directory, triage, each, links) for each in triage.absent[: MAX_LISTED - len(groups)]]
    systems = [
        view.SystemCoverage(
            tally.name_of(system),
            tested,
            tally.coverage.get(system),
            tally.assertions.get(system, ()),
            pair_counts(tally, system),
        )
        for system, tested in sorted(tally.by_system.items())
    ]
    verdict, tone = VERDICTS.get(triage.exit_code, ("INCONCLUSIVE", "unsure"))
    if triage.shortfall and triage.exit_code == VALID:  # Not all planned runs have finished.
        verdict, tone = "INCOMPLETE", "unsure"

    runs = number_of(plan.size or tally.count, "run")
    if plan.size not in (None, tally.count):
        runs = f"{tally.count:,} of {runs}"

    passing_runs = _saved_passing_runs(tally, links)
    listed = _runs(directory, plan, tally, passing_runs.values(), links)
    linked = {system: listed.get(number) for system, number in passing_runs.items()}
    totals = [
        view.SystemTotals(dict(zip(HEADER, cells, strict=True)), linked.get(system))
        for system, cells in totals_by_system(tally).items()
    ]
    return view.Overview(
        name=directory.name,
        verdict=verdict,
        tone=tone,
        extent=f"{runs} in {spent}",
        title="; ".join(filter(None, (triage.headline or _title_without_failures(tally), triage.caveat))),
        outcome=tally.outcome,
        grades=format_verdict_counts(tally),
        groups=groups,
        omitted_groups=len(failure_groups) + len(triage.absent) - len(groups),
        runs=list(listed.values()),
        total_runs=tally.count,
        systems=systems,
        configurations=_without_empty_columns(table(tally)),
        origin=origin,
        caveats=[*tally.caveat_sentences, *tally.recovery_sentences],
        totals=totals,
        coverage=coverage_sentences(tally),
    )


def report_url(campaign: Path, run: Path) -> str:
    """Return the link from a campaign's page to a run's report."""
    return quote(Path(os.path.relpath(run / REPORT, campaign)).as_posix())


def describe_versions(metadata: CampaignMetadata) -> str:
    provenance = next(iter(metadata.provenance.values()))
    commit = "".join(f", {name} commit {commit}" for name, commit in provenance.commits.items())
    return f"Splitbrain {provenance.splitbrain}, Python {provenance.python}{commit}"


def redirect_to(directory: Path) -> str:
    """Return an HTML redirect to store next to the directory. Unlike a symbolic link, it survives archiving."""
    target = quote(f"{directory.name}/{PAGE}")
    return (
        f'<!doctype html><meta charset="utf-8"><meta http-equiv="refresh" content="0; url={target}">\n'
        f'<title>Newest campaign</title><a href="{target}">The newest campaign</a>\n'
    )


def _title_without_failures(tally: Tally) -> str:
    if tally.buckets:  # Some runs had no verdict.
        return "No run failed"
    return "All runs passed" if tally.count else "No run finished"


def _group(
    directory: Path, plan: CampaignPlan, triage: Triage, group: FailureGroup, unfinished: str, links: ReportLinks
) -> view.FailureGroupRow:
    """Build the row of a group that occurred. `unfinished` is the reason why shrinking stopped early, or empty."""
    example = group.explanation
    status = triage.status(group)
    commands = [(short_command_label(example.results.record if example.results else None), example.command)]
    is_minimized = example.is_shrunk and example.required_fault_types is not None and not unfinished
    if example.report and group.failed and not is_minimized and not plan.job_of(example.row).is_real_time:
        run = example.report.parent / (SHRUNK_DIR if example.is_shrunk else "")
        commands.append(("Shrink", replay_command(run, "shrink")))

    earlier = triage.earlier.get(group.signature)
    runs = triage.tally.runs_of(group.tests)
    earlier_entries = earlier.status_history if earlier else {}
    entries = earlier_entries | {directory.name: StatusEntry(status, group.count, group.rerun_count, runs)}
    return view.FailureGroupRow(
        status=status,
        tone=tone_of(status),
        name=group.name,
        summary=example.sentence,
        system=group.system_name,
        options=group.options,
        failures=group.count,
        runs=runs,
        required_faults=required_faults_text(group),
        report=links.to_row(example.row),
        trend=trend(entries, triage.failure_db),
        details=[(label, text) for label, text in _details(plan, group, unfinished) if text],
        commands=commands,
        examples=[(row.seed, links.to_row(row)) for row in group.examples],
    )


def _details(plan: CampaignPlan, group: FailureGroup, unfinished: str) -> Iterator[tuple[str, str]]:
    yield "Workload", ", ".join(sorted({kind.workload for kind in group.configurations}))
    yield "Location", group.explanation.location
    yield "Also seen as", "; ".join(group.other_names)
    yield "Declaration", group.exclusion
    if group.rerun_count:
        yield "Failed reruns", f"{group.rerun_count:,}"
    if not required_faults_text(group) and (common := labelled_faults(group)):
        yield common
    if group.failed:
        yield "Example", _shrinking_summary(plan, group, unfinished)


def _shrinking_summary(plan: CampaignPlan, group: FailureGroup, unfinished: str) -> str:
    """Describe how far the example was shrunk, or why it was not. `unfinished` is the shrinker's own reason."""
    example = group.explanation
    if example.results is not None and example.recorded_size is not None:
        is_smaller = example.results.size != example.recorded_size
        size = shrinkage(example.results.size, example.recorded_size) if is_smaller else "Could not be shrunk further"
        return f"{size}; then shrinking stopped, because {unfinished}" if unfinished else size
    if plan.job_of(example.row).is_real_time:
        return "Not shrunk, because a real-time run is not deterministic"
    if example.report is None:
        return "Not shrunk, because no run was saved"
    if example.results is None:
        return "Not shrunk, because a rerun did not reproduce the failure"
    return f"Not shrunk, because {unfinished}" if unfinished else "Not shrunk"


def _absent_group(directory: Path, triage: Triage, absent: UnseenFailure, links: ReportLinks) -> view.FailureGroupRow:
    saved = absent.tracked.examples[0].directory
    run = directory.parent / saved if saved else None
    group = tracked_group_row(absent.tracked, triage.failure_db, saved_example(run), links.to_run(run))
    return replace(group, details=[("History", " ".join(absence_sentences(absent)))])


def _without_empty_columns(rows: Sequence[tuple[str, ...]]) -> list[tuple[str, ...]]:
    """The first row has the column names, and "-" is an empty cell."""
    columns = [column for column in zip(*rows, strict=True) if set(column[1:]) != {"-"}]
    return list(zip(*columns, strict=True))


def _saved_passing_runs(tally: Tally, links: ReportLinks) -> dict[str, int]:
    """The job number of each system's passing example, if it was saved."""
    return {
        system: row.number
        for system, row in tally.passing_examples.items()
        if (directory := links.locate(row)) and has_passed(directory)
    }


def _runs(
    directory: Path, plan: CampaignPlan, tally: Tally, passing: Iterable[int], links: ReportLinks
) -> dict[int, view.ListedRun]:
    """The runs to list by job number, failures first. `passing` has the numbers of the saved passing runs."""
    examples = {row.number for group in tally.buckets.values() for row in group.examples}.union(passing)
    variants = plan.variants
    rows = []
    counts: Counter[str] = Counter()
    for row in read_rows(directory):
        counts[row.grade] += 1
        if counts[row.grade] <= MAX_LISTED or row.number in examples:
            rows.append(row)
    listed = {}
    for row in sorted(rows, key=lambda row: (row.passed, row.exit_code != INVALID, row.number)):
        # The plan runs its tests round-robin. A variant is a test's label, such as its bug and options.
        configuration = (row.workload, row.faults, variants[row.number % len(variants)])
        problem = row.name if row.exit_code == INVALID else row.sentence
        listed[row.number] = view.ListedRun(
            seed=row.seed,
            verdict=row.grade,
            failure="" if row.passed else problem,
            system=tally.name_of(row.system),
            configuration=" · ".join(filter(None, configuration)),
            operations=row.counted_operations,
            faults=row.faults_hit,
            seconds=row.seconds,
            report=links.to_row(row) if row.number in examples else "",
            command=row.command if row.is_from_seed else "",
        )
    return listed
