"""The planted bugs of the benchmark still fit their services, and the default faults find one that needs two faults."""

import ast

import pytest
from planted_bugs import planted_bugs

from splitbrain import run

BUGS = {bug.name: bug for bug in planted_bugs()}


@pytest.mark.slow
def test_each_edit_fits_its_service(tmp_path):
    sources = {ast.dump(ast.parse(bug.plant(tmp_path).read_text())) for bug in BUGS.values()}
    assert len(sources) == 20


@pytest.mark.slow
@pytest.mark.long
def test_a_follower_that_restarts_while_it_is_cut_off_is_found(tmp_path):
    system = str(BUGS["restart-ends-view-change"].plant(tmp_path))
    results = (run(system, seed=seed, trials=False) for seed in range(20))  # as many as the benchmark has time for
    assert next(filter(None, (result.found_by for result in results)), ()) == ("linearizable",)
