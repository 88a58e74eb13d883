"""Each client against a real server with a password and TLS. The run's data is removed, and other data stays."""

import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import quote

import pytest
from compose_project import own_address, until

from splitbrain import Invocation, Site, Test, UsageError, Value, run
from splitbrain.bench.runtimes.processes.server_processes import ServerProcesses
from splitbrain.support.units import SECOND
from splitbrain.systems.database import Refused, Unknown
from splitbrain.systems.external.commands import unprivileged_prefix
from splitbrain.systems.external.etcd import connection as etcd
from splitbrain.systems.external.galera import session as galera
from splitbrain.systems.external.nats import connection as nats
from splitbrain.systems.external.postgres import session as postgres
from splitbrain.systems.external.rabbitmq.channel import Channel, Closed
from splitbrain.systems.external.redis.link import open_driver
from splitbrain.systems.external.zookeeper import session as zookeeper
from splitbrain.systems.running.clients import client_named, sites_of
from splitbrain.systems.running.description import cluster_of

pytestmark = pytest.mark.servers
HOST, PORT, PASSWORD = own_address(20), 17000, "s3cret/p@ss"


@dataclass(frozen=True)
class Server:
    """`script` starts it. `names(site)` lists all of its data, as no client of a run may."""

    url: str
    script: str
    names: Callable[[Site], object]


def etcd_keys(site: Site) -> object:
    with closing(etcd.Gateway(site)) as gateway:
        return gateway.ask("kv/range", {"key": "AA==", "range_end": "AA=="})["kvs"]


def redis_keys(site: Site, database: int = 3) -> object:
    with closing(open_driver(site, password=PASSWORD, db=database)) as opened:
        return opened.keys()


def streams(site: Site) -> object:
    with closing(nats.Bucket(site)) as bucket:
        return bucket.run(bucket.api("STREAM.NAMES", {}))["streams"]


def nodes(site: Site) -> object:
    with closing(zookeeper.Session(site)) as session:
        return sorted(session.ask("get_children", "/"))


def has_queue(site: Site) -> object:
    with suppress(Closed), closing(Channel(site)) as channel:
        channel.ask("queue_declare", site.prefix, passive=True)
        return True
    return False


def collections(site: Site) -> object:
    with pytest.importorskip("splitbrain.systems.external.mongodb.link").direct_driver(site) as opened:
        return opened.splitbrain.list_collection_names()


def objects(site: Site) -> object:
    with pytest.importorskip("splitbrain.systems.external.s3.link").open_client(site) as client:
        return [each["Key"] for each in client.list_objects_v2(Bucket="shop")["Contents"]]


