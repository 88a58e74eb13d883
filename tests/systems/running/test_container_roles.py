"""The roles of containers, by their programs, flags and mounts. test_containers.py has real containers."""

import shlex
from typing import Any

import pytest

from splitbrain import UsageError
from splitbrain.systems.running.engine import Container, Engine
from splitbrain.systems.running.images import login_of, port_of
from splitbrain.systems.running.kill_risks import risks_of, worst
from splitbrain.systems.running.obstacles import refusals_of
from splitbrain.systems.running.roles import Occupied, client_for, may_be_proxy, servers_among

NO_ENGINE = Engine(("false",))
ONLY_COPIES = Engine(("sh", "-c", '[ "$1" = cp ] && echo found', "-"))
PATRONI = "/usr/bin/python3 /usr/bin/patroni postgres0.yml"


def container(line: str, *variables: str, name: str = "a", image: str = "built", **host: Any) -> Container:
    path, *arguments = shlex.split(line)
    return Container(
        {
            "Id": name * 64,
            "Name": f"/{name}",
            "Path": path,
            "Args": arguments,
            "State": {"Running": True},
            "Config": {"Image": image, "Env": list(variables), "WorkingDir": ""},
            "HostConfig": {"NetworkMode": "shop_default", **host},
            "NetworkSettings": {"Ports": None},
        }
    )


def container_running(*lines: str, image: str = "built") -> Occupied:
    return Occupied(container("true", image=image), lines)


@pytest.mark.parametrize(
    ("programs", "client", "servers"),
    [
        ({"a": PATRONI, "b": "etcd --name b", "c": "haproxy -f x", "d": "postgres"}, "postgres", "a"),
        ({"a": "/opt/bitnami/etcd/bin/etcd", "b": "etcd grpc-proxy start", "c": "etcdctl watch x"}, "etcd", "a"),
        ({"a": "valkey-server *:6379", "b": "redis-sentinel *:26379 [sentinel]", "c": "redis_exporter"}, "redis", "ab"),
        ({"a": "redis-server *:7000 [cluster]"}, "redis_cluster", "a"),
        ({"a": "/erts/bin/beam.smp -W w -- -s rabbit boot", "b": "/erts/bin/beam.smp -s shop"}, "rabbitmq", "a"),
        ({"a": "java -Xmx1g org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg"}, "zookeeper", "a"),
        ({"a": "mariadbd --wsrep-on", "b": "maxscale -d", "c": "sh -c mariadbd"}, "mariadb", "a"),
    ],
)
def test_client_and_servers_are_inferred_from_running_programs(
    programs: dict[str, str], client: str, servers: str
) -> None:
    containers = {name: container_running(line) for name, line in programs.items()}
    assert client_for(list(containers.values()), "") == client
    assert servers_among(containers, client) == list(servers)


def test_mongodb_next_to_another_database_needs_a_named_client() -> None:
    containers = {"a": container_running("mongod --replSet r"), "b": container_running("redis-server *:6379")}
    with pytest.raises(UsageError, match="found mongodb and redis"):
        client_for(list(containers.values()), "")
    assert client_for(list(containers.values()), "redis") == "redis"
    assert servers_among(containers, "redis") == ["b"]


def test_two_databases_are_ambiguous() -> None:
    containers = [container_running("postgres"), container_running("etcd")]
    with pytest.raises(UsageError, match=r"found etcd and postgres: .* compose\.yaml#etcd"):
        client_for(containers, "")
    assert client_for(containers, "postgresql") == "postgres"


def test_images_decide_if_the_engine_lists_no_processes() -> None:
    containers = {
        "a": container_running(image="docker.io/library/postgres:16@sha256:00"),
        "b": container_running(image="nginx"),
    }
    assert client_for(list(containers.values()), "") == "postgres"
    assert servers_among(containers, "postgres") == ["a"]


def test_a_pooler_is_not_asked_as_a_proxy() -> None:
    assert may_be_proxy(container_running("haproxy -W -db"), 5432)
    assert not may_be_proxy(container_running("/usr/bin/pgbouncer a.ini"), 5432)


