"""A real etcd cluster that the bench did not start: verdicts, the team's data, and benches that are killed."""

import json
import os
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from compose_project import Project, project, until

from splitbrain import Invocation, UsageError, load
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.adapters.programs import find
from splitbrain.bench.runtimes.live_cluster.undo_log import abandoned
from splitbrain.bench.storage.run_directory import read_record, read_recorded
from splitbrain.reports.model.record import RunRecord
from splitbrain.systems.database import Refused, Unknown
from splitbrain.systems.external.etcd.connection import Gateway
from splitbrain.systems.external.etcd.server import Etcd
from splitbrain.systems.running.clients import sites_of
from splitbrain.systems.running.description import cluster_of

pytestmark = [pytest.mark.slow, pytest.mark.real_time]
LATEST = Path("runs/latest")


def all_keys(made: Project, *, write: bool = False) -> object:
    """Every key with its value and revisions; None unless all members serve."""
    try:
        for site in sites_of(cluster_of(str(made.directory / "cluster.toml")), "", 2.0, {}):
            with closing(Gateway(site)) as gateway:
                if write:
                    gateway.invoke(Invocation(operation=0, process=0, f="write", key="x", input=42, time=0))
                found = gateway.ask("kv/range", {"key": "AA==", "range_end": "AA=="})["kvs"]
    except OSError, Refused, Unknown:
        return None
    return found


