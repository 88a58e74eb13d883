"""The remote runtime against real SSH servers: faults, hosts that die, and nothing left behind."""

import os
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import paramiko
import pytest
import sshd
from msgspec.structs import replace
from note_servers import Driver, deploy, example, system
from paced_faults import paced_faults

from splitbrain.bench.definition.hosts import parse_host
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import Progress, run
from splitbrain.bench.runtimes.actions import HostLost, Undo
from splitbrain.bench.runtimes.kind import RuntimeConfig
from splitbrain.bench.runtimes.node_processes.kind import KIND
from splitbrain.bench.runtimes.node_processes.remote_machines import RemoteMachines
from splitbrain.bench.runtimes.node_processes.runtime import LocalRuntime
from splitbrain.bench.runtimes.processes.networks.channel import HostLostError
from splitbrain.bench.runtimes.ssh import agent_connection
from splitbrain.bench.runtimes.ssh.upload import upload_for
from splitbrain.errors import ContractError, UsageError
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = pytest.mark.real_time

CYCLES = int(os.environ.get("SPLITBRAIN_CYCLES", "1"))
"""How often a runtime is opened and closed; 50 by hand."""

PLACE = f"{agent_connection.DIRECTORY_PREFIX}{os.getpid()}-"
"""Where agents of these tests are, as other tests may be running."""

if reason := sshd.missing_requirement():
    pytest.skip(f"no hosts to reach over SSH: {reason}", allow_module_level=True)


@pytest.fixture(scope="module")
def ssh_hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[sshd.Hosts]:
    with sshd.hosts(tmp_path_factory.mktemp("hosts"), 5) as started:
        yield started


@pytest.fixture(autouse=True)
def assert_no_leftovers(ssh_hosts: sshd.Hosts, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(agent_connection, "DIRECTORY_PREFIX", PLACE)
    before = leftover_directories()
    yield
    until(lambda: all(not host.processes() for host in ssh_hosts.hosts if host.process.poll() is None))
    assert leftover_directories() == before


def leftover_directories() -> list[str]:
    return sorted(map(str, Path("/tmp").glob(f"{Path(PLACE).name}*")))


def until(done: Callable[[], bool]) -> None:
    while not done():
        os.sched_yield()


def raft_on_five_hosts(made: sshd.Hosts, **faults: object) -> Test:
    return Test(
        system="raft",
        workload="register",
        seed=1,
        mode="remote",
        network="nftables",
        remote=sshd.remote_for(made),
        servers=5,
        rate=50,
        **faults,
    )


@pytest.mark.slow
@pytest.mark.long
def test_generated_faults_on_five_hosts_raise_no_false_alarm(ssh_hosts: sshd.Hosts) -> None:
    """They overlap and stop a majority, so whether an operation succeeds during one depends on the machine's speed."""
    result = run(raft_on_five_hosts(ssh_hosts, faults="partition,kill,pause", operations=100))
    assert any(effect.count for effect in result.record.effects)
    assert all(result.verdicts), result.record.sentence
    assert result.record.grade in ("valid", "vacuous"), result.record.sentence


@pytest.mark.slow
def test_raft_on_five_hosts_is_linearizable_under_partitions_kills_and_pauses(
    ssh_hosts: sshd.Hosts, tmp_path: Path
) -> None:
    test = raft_on_five_hosts(ssh_hosts, **paced_faults("partition", "kill", "pause"))
    result = run(test, tmp_path / "run")
    assert result.record.grade == "valid", result.record.sentence
    had = {effect.family: effect for effect in result.record.effects if effect.count}
    assert had.keys() == {"partition", "kill", "pause"}
    assert had["partition"].packets
    logs = {path.name for path in (tmp_path / "run" / "nodes").iterdir()}
    assert {f"s{number}.log" for number in range(1, 6)} <= logs


@pytest.mark.slow
@pytest.mark.long
def test_fault_model_finds_remote_servers_that_can_be_killed(ssh_hosts: sshd.Hosts) -> None:
    test = Test(
        system="primary_backup",
        workload="kv",
        seed=3,
        faults="kill",
        mode="remote",
        remote=sshd.remote_for(ssh_hosts, 2),
        operations=200,
        rate=100,
    )
    record = run(test).record
    assert record.grade == "valid", record.sentence
    assert any(effect.family == "kill" and effect.count for effect in record.effects), record.effects
    assert not any("memory" in warning for warning in record.warnings)


@pytest.mark.slow
def test_host_clocks_share_the_runs_time_origin(ssh_hosts: sshd.Hosts) -> None:
    test = Test(
        system="cristian",
        workload="time",
        seed=1,
        faults="none",
        mode="remote",
        remote=sshd.remote_for(ssh_hosts, 3),
        operations=30,
        rate=100,
    )
    assert run(test).record.grade == "valid", f"although the hosts' clocks are {sshd.AHEAD} s apart"


@pytest.mark.slow
@pytest.mark.long
def test_a_runtime_leaves_no_process_directory_thread_or_descriptor_behind(
    ssh_hosts: sshd.Hosts, tmp_path: Path
) -> None:
    test = example(mode="remote", network="nftables", remote=sshd.remote_for(ssh_hosts, 2))
    directories, threads = leftover_directories(), threading.active_count()
    with KIND.open(RuntimeConfig(test, system, deploy(2, None))):
        pass  # so that whatever is opened once has been
    descriptors = sorted(os.listdir("/proc/self/fd"))
    for _ in range(CYCLES):
        with KIND.open(RuntimeConfig(test, system, deploy(2, None), tmp_path)) as runtime:
            driver = Driver(runtime)
            assert driver.told("look", "s2") == "0:"
            driver.begin("partition", "s1", shape="isolate")
        assert leftover_directories() == directories
        assert threading.active_count() == threads
        assert sorted(os.listdir("/proc/self/fd")) == descriptors
        for host in ssh_hosts.hosts[:2]:
            assert host.rules() == ""


@pytest.mark.slow
@pytest.mark.long
def test_a_server_that_ends_by_itself_ends_the_run(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 2))
    with KIND.open(RuntimeConfig(test, system, deploy(2, None), tmp_path)) as runtime:
        driver = Driver(runtime)
        assert driver.told("look", "s2") == "0:"
        (victim,) = (
            pid for pid in ssh_hosts.hosts[1].processes() if b"host" in Path(f"/proc/{pid}/cmdline").read_bytes()
        )
        Path(f"/proc/{victim}/fd/2").write_text("its last words\n")
        os.kill(victim, signal.SIGKILL)
        with pytest.raises(ContractError, match=r"s2 exited unexpectedly, with code -9 \(Killed\): its last words"):
            driver.silence(20 * SECOND)
    assert (tmp_path / "s2.log").exists()


