"""Real databases in simulated mode."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from walks import walk

from splitbrain import Fault, run
from splitbrain.reports.model.failure import failure_of
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = [pytest.mark.servers, pytest.mark.slow, pytest.mark.real_time]

Installed = Callable[[str], dict[str, str]]
SHORT: dict[str, Any] = {"mode": "simulated", "seed": 1, "rate": 20, "keys": 1}
ISOLATION = Fault(unit=0, family="partition", shape="isolate", on="primaries", at=300 * MILLISECOND, lasts=5 * SECOND)


def logs(directory: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in (directory / "nodes").iterdir()}


@pytest.mark.long_except("etcd")
@pytest.mark.parametrize("system", ["etcd", "redis"])
def test_the_default_faults_give_equal_runs(system: str, installed: Installed, tmp_path: Path) -> None:
    installed(system)
    given = {**SHORT, "time": "8s", "trials": False}
    first, second = (run(system, tmp_path / name, **given) for name in ("first", "second"))
    assert any(effect.count for effect in first.record.effects)
    assert first.record.event_log == second.record.event_log != ""
    assert first.history.operations == second.history.operations
    assert logs(tmp_path / "first") == logs(tmp_path / "second")


@pytest.mark.parametrize(("reads", "grade"), [("linearizable", "valid"), ("serializable", "invalid")])
def test_an_isolated_leader_of_etcd_gives_only_serializable_reads(reads: str, grade: str, installed: Installed) -> None:
    installed("etcd")
    given = {**SHORT, "time": "5s", "timeout": "300ms", "options": {"reads": reads}}
    result = run("etcd", schedule=[ISOLATION], **given)
    assert result.grade == grade, result.record.sentence


def test_a_walk_does_not_react_to_its_own_reactions(installed: Installed) -> None:
    """Any member acknowledges an addition. The workload has no read of a key, so the reactions are additions too."""
    installed("etcd")
    result = run("etcd", workload="set", mode="simulated", seed=1, plan=walk("write follower, write leader, rest"))
    assert result.grade == "valid"
    assert len(result.timing.walk.requests) < 30


@pytest.mark.long
def test_redis_loses_the_writes_of_an_isolated_primary(installed: Installed) -> None:
    installed("redis")
    result = run("redis", workload="set", schedule=[ISOLATION], time="5s", **SHORT)
    assert result.grade == "invalid"
    assert failure_of(result).anomaly == "lost"


@pytest.mark.long
def test_the_leader_of_a_stream_that_the_set_up_creates_is_known_from_the_start(
    installed: Installed, tmp_path: Path
) -> None:
    installed("nats")
    run("nats", tmp_path, faults="none", time="500ms", **SHORT)
    roles = json.loads((tmp_path / "servers.json").read_text())["roles"]
    assert min(span["start"] for span in roles if span["role"] == "leader") <= 0


@pytest.mark.long
def test_a_member_of_etcd_is_removed_and_joins_again(installed: Installed, tmp_path: Path) -> None:
    installed("etcd")
    leaves = Fault(unit=0, family="members", at=SECOND, lasts=SECOND, on="primaries")
    result = run("etcd", tmp_path, workload="set", schedule=[leaves], time="3s", **SHORT)
    assert result, result.record.sentence
    [(name,)] = (effect.targets for effect in result.record.effects)
    log = (tmp_path / "nodes" / f"{name}.log").read_text()
    assert "removed member" in log
    assert '"initial-cluster-state":"existing"' in log


@pytest.mark.long
def test_an_upgrade_shuts_each_server_down_and_starts_the_new_program(installed: Installed, tmp_path: Path) -> None:
    old = installed("etcd")["etcd"]
    new = tmp_path / "new"
    new.write_text(f'#!/bin/sh\necho the new version\nexec {old} "$@"\n')
    new.chmod(0o755)
    given = {**SHORT, "rate": 5, "time": "15s", "faults": "none", "upgrade": f"{old}:{new}"}
    result = run("etcd", tmp_path / "run", **given)
    assert result, result.record.sentence
    for log in logs(tmp_path / "run").values():
        assert b"received signal; shutting down" in log.partition(b"the new version")[0]
        assert log.count(b"the new version") == 1


def test_consul_finds_its_peers_by_name_and_gossips_about_a_partition(installed: Installed, tmp_path: Path) -> None:
    installed("servers.consul:system")
    cut = Fault(unit=0, family="partition", shape="isolate", on="n1", at=3 * SECOND, lasts=4 * SECOND)
    result = run("servers.consul:system", tmp_path, schedule=[cut], time="7s", **SHORT | {"rate": 5})
    assert result, result.record.sentence
    log = (tmp_path / "nodes" / "n2.log").read_text() + (tmp_path / "nodes" / "n3.log").read_text()
    assert "Suspect n1 has failed" in log
    assert "Suspect n2" not in log
    # Consul warns if only TCP gets through. That is right for a probe of n1 that began before the heal.
    assert not re.search(r"connect to n[23]\b.* but other probes failed", log)


@pytest.mark.long
def test_galera_forms_a_cluster_and_repeats_a_partition(installed: Installed) -> None:
    installed("galera")
    cut = Fault(family="partition", shape="isolate", on="n2", at="1s", lasts="6s")
    first, second = (run("galera", schedule=[cut], time="8s", **SHORT | {"rate": 5}) for _ in range(2))
    assert first, first.record.sentence
    assert first.record.event_log == second.record.event_log