@pytest.fixture(scope="module")
def running_project(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    try:
        etcd = find(Etcd.programs, {})["etcd"]
    except UsageError as error:
        pytest.skip(str(error))
    with project(tmp_path_factory.mktemp("project"), etcd) as made:
        until(lambda: all_keys(made, write=True))
        yield made


@pytest.fixture
def etcd_cluster(running_project: Project, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    """The cluster. Every test must leave it without faults, and with exactly the keys that it had."""
    monkeypatch.chdir(running_project.directory)
    for name in ("PATH", "SERVICES"):
        monkeypatch.setenv(name, running_project.environment[name])
    before = all_keys(running_project)
    yield running_project
    assert running_project.faults() == set()
    until(lambda: all_keys(running_project))
    assert all_keys(running_project) == before
    assert abandoned() == []


def splitbrain(line: str) -> tuple[int, RunRecord]:
    code = run(shlex.split(line.removeprefix("splitbrain ")))
    record = read_record(LATEST)
    assert record is not None
    return code, record


def variant(recipe: str) -> str:
    text = Path("cluster.toml").read_text().replace('recipe = "systemctl"', f'fault_time = "1s"\n{recipe}')
    Path("variant.toml").write_text(text)
    return "variant.toml"


@pytest.mark.parametrize(
    ("recipe", "fault", "effect"),
    [
        ('recipe = "kubectl -n shop"', "kill", "did not respond, then restarted by itself"),
        ('recipe = "systemctl"', "pause", "did not respond"),
        ('recipe = "pid files"\ntarget = "services/{node}.pid"', "pause", "did not respond"),
    ],
)
def test_each_recipe_injects_its_fault(etcd_cluster: Project, recipe: str, fault: str, effect: str) -> None:
    _, record = splitbrain(f"run {variant(recipe)} --faults {fault} --time 3s --rate 10")
    assert record.effects[0].done.endswith(effect)
    assert ("a graceful stop" in record.effects[0].downgraded) == ("kubectl" in recipe)


@pytest.mark.parametrize(
    ("variable", "verb", "grade", "words"),
    [
        ("LIE", "kill", "inert", "had no effect"),
        ("LIE", "pause", "inert", "had no effect"),
        ("FAIL", "kill", "unknown", "failed with code 1: cannot kill: permission denied"),
    ],
)
def test_a_command_that_fails_or_has_no_effect_is_named(
    etcd_cluster: Project, monkeypatch: pytest.MonkeyPatch, variable: str, verb: str, grade: str, words: str
) -> None:
    monkeypatch.setenv(variable, verb)
    code, record = splitbrain(f"run cluster.toml --faults {verb} --time 2s --rate 20")
    assert (code, record.grade) == (2, grade)
    assert record.sentence.startswith("`systemctl kill -s ")
    assert words in record.sentence


def test_a_probe_without_effect_is_inert_and_the_printed_command_repeats_it(etcd_cluster: Project) -> None:
    code, record = splitbrain("probe cluster.toml --before 1s --after 200ms --rate 10 --undo 'echo a b' -- true")
    assert (code, record.grade) == (2, "inert")
    first, test = LATEST.resolve(), read_recorded(LATEST).test
    assert splitbrain(record.command)[0] == 2
    assert LATEST.resolve() != first
    assert read_recorded(LATEST).test == test


@pytest.mark.sample
def test_a_probe_says_whether_the_leader_changed(etcd_cluster: Project) -> None:
    splitbrain("probe cluster.toml --before 200ms --after 200ms --rate 10 -- true")
    roles = {span["role"]: span["server"] for span in json.loads((LATEST / "servers.json").read_text())["roles"]}
    commands = "--undo 'systemctl kill -s CONT {0}' -- systemctl kill -s STOP {0}"
    pause = "probe cluster.toml --before 1s --after {1} --rate 20 " + commands
    code, record = splitbrain(pause.format(roles["follower"], "6s"))
    assert code == 0, record.sentence
    assert f"no failover was tested: to test a failover, make the command keep {roles['leader']}" in record.sentence
    code, record = splitbrain(pause.format(roles["leader"], "6s"))
    assert code == 0, record.sentence
    assert record.tested.failovers >= 1
    assert "no failover was tested" not in record.sentence


def test_an_isolated_member_gives_stale_serializable_reads(etcd_cluster: Project) -> None:
    isolate = "for n in etcd1 etcd2; do ./{0}.sh etcd3 $n; ./{0}.sh $n etcd3; done"
    code, record = splitbrain(
        "probe cluster.toml -o reads=serializable --workload readers --before 1s --after 8s --rate 40 "
        f"--undo '{isolate.format('mend')}' -- sh -c '{isolate.format('cut')}'"
    )
    assert code == 1, record.sentence
    assert "etcd3" in record.effects[0].targets


@pytest.mark.long
def test_an_undo_that_fails_is_left_to_clean(etcd_cluster: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FAIL", "start")
    file = variant('recipe = "systemctl"\nrecovery_time = "5s"')
    code, record = splitbrain(f"run {file} --faults kill --time 2s --rate 10")
    assert (code, record.grade, etcd_cluster.faults()) == (2, "unknown", {"kill"})
    assert any("run `splitbrain clean`" in warning for warning in record.warnings)
    history, asked = load(LATEST), json.loads((LATEST / "servers.json").read_text())["asked"]
    (lost,) = (event for event in history.nemesis if event.what == "lost")
    later = {asked.get(str(each.index)) for each in history.operations if each.invoked > lost.time}
    assert later
    assert later.isdisjoint(lost.targets)
    monkeypatch.delenv("FAIL")
    until(lambda: run(["clean"]) == 0)  # the member may take longer than this recovery time


@pytest.mark.long
def test_a_kill_that_comes_after_its_undo_is_undone_again(etcd_cluster: Project) -> None:
    late = """kill = 'true'
start = 'if mkdir started; then (sleep 1; systemctl kill {node}) & else systemctl start {node}; fi'
"""
    Path("late.toml").write_text(Path("cluster.toml").read_text() + late)
    Path("plan.json").write_text('[{"unit": 0, "family": "kill", "at": 0, "lasts": 1, "on": "role:follower"}]')
    _, record = splitbrain("run late.toml --faults plan.json --time 15s --rate 10")
    assert record.grade == "inert", record.sentence
    assert any("stopped responding long after `true`" in warning for warning in record.warnings)


def bench_during(team: Project, fault: str) -> subprocess.Popen[bytes]:
    """A bench whose fault is in force, and would be for an hour."""
    plan = {"unit": 0, "family": fault, "at": 5 * 10**8, "lasts": 3600 * 10**9, "on": "role:follower"}
    Path("plan.json").write_text(json.dumps([plan | ({"shape": "isolate"} if fault == "partition" else {})]))
    command = [sys.executable, "-m", "splitbrain", "run", "cluster.toml", "--faults", "plan.json", "--time", "1h"]
    bench = subprocess.Popen(command, start_new_session=True)
    until(lambda: fault in team.faults() or bench.poll() is not None)
    assert bench.poll() is None
    return bench


def guardian_of(bench: subprocess.Popen[bytes]) -> int:
    return int(subprocess.check_output(["pgrep", "-P", str(bench.pid), "-f", "cleanup_process"]))


@pytest.mark.long
def test_the_users_commands_are_undone_when_the_bench_is_terminated(etcd_cluster: Project) -> None:
    with bench_during(etcd_cluster, "partition") as bench:
        os.killpg(bench.pid, signal.SIGTERM)
    assert bench.returncode == 2
    until(lambda: not any(ledger.is_held("guardian") for ledger in abandoned()))


@pytest.mark.long
def test_the_bench_restores_the_cluster_if_the_guardian_is_killed(etcd_cluster: Project) -> None:
    with bench_during(etcd_cluster, "pause") as bench:
        os.kill(guardian_of(bench), signal.SIGKILL)
    assert bench.returncode == 2


def test_clean_restores_the_cluster_if_both_are_killed(etcd_cluster: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    with bench_during(etcd_cluster, "kill") as bench:
        assert run(["clean"]) == 0
        bench.send_signal(signal.SIGSTOP)
        os.kill(guardian_of(bench), signal.SIGKILL)
        bench.kill()
    assert etcd_cluster.faults() == {"kill"}, "clean must leave a run alone that is still going on"
    monkeypatch.chdir("/")
    assert run(["clean"]) == 0


OWN = """
import base64, dataclasses
from splitbrain.systems.external.etcd.connection import Gateway

class Store:
    def connect(self, site):
        return Gateway(dataclasses.replace(site, prefix=""))

    def remove(self, site):
        gateway = self.connect(site)
        for key in site.keys:
            gateway.ask("kv/deleterange", {"key": base64.b64encode(key.encode()).decode()})
"""


def test_a_client_that_knows_no_prefix_leaves_the_key_x_alone(etcd_cluster: Project) -> None:
    Path("own_store.py").write_text(OWN)
    Path("own.toml").write_text(Path("cluster.toml").read_text().replace('"etcd"', '"own_store:Store"'))
    assert splitbrain("run own.toml --faults none --operations 60")[0] == 0


def test_all_problems_are_listed_before_anything_runs(
    etcd_cluster: Project, capsys: pytest.CaptureFixture[str]
) -> None:
    text = Path("cluster.toml").read_text().replace("mend.sh", "absent.sh").replace(":23792", ":23799")
    Path("broken.toml").write_text(text)
    asked = (etcd_cluster.services / "asked").read_text()
    assert run(["run", "broken.toml"]) == BAD_INPUT
    error = capsys.readouterr().err
    assert "./absent.sh is not an executable file" in error
    assert ":23799: Connection refused" in error
    assert (etcd_cluster.services / "asked").read_text() == asked