@pytest.mark.parametrize(
    ("client", "line", "variables", "port", "login"),
    [
        ("etcd", "etcd", ["ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:12379"], 12379, {}),
        (
            "etcd",
            "etcd -listen-client-urls=http://[::1]:3",
            ["ETCD_ROOT_PASSWORD=pw"],
            3,
            {"user": "root", "password": "pw"},
        ),
        ("redis", """entry.sh sh -ec "redis-server --requirepass 'p w'" """, [], 6379, {"password": "p w"}),
        ("redis", "sh -c 'redis-server --requirepass ${PASS}'", ["PASS=pw"], 6379, {"password": "pw"}),
        ("redis", "redis-server *:7000", ["REDIS_ARGS=--requirepass pw"], 7000, {"password": "pw"}),
        ("postgres", "postgres -c port=6000", ["POSTGRES_USER=0123"], 6000, {"user": "0123"}),
        ("nats", "nats-server -p 5 -user u -pass pw", [], 5, {"user": "u", "password": "pw"}),
        ("mariadb", "mariadbd", ["MYSQL_USER=u", "MYSQL_ROOT_PASSWORD=pw"], 3306, {"user": "root", "password": "pw"}),
    ],
)
def test_ports_and_logins(client: str, line: str, variables: list[str], port: int, login: dict[str, str]) -> None:
    server = container(line, *variables)
    assert port_of(NO_ENGINE, Occupied(server, [line]), client) == port
    assert login_of(NO_ENGINE, [server], client) == login


@pytest.mark.parametrize("mode", ["host", f"container:{'b' * 64}"])
def test_links_are_not_cut_in_a_network_of_others(mode: str) -> None:
    servers = {"a": container("etcd", NetworkMode=mode), "b": container("etcd", name="b")}
    assert list(refusals_of(servers)) == ["cut", "delay"]


@pytest.mark.parametrize(
    ("server", "kill"),
    [
        (container("etcd", Tmpfs={"/tmp": "", "/run": ""}), "safe"),
        (container("/usr/local/bin/etcd --force-new-cluster=false"), "safe"),
        (container("docker-entrypoint.sh --appendonly yes", image="redis:7"), "safe"),
        (container("redis-server '--save \"\"' '--appendonly yes'"), "safe"),
        (container("docker-entrypoint.sh mongod --replSet r", image="docker.io/library/mongo"), "safe"),
        (container("""sh -c 'exec redis-server --appendonly yes --requirepass "$(cat $FILE)"'"""), "safe"),
        (container("docker-entrypoint.sh --appendonly yes", image="shop/redis:7"), "doubtful"),
        (container("docker-entrypoint.sh redis-server", image="redis"), "doubtful"),
        (container("sh -c 'rm -rf /data/*; exec etcd'"), "doubtful"),
        (container("sh -c 'redis-server --appendonly yes && rm -r /data'"), "doubtful"),
        (container("/start.sh etcd"), "doubtful"),
        (container("etcd --config-file etcd.yaml"), "doubtful"),
        (container("nats-server -js -sd /data"), "doubtful"),
        (container("nats-server -c nats.conf", Tmpfs={"/tmp": ""}), "doubtful"),
        (container("redis-server unreadable.conf --save ''"), "doubtful"),
        (container("sh -c 'if [ -e seen ]; then mariadbd; else mariadbd --wsrep-new-cluster; fi'"), "doubtful"),
        (container("shop-store"), "doubtful"),
        (container("etcd", PortBindings={"2379/tcp": [{"HostPort": "7000-7009"}]}), "doubtful"),
        (container("etcd --data-dir /tmp/etcd", Tmpfs={"/tmp": ""}), "harmful"),
        (container("etcd -data-dir=data/../dev/shm/e"), "harmful"),
        (container("etcd", "ETCD_WAL_DIR=/dev/shm/wal"), "harmful"),
        (container("etcd", "ETCD_FORCE_NEW_CLUSTER=true"), "harmful"),
        (container("postgres", "PGDATA=/run/data", Tmpfs={"/run": ""}), "harmful"),
        (container("postgres", Tmpfs={"/var/lib/postgresql/data": ""}), "harmful"),
        (container("redis-server --save --appendonly no"), "harmful"),
        (container("/start.sh redis-server --save ''"), "harmful"),
        (container("docker-entrypoint.sh --wsrep_cluster_address=gcomm://", image="mariadb:11"), "harmful"),
        (container("/opt/bitnami/run.sh", "MARIADB_GALERA_CLUSTER_BOOTSTRAP=yes"), "harmful"),
        (container("etcd", AutoRemove=True), "harmful"),
    ],
)
def test_a_kill_is_safe_only_where_that_is_shown(server: Container, kill: str) -> None:
    risk = worst(risks_of(ONLY_COPIES, server, [server]))
    assert ("safe" if risk is None else "harmful" if risk.is_certain else "doubtful") == kill, risk
