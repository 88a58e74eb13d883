"""No target breaks a law. A failure names its target, profile and seed, with which sweep.py reproduces it.

The samples take every nth pair of a target and a profile. Each n is coprime to the number of profiles.
"""

import pytest

from . import laws
from .recorder import LONG_PROFILES, PROFILES, SAMPLED_PROFILE
from .sweep import checks
from .targets import TARGETS

pytestmark = pytest.mark.slow

MIN_VALID_SHARE = 0.95


def long_case(*arguments):
    return pytest.param(*arguments, marks=pytest.mark.long)


def assert_laws_hold(results):
    results = list(results)
    broken = [str(check) for check in results if check.is_broken]
    assert results
    assert not broken, "\n".join(broken[:5])


def assert_mostly_valid(results):
    verdicts = [check.verdict for check in results if check.should_be_valid]
    assert verdicts.count("valid") >= MIN_VALID_SHARE * len(verdicts) > 0


@pytest.mark.sample
def test_correct_histories_are_valid():
    results = list(checks([0], laws=[laws.correct_history]))
    assert_laws_hold(results)
    assert_mostly_valid(results)
    accepted = {check.example.target.name for check in results if check.verdict == "valid"}
    assert accepted == {target.name for target in TARGETS}


def test_a_timeout_never_hides_a_lost_write_of_a_session():
    profiles = [profile for profile in PROFILES if profile.reuses_processes]
    assert_laws_hold(checks([0, 1], profiles, [laws.own_write_lost_after_timeout, laws.own_write_missed_once]))


@pytest.mark.parametrize("law", [laws.anonymous_clients, laws.only_acknowledgements, laws.stuck_counter])
def test_incomplete_recordings_do_not_mislead(law):
    assert_laws_hold(checks([0], laws=[law], pattern=" plain$"))


def test_checkers_without_a_model_accept_equal_timestamps():
    pattern = "^(model:(set-full|counter-bounds|total-queue|lock|watch)|workload:kafka).* ties$"
    assert_laws_hold(checks(range(1, 21), laws=[laws.correct_history], pattern=pattern))


def test_repeated_appends_do_not_hide_an_invented_value():
    pattern = "read-uncommitted/list-append (repeated-values|retries)"
    assert_laws_hold(checks(range(1000, 1060), laws=[laws.invented_value], pattern=pattern))


@pytest.mark.sample
def test_a_sample_obeys_all_laws():
    assert_laws_hold(checks([1], every=5))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2, 15))
def test_all_targets_and_profiles_obey_all_laws(seed):
    results = list(checks([seed]))
    assert_laws_hold(results)
    assert_mostly_valid(results)


@pytest.mark.sample
@pytest.mark.parametrize(("seed", "every"), [(0, 13), *(long_case(seed, 1) for seed in range(1, 5))])
def test_long_histories_obey_the_laws(seed, every):
    results = list(checks([seed], LONG_PROFILES, every=every))
    assert_laws_hold(results)
    assert_mostly_valid(results)


@pytest.mark.parametrize("pattern", ["^model:set/mutable-set long$", "^model:queue/drained-queue long-ties"])
def test_rare_interleavings_obey_the_laws_on_every_route(pattern):
    assert_laws_hold(checks(range(4), LONG_PROFILES, pattern=pattern))


@pytest.mark.parametrize("pattern", ["^model:register/", long_case("^model:(cas-register|kv|counter|lock|set-full)")])
def test_files_that_are_read_by_sampling_obey_the_laws(pattern):
    results = list(checks([0, 1], [SAMPLED_PROFILE], pattern=pattern))
    assert_laws_hold(results)
    assert_mostly_valid(results)
