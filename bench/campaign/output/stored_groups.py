"""Builds rows of the failure table from stored data: a campaign's history, and its saved example runs."""

from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from splitbrain.reports.html.campaign_page import FailureGroupRow, TrendPoint
from splitbrain.reports.model.record import short_command_label

from ...storage.file_names import SHRUNK_DIR
from ...storage.run_directory import read_results
from ..grouping.explanation import required_faults
from ..tracking.failure_db import FailureDatabase, StatusEntry, TrackedFailure, tone_of
from .terminal import fault_list, kind_list


class SavedExample(NamedTuple):
    """The headline and the required faults that a run's report shows; "" if unknown."""

    summary: str = ""
    required_faults: str = ""
    command_label: str = short_command_label(None)
    """The label of the command that reruns the original run."""


def saved_example(directory: Path | None) -> SavedExample:
    """Read a run. If it was shrunk, its report opens on the minimized run, so that one is read."""
    try:
        return _read_example(directory, directory.stat().st_mtime_ns) if directory else SavedExample()
    except OSError:
        return SavedExample()


def tracked_group_row(
    tracked: TrackedFailure, failure_db: FailureDatabase, example: SavedExample, url: str
) -> FailureGroupRow:
    """The row of a group as of the newest campaign."""
    points = trend(tracked.status_history, failure_db)
    return FailureGroupRow(
        status=tracked.status,
        tone=tone_of(tracked.status),
        name=tracked.name,
        summary=example.summary or tracked.examples[0].sentence,
        system=tracked.system_name,
        options=tracked.options,
        failures=points[-1].failures,
        runs=points[-1].runs,
        required_faults=example.required_faults or kind_list(tracked.examples[0].kinds),
        report=url,
        trend=points,
        details=[("Last seen", tracked.last_seen)],
    )


def trend(entries: Mapping[str, StatusEntry], failure_db: FailureDatabase) -> list[TrendPoint]:
    """Return one point per retained campaign run, oldest first."""
    points = []
    for campaign in (campaign_run.directory for campaign_run in failure_db.campaign_runs):
        if entry := entries.get(campaign):
            # "not seen" fails a campaign, but the trend must distinguish it from runs in which the failure occurred.
            tone = "unsure" if entry.status == "not seen" else tone_of(entry.status)
            points.append(TrendPoint(campaign, entry.status, tone, entry.failed_runs, entry.failed_reruns, entry.runs))
        else:
            points.append(TrendPoint(campaign))
    return points


@lru_cache(maxsize=4096)
def _read_example(directory: Path, _modified: int) -> SavedExample:
    """Cached until a file in the directory is replaced, because `serve` rebuilds its page every two seconds."""
    original = read_results(directory)
    results = read_results(directory / SHRUNK_DIR) or original
    if results is None or results.violation is None:
        return SavedExample()
    faults = fault_list(required_faults(results)) or results.record.required_kinds_text
    return SavedExample(results.violation.title, faults, short_command_label(original.record if original else None))
