"""URLs, cluster files and compose files: what they describe, their mistakes, and where their passwords go."""

import os
from pathlib import Path

import pytest

from splitbrain import Test, UsageError
from splitbrain.bench.cli.main import run
from splitbrain.bench.driving.preparation import plan_of
from splitbrain.bench.driving.replay_command import command
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.running.clients import sites_of
from splitbrain.systems.running.description import cluster_of, system_of

NODES = '[nodes]\na = "127.0.0.1:1"\nb = "127.0.0.1:2"\n'


@pytest.fixture(autouse=True)
def alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith(("PG", "SPLITBRAIN_", "ETCDCTL_", "NATS_", "REDIS"))]:
        monkeypatch.delenv(name)


def described(name: str, text: str) -> RunningCluster:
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
    assert run(["run", url]) == 254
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
        (f'recipe = "dokker"\n{NODES}', "no recipe 'dokker'"),
        (f'{NODES}password = "xyzzy"', "move it above"),
        (f'{NODES}c = "127.0.0.1:1"', "another node has the address"),
        (f'password = "${{NOT_SET}}"\n{NODES}', "set the environment variable NOT_SET"),
        (f'{NODES}[options]\nreads = "fast"', "reads is linearizable or serializable"),
    ],
)
def test_mistakes_in_a_cluster_file(text: str, message: str) -> None:
    with pytest.raises(UsageError, match=f"c.toml: .*{message}"):
        described("c.toml", f'client = "etcd"\n{text}')


def test_only_faults_with_commands_are_planned() -> None:
    described("c.toml", f'client = "etcd"\nrecipe = "sudo -n systemctl"\n{NODES}')
    assert [fault.family for fault in plan_of(Test(system="c.toml", seed=1))[:3]] == ["kill", "pause", "kill"]
    with pytest.raises(UsageError, match="partition needs the commands cut and mend"):
        plan_of(Test(system="c.toml", seed=1, faults="partition"))


COMPOSE = """
services:
  web: {build: ., ports: [8080, "80:80"]}
  metrics: {image: oliver006/redis_exporter, ports: ["9121:9121"]}
  db:
    image: docker.io/library/postgres:16@sha256:00
    ports: [{target: 5432, published: "${DB_PORT:-5433}"}]
    environment: {POSTGRES_USER: 0123, POSTGRES_PASSWORD_FILE: /run/secrets/db}
  cache:
    image: valkey/valkey:8
    command: sh -c 'valkey-server --requirepass "$$PASS"'
    environment: ["PASS=${CACHE_PASSWORD}"]
    ports: ["127.0.0.2:7000-7001:6378-6379/tcp"]
  replica: {image: redis, ports: ["6379"]}
  sentinel: {image: bitnami/redis-sentinel, ports: ["1:1"]}
secrets: {db: {file: db.txt}}
"""


def test_a_compose_file_names_images_ports_and_passwords() -> None:
    Path(".env").write_text("CACHE_PASSWORD='from env'\n")
    Path("db.txt").write_text("from secret\n")
    Path("compose.override.yaml").write_text('services: {sentinel: {ports: !override ["26380:26379"]}}')
    with pytest.raises(UsageError, match="it has postgres and redis"):
        described("compose.yaml", COMPOSE)
    db, cache = cluster_of("compose.yaml#postgres"), cluster_of("compose.yaml#valkey")
    assert [*map(str, db.nodes.values()), db.settings["user"]] == ["127.0.0.1:5433", "0123"]
    assert [*map(str, cache.nodes.values())] == ["127.0.0.2:7001", "127.0.0.1:26380"]
    assert (db.secrets, cache.secrets) == ({"password": "from secret"}, {"password": "from env"})
    assert cache.notes[0].startswith("replica: no fixed port")
    assert db.commands["kill"] == "docker compose -f compose.yaml -f compose.override.yaml kill {node}"


