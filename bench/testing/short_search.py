"""The search that a regression test of another release runs: the first seeds of `splitbrain run --until-failure`."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from splitbrain.errors import ContractError

from ..campaign.execution.job import Job, run_job
from ..campaign.execution.plan import CampaignPlan
from ..campaign.execution.search_jobs import SearchJobs
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runner.search_command import search_test
from ..search.cost_accounting import work_of

PYTHON_LIMIT: Final = 80_000
EXTERNAL_LIMIT: Final = 10_000
"""A search ends after this many operations (`work_of`). A time limit would give another result on each machine."""
USUAL_SERVERS: Final = 5
"""With more servers an operation costs more, so the limit falls in proportion."""


def short_search(failed: Test, runs_dir: Path) -> Iterator[RunResult]:
    """Yield the runs of a search for this test's failure. Control runs that explain a failure are saved in `runs_dir`.

    Raises ContractError if the system does not start.
    """
    first = Job(test=search_test(failed), runs_dir=str(runs_dir), skips_diagnosis=True)
    search = SearchJobs([first], None)  # The stored coverage table would make the result depend on earlier commands.
    (setup,) = search.setups
    limit = EXTERNAL_LIMIT if setup.kind.is_expensive else PYTHON_LIMIT
    remaining = limit * USUAL_SERVERS // max(USUAL_SERVERS, len(setup.groups))
    for job in CampaignPlan(tests=(first,)).remaining_jobs(()):
        results: list[RunResult] = []
        row = run_job(search.planned(job), on_result=results.append)
        if not results:
            raise ContractError(f"{row.sentence}; to reproduce this, use `{row.command}`")
        search.on_result(row)
        yield results[0]
        remaining -= row.effort.work if row.effort else work_of(results[0])
        if remaining <= 0:
            return