@pytest.mark.slow
def test_more_servers_than_hosts_share_them(ssh_hosts: sshd.Hosts) -> None:
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1))
    with KIND.open(RuntimeConfig(test, system, deploy(2, None))) as runtime:
        driver = Driver(runtime)
        assert (driver.notes("s1"), driver.notes("s2")) == ((0, ""), (0, ""))
        assert driver.told("pass", "s1", "s2") == "passed by s1"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"known_hosts": "/dev/null"}, "its key is not in /dev/null: add it there .* or use --no-host-key-check"),
        ({"known_hosts": "/no/such/file"}, "--known-hosts /no/such/file: cannot be read: No such file"),
        ({"identity": "/no/such/key"}, "--identity /no/such/key: no such file"),
        ({"python": "/no/python"}, "/no/python does not run: .*: see --remote-python"),
    ],
    ids=["unknown key", "no file of keys", "no identity", "no Python"],
)
def test_a_host_that_cannot_be_used_is_a_one_line_error(
    ssh_hosts: sshd.Hosts, changes: dict[str, object], reason: str
) -> None:
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1, **changes))
    with pytest.raises(UsageError, match=reason) as raised:
        KIND.open(RuntimeConfig(test, system, deploy(2, None)))
    assert "\n" not in str(raised.value)


@pytest.mark.slow
def test_a_host_with_an_old_python_is_a_one_line_error(ssh_hosts: sshd.Hosts) -> None:
    old_python = shutil.which("python3", path=sshd.SYSTEM_PATH)
    if not old_python or subprocess.run([old_python, "-c", "import sys; exit(sys.version_info >= (3, 15))"]).returncode:
        pytest.skip("the system has no older Python")
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1, python=old_python))
    with pytest.raises(UsageError, match=r"is Python 3\.[\d.]+: select 3\.15 or later with --remote-python$") as raised:
        KIND.open(RuntimeConfig(test, system, deploy(2, None)))
    assert "\n" not in str(raised.value)