@pytest.mark.parametrize(
    ("services", "nodes", "settings"),
    [
        (
            """
  a: {image: bitnami/etcd, ports: ["1:12380", "2:12379"], environment: ["ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:12379"]}
  b: {image: etcd, network_mode: host, command: [etcd, "-listen-client-urls=http://[::1]:3,http://127.0.0.1:3"]}
  extra: {image: etcd, profiles: [large], ports: ["4:2379"]}""",
            {"a": 2, "b": 3},
            {},
        ),
        (
            """
  a: {image: "redis:7", ports: ["1:6379"], entrypoint: [sh, -ec], command: ["redis-server \\\\\\n --requirepass 'p w'"]}
  sentinel: {build: ./sentinel, ports: ["2:26379"]}
  proxy: {image: haproxy, ports: ["3:6379"]}
  here: {image: redis, network_mode: host, command: redis-sentinel /etc/s.conf}
  web: {build: ., ports: ["4:80"]}""",
            {"a": 1, "sentinel": 2, "here": 26379},
            {"password": "p w"},
        ),
        (
            '{a: {image: redis/redis-stack, ports: ["1:6379", "2:8001"], environment: {REDIS_ARGS: --requirepass pw}}}',
            {"a": 1},
            {"password": "pw"},
        ),
        ('{a: {image: postgres, command: -c port=6000, ports: ["1:8008", "2:6000"]}}', {"a": 2}, {}),
        ('{a: {image: nats, command: -p 5 -user u -pass pw, ports: ["1:8222", "2:5"]}}', {"a": 2}, {"password": "pw"}),
        (
            '{a: {image: mariadb, ports: ["1:3306"], environment: '
            "[MYSQL_USER=u, MYSQL_PASSWORD=no database, MYSQL_ROOT_PASSWORD=pw]}}",
            {"a": 1},
            {"user": "root", "password": "pw"},
        ),
    ],
)
def test_ports_and_logins_of_common_images(services: str, nodes: dict[str, int], settings: dict[str, str]) -> None:
    described("compose.yaml", f"services: {services}")
    cluster = cluster_of("compose.yaml")
    assert {name: address.port for name, address in cluster.nodes.items()} == nodes
    assert settings.items() <= cluster.settings.items()
    assert cluster.notes == ()


def test_services_come_from_files_that_are_included_or_extended() -> None:
    Path("db").mkdir()
    Path("db/db.env").write_text("POSTGRES_DB=shop")
    Path("db/common.yaml").write_text("services: {base: {image: postgres, environment: [POSTGRES_PASSWORD=pa$$s]}}")
    Path("db/db.yaml").write_text(
        "services:\n"
        '  a: {extends: {file: common.yaml, service: base}, ports: ["1:5432"], env_file: db.env}\n'
        '  b: {extends: a, ports: !override ["2:5432"]}\n'
    )
    described("compose.yaml", "include: [db/db.yaml]")
    cluster = cluster_of("compose.yaml")
    assert [address.port for address in cluster.nodes.values()] == [1, 2]
    assert (cluster.settings["database"], cluster.secrets) == ("shop", {"password": "pa$s"})
    with pytest.raises(UsageError, match="includes or extends itself"):
        described("compose.yaml", "include: [{path: [compose.yaml]}]")


def test_parameters_of_drivers_are_passed_over() -> None:
    cluster = cluster_of("postgres://app@a/shop?connect_timeout=10&application_name=shop&sslmode=disable")
    assert cluster.settings == {"user": "app", "database": "shop", "tls": "off"}


def test_zookeeper_syncs_before_reads_unless_plain_ones_are_chosen() -> None:
    assert system_of("zookeeper://a").options["reads"][0] == "sync"
    assert system_of("zookeeper://a?reads=plain").options["reads"][0] == "plain"


def test_options_and_settings_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["list", "options", "etcd"]) == 0
    text = capsys.readouterr().out
    assert "linearizable | serializable" in text
    assert "ETCDCTL_CACERT" in text


@pytest.mark.parametrize(("other", "client"), [("nginx", "mongodb"), ("redis", "redis")])
def test_mongodb_is_chosen_only_without_another_database(other: str, client: str) -> None:
    pytest.importorskip("pymongo")
    services = f"{{a: {{image: mongo, ports: ['27017:27017']}}, b: {{image: {other}, ports: ['6379:6379']}}}}"
    assert described("compose.yaml", f"services: {services}").client == client
