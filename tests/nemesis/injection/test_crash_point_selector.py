"""The aimer's rules, on seeded visits of made-up servers."""

from itertools import count
from random import Random
from types import SimpleNamespace

import pytest

from splitbrain import Aim, FaultModel, Tolerance
from splitbrain.nemesis.injection.crash_point_selector import CrashPointSelector
from splitbrain.nemesis.search_tuning import INSTANT_NS, SYNC_STALL_RANGE_NS
from splitbrain.support.units import SECOND

SITES = [f"create {name} > remove log" for name in "abcdefgh"]
NAMES = ("n1", "n2", "n3")


def make_selector(seed, kill=1, **aim):
    model = FaultModel(groups={"servers": Tolerance(kill=kill)}, liveness=None, note="")
    aimer = CrashPointSelector(Aim((), "kill", None, **{"most": 100, **aim}), model, count(), seed)
    servers = {name: SimpleNamespace(up=True, start_attempts=0) for name in NAMES}
    aimer.register_servers(servers, dict.fromkeys(NAMES, "servers"))
    return aimer


def hits(aimer, seed):
    """Each server visits each site, in a random order. Returns the triggers of the chosen faults."""
    visits = [(name, site) for name in NAMES for site in SITES]
    Random(seed).shuffle(visits)
    faults = [aimer.choose(name, site, step * SECOND) for step, (name, site) in enumerate(visits)]
    assert all((fault.at.node, fault.at.type) == visit for fault, visit in zip(faults, visits, strict=True) if fault)
    return [fault.at for fault in faults if fault]


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(
    ("aim", "expected"),
    [
        ({}, SITES),
        ({"spared": tuple(SITES[:2])}, SITES[2:]),
        ({"tried": tuple((site, 1) for site in SITES[:5])}, SITES[5:]),
        ({"only": (SITES[3],), "most": 2}, [SITES[3]] * 2),
        ({"kill": 0}, []),
    ],
)
def test_selector_tries_each_requested_site_once(aim, expected, seed):
    assert sorted(each.type for each in hits(make_selector(seed, **aim), seed)) == expected


@pytest.mark.parametrize("most", [0, 1, 5])
def test_fewer_faults_are_the_first_ones_of_the_whole_run(most):
    """The blame's search for the smallest number rests on this."""
    assert hits(make_selector(1, most=most), 1) == hits(make_selector(1), 1)[:most]


def test_only_the_server_that_recovers_is_stopped_again():
    aimer = make_selector(0)
    aimer.level, aimer.servers["n2"].start_attempts = 2, 1
    assert {each.node for each in hits(aimer, 0)} == {"n2"}


def power_selector(seed):
    model = FaultModel(groups={"servers": Tolerance(power=1)}, liveness=None, note="")
    selector = CrashPointSelector(Aim((), None, "power", 100, only=("sync log",)), model, count(), seed)
    selector.register_servers({"n1": SimpleNamespace(up=True, start_attempts=0)}, {"n1": "servers"})
    return selector


def test_stalled_and_immediate_power_failures_both_lose_and_tear_writes():
    selector = power_selector(0)
    faults = [selector.choose("n1", "sync log", step * SECOND) for step in range(6)]
    kinds = [(fault.disk_stall > INSTANT_NS, fault.rate) for fault in faults]
    assert kinds == [(True, 1), (False, 0), (True, 1), (True, 0), (False, 1), (True, 0)]


def test_the_length_of_a_stall_varies_with_the_seed():
    stalls = {power_selector(seed).choose("n1", "sync log", 0).disk_stall for seed in range(100)}
    shortest, longest = SYNC_STALL_RANGE_NS
    assert shortest <= min(stalls) < 2 * shortest
    assert longest / 2 < max(stalls) <= longest


def test_no_other_fault_is_chosen_during_a_stall():
    selector = power_selector(0)
    fault = selector.choose("n1", "sync log", 0)
    assert selector.choose("n1", "sync log", fault.disk_stall - 1) is None