@pytest.mark.slow
def test_a_wrong_host_key_is_rejected_unless_checking_is_off(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    one, other = (host.address for host in ssh_hosts.hosts[:2])
    keys = dict(line.split(" ", 1) for line in ssh_hosts.known_hosts.read_text().splitlines())
    wrong = tmp_path / "known_hosts"
    wrong.write_text(f"{one} {keys[other]}\n")
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1, known_hosts=str(wrong)))
    with pytest.raises(UsageError, match=f"{one}: its host key does not match {wrong}"):
        KIND.open(RuntimeConfig(test, system, deploy(2, None)))
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1, known_hosts=str(wrong), check=False))
    with KIND.open(RuntimeConfig(test, system, deploy(2, None))) as runtime:
        assert Driver(runtime).told("look", "s2") == "0:"


@pytest.mark.slow
def test_nodes_run_on_a_host_behind_a_proxy_command(
    ssh_hosts: sshd.Hosts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host, bastion = ssh_hosts.hosts[:2]
    login = f"ssh -F none -i {ssh_hosts.identity} -o UserKnownHostsFile={ssh_hosts.known_hosts}"
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh" / "config").write_text(f"ProxyCommand {login} -W %h:%p {bastion.host}")
    monkeypatch.setenv("HOME", str(tmp_path))
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1))
    with KIND.open(RuntimeConfig(test, system, deploy(2, None))) as runtime:
        assert Driver(runtime).told("look", "s2") == "0:"
    assert f"from {bastion.address}" in host.sessions.read_text()


@pytest.mark.slow
def test_an_agent_that_fails_is_quoted(ssh_hosts: sshd.Hosts) -> None:
    remote = sshd.remote_for(ssh_hosts, 1)
    agent = agent_connection.RemoteAgent(parse_host(remote.hosts[0]), remote, upload_for(example(), system))
    with closing(agent), pytest.raises(HostLostError, match=r"last output was: AttributeError: .*do_nonsense"):
        agent.request("nonsense")


