"""Databases on real SSH servers, which are reached as `~/.ssh/config` says."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import sshd
from compose_project import until

from splitbrain import Fault, Request, Test, Trigger, UsageError, run
from splitbrain.bench.definition.hosts import Remote, parse_host
from splitbrain.bench.pipeline.run import Progress
from splitbrain.bench.runtimes.adapters.programs import find
from splitbrain.bench.runtimes.ssh.ssh import connect
from splitbrain.support.limits import LOG_QUOTA, LogLimitError
from splitbrain.support.units import SECOND
from splitbrain.systems.external.etcd.server import Etcd

pytestmark = [pytest.mark.slow, pytest.mark.real_time]
ALIASES = Remote(hosts=("db1", "db2", "db3"))

if reason := sshd.missing_requirement():
    pytest.skip(f"no hosts to reach over SSH: {reason}", allow_module_level=True)


@pytest.fixture
def ssh_hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[sshd.Hosts]:
    """Three hosts with aliases. The third is behind the first two, as jump hosts."""
    try:
        find(Etcd.programs, {})
    except UsageError as error:
        pytest.skip(str(error))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr("splitbrain.bench.runtimes.ssh.agent_connection.DIRECTORY_PREFIX", f"{tmp_path}/agent-")
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    with sshd.hosts(tmp_path, 3) as started:
        (tmp_path / ".ssh").mkdir()
        entries = [f"Host db{n}\n HostName {host.address}\n" for n, host in enumerate(started.hosts, 1)]
        (tmp_path / ".ssh" / "hosts.conf").write_text("".join(entries) + " ProxyJump db1,db2\n")
        common = "Include *.conf\nUser root\nIdentityFile ~/id\nUserKnownHostsFile ~/known_hosts\n"
        (tmp_path / ".ssh" / "config").write_text(common)
        yield started
        until(lambda: all(not host.processes() for host in started.hosts if host.process.poll() is None))


@pytest.mark.sample
def test_etcd_is_cut_paused_and_killed(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    schedule = [
        Fault(unit=0, family="partition", at=SECOND // 2, lasts=SECOND // 2, on="follower", shape="isolate"),
        Fault(unit=1, family="pause", at=Trigger(moment="stop", follows=0), lasts=SECOND // 2, on="follower"),
        Fault(unit=2, family="kill", at=Trigger(moment="stop", follows=1), lasts=SECOND // 2, on="follower"),
    ]
    test = Test(system="etcd", seed=1, remote=ALIASES, schedule=schedule, time=8 * SECOND, rate=30)
    record = run(test, tmp_path / "run").record
    assert record.grade == "valid", record.sentence
    assert [effect.family for effect in record.effects if effect.count] == ["partition", "pause", "kill"]
    (killed,) = record.effects[-1].targets
    assert (tmp_path / "run" / "nodes" / f"{killed}.log").read_text().count("starting an etcd server") == 2
    assert f"from {ssh_hosts.hosts[1].address}" in ssh_hosts.hosts[2].sessions.read_text(), (
        "it came through the jump host"
    )
    assert [host.rules() for host in ssh_hosts.hosts] == ["", "", ""]


def test_a_flooded_log_on_a_host_stops_the_run(ssh_hosts: sshd.Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(LOG_QUOTA, "1")
    monkeypatch.chdir(Path(sshd.__file__).parent)
    with pytest.raises(LogLimitError, match="n1 has printed more than 1 MB"):
        run("flooding.py:in_store", remote=Remote(hosts=("db1",)), faults="none", seed=1)


def test_etcd_is_defragmented_and_shut_down(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    schedule = [
        Fault(family="admin", type="defragment", at="500ms", lasts="1ms", on="n2"),
        Fault(family="deploy", at=Trigger(moment="stop", follows=0), lasts="1ms", on="n2"),
    ]
    test = Test(system="etcd", seed=1, remote=ALIASES, schedule=schedule, time=8 * SECOND, rate=30)
    record = run(test, tmp_path / "run").record
    assert record.grade == "valid", record.sentence
    assert record.tested.episodes == {"admin.defragment": 1, "deploy": 1}
    assert "received signal; shutting down" in (tmp_path / "run" / "nodes" / "n2.log").read_text()


@pytest.mark.long
def test_a_declared_store_runs_on_hosts(ssh_hosts: sshd.Hosts) -> None:
    result = run("declared_stores:etcd", seed=1, remote=ALIASES, faults="none", operations=30)
    assert result, result.record.sentence


@pytest.mark.long
def test_a_declared_store_retries_on_a_host(ssh_hosts: sshd.Hosts) -> None:
    remote = Remote(hosts=("db1",))
    result = run("retrying_store:system", seed=1, remote=remote, faults="none", operations=20)
    assert (result.grade, {op.outcome for op in result.history.operations}) == ("valid", {"ok"})


@pytest.mark.long
def test_a_report_in_a_remote_servers_last_output_counts(ssh_hosts: sshd.Hosts) -> None:
    remote = Remote(hosts=("db1",))
    requests = [Request("write", "x", 1, 0, None), Request("read", "last", None, 0, None)]
    test = Test(
        "logging_stores:system", remote=remote, options={"bug": "last"}, faults="none", requests=requests, time="1s"
    )
    assert [crash.origin.function for crash in run(test).record.crashes] == ["charge"]


@pytest.mark.long
def test_links_between_hosts_are_held(ssh_hosts: sshd.Hosts) -> None:
    hold = Fault(unit=0, family="links.hold", at=SECOND, lasts=2 * SECOND, on="all > follower", bandwidth=50_000)
    given = {"workload": "set", "network": "proxies", "time": 8 * SECOND, "rate": 30}
    result = run(Test(system="etcd", seed=1, remote=ALIASES, schedule=hold, **given))
    [effect] = result.record.effects
    assert result, result.record.sentence
    assert effect.count
    begun = (effect.started or 0) + SECOND
    held = effect.detail.partition("→ ")[2][:2]
    clients = {"n1": ("c0", "c3"), "n2": ("c1", "c4"), "n3": ("c2", "c5")}[held]
    at_held = [each for each in result.history.operations if each.node in clients and each.outcome == "ok"]
    assert min(each.completed or 0 for each in at_held if each.invoked > begun) >= (effect.stopped or 0)


@pytest.mark.long
def test_the_run_continues_without_a_host_that_dies(ssh_hosts: sshd.Hosts) -> None:
    def strike(progress: Progress) -> None:
        if progress.operations == 10:
            ssh_hosts.hosts[2].die()

    test = Test(system="etcd", seed=1, remote=ALIASES, faults="none", time=3 * SECOND, rate=30, clients=2)
    record = run(test, progress=strike).record
    assert record.grade == "valid", record.sentence
    assert any("n3 was lost" in warning for warning in record.warnings)


def test_the_problems_of_all_hosts_are_listed_at_once(ssh_hosts: sshd.Hosts) -> None:
    listen = "import socket, sys; s = socket.create_server(('', 2379)); print(flush=True); sys.stdin.read()"
    inside = ["nsenter", "--net", f"--target={ssh_hosts.hosts[0].process.pid}", sys.executable, "-c", listen]
    remote = Remote(hosts=("db1", "db2:2", "stranger@db3"))
    with subprocess.Popen(inside, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        other.stdout.readline()
        with pytest.raises(UsageError, match="the hosts have 4 problems") as raised:
            run(Test(system="etcd", seed=1, remote=remote, binaries={"etcd": "/absent"}))
    for words in ("db1: port 2379 is in use", "/absent", "db2:2: cannot be reached", "rejected for stranger"):
        assert words in str(raised.value)


def test_login_with_a_key_from_ssh_agent(
    ssh_hosts: sshd.Hosts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SSH_AUTH_SOCK", "agent")
    with subprocess.Popen(["ssh-agent", "-D", "-a", "agent"], stdout=subprocess.DEVNULL) as agent:
        try:
            until(lambda: subprocess.run(["ssh-add", "id"], capture_output=True).returncode == 0)
            ssh_hosts.identity.unlink()
            with connect(parse_host("db3"), ALIASES) as client:
                assert client.exec_command("id -un")[1].read() == b"root\n"
        finally:
            agent.kill()


ASSERTING = """
import splitbrain
from splitbrain.systems.external.etcd.server import Etcd

