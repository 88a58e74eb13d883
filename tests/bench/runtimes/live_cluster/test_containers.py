"""Clusters on a real Docker engine: which containers are hit, how they are reached, and that all is undone."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from compose_project import example, until
from docker_engine import (
    DELAY,
    IMAGE,
    LATEST,
    OTHER_NETWORK,
    PROGRAMS,
    SECOND,
    Project,
    bench_during,
    command,
    docker,
    helpers,
    kill_with_guardian,
    member,
    plan,
    require_engine,
    running,
    splitbrain,
)

from splitbrain import UsageError
from splitbrain.bench.runtimes.live_cluster.undo_log import abandoned
from splitbrain.systems.running.description import cluster_of

pytestmark = [pytest.mark.containers, pytest.mark.slow]
FILES = Path(__file__).with_name("compose")
SERVED = ("valid", "vacuous")
"""Clients were served rightly after the fault. How many operations succeed during an outage depends on the machine."""


def until_failover(family: str) -> str:
    """The options of a run that waits until the leader is replaced, and ends soon after."""
    return f"{plan(family, lasts=120 * SECOND, outage=True, linger=4 * SECOND)} --operations 400"


@pytest.fixture(autouse=True)
def own_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require_engine()
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="class")
def running_project(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    with running(tmp_path_factory.mktemp("etcd"), (FILES / "etcd.yaml").read_text()) as project:
        yield project


@pytest.fixture
def etcd(running_project: Project) -> Iterator[Project]:
    """Every test must leave it without faults and helpers, and its job must not have run again."""
    running_project.wait(3)
    yield running_project
    assert (running_project.faults(), running_project.rules()) == (set(), "")
    assert docker("logs", "shop-init-1") == "ran\n"
    assert abandoned() == []
    until(lambda: not helpers(), seconds=0.2)  # the engine removes that of a tunnel after it has ended


class TestEtcd:
    @pytest.mark.long
    def test_a_paused_leader_is_replaced(self, etcd: Project) -> None:
        record, said = splitbrain(f"run {etcd.file} {until_failover('pause')}")
        assert (record.grade, record.tested.failovers > 0) == ("valid", True), record.sentence
        assert "in shop-etcd2-1 (" in said
        assert "not targeted: init (not running)" in said
        assert {line["server"] for line in json.loads((LATEST / "servers.json").read_text())["logs"]} > {"etcd1"}

    @pytest.mark.parametrize(
        ("is_root", "reads", "grade"), [(False, "serializable", "invalid"), (True, "linearizable", "valid")]
    )
    def test_partition_causes_a_failover_and_the_expected_verdict(
        self, etcd: Project, tmp_path: Path, is_root: bool, reads: str, grade: str
    ) -> None:
        line = f"run {etcd.file} {until_failover('partition')} -o reads={reads} --workload readers"
        record, _ = splitbrain(line, *(() if is_root else member(tmp_path)))
        assert (record.grade, record.tested.failovers > 0) == (grade, True), record.sentence

    @pytest.mark.long
    def test_a_delay_holds_up_a_write_and_loses_none_of_it(self, etcd: Project, tmp_path: Path) -> None:
        put = ("docker", "exec", "-i", "shop-etcd1-1", "etcdctl", "--command-timeout=2m", "put", "large")
        with bench_during(etcd, "packets.delay", *member(tmp_path), on="all") as bench:
            until(lambda: etcd.rules().count("iifname") == 3, seconds=0.2)
            began = time.monotonic_ns()
            answer = subprocess.run(put, input=b"x" * 20_000, capture_output=True)
            took = time.monotonic_ns() - began
            bench.send_signal(signal.SIGINT)
        assert answer.stdout == b"OK\n", answer.stderr
        assert took > 2 * DELAY  # a busy machine only adds to this

    @pytest.mark.long
    def test_servers_are_reached_through_a_helper_where_their_addresses_are_not(self, etcd: Project) -> None:
        record, said = splitbrain(f"run {etcd.file} {until_failover('kill')}", *OTHER_NETWORK)
        assert (record.grade, record.tested.failovers > 0) == ("valid", True), record.sentence
        assert said.count(" at 127.0.0.1:") == 3
        assert dict(record.facts)["data"].endswith("removed")

    @pytest.mark.long_except("partition-9-False")
    @pytest.mark.parametrize(
        ("family", "number", "is_root"),
        [
            ("kill", signal.SIGINT, True),
            ("kill", signal.SIGKILL, False),
            ("pause", signal.SIGINT, False),
            ("pause", signal.SIGKILL, True),
            ("partition", signal.SIGINT, True),
            ("partition", signal.SIGKILL, False),
            ("packets.delay", signal.SIGKILL, True),
        ],
    )
    def test_a_signal_undoes_the_fault(
        self, etcd: Project, tmp_path: Path, family: str, number: int, is_root: bool
    ) -> None:
        with bench_during(etcd, family, *(() if is_root else member(tmp_path))) as bench:
            os.killpg(bench.pid, number)
        assert bench.returncode == (-number if number == signal.SIGKILL else 2)
        records = Path(os.environ["XDG_STATE_HOME"] if is_root else tmp_path / "state")
        until(lambda: not any(records.glob("splitbrain/runs/*")))
        assert subprocess.run(["pgrep", "-f", "delay_line.py"], capture_output=True).stdout == b""

    @pytest.mark.long
    def test_clean_heals_a_partition_whose_helpers_are_gone(self, etcd: Project, tmp_path: Path) -> None:
        with bench_during(etcd, "partition", *member(tmp_path)) as bench:
            kill_with_guardian(bench)
        docker("rm", "--force", *docker("ps", "--quiet", "--filter=name=splitbrain_").split())
        assert etcd.faults() == {"partition"}
        subprocess.run(command("clean", *member(tmp_path)), cwd="/", check=True)

    def test_the_recipe_of_a_cluster_file_runs_no_job_again(self, etcd: Project) -> None:
        nodes = {name: each.addresses[0] for name, each in etcd.containers().items() if each.runs}
        lines = [f'{name} = "{address}"' for name, address in nodes.items()]
        Path("c.toml").write_text("\n".join(('recipe = "docker compose -p shop"\nclient = "etcd"\n[nodes]', *lines)))
        cluster = cluster_of("c.toml")
        assert (cluster.commands["start"], cluster.refusals) == ("{engine} start {container}", {})
        assert cluster.containers is not None
        assert cluster.containers.servers["etcd2"].id == etcd.containers()["etcd2"].id

    @pytest.mark.long
    def test_a_second_copy_is_not_hit(self, etcd: Project, monkeypatch: pytest.MonkeyPatch) -> None:
        with running(etcd.file.parent, etcd.file.read_text(), "copy"):
            with pytest.raises(UsageError, match=r"projects copy and shop: choose one, as in COMPOSE_PROJECT_NAME="):
                cluster_of(str(etcd.file))
            monkeypatch.setenv("COMPOSE_PROJECT_NAME", "shop")
            containers = cluster_of(str(etcd.file)).containers
            assert containers is not None
            assert [each.name for each in containers.servers.values()] == [f"shop-etcd{n}-1" for n in (1, 2, 3)]

            nodes = "".join(
                f'{name} = "{each.addresses[0]}"\n' for name, each in etcd.containers().items() if each.runs
            )
            Path("c.toml").write_text(f'client = "etcd"\nrecipe = "docker compose -p copy"\n[nodes]\n{nodes}')
            record, _ = splitbrain("run c.toml --faults pause --rate 10")
        assert (record.grade, sum(effect.started is not None for effect in record.effects)) == ("inert", 1)
        assert any("the first had no client-visible effect" in each for each in record.warnings)


@pytest.mark.long
def test_the_example_of_the_manual(tmp_path: Path) -> None:
    text = example("yaml").replace("quay.io/coreos/etcd:v3.5.17", f"{IMAGE}\n  volumes: {PROGRAMS}")
    with running(tmp_path, text, tmp_path.name) as project:
        project.wait(3)
        _, first, second = example("sh").splitlines()
        record, _ = splitbrain(first)
        assert record.grade == "invalid", record.sentence
        project.wait(3)
        record, _ = splitbrain(second)
        assert record.grade == "valid", record.sentence
        assert "etcd1" in record.effects[0].targets


@pytest.mark.long
def test_sentinels_replace_an_isolated_primary(tmp_path: Path) -> None:
    with running(tmp_path, (FILES / "sentinel.yaml").read_text()) as project:
        project.wait(5)
        for number in (1, 2, 3):
            ask = ("exec", f"shop-sentinel-{number}", "redis-cli", "-p", "26379", "info", "sentinel")
            until(lambda ask=ask: "slaves=1,sentinels=3" in docker(*ask), seconds=0.5)
        record, said = splitbrain(f"run compose.yaml {until_failover('partition')}")
    assert record.tested.failovers > 0
    assert record.grade in ("valid", "invalid"), record.sentence  # the old primary takes writes, and loses them
    assert "sentinel-3: redis sentinel in shop-sentinel-3" in said


@pytest.mark.long
def test_patroni_is_asked_through_its_proxy_while_its_primary_is_isolated(tmp_path: Path) -> None:
    with running(tmp_path, (FILES / "patroni.yaml").read_text()) as project:
        project.wait(2)
        until(
            lambda: "Sync Standby" in docker("exec", "shop-one-1", "patronictl", "-c", "patroni.yaml", "list"),
            seconds=1,
        )
        port = project.containers()["front"].published[5001]
        record, said = splitbrain(f"run compose.yaml {until_failover('partition')} --workload set")
    assert record.tested.failovers > 0
    assert record.grade in SERVED, record.sentence
    assert f"front: proxy in shop-front-1 at {port}," in said
    assert "not targeted: store" in said
    assert {*json.loads((LATEST / "servers.json").read_text())["asked"].values()} == {"front"}


REDIS = f"""
x-splitbrain: {{fault_time: 1s}}
secrets: {{login: {{file: login.txt}}}}
services:
  db:
    image: {IMAGE}
    volumes: {PROGRAMS}
    working_dir: /data
    ports: ["127.0.0.1::6379"]
"""


@pytest.mark.long
def test_a_server_is_found_again_at_the_port_that_docker_has_chosen_again(tmp_path: Path) -> None:
    Path("login.txt").write_text("from secret\n")
    server = """
    command: sh -c 'exec redis-server --appendonly yes --requirepass "$$(cat $$REDIS_PASSWORD_FILE)"'
    environment: {REDIS_PASSWORD_FILE: /run/secrets/login}
    secrets: [login]
    """
    with running(tmp_path, REDIS + server) as project:
        project.wait(1)
        assert cluster_of("compose.yaml").fault_time == SECOND
        before = project.containers()["db"].published
        record, _ = splitbrain(f"run compose.yaml {plan('kill', lasts=SECOND)} --time 4s")
        after = project.containers()["db"]
    assert record.grade in SERVED, record.sentence
    assert after.published != before
    assert "a kill may not be safe: db would restart on a different port" in str(record.warnings)
    changed = (
        f"db is at {after.addresses[0]} and {after.published[6379]}, but was at {after.addresses[0]} and {before[6379]}"
    )
    assert f"the cluster has changed: {changed}" in record.warnings
