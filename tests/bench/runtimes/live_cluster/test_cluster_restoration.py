"""A cluster on a real engine is left as it was found, with the user's key in it, or Splitbrain says what is left."""

import json
import os
import shlex
import signal
import socket
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from random import Random

import docker_engine
import pytest
import redis
from compose_project import until
from docker_engine import (
    IMAGE,
    LATEST,
    OTHER_NETWORK,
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

from splitbrain import Test, UsageError
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.runtimes.live_cluster.containers.helper_image import helper_image
from splitbrain.bench.runtimes.live_cluster.undo_log import abandoned
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.systems.running.description import cluster_of
from splitbrain.systems.running.engine import Engine
from splitbrain.systems.running.kill_risks import risks_of

pytestmark = [pytest.mark.containers, pytest.mark.slow]
COMPOSE = Path(__file__).with_name("compose") / "redis.yaml"
INTERRUPTER = Path(docker_engine.__file__).with_name("interrupter.sh")
INTERRUPTIONS = ("press Ctrl-C", "kill the bench", "kill both", "fail after the effect", "lose the connection")
COMMANDS = {("kill", True): 2, ("pause", True): 2, ("partition", True): 8, ("partition", False): 10}
"""How many commands change the cluster until the fault is undone, by its family and by whether the user is root."""
SEEDS = int(os.environ.get("SPLITBRAIN_TEST_INTERRUPTIONS", "10"))
NODES = '[nodes]\nprimary = "127.0.0.1:7001"\nreplica = "127.0.0.1:7002"\n'
REDIS = "redis-server --protected-mode no"


def keys(port: int) -> dict[bytes, bytes] | None:
    """All keys of a server; None unless it answers."""
    try:
        with closing(redis.Redis("127.0.0.1", port, retry=None, socket_timeout=60)) as server:
            return {key: server.dump(key) for key in server.keys()}  # noqa: SIM118
    except redis.RedisError:
        return None


def state(project: Project) -> object:
    """The cluster as the engine, the kernel and its primary have it."""
    containers = {
        name: (each.id, each.described["State"]["Status"], each.addresses, each.published)
        for name, each in project.containers().items()
    }
    return containers, project.rules(), keys(7001) if not project.faults() else None


def clean(*before: str) -> tuple[int, str]:
    ended = subprocess.run(command("clean", *before), capture_output=True, text=True, cwd="/")
    return ended.returncode, ended.stdout + ended.stderr


def families(file: str, **options: object) -> set[str]:
    return {fault.family for fault in plan_of(setup_of(Test(system=file, seed=1, **options))).faults}


@pytest.fixture(autouse=True)
def own_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require_engine()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.fixture(scope="module")
def running_project(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    with running(tmp_path_factory.mktemp("redis"), COMPOSE.read_text()) as project:
        project.wait(2)
        docker("exec", "shop-primary-1", "redis-cli", "set", "mine", "precious")
        yield project


@pytest.fixture
def shop(running_project: Project) -> Iterator[Project]:
    """Every test must leave it as it was."""
    before = state(running_project)
    yield running_project
    assert state(running_project) == before
    assert abandoned() == []
    until(lambda: not helpers(), seconds=0.2)  # the engine removes that of a tunnel after it has ended
    until(lambda: keys(7002) == keys(7001), seconds=0.2)


@pytest.fixture(scope="module")
def ssh(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The command that logs in at an sshd beside the engine. Its port is in the engine's own network."""
    require_engine()
    folder = tmp_path_factory.mktemp("ssh")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    Path("/run/sshd").mkdir(exist_ok=True)
    settings = ("ListenAddress=127.0.0.1:2222", "StrictModes=no", f"AuthorizedKeysFile={folder}/key.pub")
    server = ["/usr/sbin/sshd", "-D", "-f", os.devnull, "-h", folder / "key", *(f"-o{each}" for each in settings)]

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", 2222)) == 0

    with subprocess.Popen(server) as process:
        until(listens)
        trust = f"-oStrictHostKeyChecking=no -oUserKnownHostsFile={folder}/known -oKexAlgorithms=curve25519-sha256"
        yield f"ssh -q -F none -i {folder}/key {trust} -p 2222 127.0.0.1"
        process.terminate()


@contextmanager
def other_engine(folder: Path) -> Iterator[str]:
    """The address of a second engine, which has no containers."""
    host = "unix:///run/other.sock"
    places = f"--data-root {folder} --exec-root /run/other --pidfile /run/other.pid"
    start = f"mount -t tmpfs tmpfs /etc/docker && exec dockerd -H {host} {places} --bridge none --iptables=false"
    with subprocess.Popen(["unshare", "--net", "--mount", "sh", "-c", start], stderr=subprocess.DEVNULL) as process:
        try:
            until(lambda: not subprocess.run(["docker", "-H", host, "ps"], capture_output=True).returncode, 0.2)
            os.chown(host.removeprefix("unix://"), 0, os.stat("/run/docker.sock").st_gid)
            yield host
        finally:
            process.terminate()


@contextmanager
def containers(*lines: str, verb: str = "run --detach") -> Iterator[str]:
    """A cluster file for the container `db`. Each line has the options and the command of one container."""
    Path("c.toml").write_text('client = "redis"\nrecipe = "docker"\nnodes = {db = "127.0.0.1:7003"}\n')
    made = []
    try:
        for line in lines:
            made += docker(*verb.split(), "--volume=/usr:/usr:ro", "--workdir=/data", *shlex.split(line)).split()
        yield "c.toml"
    finally:
        Engine().ask("rm", "--force", "--volumes", *made[::-1], ignored_error="no such container")


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_run_that_is_interrupted_at_any_step_is_cleaned(shop: Project, tmp_path: Path, seed: int) -> None:
    random, how = Random(seed), INTERRUPTIONS[seed % len(INTERRUPTIONS)]
    (family, is_root), commands = list(COMMANDS.items())[seed % len(COMMANDS)]
    step, found = random.randint(1, commands), state(shop)
    user = () if is_root else member(tmp_path)
    for name in ("docker", "nsenter"):
        Path(name).symlink_to(INTERRUPTER)
    count = Path("count")
    count.touch()
    count.chmod(0o666)
    variables = ("env", f"PATH={tmp_path}:{os.environ['PATH']}", f"HOW={how}", f"STEP={step}")
    line = f"run {shop.file} {plan(family, at=0, lasts=1)} --time 1h --rate 20 --clients 2"
    with subprocess.Popen(command(line, *user, *variables, "sh", "-c", 'echo $$ > bench; exec "$@"', "-")) as bench:
        until(lambda: bench.poll() is not None or len(count.read_text()) >= commands)
        if how in INTERRUPTIONS[3:]:  # a run goes on if only an undo seemed to fail
            bench.send_signal(signal.SIGINT)
    assert len(count.read_text()) >= step, "the run was not interrupted"
    assert bench.returncode != 0
    code, said = clean(*user)
    assert (code, state(shop)) == (0, found), f"{how} at command {step} of a {family}: {said}"


@pytest.mark.long
def test_another_context_neither_gets_the_undo_nor_counts_as_undone(shop: Project, tmp_path: Path) -> None:
    variables = ("env", "--unset=DOCKER_HOST", f"DOCKER_CONFIG={tmp_path}/config")
    user = (*member(tmp_path), *variables)
    Path("config").mkdir()
    Path("config/cli-plugins").symlink_to(Path(os.environ["DOCKER_CONFIG"], "cli-plugins"))

    def context(line: str) -> None:
        subprocess.run([*variables, "docker", "context", *line.split()], check=True, capture_output=True)

    with other_engine(tmp_path / "other") as other:
        context(f"create staging --docker host={os.environ['DOCKER_HOST']}")
        context(f"create other --docker host={other}")
        context("use staging")
        with bench_during(shop, "partition", *user) as bench:
            context("use other")
            bench.send_signal(signal.SIGINT)
        assert (shop.rules(), helpers(), clean(*user)) == ("", [], (0, "nothing was left behind\n"))

        context("use staging")
        with bench_during(shop, "partition", *user) as bench:
            kill_with_guardian(bench)
        context(f"update staging --docker host={other}")
        code, said = clean(*user)
        assert (code, shop.faults()) == (2, {"partition"})
        assert "`docker --context staging` points to a different engine" in said

        context(f"update staging --docker host={os.environ['DOCKER_HOST']}")
        context("use other")
        as_released(tmp_path / "state/splitbrain")
        code, said = clean(*user)
        assert (code, shop.faults()) == (2, {"partition"})
        assert "`docker` finds none of the run's containers" in said
        context("use staging")
        assert clean(*user)[0] == 0


def as_released(folder: Path) -> None:
    """Rewrite a ledger as release 0.4 wrote it: without contexts, identities, and the cluster's earlier state."""
    (file,), (undo,) = folder.glob("runs/*/run.json"), folder.glob("undo/*.json")
    record = json.loads(file.read_text())
    del record["contexts"], record["before"], record["cluster"]["placements"], record["cluster"]["kill_risk"]
    record["cluster"]["containers"]["engine"] = ["docker"]
    file.write_text(json.dumps(record))
    undo.write_text(undo.read_text().replace(" --context staging", ""))


@pytest.mark.usefixtures("verbose")
def test_a_cut_that_breaks_its_own_connection_stays_in_the_ledger(shop: Project, ssh: str) -> None:
    rule = "table inet cut { chain in { type filter hook input priority 0; tcp dport 2222 reject with tcp reset; }; }"
    Path("cut.nft").write_text(f"{rule}\n")
    Path("c.toml").write_text(
        f'client = "redis"\n{NODES}[commands]\n'
        f'''cut = "{ssh} '/usr/sbin/nft -f {Path.cwd()}/cut.nft; kill -9 $PPID'"\n'''
        f'''mend = "{ssh} /usr/sbin/nft delete table inet cut"\n'''
    )
    record, _ = splitbrain(f"run c.toml {plan('partition', at=0)} --time 1h --rate 10")
    assert record.grade == "unknown"
    assert "kill -9 $PPID'` failed with code 255" in record.sentence
    assert "a fault is still active in the cluster: run `splitbrain clean`" in record.sentence
    code, said = clean()
    assert code == 2
    assert "not undone: cut primary (fault 0)" in said
    subprocess.run(["nft", "flush", "table", "inet", "cut"], check=True)  # ssh works again
    assert clean()[0] == 0
    assert "inet cut" not in subprocess.check_output(["nft", "list", "tables"], text=True)


@pytest.mark.long
def test_a_rule_that_an_undo_has_left_is_named(shop: Project) -> None:
    key = shop.containers()["primary"].described["NetworkSettings"]["SandboxKey"]
    nft = f"nsenter --net={key} nft"
    Path("cut.nft").write_text("table inet mine { chain in { ip saddr 192.0.2.1 drop; }; }\n")
    own = f'[commands]\ncut = "{nft} -f cut.nft"\nmend = "true"\n'
    Path("c.toml").write_text(f'client = "redis"\nrecipe = "docker compose -p shop"\n{NODES}{own}')
    record, _ = splitbrain(f"run c.toml {plan('partition', at=0)} --time 2s --rate 10")
    left = "primary has the new rule `ip saddr 192.0.2.1 drop` in the table inet mine"
    assert record.grade == "unknown"
    assert left in str(record.warnings)
    code, said = clean()
    assert (code, left in said) == (2, True)
    subprocess.run([*nft.split(), "delete table inet mine"], check=True)
    assert clean()[0] == 0


def test_the_default_faults_kill_servers_that_keep_their_data(shop: Project) -> None:
    assert families(str(shop.file)) == {"kill", "pause", "partition"}


@pytest.mark.long
@pytest.mark.usefixtures("verbose")
def test_ports_are_not_mistaken_for_local_because_of_a_mounted_socket(shop: Project) -> None:
    record, said = splitbrain(f"run {shop.file} --faults none --operations 30", *OTHER_NETWORK)
    assert record.grade == "valid", record.sentence
    assert "127.0.0.1:7001" not in said


@pytest.mark.long
def test_a_pause_through_ssh_is_over_when_the_server_is_healthy_again(ssh: str) -> None:
    def status() -> str:
        return docker("inspect", "--format={{.State.Status}} {{.State.Health.Status}}", "db").strip()

    with containers(f"--name=db --publish=127.0.0.1:7003:6379 --health-cmd=true --health-interval=3s {IMAGE} {REDIS}"):
        Path("c.toml").write_text(Path("c.toml").read_text().replace('"docker"', f'"{ssh} docker"'))
        until(lambda: status() == "running healthy", seconds=0.5)
        with subprocess.Popen(command(f"run c.toml {plan('pause', at=0)} --time 1h"), stderr=subprocess.PIPE) as bench:
            until(lambda: status() == "paused unhealthy" or bench.poll() is not None, seconds=0.5)
            bench.send_signal(signal.SIGINT)
            assert b"a pause marks db as unhealthy" in bench.communicate()[1]
        assert status() == "running healthy"


@pytest.mark.parametrize(
    "recipe", ["SSH docker", "sudo -u root docker", "DOCKER_HOST=unix:///run/docker.sock docker", "env A={node} docker"]
)
def test_containers_are_inspected_through_any_recipe(ssh: str, recipe: str) -> None:
    with containers(f"--name=db --rm {IMAGE} {REDIS} --appendonly yes") as file:
        Path(file).write_text(Path(file).read_text().replace('"docker"', f'"{recipe.replace("SSH", ssh)}"'))
        with pytest.raises(UsageError, match="kill is refused: db was started with --rm"):
            families(file, faults="kill")


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        ([f"{IMAGE} mariadbd --wsrep-new-cluster"], "starts a new Galera cluster"),
        ([f"--tmpfs=/tmp {IMAGE} nats-server -js"], "has /tmp on a tmpfs"),
        ([f"--tmpfs=/tmp {IMAGE} nats-server -js -sd /tmp/js"], "has /tmp on a tmpfs"),
        ([f"--tmpfs=/data {IMAGE} {REDIS} --appendonly yes"], "has /data on a tmpfs"),
        ([f"{IMAGE} {REDIS} --save ''"], "is started without persistence"),
        ([f"--label=com.docker.swarm.task.id=x {IMAGE} {REDIS}"], "is a Swarm task"),
        (
            [f"{IMAGE} {REDIS}", f"--name=agent --pid=container:db {IMAGE} sleep 1d"],
            "shares its PID namespace with agent",
        ),
        ([f"{IMAGE} {REDIS}", f"--name=agent --net=container:db {IMAGE} sleep 1d"], "shares its network with agent"),
    ],
)
def test_a_kill_that_destroys_is_refused_unless_the_cluster_may_be_lost(lines: list[str], reason: str) -> None:
    verb = "run --detach" if REDIS in lines[0] else "create"  # the other servers are not installed
    with containers(f"--name=db {lines[0]}", *lines[1:], verb=verb) as file:
        with pytest.raises(UsageError, match=f"kill is refused: db {reason}.*pass --disposable"):
            families(file, faults="kill")
        assert (families(file), families(file, disposable=True)) == ({"pause"}, {"kill", "pause"})


@pytest.mark.long
def test_redis_is_asked_whether_the_users_keys_outlive_a_kill(capsys: pytest.CaptureFixture[str]) -> None:
    with containers(f"--name=db --publish=127.0.0.1:7003:6379 {IMAGE} {REDIS}") as file:
        until(lambda: keys(7003) is not None)
        docker("exec", "db", "redis-cli", "set", "mine", "precious")
        assert run(["run", file, "--faults", "kill"]) == BAD_INPUT
        assert "kill is refused: db has unsaved changes" in capsys.readouterr().err
        docker("exec", "db", "redis-cli", "config", "set", "save", "")
        assert run(["run", file, "--faults", "kill"]) == BAD_INPUT
        assert "kill is refused: db keeps its keys only in memory" in capsys.readouterr().err

        record, _ = splitbrain(f"run {file} --time 2s --rate 20")
        assert "no kill was tested: db is not started with `appendonly yes`" in record.sentence
        assert list(keys(7003) or ()) == [b"mine"]
        splitbrain(f"run {file} {plan('kill', at=0, lasts=1)} --time 2s --rate 20 --disposable")
        assert keys(7003) == {}


@pytest.mark.long
def test_a_role_that_was_given_at_run_time_is_not_lost_by_the_default_faults() -> None:
    server = f"{IMAGE} {REDIS} --appendonly yes --repl-diskless-sync-delay 0"
    with containers(
        f"--name=db -p 127.0.0.1:7003:6379 {server}", f"--name=copy -p 127.0.0.1:7004:6379 {server}"
    ) as file:
        Path(file).write_text(Path(file).read_text().replace("}", ', copy = "127.0.0.1:7004"}\nfault_time = "1s"'))
        until(lambda: keys(7003) == keys(7004) == {})
        docker("exec", "copy", "redis-cli", "replicaof", Engine().inspect(["db"])[0].addresses[0], "6379")
        with subprocess.Popen(command(f"run {file} --time 1h --rate 20 --clients 2"), stderr=subprocess.PIPE) as bench:
            until(lambda: docker("ps", "--quiet", "--filter=status=paused") or bench.poll() is not None, seconds=0.2)
            bench.send_signal(signal.SIGINT)
            assert b"kill faults are disabled: copy got its role at run time by REPLICAOF" in bench.communicate()[1]
        record = read_record(LATEST)
        assert record is not None
        assert "kill" not in {effect.family for effect in record.effects}
        record, _ = splitbrain(f"run {file} {plan('kill', at=0, lasts=1, on='copy')} --time 2s --rate 20 --clients 2")
    assert "the cluster has changed: copy was a replica, and is now a second leader" in record.warnings


def test_data_behind_a_link_to_a_tmpfs_is_not_mistaken_for_safe(tmp_path: Path) -> None:
    Path("link").symlink_to("/dev/shm")
    with containers(
        f"--name=db -p 127.0.0.1:7003:6379 -v {tmp_path}:/data {IMAGE} {REDIS} --appendonly yes --dir link"
    ):
        until(lambda: keys(7003) is not None)
        (server,) = Engine().inspect(["db"])
        assert [risk.reason for risk in risks_of(Engine(), server, Engine().running())] == [
            "has /dev/shm on a tmpfs, which a kill would erase",
            "has no /data/link/appendonly.aof on a disk, so a kill may erase its data",  # for images without a shell
        ]


def test_settings_are_read_from_the_file_of_redis(tmp_path: Path) -> None:
    with containers(f"--name=db --volume={tmp_path}:/data {IMAGE} redis-server redis.conf", verb="create") as file:
        Path("redis.conf").write_text("appendonly yes\n")
        assert cluster_of(file).kill_risk is None
        Path("redis.conf").write_text('appendonly yes\ndir "/dev/shm"\n')
        assert "has /dev/shm on a tmpfs" in str(cluster_of(file).kill_risk)


@pytest.mark.long
def test_unlogged_tables_are_not_emptied_and_early_commits_are_in_doubt() -> None:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    options = f"--user=999 --env=PGDATA=/tmp/data --volume=tables:/tmp {IMAGE} {programs}"
    docker("run", "--rm", "--volume=/usr:/usr:ro", *f"{options}/initdb --no-sync --locale=C".split())
    with containers(f"--name=db {options}/postgres -k /tmp") as file:
        until(lambda: not subprocess.run(["docker", "exec", "db", programs / "pg_isready", "-qh/tmp"]).returncode, 0.2)
        assert cluster_of(file).kill_risk is None

        def sql(*statements: str) -> None:
            docker("exec", "db", f"{programs}/psql", "-h/tmp", *(f"-c{each}" for each in statements))

        sql("alter system set synchronous_commit = off")
        assert "synchronous_commit=off" in str(cluster_of(file).kill_risk)
        sql("alter system reset all")
        assert cluster_of(file).kill_risk is None
        sql("alter database postgres set synchronous_commit = false", "checkpoint")
        assert "synchronous_commit=off" in str(cluster_of(file).kill_risk)
        docker("exec", "db", "mkdir", "/tmp/space")
        sql("create tablespace space location '/tmp/space'", "create unlogged table mine (x int) tablespace space")
        with pytest.raises(UsageError, match="kill is refused: db has unlogged tables"):
            families(file, faults="kill")


@pytest.mark.long
def test_an_address_change_is_predicted_followed_and_reported() -> None:
    server = f"--name=db {IMAGE} {REDIS} --appendonly yes"
    with containers(f"--name=job {IMAGE} sleep 1d", server) as file:
        free, old = (each.addresses[0] for each in Engine().inspect(["job", "db"]))
        Path(file).write_text(Path(file).read_text().replace("127.0.0.1:7003", old))
        until(lambda: "Ready to accept" in docker("logs", "db"), seconds=0.2)
        assert families(file) == {"kill", "pause"}
        docker("kill", "job")
        assert families(file) == {"pause"}
        record, said = splitbrain(f"run {file} {plan('kill', at=0, lasts=1)} --time 2s --rate 20")
        assert docker("exec", "db", "redis-cli", "dbsize") == "0\n"
    assert f"a kill may not be safe: db may restart with an address other than {old}" in said
    assert f"the cluster has changed: db is at {free}, but was at {old}" in record.warnings
    assert abandoned() == []


def test_commands_of_the_user_do_not_make_a_kill_harmless() -> None:
    with containers(f"--name=db --rm {IMAGE} {REDIS} --appendonly yes") as file:
        Path(file).write_text(Path(file).read_text() + 'commands = {start = "docker start {node}"}')
        with pytest.raises(UsageError, match="kill is refused: db was started with --rm"):
            families(file, faults="kill")


@pytest.mark.long
def test_podman_is_supported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    settings = '[containers]\ndefault_ulimits = []\n[engine]\ncgroup_manager = "cgroupfs"\nruntime = "runc"\n'
    Path("containers.conf").write_text(f'{settings}events_logger = "none"\n')
    Path("storage.conf").write_text(f'[storage]\ndriver = "vfs"\nrunroot = "/run/pods"\ngraphroot = "{tmp_path}/pods"')
    monkeypatch.setenv("CONTAINERS_CONF", f"{tmp_path}/containers.conf")
    monkeypatch.setenv("CONTAINERS_STORAGE_CONF", f"{tmp_path}/storage.conf")
    podman = Engine(("podman",))
    podman.ask("load", stdin=Engine().ask("save", IMAGE))
    nodes = {"first": "10.88.0.11", "second": "10.88.0.12"}
    listed = "".join(f'{name} = "{address}"\n' for name, address in nodes.items())
    Path("c.toml").write_text(f'client = "redis"\nrecipe = "podman"\n[nodes]\n{listed}')
    pause = {"unit": 0, "family": "pause", "at": 0, "lasts": 1, "on": "first"}
    kill = pause | {"unit": 1, "family": "kill", "at": {"moment": "stop", "follows": 0}}
    cut = pause | {"unit": 2, "family": "partition", "shape": "isolate", "at": {"moment": "stop", "follows": 1}}
    Path("plan.json").write_text(json.dumps([pause, kill, cut | {"lasts": 3600 * SECOND}]))

    def start(name: str, *flags: str) -> None:
        place = (f"--name={name}", f"--ip={nodes[name]}", f"--mac-address=02:00:00:00:00:{nodes[name][-2:]}")
        files = ("--pull=never", "--volume=/usr:/usr:ro", "--workdir=/tmp")
        podman.ask("run", "--detach", *place, *files, IMAGE, *REDIS.split(), "--appendonly", "yes", *flags)

    try:
        start("first")
        start("second", "--replicaof", nodes["first"], "6379")
        until(lambda: all(b"Ready to accept" in podman.ask("logs", name) for name in nodes), seconds=0.2)
        assert families("c.toml") == {"kill", "pause", "partition"}
        key = podman.inspect(["second"])[0].described["NetworkSettings"]["SandboxKey"]
        rules = partial(subprocess.check_output, ["nsenter", f"--net={key}", "nft", "list", "ruleset"])
        with subprocess.Popen(command("run c.toml --faults plan.json --time 1h --rate 10 --clients 2")) as bench:
            until(lambda: b"drop" in rules() or bench.poll() is not None, seconds=0.2)
            assert bench.poll() is None
            bench.send_signal(signal.SIGINT)
        assert (rules(), abandoned()) == (b"", [])
        assert {each.name: each.addresses for each in podman.running()} == {name: [at] for name, at in nodes.items()}
        assert helper_image(podman, with_nft=True).startswith("splitbrain-helper:")
    finally:
        podman.ask("rm", "--all", "--force", "--time=0")