WRITE = '''
line() { echo '{"antithesis_assert": {"assert_type": "always", "message": "it holds", "condition": '$1'}}'; }
{ yes "$(line true)" | head -n 20000; line false; } > "$ANTITHESIS_SDK_LOCAL_OUTPUT"; exec "$@"
'''

class Asserting(Etcd):
    def commands(self, site):
        return [["sh", "-c", WRITE, "sh", *command] for command in super().commands(site)]

system = splitbrain.external("asserting", "etcd", Asserting(), note="", workloads=("register",), servers=1)
"""


@pytest.mark.long
def test_remote_assertions_arrive_even_if_they_exceed_a_response(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    (tmp_path / "asserting_etcd.py").write_text(ASSERTING)
    remote = Remote(hosts=("db1",))
    result = run(f"{tmp_path}/asserting_etcd.py:system", seed=1, remote=remote, faults="none", operations=5, clients=1)
    assert (result.found_by, result.record.objection) == (("it holds",), None)


def test_a_store_runs_unprivileged_and_is_unsealed(ssh_hosts: sshd.Hosts) -> None:
    remote = Remote(hosts=("db1",))
    record = run("sealed_stores:unprivileged", remote=remote, faults="none", operations=20, rate=50).record
    assert record.grade == "valid", record.sentence