SERVERS = {
    "etcd": Server(
        "etcd://root:{}",
        """{etcd} --listen-client-urls https://$HOST:$PORT,http://$HOST:17002 --cert-file cert --key-file key \
            --advertise-client-urls https://$HOST:17003 --listen-peer-urls http://$HOST:17001 --bcrypt-cost 4 &
        ask() {{ curl -sf --noproxy '*' http://$HOST:17002/v3/auth/$1 -d "{{$2}}"; }}
        until ask user/add '"name":"root","password":"'$PASSWORD'"'; do sleep 0.2; done
        ask role/add '"name":"root"'; ask user/grant '"user":"root","role":"root"'; ask enable; wait""",
        etcd_keys,
    ),
    "redis": Server(
        "rediss://:{}/3",
        """{redis-server} --bind $HOST --port 0 --tls-port $PORT --tls-cert-file cert --tls-key-file key \
            --tls-ca-cert-file cert --requirepass $PASSWORD""",
        redis_keys,
    ),
    "redis_cluster": Server(
        "redis+cluster://:{}",
        """echo "$(printf %040d 1) $HOST:$PORT@17001 myself,master - 0 0 1 connected 0-16383" >nodes.conf
        {redis-server} --bind $HOST --port 0 --tls-port $PORT --tls-cert-file cert --tls-key-file key \
            --tls-ca-cert-file cert --requirepass $PASSWORD --cluster-enabled yes --tls-cluster yes \
            --cluster-port 17001 --cluster-announce-ip $HOST""",
        lambda site: redis_keys(site, 0),
    ),
    "nats": Server(
        "nats://app:{}",
        "{nats-server} -js -sd . -a $HOST -p $PORT --user app --pass $PASSWORD --tls --tlscert cert --tlskey key",
        streams,
    ),
    "postgres": Server(
        "postgresql://app:{}/postgres",
        """echo $PASSWORD >secret; $AS {initdb} -D data -U app --pwfile secret --no-sync
        echo hostssl all all all scram-sha-256 >data/pg_hba.conf
        $AS {postgres} -D data -h $HOST -p $PORT -k '' -l -c ssl_cert_file=../cert -c ssl_key_file=../key \
            -c dynamic_shared_memory_type=mmap""",
        lambda site: postgres.query(site, "select nspname from pg_namespace order by 1"),
    ),
    "mariadb": Server(
        "mariadb://app:{}/shop",
        """how="--no-defaults --datadir=$PWD/data --innodb-log-file-size=8M"
        $AS {mariadb-install-db} $how --skip-test-db
        echo "create database shop;\ngrant all on shop.* to app identified by '$PASSWORD' require ssl;" >init
        $AS {mariadbd} $how --bind-address=$HOST --port=$PORT --socket=s --init-file=$PWD/init \
            --ssl-ca=$PWD/cert --ssl-cert=$PWD/cert --ssl-key=$PWD/key \
            --transaction-isolation=READ-UNCOMMITTED --completion-type=CHAIN --default-storage-engine=MyISAM""",
        lambda site: galera.query(site, "show tables from shop"),
    ),
    "zookeeper": Server(
        "zookeeper://app:{}",
        """cat key cert >both.pem; cp cert ca.pem
        printf '%s\n' dataDir=data secureClientPort=$PORT secureClientPortAddress=$HOST admin.enableServer=false \
            serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory \
            ssl.keyStore.location=both.pem ssl.trustStore.location=ca.pem >zoo.cfg
        {java} -XX:TieredStopAtLevel=1 -cp {zookeeper}:$(ls $(dirname {zookeeper})/netty-*.jar | tr '\n' :) \
            org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg""",
        nodes,
    ),
    "rabbitmq": Server(
        "amqps://app:{}/shop",
        """printf '%s\n' listeners.tcp=none listeners.ssl.1=$HOST:$PORT default_user=app default_pass=$PASSWORD \
            default_vhost=shop ssl_options.certfile=$PWD/cert ssl_options.keyfile=$PWD/key \
            distribution.listener.interface=$HOST >rabbitmq.conf
        export HOME=$PWD ERL_EPMD_PORT=$((20000 + $$ % 5000)) RABBITMQ_DIST_PORT=$((26000 + $$ % 5000))
        epmd -address 127.0.0.1 &
        until epmd -names; do sleep 0.1; done
        RABBITMQ_NODENAME=test@localhost RABBITMQ_MNESIA_BASE=$PWD/data RABBITMQ_LOG_BASE=$PWD \
            RABBITMQ_CONFIG_FILE=$PWD/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=$PWD/plugins \
            RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1:1 +sbwt none' {rabbitmq}""",
        has_queue,
    ),
    "mongodb": Server(
        "mongodb://app:{}",
        """cat key cert >both.pem; mkdir data
        {mongod} --dbpath data --bind_ip $HOST --port $PORT --nounixsocket --replSet shop --tlsMode preferTLS \
            --tlsCertificateKeyFile both.pem --tlsCAFile cert &
        $PYTHON -c "if 1:
            import pymongo, time
            admin = pymongo.MongoClient('$HOST', $PORT, directConnection=True).admin
            admin.command('replSetInitiate', dict(_id='shop', members=[dict(_id=0, host='$HOST:$PORT')]))
            while not admin.command('hello')['isWritablePrimary']: time.sleep(0.1)
            admin.command('createUser', 'app', pwd='$PASSWORD', roles=['root'])"; wait""",
        collections,
    ),
    "s3": Server(
        "s3s://app:{}/shop",
        """export HOME=$PWD AWS_ACCESS_KEY_ID=app AWS_SECRET_ACCESS_KEY=$PASSWORD; weed="{weed} -logtostderr=true"
        $weed master -ip=$HOST -port=17001 -mdir=. -peers=none -telemetry=false -volumeSizeLimitMB=64 &
        $weed volume -ip=$HOST -port=17002 -dir=. -master=$HOST:17001 -max=100 &
        $weed filer -ip=$HOST -port=17003 -master=$HOST:17001 -localSocket=filer.sock -s3 -s3.port=$PORT \
            -s3.localSocket=s3.sock -s3.port.iceberg=0 -s3.iam=false -s3.cert.file=cert -s3.key.file=key""",
        objects,
    ),
}


