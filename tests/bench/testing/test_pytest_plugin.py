"""The plug-in for pytest, as its users have it: in a process of its own."""

import sys

import pytest

from splitbrain import UsageError, seeds

pytest_plugins = ["pytester"]

SUITE = """
import splitbrain

@splitbrain.seeds(4)
def test_store(seed):
    assert seed != 2

def test_other():
    pass
"""


def run(pytester: pytest.Pytester, *options: str) -> pytest.RunResult:
    return pytester.runpytest_subprocess("-p", "no:cacheprovider", "-rA", *options)


@pytest.mark.slow
@pytest.mark.parametrize("workers", [(), ("-n2",)], ids=["alone", "xdist"])
def test_each_seed_is_a_test(pytester: pytest.Pytester, workers: tuple[str, ...]) -> None:
    pytester.makepyfile(SUITE)
    result = run(pytester, *workers)
    result.assert_outcomes(passed=4, failed=1)
    result.stdout.fnmatch_lines_random(["FAILED *::test_store[[]2[]]*", "PASSED *::test_store[[]3[]]*"])


def test_seeds_are_counted() -> None:
    with pytest.raises(UsageError, match=r"as in @splitbrain.seeds\(200\), or a list, not 0"):
        seeds(0)
    with pytest.raises(UsageError, match=r"as in @splitbrain.seeds\(200\), or a list, not <function"):
        seeds(test_seeds_are_counted)  # type: ignore[arg-type]


