"""Simulated stores with mistakes in their set-up, with peers at localhost, and with replicas that lag."""

import json
import py_compile
import subprocess
import sys
from contextlib import closing

import pytest
from lagging_store import Replicas
from msgspec.structs import replace
from setups import pinned_tests_of
from traced import Host, needs_tracer
from walks import walk

from splitbrain import Aim, Fault, Outline, Plan, Test, UsageError, run
from splitbrain.bench.cli import main
from splitbrain.bench.cli.stale_read_hint import stale_read_hint
from splitbrain.bench.runtimes.adapters.localhost_ports import localhost_ports
from splitbrain.bench.runtimes.adapters.server import Server
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.checkers.data_types.durability import LAGGING
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.loss import Loss
from splitbrain.reports.model.violation import Violation
from splitbrain.support.units import SECOND

pytestmark = needs_tracer

CUT = [Fault(family="partition", shape="isolate", on="n3", at="500ms", lasts="2s")]


def simulated(name, **options):
    return run(
        f"lagging_store:{name}", **{"seed": 1, "faults": "none", "time": "3s", "rate": 10, "clients": 3} | options
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "tried", "advice"),
    [
        ("wrong_port", "198.18.0.2:7999, 198.18.0.3:7999", "peer addresses"),
        ("undeclared_localhost", "127.0.0.1:7002, 127.0.0.1:7003", "localhost_ports"),
    ],
)
def test_servers_that_never_reach_each_other_are_named(name, tried, advice):
    warning = simulated(name, time="1s").record.warnings[0]
    assert warning.startswith(f"n1, n2, n3 exchanged nothing with another server; n1 tried {tried}, but")
    assert advice in warning


@pytest.mark.slow
def test_servers_without_reads_are_named():
    [warning] = simulated("correct", rate=30).record.warnings
    assert "reads went to n2, n3," in warning


@pytest.mark.slow
@pytest.mark.parametrize("name", ["correct", "localhost", "localhost_ipv6"])
def test_a_backup_that_catches_up_passes_stale_reads(name):
    result = simulated(name, workload="stale_reads", schedule=CUT)
    assert (result.grade, result.record.warnings) == ("valid", ())
    assert result.record.effects[0].count


@pytest.mark.slow
@pytest.mark.parametrize("name", ["drops", "localhost_drops"])
def test_a_backup_that_misses_writes_fails_although_clients_follow_the_primary(name):
    result = simulated(name, workload="stale_reads", schedule=CUT)
    findings = [each for verdict in result.verdicts for each in verdict.details.get("findings", ())]
    readers = {(each["anomaly"], result.history[each["operations"][-1]].node) for each in findings}
    assert (result.grade, readers) == ("invalid", {(LAGGING, "c2")})
    assert f"n3 lacks {len(findings)} acknowledged write" in result.record.sentence
    _, with_final_reads, _ = pinned_tests_of(result)  # Shrinking begins with these tests.
    assert run(with_final_reads).found_by == result.found_by


@pytest.mark.slow
def test_a_server_without_a_client_does_not_pass_stale_reads():
    record = simulated("drops", workload="stale_reads", schedule=CUT, clients=2).record
    assert (record.grade, record.reason_code) == ("vacuous", "unread-servers")


@pytest.mark.slow
def test_servers_that_their_clients_avoid_are_a_caveat_of_stale_reads():
    record = simulated("blocks", workload="stale_reads").record
    assert [caveat.code for caveat in record.caveats] == ["unread-servers"]
    assert "n2 and n3" in record.caveats[0].text


@pytest.mark.slow
def test_a_server_that_is_paused_as_it_starts_does_not_hold_the_port_of_another():
    schedule = [
        Fault(family="kill", on="n2", at="200ms", lasts="100ms"),
        Fault(family="pause", on="n2", at="301ms", lasts="2s"),
        Fault(family="kill", on="n1", at="1s", lasts="100ms"),
    ]
    record = simulated("correct", schedule=schedule, beyond_tolerance=True).record
    assert all(each.count for each in record.effects)
    assert not record.crashes


@pytest.mark.slow
def test_a_failed_warm_up_quotes_the_exception(tmp_path):
    with pytest.raises(UsageError) as raised:
        simulated("raises", clients=1, directory=tmp_path / "run")
    note = raised.value.__notes__[0]
    assert note.startswith("n1 logged KeyError: 'DATA_FOLDER' (server.py:")
    assert note.endswith("n1.log")


def test_localhost_ports_count_up():
    ports = localhost_ports(Replicas(localhost_ports=(7001, 8001)), ["n1", "n2"])
    assert ports == {"n1": (7001, 8001), "n2": (7002, 8002)}


@pytest.mark.parametrize("declared", [7001, "7001", (7001, 7002), (65535,), {"n1": (7001,)}, {"n1": 1, "n2": 2}])
def test_bad_localhost_ports_are_refused(declared):
    with pytest.raises(UsageError, match="localhost_ports"):
        localhost_ports(Replicas(localhost_ports=declared), ["n1", "n2"])


def test_localhost_ports_need_the_simulator():
    with pytest.raises(UsageError, match="--mode simulated"):
        simulated("localhost", mode="real")


@pytest.mark.slow
@pytest.mark.parametrize(("name", "servers"), [("blocks", ("n1", "n2")), ("correct", ())])
def test_a_majority_that_serves_nobody_is_named(name, servers):
    cut = Fault(family="partition", shape="isolate", on="n3", at="500ms", lasts="6s")
    record = simulated(name, schedule=[cut], time="7s", rate=5).record
    assert record.unserved_majority == servers
    assert any("served no client" in each for each in (record.sentence, *record.warnings)) == bool(servers)