@pytest.fixture
def process(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, installed: Callable[[str], dict[str, str]]
) -> Iterator[ServerProcesses]:
    programs = installed(client_named(kind).system.name)
    variables = {"HOST": HOST, "PORT": str(PORT), "PASSWORD": PASSWORD, "PYTHON": sys.executable}
    try:
        variables["AS"] = shlex.join(unprivileged_prefix())
    except UsageError as error:
        pytest.skip(str(error))
    if not (shutil.which("openssl") and shutil.which("curl")):
        pytest.skip("there is no openssl, or no curl")
    monkeypatch.chdir(tmp_path)
    make = (
        f"openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /O=t -addext subjectAltName=IP:{HOST}"
    )
    subprocess.run(make.split(), check=True, capture_output=True)
    script = SERVERS[kind].script.format(**{name.removesuffix(".jar"): path for name, path in programs.items()})
    processes = ServerProcesses(f"{tmp_path}/", tmp_path / "log")
    processes.start(["sh", "-c", script], variables, tmp_path)
    yield processes
    processes.kill()


def invoke(kind: str, site: Site, f: str, value: Value = None) -> Value:
    f = {"write": "enqueue", "read": "dequeue"}[f] if kind == "rabbitmq" else f
    with closing(client_named(kind).connect(site)) as connection:
        return connection.invoke(Invocation(operation=0, process=0, f=f, key="x", input=value, time=0))


@pytest.mark.long_except("redis")
@pytest.mark.parametrize("kind", SERVERS)
def test_a_run_leaves_neither_data_nor_the_password(kind: str, process: ServerProcesses) -> None:
    server = SERVERS[kind]
    url = server.url.format(f"{quote(PASSWORD, safe='')}@{HOST}:{PORT}") + "?ca=cert&cert=cert&key=key"
    (team,) = sites_of(cluster_of(url), "team", 30.0, {})

    def is_set_up() -> bool:
        if process.exit_code is not None and "tls-port" in Path("log").read_text():
            pytest.skip("this Redis was built without TLS")
        assert process.exit_code is None, Path("log").read_text()
        with suppress(OSError, Refused, Unknown):
            client_named(kind).set_up(team)
            return True
        return False

    until(is_set_up)
    invoke(kind, team, "write", 4242)
    before = server.names(replace(team, prefix="absent"))
    record = run(Test(system=url, seed=1, faults="none", operations=60, timeout=20 * SECOND), "run").record
    assert record.grade == "valid", record.sentence
    (prefix,) = re.findall(r"splitbrain_\w+", dict(record.facts)["data"])
    assert server.names(replace(team, prefix=prefix)) == before
    assert invoke(kind, replace(team, options={"driver": "defaults"}), "read") == 4242
    assert [path for path in Path("run").rglob("*.*") if b"s3cret" in path.read_bytes()] == []
    assert any(f"cannot be reached from here: {HOST}:17003" in each for each in record.warnings) == (kind == "etcd")
    with pytest.raises(UsageError, match="its certificate is not trusted"):
        run(Test(system=url.replace("ca=cert", "tls=on"), seed=1, faults="none"))
    if kind != "zookeeper":  # where every password gives an identity
        with pytest.raises(UsageError, match=r"(?i)auth|access|password") as raised:
            run(Test(system=url.replace("s3cret", "mistaken"), seed=1, faults="none"))
        assert "mistaken" not in str(raised.value)
    with closing(client_named(kind).watch(replace(team, timeout=2.0))) as statuses:
        next(statuses)
        process.pause()  # the bench itself watches servers, so a driver must not wait for ever
        with pytest.raises((OSError, Unknown), match=r"(?i)time|heartbeat"):
            list(statuses)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["mariadb"])
def test_the_defaults_of_a_server_do_not_decide_the_verdict(kind: str, process: ServerProcesses) -> None:
    """The server reads uncommitted data, chains transactions, and makes tables that have none."""
    url = SERVERS[kind].url.format(f"{quote(PASSWORD, safe='')}@{HOST}:{PORT}") + "?ca=cert&cert=cert&key=key"
    (site,) = sites_of(cluster_of(url), "team", 30.0, {})

    def answers() -> bool:
        with suppress(OSError):
            return bool(galera.query(site, "select 1"))
        return False

    until(answers)
    options = {"isolation": "snapshot"}
    test = Test(url, workload="append", options=options, seed=1, faults="none", operations=600, rate=1000, keys=2)
    record = run(test).record
    assert record.grade == "valid", record.sentence
