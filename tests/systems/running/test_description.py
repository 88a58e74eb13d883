"""URLs and cluster files: what they describe, their mistakes, and where their passwords go."""

import os
from pathlib import Path
from typing import Any

import pytest

from splitbrain import Test, UsageError
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.runner.replay_command import command
from splitbrain.bench.setup.setup import setup_of
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.running.clients import sites_of
from splitbrain.systems.running.description import cluster_of, system_of
from splitbrain.systems.running.recipes import commands_of, local_engine_of

NODES = '[nodes]\na = "127.0.0.1:1"\nb = "127.0.0.1:2"\n'


@pytest.fixture(autouse=True)
def isolated_environment(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> None:
    for name in [name for name in os.environ if name.startswith(("PG", "SPLITBRAIN_", "ETCDCTL_", "NATS_", "REDIS"))]:
        monkeypatch.delenv(name)


def cluster_from_file(name: str, text: str) -> RunningCluster:
    Path(name.partition("#")[0]).write_text(text)
    return cluster_of(name)


@pytest.mark.parametrize(
    ("url", "nodes", "settings"),
    [
        ("etcd://root:xyzzy@a,[::1]:7", "a:2379 [::1]:7", {"user": "root", "password": "xyzzy"}),
        ("postgresql://app:xyzzy/@?#@a/shop", "a:5432", {"password": "xyzzy/@?#", "database": "shop"}),
        ("postgres://a?password=xyzzy@1&sslmode=require", "a:5432", {"password": "xyzzy@1", "tls": "unverified"}),
        ("rediss://:xyzzy%20@a/2", "a:6379", {"password": "xyzzy ", "tls": "on", "database": "2"}),
        ("redis+sentinel://a/main?sentinel_password=xyzzy", "a:26379", {"master": "main"}),
        ("nats://xyzzy@a", "a:4222", {"password": "xyzzy"}),
        ("nats://me:xyzzy@b", "b:4222", {"user": "me", "password": "xyzzy"}),
        ("amqps://me:xyzzy@a/%2F", "a:5671", {"database": "/", "tls": "on"}),
    ],
)
def test_a_test_has_the_url_without_its_password(url: str, nodes: str, settings: dict[str, str]) -> None:
    test = Test(system=url, seed=1)
    cluster = cluster_of(test.system)
    assert " ".join(cluster.nodes) == nodes
    assert settings.items() <= cluster.settings.items()
    assert "xyzzy" not in f"{test!r} {command(test)} {cluster!r} {sites_of(cluster, 'p', 1, {})}"


@pytest.mark.parametrize(
    "url",
    [
        "cassandra://me:xyzzy@a",
        "etcd://me:xyzzy",
        "etcd://a?pasword=xyzzy",
        "etcd:/me:xyzzy@a",
        "me:xyzzy@a:2379",
        "etcd://me:xyzzy?a=b@a",
        "nats://me:xyzzy@a,nats://me:xyzzy@b",
    ],
)
def test_an_error_does_not_show_the_password(url: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run", url]) == BAD_INPUT
    error = capsys.readouterr().err
    assert "URL" in error
    assert "xyzzy" not in error


def test_passwords_of_the_environment_and_of_files(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PGPASSWORD", "third")
    assert cluster_of("postgres://c").secrets == {"password": "third"}
    monkeypatch.setenv("SPLITBRAIN_PASSWORD", "second")
    assert cluster_of("postgres://c").secrets == {"password": "second"}
    Path("secret").write_text("fir/st\n")
    cluster = cluster_of("postgres://c?password_file=secret")
    masked = cluster.masked("tool -pfir/st postgres://me:fir%2Fst@c")
    assert masked == "tool -p{password} postgres://me:{password:url}@c"
    assert cluster.unmasked(masked) == "tool -pfir/st postgres://me:fir%2Fst@c"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f'{NODES}[commands]\ncut = "x"', "cut has no undo: add mend"),
        (f'{NODES}[commands]\nkill = "x"', "kill has no undo: add start"),
        (f'recipe = "docker"\n{NODES}[commands]\ncontinue = ""', "pause has no undo"),
        (f'{NODES}[commands]\nlogs = "x {{name}}"', "logs cannot use {name}"),
        (f'recepe = "docker"\n{NODES}', "did you mean recipe"),
        (f'recipe = "dokker"\n{NODES}', "unknown recipe 'dokker'"),
        (f'{NODES}password = "xyzzy"', "move it above"),
        (f'{NODES}c = "127.0.0.1:1"', "another node has the address"),
        (f'password = "${{NOT_SET}}"\n{NODES}', "set the environment variable NOT_SET"),
        (f'{NODES}[options]\nreads = "fast"', "reads must be linearizable or serializable"),
    ],
)
def test_mistakes_in_a_cluster_file(text: str, message: str) -> None:
    with pytest.raises(UsageError, match=f"c.toml: .*{message}"):
        cluster_from_file("c.toml", f'client = "etcd"\n{text}')