@pytest.mark.slow
@pytest.mark.long
def test_output_before_the_agent_starts_is_reported(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    chatty = tmp_path / "python"
    chatty.write_text('#!/bin/sh\necho Welcome!\nexec python3 "$@"\n')
    chatty.chmod(0o755)
    test = example(mode="remote", remote=sshd.remote_for(ssh_hosts, 1, python=str(chatty)))
    with pytest.raises(UsageError, match="its shell prints text at login"):
        KIND.open(RuntimeConfig(test, system, deploy(2, None)))


@pytest.mark.slow
def test_a_host_that_stops_responding_during_setup_times_out(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    invoke_subsystem = paramiko.Channel.invoke_subsystem
    with sshd.hosts(tmp_path, 1) as single:

        def unplug_first(channel: paramiko.Channel, name: str) -> None:
            single.hosts[0].unplug()
            invoke_subsystem(channel, name)

        monkeypatch.setattr(paramiko.Channel, "invoke_subsystem", unplug_first)
        monkeypatch.setattr(agent_connection, "RESPONSE_TIMEOUT_SECONDS", 0.5)
        test = example(mode="remote", remote=sshd.remote_for(single))
        with pytest.raises(UsageError, match="no response"):
            KIND.open(RuntimeConfig(test, system, deploy(2, None)))


@pytest.mark.slow
def test_a_host_that_is_dead_at_the_start_is_an_error_and_the_others_are_left_alone(ssh_hosts: sshd.Hosts) -> None:
    remote = sshd.remote_for(ssh_hosts, 2)
    dead = f"{ssh_hosts.hosts[0].host}:2"
    test = example(mode="remote", remote=replace(remote, hosts=(remote.hosts[0], dead)))
    with pytest.raises(UsageError, match=f"{dead}: cannot be reached: Connection refused"):
        KIND.open(RuntimeConfig(test, system, deploy(2, None)))


@pytest.mark.slow
def test_several_servers_on_a_host_cannot_be_cut_off_by_its_firewall(ssh_hosts: sshd.Hosts) -> None:
    test = example(mode="remote", network="nftables", remote=sshd.remote_for(ssh_hosts, 1))
    with pytest.raises(UsageError, match="it has several servers: remove --network nftables"):
        KIND.open(RuntimeConfig(test, system, deploy(2, None)))


@pytest.fixture
def hosts_with_failure(tmp_path: Path) -> Iterator[sshd.Hosts]:
    """Two hosts, of which the second one dies; what it leaves behind is removed as its next agent would."""
    before = set(leftover_directories())
    with sshd.hosts(tmp_path, 2) as started:
        yield started
    for directory in set(leftover_directories()) - before:
        shutil.rmtree(directory)


@pytest.mark.parametrize("silently", [False, True], ids=["with its connections", "without a word"])
@pytest.mark.slow
@pytest.mark.long
def test_a_host_that_dies_takes_its_server_with_it_and_the_run_continues(
    hosts_with_failure: sshd.Hosts, monkeypatch: pytest.MonkeyPatch, silently: bool
) -> None:
    monkeypatch.setattr(agent_connection, "HEARTBEAT_SECONDS", 0.1)
    test = example(mode="remote", remote=sshd.remote_for(hosts_with_failure))
    with KIND.open(RuntimeConfig(test, system, deploy(2, None))) as runtime:
        assert isinstance(runtime, LocalRuntime)
        assert isinstance(runtime._machines, RemoteMachines)
        driver = Driver(runtime)
        assert driver.told("look", "s2") == "0:"
        unit = driver.begin("kill", "s2")
        if silently:
            runtime._machines.agents[1].idle_timeout = 0.5
            hosts_with_failure.hosts[1].unplug()
        else:
            hosts_with_failure.hosts[1].die()
        driver.runtime.perform(Undo(unit.fault.unit))
        report = driver.until(lambda report: isinstance(report, HostLost))
        assert isinstance(report, HostLost)
        assert report.server == "s2"
        assert hosts_with_failure.hosts[1].host in report.reason
        assert driver.notes("s1")[0] == 0
        assert driver.begin("pause", "s1,s2").nodes == ("s1",)
        driver.heal()
        assert driver.notes("s1")[0] == 0


@pytest.mark.slow
def test_a_host_that_dies_in_a_run_is_in_its_history_and_its_warnings(hosts_with_failure: sshd.Hosts) -> None:
    def strike(progress: Progress) -> None:
        if progress.operations == 10 and hosts_with_failure.hosts[1].process.poll() is None:
            hosts_with_failure.hosts[1].die()

    test = Test(
        system="ping_pong",
        workload="ping",
        seed=1,
        faults="none",
        mode="remote",
        remote=sshd.remote_for(hosts_with_failure),
        servers=2,
        operations=30,
        rate=100,
        timeout=100 * MILLISECOND,
    )
    result = run(test, progress=strike)
    (event,) = (event for event in result.history.nemesis if event.what == "lost")
    assert event.targets == ("s2",)
    assert any("s2 was lost" in warning for warning in result.record.warnings)
    assert result.record.grade != "invalid", result.record.sentence


@pytest.mark.slow
@pytest.mark.long
def test_nothing_outlives_a_bench_that_is_killed(ssh_hosts: sshd.Hosts, tmp_path: Path) -> None:
    remote = sshd.remote_for(ssh_hosts, 2)
    command = [sys.executable, "-m", "splitbrain", "run", "ping_pong", "--mode", "remote", "--seed", "1"]
    command += ["--servers", "2", "--operations", "100000", "--time", "1h", "--runs-dir", str(tmp_path / "runs")]
    command += ["--known-hosts", str(remote.known_hosts), "--identity", str(remote.identity)]
    command += ["--remote-python", remote.python, *(word for host in remote.hosts for word in ("--host", host))]
    with subprocess.Popen(command, stderr=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as bench:
        assert bench.stderr is not None
        while "operations" not in (line := bench.stderr.readline()):
            assert line, "the bench ended too early"
        assert all(host.processes() for host in ssh_hosts.hosts[:2]), "an agent and a server each"
        places = {Path(f"/proc/{pid}/cwd").readlink() for host in ssh_hosts.hosts[:2] for pid in host.processes()}
        assert len(places) == 2, "all that run on a host do so in its agent's directory"
        bench.kill()
        bench.communicate()
    until(lambda: not any(place.exists() for place in places))