@pytest.mark.slow
def test_seeds_are_named(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(SUITE.replace("seeds(4)", "seeds([2, 17])"))
    result = run(pytester)
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines_random(["FAILED *::test_store[[]2[]]*", "PASSED *::test_store[[]17[]]*"])


@pytest.mark.slow
def test_one_seed_can_be_chosen(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(SUITE)
    result = run(pytester, "--splitbrain-seed", "77")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines_random(["PASSED *::test_store[[]77[]]*"])


@pytest.mark.slow
@pytest.mark.parametrize("workers", [(), ("-n2",)], ids=["alone", "xdist"])
def test_each_test_gets_a_seed_even_without_time(pytester: pytest.Pytester, workers: tuple[str, ...]) -> None:
    pytester.makepyfile(TWO_TESTS)
    result = run(pytester, "--splitbrain-time", "0s", *workers)
    outcomes = result.parseoutcomes()
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    assert {outcomes["passed"], outcomes["failed"]} <= ({1, 2} if workers else {1})
    result.stdout.fnmatch_lines(
        [f"splitbrain: {outcomes['skipped']} seeds were not tried: --splitbrain-time limit reached"]
    )


@pytest.mark.slow
def test_tests_share_the_time(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(TWO_TESTS)
    pytester.makeconftest(ONE_SECOND_EACH)
    run(pytester, "--splitbrain-time", "0m6s", "--tb=no").assert_outcomes(passed=3, failed=3, skipped=14)


TWO_TESTS = """
import splitbrain

@splitbrain.seeds(10)
def test_passes(seed):
    pass

@splitbrain.seeds(10)
def test_fails(seed):
    assert False
"""

ONE_SECOND_EACH = """
def pytest_runtest_makereport(call):
    call.duration = float(call.when == "call")
"""

UNITTEST = """
import unittest
import splitbrain

class TestStore(unittest.TestCase):
    @splitbrain.seeds(4)
    def test_store(self, seed):
        self.assertNotEqual(seed, 2)

class TestAwaited(unittest.IsolatedAsyncioTestCase):
    @splitbrain.seeds(4)
    async def test_awaited(self, seed):
        self.assertNotEqual(seed, 1)

class TestPlain:
    @splitbrain.seeds(4)
    def test_plain(self, seed):
        assert seed != 3
"""


@pytest.mark.slow
@pytest.mark.long
def test_methods_of_unittest_try_each_seed(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_methods=UNITTEST)
    result = run(pytester)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines_random(
        ["*AssertionError: 2 == 2", "*AssertionError: 1 == 1", "FAILED *::test_plain[[]3[]]*"]
    )
    run(pytester, "--splitbrain-seed", "0").assert_outcomes(passed=3)
    alone = pytester.run(sys.executable, "-m", "unittest", "test_methods")
    alone.stderr.fnmatch_lines_random(["FAIL: test_store*(seed=2)", "FAIL: test_awaited*(seed=1)", "Ran 2 tests*"])


@pytest.mark.slow
def test_an_invalid_time_is_rejected(pytester: pytest.Pytester) -> None:
    result = run(pytester, "--splitbrain-time", "soon")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*'soon' is not a duration: expected a number with ms, s, m or h, as in 10m*"])


@pytest.mark.slow
@pytest.mark.long
def test_a_failure_shows_the_violation_without_internal_frames(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import unittest

        import splitbrain

        @splitbrain.seeds(1)
        def test_store(seed):
            splitbrain.verify(system="ping_pong", bug="any-pong", seed=seed)

        def test_typing_error():
            splitbrain.verify(system="ping_pong", workload="pong")

        class TestCase(unittest.TestCase):
            def test_nothing_happens(self):
                late = splitbrain.Fault(unit=0, family="kill", at=19 * 10**9, lasts=10**9)
                splitbrain.verify(system="ping_pong", schedule=[late])
        """
    )
    result = run(pytester)
    result.assert_outcomes(failed=2, skipped=1)
    result.stdout.fnmatch_lines(
        [
            "E * AssertionError: INVALID  *",
            "E * splitbrain replay runs/verify/*",
            "E * splitbrain shrink runs/verify/* --emit-test test_echo.py",
            "E * splitbrain run ping_pong --bug any-pong *",
            "E * splitbrain.errors.UsageError: no workload named 'pong'*",
        ]
    )
    result.stdout.no_fnmatch_line("*bench/*.py:*")


SKIPPING = """
import unittest
import pytest
import splitbrain
from splitbrain.bench.testing.seeds import SeedRun, add_to_series

def verify(proves):
    if not proves:
        assert add_to_series(SeedRun("store", "inert", "no-fault-effect", "inconclusive: no fault had an effect"))
        raise unittest.SkipTest("inconclusive")

@pytest.mark.parametrize("good", [-1, 1])
@splitbrain.seeds(3)
def test_store(seed, good):
    verify(0 < good <= seed)

@splitbrain.seeds(3)
def test_without_its_database(seed):
    pytest.skip("there is no etcd")

class TestCase(unittest.TestCase):
    @splitbrain.seeds(3)
    def test_none(self, seed):
        verify(False)

    @splitbrain.seeds(3)
    def test_last(self, seed):
        verify(seed != 2)
"""


@pytest.mark.slow
@pytest.mark.parametrize("workers", [(), ("-n2",)], ids=["alone", "xdist"])
def test_a_test_fails_if_all_its_seeds_are_inconclusive(pytester: pytest.Pytester, workers: tuple[str, ...]) -> None:
    pytester.makepyfile(SKIPPING)
    result = run(pytester, *workers)
    assert (result.ret, result.parseoutcomes()["failed"]) == (pytest.ExitCode.TESTS_FAILED, 2)
    result.stdout.fnmatch_lines_random(["FAILED *::test_store[[]*-1*", "FAILED *::test_none*"])
    result.stdout.fnmatch_lines(
        ["this test is inconclusive: nothing was tested in 3 runs", "  inconclusive: no fault *"]
    )


@pytest.mark.slow
def test_only_the_users_assertions_are_rewritten(pytester: pytest.Pytester) -> None:
    pytester.makeconftest("import pytest; pytest.register_assert_rewrite('splitbrain.histories')  # as for a wheel")
    pytester.makepyfile(
        """
        from importlib.machinery import SourceFileLoader
        from splitbrain.histories import history

        def test_loaders():
            assert isinstance(history.__loader__, SourceFileLoader)
            assert not isinstance(__loader__, SourceFileLoader)
        """
    )
    run(pytester).assert_outcomes(passed=1)