def families(**options: Any) -> set[str]:
    return {fault.family for fault in plan_of(setup_of(Test(system="c.toml", seed=1, **options))).faults}


def test_only_faults_with_commands_are_planned() -> None:
    cluster_from_file("c.toml", f'client = "etcd"\nrecipe = "sudo -n systemctl"\n{NODES}')
    assert families(faults="kill,pause") == families(disposable=True) == {"kill", "pause"}
    assert families() == {"pause"}, "nothing shows that a kill is safe"
    with pytest.raises(UsageError, match="partition needs the commands cut and mend"):
        plan_of(setup_of(Test(system="c.toml", seed=1, faults="partition")))


@pytest.mark.parametrize(
    ("recipe", "verb", "text"),
    [
        ("docker exec box systemctl", "kill", "docker exec box systemctl kill -s KILL {node}"),
        (
            "sudo -n docker exec box sudo -n systemctl",
            "start",
            "sudo -n docker exec box sudo -n systemctl start {node}",
        ),
        ("kubectl --context docker", "kill", "kubectl --context docker delete pod {node}"),
        ("systemctl -H db1", "logs", "ssh db1 journalctl --no-pager"),
        (
            "ssh a docker compose -p b",
            "start",
            "ssh a docker start $(ssh a docker compose -p b ps --all --quiet {node})",
        ),
    ],
)
def test_the_last_tool_of_a_recipe_decides(recipe: str, verb: str, text: str) -> None:
    assert commands_of(recipe, "", {})[verb].startswith(text)


@pytest.mark.parametrize(
    ("recipe", "engine"),
    [
        ("sudo -n docker compose -p shop", "sudo -n docker"),
        ("sudo -u ci docker", "sudo -u ci docker"),
        ("DOCKER_HOST=unix:///run/a.sock docker compose", "env DOCKER_HOST=unix:///run/a.sock docker"),
        ("ssh box docker", ""),
    ],
)
def test_the_containers_of_a_compose_file_are_found_through_its_recipe(recipe: str, engine: str) -> None:
    assert local_engine_of(recipe) == tuple(engine.split())


def test_without_an_engine_a_cluster_file_has_no_faults_but_can_be_read() -> None:
    cluster_from_file("c.toml", f'client = "etcd"\nrecipe = "./absent/docker"\n{NODES}')
    assert plan_of(setup_of(Test(system="c.toml", seed=1, faults="none"))).faults == ()
    with pytest.raises(UsageError, match=r"kill is refused: \./absent/docker cannot be run"):
        plan_of(setup_of(Test(system="c.toml", seed=1, faults="kill")))


def test_a_recipe_without_inspection_kills_only_on_request() -> None:
    cluster = cluster_from_file("c.toml", f'client = "etcd"\nrecipe = "false box docker"\n{NODES}')
    assert cluster.commands["kill"] == "false box docker kill {node}"
    assert (families(), families(faults="kill")) == ({"pause"}, {"kill"})


@pytest.mark.slow
def test_a_pod_without_an_owner_is_not_deleted_and_the_context_is_pinned() -> None:
    Path("kubectl").write_text('#!/bin/sh\ncat "$1.json"')
    Path("kubectl").chmod(0o755)
    Path("config.json").write_text('{"contexts": [{"name": "staging", "context": {"namespace": "shop"}}]}')
    Path("get.json").write_text('{"kind": "Pod", "metadata": {}}')
    cluster = cluster_from_file("c.toml", f'client = "etcd"\nrecipe = "./kubectl"\n{NODES}')
    assert cluster.commands["kill"].startswith("./kubectl --context=staging --namespace=shop delete pod")
    with pytest.raises(UsageError, match=r"kill is refused: the pod of a has no owner.*--disposable"):
        families(faults="kill")
    Path("get.json").write_text('{"kind": "Pod", "metadata": {"ownerReferences": [{"kind": "StatefulSet"}]}}')
    assert families(faults="kill") == {"kill"}
    with pytest.raises(UsageError, match=r"no fault can be injected: .*list kill in --faults"):
        families()


def test_parameters_of_drivers_are_ignored() -> None:
    cluster = cluster_of("postgres://app@a/shop?connect_timeout=10&application_name=shop&sslmode=disable")
    assert cluster.settings == {"user": "app", "database": "shop", "tls": "off"}


def test_zookeeper_writes_before_reads_unless_others_are_chosen() -> None:
    assert system_of("zookeeper://a").options["reads"][0] == "with-write"
    assert system_of("zookeeper://a?reads=plain").options["reads"][0] == "plain"


def test_options_and_settings_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["list", "options", "etcd"]) == 0
    text = capsys.readouterr().out
    assert "linearizable | serializable" in text
    assert "ETCDCTL_CACERT" in text