@pytest.mark.slow
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize(("failover", "servers"), [("0", []), ('"1s"', ["n2", "n3"])])
def test_a_majority_without_its_primary_must_serve_only_if_it_can_fail_over(cli, tmp_path, failover, servers):
    cli("new . --kind store", expect=0)
    declaration = tmp_path / "kvstore.py"
    declaration.write_text(declaration.read_text().replace("failover=0", f"failover={failover}"))
    cut = {"family": "partition", "shape": "isolate-fully", "on": "n1", "at": "1s", "lasts": "5s"}
    (tmp_path / "cut.json").write_text(json.dumps([cut]))

    command = "run kvstore.py --faults cut.json --time 7s --rate 5 --seed 1"
    subprocess.run([sys.executable, "-m", "splitbrain", *command.split()], capture_output=True)

    [results] = tmp_path.glob("runs/default/*/results.json")
    assert json.loads(results.read_text())["record"]["unserved_majority"] == servers


def test_a_store_with_a_lone_primary_starts_with_walks():
    test = Test(system="lagging_store:grouped", seed=1)
    assert "aimed" in kinds_of(setup_of(test))
    assert (
        Scheduler(setup_of(test), kinds_of(setup_of(test)), CoverageTable())
        .next_test(0, setup_of(test))
        .test.plan.steps
    )


@pytest.mark.slow
def test_a_walk_stays_within_its_group():
    test = Test(system="lagging_store:grouped", seed=1, faults="partition", clients=3)
    result = run(replace(test, plan=walk(*["heal, isolate leader, serve"] * 4, group="b")))
    isolated = [
        [side.strip("{}").replace(",", "") for side in each.detail.split(" / ")] for each in result.record.effects
    ]
    assert result.grade == "valid"
    assert len(isolated) == 4
    assert all(min(sides, key=len) in ("b1", "b2", "b3") for sides in isolated)


def test_a_stale_read_suggests_the_tolerant_workload():
    def hint(system, kind, *effects):
        violation = Violation(kind=kind, found_by="linearizable", sentence="")
        return stale_read_hint(Test(system=system, seed=1), violation, effects)

    power = Effect(unit=0, family="power", losses=(Loss("n1", "log"),))
    assert hint("lagging_store:correct", "stale read or lost write")
    assert not hint("lagging_store:correct", "stale read or lost write", power)
    assert "--workload stale_reads" in hint("lagging_store:correct", "stale read")[0].text
    assert not hint("lagging_store:correct", "lost write")
    assert not hint("lagging_store:grouped", "stale read")
    assert not hint("raft", "stale read")


@pytest.mark.slow
def test_bytecode_does_not_move_the_objects_of_a_python_server(tmp_path):
    project = tmp_path / "project"
    project.mkdir()
    (project / "helper.py").write_text("".join(f"def f{n}(x): return [x, {n}]\n" for n in range(300)))
    (project / "main.py").write_text("import helper\nprint([id(bytes(size)) for size in range(2, 600, 16)])")

    def addresses(folder):
        folder.mkdir()
        with closing(Host(folder)) as host:
            return json.loads(host.run(sys.executable, "-S", str(project / "main.py")))

    before = addresses(tmp_path / "a")
    py_compile.compile(project / "helper.py", doraise=True)
    assert addresses(tmp_path / "b") == before


@pytest.mark.slow
def test_without_roles_a_write_on_the_other_side_ends_the_first_partition():
    plan = Plan((), Outline(30 * SECOND), aim=Aim(("depose",), None, None, 0))
    cut, *_ = run(Test(system="lagging_store:everyone_writes", seed=1, clients=3, plan=plan)).record.effects
    assert cut.stopped - cut.started < 5 * SECOND


@pytest.mark.slow
def test_roles_are_polled_less_often_while_nothing_happens(monkeypatch):
    looks, seen = [], Server._poll
    monkeypatch.setattr(Server, "_poll", lambda server, call: looks.append(server.name) or seen(server, call))
    simulated("correct", time="30s", rate=1, clients=1)
    assert 10 < looks.count("n1") < 30  # At a steady 0.4 s there would be 75.


@pytest.mark.slow
def test_a_search_shrinks_its_failure_without_another_rerun(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("splitbrain.bench.cli.found_failure.rerun_saved", None)
    grades = []
    monkeypatch.setattr(
        "splitbrain.bench.cli.found_failure.shrink_with_notes", lambda run, *_: (grades.append(run.grade), [])
    )
    assert main.run(["run", "raft", "--bug", "reads-locally", "--until-failure", "--seed=1", "-j1", "--shrink"]) == 1
    assert grades == ["invalid"]


@pytest.mark.slow
def test_traffic_without_sql_does_not_load_sqlglot():
    code = "import sys, splitbrain.reports.traffic.accesses; assert 'sqlglot' not in sys.modules"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(("name", "found_by"), [("compared", ()), ("compared_drops", ("convergence",))])
def test_probes_do_not_repair_replicas_before_they_are_compared(name, found_by):
    down = [Fault(family="kill", on="n3", at="200ms", lasts="10s")]
    result = simulated(name, schedule=down, keys=2)
    assert (result.grade, result.found_by) == ("invalid" if found_by else "valid", found_by)
