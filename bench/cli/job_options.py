"""Converts the test options into a job for a series or a campaign."""

from ..campaign.execution.job import Job
from ..definition.test import Test
from ..search.sizes import SIZES
from .run_options import RunOptions
lazy from ..campaign.execution.code_coverage import require_traceable


def job_for(requested: RunOptions, test: Test) -> Job:
    """Wrap the test in a job, with the checker limits and recording options."""
    budget = (requested.budget.seconds, requested.budget.configurations, requested.budget.bytes)
    if requested.coverage:
        require_traceable(test)
    # A search may vary the workload and sizes such as `servers`, except for those that the user set.
    fixed = tuple(name for name in (*SIZES, "workload") if requested.fields.get(name) is not None)
    return Job(
        test=test,
        fixed=fixed,
        budget=budget,
        pcap=requested.pcap,
        keep_data=requested.keep_data,
        coverage=requested.coverage,
    )
