"""Failures of applications become small, also if a fault must hit a job that has waited in a queue."""

from contextlib import chdir
from pathlib import Path
from runpy import run_path

import pytest
from compose_files import write
from traced import needs_tracer

from splitbrain import Fault, Request, run
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.reports.model.failure import cause

pytestmark = [needs_tracer, pytest.mark.slow]

QUEUE = {
    "compose.yaml": """
        services: {worker: {build: ., command: sh worker.sh, volumes: ["./state:/state"]}}
        x-splitbrain: {within: 15s}
    """,
    "worker.sh": """
        cd /state
        while :; do
            job=$(grep -vxFf taken accepted | head -n 1)
            [ -n "$job" ] || { sleep 0.5; continue; }
            echo $job >> taken; sleep 1; echo $job >> finished
        done
    """,
    **dict.fromkeys(("state/accepted", "state/taken", "state/finished"), ""),
    "tests/parallel_driver_submit": "echo $ID >> state/accepted; sleep 0.02",
    "tests/eventually_finished": "! grep -vxFf state/finished state/accepted",
}
"""The worker loses its job when it is killed."""


@pytest.mark.long
def test_a_job_that_waited_behind_others_is_lost_without_them(project: Path) -> None:
    write(project, QUEUE)
    requests = [Request("parallel_driver_submit", input=number, thread=0, at=0) for number in range(1, 11)]
    kill = Fault(family="kill", on="worker1", at="8s", lasts="1s")
    failed = run("compose.yaml", mode="simulated", seed=1, time="10s", clients=1, requests=requests, schedule=[kill])
    assert int(failed.record.findings[0].sentence) > 5
    small = shrink(failed).result
    assert small is not None
    assert (len(small.history), small.record.faults_begun, cause(small)) == (1, 1, cause(failed))


def test_an_emitted_test_has_the_defaults_of_its_application_in_any_folder(project: Path) -> None:
    write(project, QUEUE | {"tests/eventually_finished": "exit 1"})
    failed = run("compose.yaml", mode="simulated", seed=1, time="1s", faults="none")
    (file := project / "test_emitted.py").write_text(regression_test_source(failed))
    with chdir(project.parent):
        assert run_path(str(file))["TEST"] == failed.test
