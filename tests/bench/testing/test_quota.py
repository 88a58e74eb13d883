"""pytest and unittest tolerate no more inconclusive seeds than a series or a campaign does."""

import subprocess
import sys
from itertools import product

import pytest

from splitbrain.bench.checking.command_result import Runs, result_of
from splitbrain.bench.testing.quota import quota_failure
from splitbrain.bench.testing.seeds import SeedRun
from splitbrain.reports.model.pass_rule import PlainOutcome

SUITE = """
import unittest

import pytest, splitbrain
from splitbrain import Fault

LOSS = [Fault(family="crash", at="100ms", lasts="1s")]

def verify(is_dead):
    splitbrain.verify("ping_pong", seed=1, operations=30, faults=LOSS if is_dead else "none", beyond_tolerance=True)

@splitbrain.seeds(5)
def test_one_dead_seed(seed):
    verify(seed == 0)

@splitbrain.seeds(5)
def test_two_dead_seeds(seed):
    verify(seed < 2)

@pytest.mark.parametrize("dead", [1, 2])
@pytest.mark.parametrize("run_seed", range(5))
def test_parametrized(run_seed, dead):
    verify(run_seed < dead)

def test_alone():
    verify(True)

class TestAlone(unittest.TestCase):
    def test_lone_method(self):
        verify(True)

class TestSubtests(unittest.TestCase):
    @splitbrain.seeds(5)
    def test_one_dead_subtest(self, seed):
        verify(seed == 0)

    @splitbrain.seeds(5)
    def test_two_dead_subtests(self, seed):
        verify(seed < 2)
"""


def test_the_quota_matches_its_definition():
    for valid, untested, stopped in product(range(12), range(4), range(3)):
        skipped = [SeedRun("s", "inert", "no-fault-effect", "skipped")] * untested
        skipped += [SeedRun("s", "vacuous", "stopped-serving", "skipped")] * stopped
        runs = [Runs(PlainOutcome("valid"), valid), *(Runs(PlainOutcome(*each[1:3])) for each in skipped)]
        passes = valid > 0 and (len(skipped) == 1 or 4 * len(skipped) <= valid)
        assert (result_of(runs).exit_code == 0) == passes
        assert bool(quota_failure(valid, skipped)) == (bool(skipped) and not passes)


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.long_except("one process")
@pytest.mark.parametrize("workers", [pytest.param("0", id="one process"), "2"])
def test_too_many_seeds_that_did_not_recover_fail_their_test(workers, tmp_path):
    (tmp_path / "test_dead.py").write_text(SUITE)
    command = [sys.executable, "-m", "pytest", "-q", "-rf", "-n", workers]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    failed = [line.split()[1].rpartition("::")[2] for line in output.splitlines() if line.startswith("FAILED")]
    names = sorted(name.partition("[")[0] for name in failed)
    lone = ["test_alone", "test_lone_method"]
    assert names == [*lone, "test_parametrized", "test_two_dead_seeds", "test_two_dead_subtests"], output
    assert any(name.endswith("-2]") for name in failed)
    assert "test_dead.py::test_one_dead_seed: 1 run did not recover" in output
