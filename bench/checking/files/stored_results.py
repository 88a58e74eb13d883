"""Reads a run's results with their violation, which format 1 of `results.json` did not store."""

import dataclasses
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from splitbrain.checkers.checker import budget_of
from splitbrain.errors import SplitbrainError
from splitbrain.reports.model.failure import cause

from ...storage.run_directory import Results, read_results
from ...storage.stored_run import read_run
from ..stages import check_in_stages
from .checker_choice import checkers_of_run


def read_complete_results(directory: Path) -> Results | None:
    """Like `read_results`. Raises SplitbrainError if it needs the history, and cannot read it."""
    results = read_results(directory)
    if results is None or results.format > 1:
        return results
    run = read_run(directory)
    # The stored verdicts lack the expected responses. A bundled workload's checkers derive them from the history.
    with suppress(SplitbrainError):
        if run.record.grade == "invalid" and (choice := checkers_of_run(run.history, directory)).is_from_workload:
            *_, checked = check_in_stages(run.history, choice.checkers, budget_of(None), requested=True)
            if any(verdict.evidence for verdict in checked.verdicts):
                run = dataclasses.replace(run, verdicts=checked.verdicts)
    return replace(results, operations=len(run.history), cause=cause(run), violation=run.violation)
