"""Every strategy upgrades all servers, and crash points interrupt a migration."""

from collections import Counter
from pathlib import Path
from shutil import copy, which

import migrating_store
import pytest
from msgspec.structs import replace
from traced import needs_tracer, require
from walks import drawn, walk

from splitbrain import SECOND, Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.crash_points.planning import first_aim, with_crash_point_plan
from splitbrain.bench.search.risky_settings import with_aim
from splitbrain.bench.search.suspension.planning import with_suspension_plan
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.search_tuning import FILL_OPERATIONS

pytestmark = [needs_tracer, pytest.mark.slow]

SERVER = Path(migrating_store.__file__).with_name("migrating_server.py")
SITE = "create new.log > write1 new.log"
PLANNERS = {
    "aimed": lambda test: with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable()),
    "walk": lambda test: drawn(test, 0, 6),
    "stall": lambda test: with_suspension_plan(setup_of(test), CoverageTable(), ends_with_kills=False),
}


@pytest.fixture
def upgraded(tmp_path):
    upgrade = f"{SERVER}:{copy(SERVER, tmp_path / 'new.py')}"
    return lambda migration: Test(
        "migrating_store:system",
        upgrade=upgrade,
        options={"migration": migration},
        seed=1,
        time="6s",
        faults="kill,stall",
    )


@pytest.mark.sample
def test_one_run_finds_an_interrupted_migration_whose_points_were_tried_elsewhere(upgraded):
    test, table = upgraded("lossy"), CoverageTable(Counter({SITE: 50, "a": 1, "b": 1}))
    row = run_job(Job(test=with_crash_point_plan(test, first_aim(setup_of(test)), table), localizes=True))
    assert (row.grade, row.sites.blamed) == ("invalid", (SITE,))
    assert f"{SITE} (upgrade)" in row.sites.tried


def test_a_run_that_begins_with_a_fill_completes_it_before_its_first_fault():
    result = run(with_aim(PLANNERS["aimed"](Test("migrating_store:system", seed=1)), moves=("fill", "restart"), most=2))
    first_fault = min(effect.started for effect in result.record.effects)
    assert result.grade == "valid"
    before_faults = [op for op in result.history.operations if op.outcome == "ok" and op.completed <= first_fault]
    assert sum(op.invoked >= SECOND for op in before_faults) >= FILL_OPERATIONS - 1  # One may have begun earlier.


def test_a_correct_migration_survives_repeated_interruptions(upgraded):
    result = run(PLANNERS["aimed"](upgraded("correct")))
    assert result.grade == "valid"
    assert sum(effect.place.in_upgrade for effect in result.record.effects if effect.place) >= 3


def test_a_run_that_ends_before_its_upgrade_is_inconclusive(upgraded):
    result = run(PLANNERS["aimed"](replace(upgraded("lossy"), time=SECOND // 10)))
    assert all(effect.started > result.record.healed_at for effect in result.record.effects)
    assert result.record.reason_code == "no-fault-effect"


def test_a_walk_includes_the_upgrade(upgraded):
    result = run(replace(upgraded("correct"), plan=walk("serve, burst 5", "restart any, serve")))
    assert result.grade == "valid"
    assert [effect.family for effect in result.record.effects if effect.count].count("upgrade") == result.test.servers


@pytest.mark.long
@pytest.mark.parametrize("kind", PLANNERS)
def test_each_strategy_upgrades_all_servers(kind):
    require("etcd")
    result = run(
        PLANNERS[kind](
            Test("etcd", mode="simulated", upgrade=f"{which('etcd')}:{which('etcd')}", seed=1, operations=400)
        )
    )
    upgrades = [effect.targets for effect in result.record.effects if effect.family == "upgrade"]
    assert result.grade == "valid"
    assert sorted(upgrades) == [("n1",), ("n2",), ("n3",)]
    assert len(result.record.tested.episodes) > 1
