"""A command passes only if few of its runs are inconclusive, and its runs have reached whatever is declared."""

import json
import shutil
import sys
from dataclasses import replace
from importlib import import_module
from pathlib import Path

import pytest
from made_up_runs import run_campaigns_in_process
from setups import setup_with

from splitbrain import (
    Adapter,
    Fault,
    Group,
    Knob,
    Redis,
    Request,
    Test,
    Tolerance,
    Trigger,
    UsageError,
    external,
    run,
    store,
    verify,
)
from splitbrain.bench.exit_codes import BAD_INPUT, NOT_A_PASS, VALID
from splitbrain.bench.regression.stored_test import StoredFailure, run_stored
from splitbrain.bench.runner import run_record
from splitbrain.bench.runner.incident_log import IncidentLog
from splitbrain.bench.testing.quota import quota_failure
from splitbrain.bench.testing.seeds import collecting
from splitbrain.reports.model.pass_rule import permits_pass

DELAY = Fault(family="messages.delay", at="1ms", lasts="10s", rate=1, delay="2ms")
"""Clients are served during this fault, so a run with it has tested a fault."""
KILLS = [Fault(family="kill", at=f"{300 * number}ms", lasts="20ms") for number in range(1, 9)]
COMMANDS = {
    "series": "run --seed 0",
    "search": "run --seed 0 --until-failure --no-shrink",
    "campaign": "campaign --seed 0 --no-shrink --keep 1",
}
UNREACHED = {
    "never_spared": ("kill,partition", "a kill in the group server"),
    "never_evaluated": ("swarm", "the invariant watch"),
    "failing_admin": ("admin,pause", "a successful admin unsupported"),
}
"""For each system, the faults of its test, and the subject that it never reaches."""


@pytest.fixture(autouse=True)
def declared(in_tmp_path, monkeypatch):
    shutil.copy(Path(__file__).with_name("declared.py"), "declared.py")
    monkeypatch.syspath_prepend(Path.cwd())
    run_campaigns_in_process(monkeypatch)
    yield import_module("declared")
    del sys.modules["declared"]


@pytest.mark.slow
@pytest.mark.long_except("correct-series", "slow_restart-series")
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("system", ["correct", "slow_restart"])
def test_a_correct_system_passes(system, command, cli):
    summary = json.loads(
        cli(COMMANDS[command], f"declared:{system}", "--seeds=20", "-j1", "--json", expect=VALID).stdout
    )
    assert summary["tested"]["missed"] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "command"),
    [*((system, "series") for system in UNREACHED), ("never_evaluated", "search"), ("never_evaluated", "campaign")],
)
def test_a_command_that_never_reaches_something_declared_is_inconclusive(system, command, cli):
    faults, subject = UNREACHED[system]
    options = f"declared:{system} --faults {faults} --seeds 20 -j1 --json"
    summary = json.loads(cli(f"{COMMANDS[command]} {options}", expect=NOT_A_PASS).stdout)
    assert summary["verdicts"]["valid"] >= 16
    assert subject in [caveat["subject"] for caveat in summary["tested"]["missed"]]


def test_a_short_run_passes_and_names_what_it_missed():
    record = run("declared:never_evaluated", faults=[DELAY], seed=0).record
    assert (record.grade, record.invariants) == ("valid", ())
    assert [(each.subject, each.chances) for each in record.caveats] == [("the invariant watch", 1)]


def test_a_run_without_faults_is_no_chance_for_an_invariant():
    (caveat,) = run("declared:never_evaluated", faults="none", operations=10, seed=0).record.caveats
    assert caveat.chances == 0


def test_a_long_run_has_enough_chances_on_its_own():
    calls = [Fault(family="admin", at=f"{100 * number}ms", lasts="50ms") for number in range(1, 21)]
    record = run("declared:failing_admin", faults=[*calls, DELAY], operations=150, seed=0).record
    assert (record.grade, record.reason_code) == ("vacuous", "unreached")


@pytest.mark.parametrize(("count", "passes"), [(9, True), (10, False)])
def test_the_seeds_of_a_test_add_up_their_chances(count, passes):
    runs = []
    with collecting(runs):
        verify("declared:never_evaluated", faults=[DELAY], operations=40, seed=0)
    assert (not quota_failure(count, runs * count)) == passes


def test_a_lone_test_of_a_system_that_refuses_most_requests_fails():
    with pytest.raises(AssertionError, match=r"^INCONCLUSIVE"):
        verify("declared:refuses", faults=[DELAY], seed=0)


@pytest.mark.slow
@pytest.mark.parametrize(("fix", "status"), [("correct", "passed"), ("refuses", "inconclusive")])
def test_a_fix_that_refuses_most_requests_is_no_fix(fix, status):
    assert run("declared:amnesia", faults=KILLS, seed=0).grade == "invalid"
    fixed = Test(f"declared:{fix}", faults=KILLS, seed=0)
    assert run_stored(fixed, StoredFailure(lambda failure: True)).status == status


@pytest.mark.slow
@pytest.mark.parametrize(("fix", "status"), [("correct", "passed"), ("never_evaluated", "inconclusive")])
def test_a_fix_after_which_the_invariant_is_never_evaluated_is_no_fix(fix, status):
    options = {"faults": [DELAY], "operations": 30, "seed": 0}
    needs = run("declared:alarmed", **options).record.tested.needs
    fixed = Test(f"declared:{fix}", **options)
    assert run_stored(fixed, StoredFailure(lambda failure: True, needs=needs)).status == status


@pytest.mark.parametrize(("system", "at"), [("correct", "1s"), ("unbounded", "1s"), ("unbounded", None)])
def test_an_explicit_request_must_be_served_without_faults(system, at):
    requests = [
        Request("write", "x", 1, at="1ms"),
        Request("read", "x", at="50ms"),
        Request("read", "ignored", at=at),
    ]
    test = Test(f"declared:{system}", faults="none", requests=requests, time="2s")
    record = run(test).record
    assert (record.reason_code, permits_pass(record)) == ("unserved-request", False)
    with collecting([]), pytest.raises(AssertionError, match=r"^INCONCLUSIVE"):
        verify(test)


@pytest.mark.slow
def test_an_explicit_request_that_a_fault_blocks_must_be_served_after_it():
    requests = [Request("write", "x", 1, at="1ms"), Request("read", "x", at="50ms"), Request("read", "x", at="600ms")]
    options = {"faults": [Fault(family="kill", at="500ms", lasts="3s")], "requests": requests, "time": "4s"}
    assert verify("declared:correct", **options).history.operations[-1].outcome != "ok"
    with pytest.raises(AssertionError, match=r"^INVALID"):
        verify("declared:hangs", **options)


@pytest.mark.slow
def test_only_a_regression_test_may_serve_a_request_later():
    requests = [Request("write", "x", 1, at="1ms"), Request("read", "x", at="50ms")]  # The read is refused at first.
    test = Test("declared:refuses", faults="none", requests=requests, time="1s", seed=0)
    assert run_stored(test).status == "failed"
    assessment = run_stored(test, StoredFailure(lambda failure: True))
    assert assessment.result.record.reason_code == "unserved-request"
    assert assessment.status != "failed"


def test_an_inconclusive_run_that_has_lost_a_host_is_not_tolerated(monkeypatch):
    def lose_host(log, now):
        log.host_lost("s1", "connection closed", now)

    options = {"faults": [DELAY], "seed": 0}
    assert permits_pass(run("declared:refuses", **options).record)
    monkeypatch.setattr(IncidentLog, "healed", lose_host)
    monkeypatch.setattr(run_record, "_runs_on_other_hosts", lambda test, system: True)
    record = run("declared:refuses", **options).record
    assert (record.reason_code, permits_pass(record)) == ("lost-host", False)


def test_a_misnamed_group_is_refused(cli):
    assert "did you mean server?" in cli("campaign declared:misnamed --seeds 20 -j1", expect=BAD_INPUT).stderr


@pytest.mark.parametrize(
    ("of_model", "of_deployment", "of_system", "message"),
    [
        ({"groups": {"server": Tolerance(), "backup": Tolerance(kill=1)}}, {}, {}, "no group 'backup'"),
        ({"swarm": ("pause", "kil")}, {}, {}, "did you mean kill"),
        ({"shapes": {"halfs": 1}}, {}, {}, "did you mean halves"),
        ({}, {"groups": {"s1": "server", "s2": "server"}}, {}, "no server 's2'"),
        ({}, {"client_options": ("isolation",)}, {}, "no option 'isolation'"),
        ({}, {"admin": None}, {}, "no node performs"),
        ({}, {}, {"defaults": {"client": 9}}, "did you mean clients"),
    ],
)
def test_a_name_that_matches_nothing_is_refused(of_model, of_deployment, of_system, message, declared):
    model = replace(declared.correct.fault_model, **of_model)
    deployment = replace(declared.deploy("", 1, None), **of_deployment)
    system = replace(declared.correct, fault_model=model, deploy=lambda servers, bug: deployment, **of_system)
    with pytest.raises(UsageError, match=message):
        setup_with(system)


@pytest.mark.parametrize(("servers", "knobs"), [(3, {}), (1, {"spares": Knob(0, 0, 2)})])
def test_a_group_may_be_empty_in_a_small_cluster(servers, knobs, declared):
    def with_backups(servers, bug, spares=0):
        groups = {f"s{number}": "backup" if number else "server" for number in range(servers + spares)}
        return replace(declared.deploy("", 1, None), servers=dict.fromkeys(groups, declared.Server), groups=groups)

    model = replace(declared.correct.fault_model, groups={"server": Tolerance(), "backup": Tolerance(kill=1)})
    system = replace(declared.correct, fault_model=model, deploy=with_backups, servers=servers, knobs=knobs)
    assert setup_with(system, servers=1).groups == {"s0": "server"}


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"family": "messages.loss", "rate": 0.5, "type": "Asks"}, "did you mean Ask"),
        ({"family": "kill", "at": Trigger(moment="deliver", type="Replies")}, "no message class 'Replies'"),
        ({"family": "admin", "type": "compcat"}, "no operation 'compcat'"),
    ],
)
def test_a_name_in_a_schedule_that_matches_nothing_is_refused(fields, message):
    with pytest.raises(UsageError, match=message):
        run("declared:correct", faults=[Fault(**{"at": "1s", "lasts": "1s", **fields})])


class WithHelpers(Adapter):
    admins = ("alice",)

    def check(self, site):
        return site.name in self.admins

    def ready(self, site):
        return self.check(site)


def test_a_member_that_the_adapter_uses_is_no_misspelling():
    assert setup_with(external("helpers", "", WithHelpers(), workloads=["register"])).groups


@pytest.mark.parametrize("name", ["diferences", "cheks", "admins", "fail_on_logs"])
def test_a_misspelled_member_of_an_adapter_is_refused(name):
    system = external(
        "misspelled",
        "",
        type("Misspelled", (Adapter,), {name: None, "__module__": "declared"})(),
        workloads=["register"],
    )
    with pytest.raises(UsageError, match=f"Misspelled.{name} is never used"):
        setup_with(system)


@pytest.mark.parametrize(
    ("declared", "message"),
    [
        ({"defaults": {"operatons": 5}}, "did you mean operations"),
        ({"workloads": ["stale_read"]}, "did you mean stale_reads"),
    ],
)
def test_a_misspelled_setting_of_a_store_is_refused(declared, message, monkeypatch):
    system = store("true", port=8080, client=Redis(), **declared)
    monkeypatch.setattr(sys.modules[__name__], "misspelled", system, raising=False)
    with pytest.raises(UsageError, match=message):
        run(Test(f"{__name__}:misspelled"))


def test_groups_count_against_the_limit_of_servers():
    with pytest.raises(UsageError, match="number of servers"):
        store({"a": "true", "b": "true"}, groups={"a": Group(10**9), "b": Group(1)}, port=8080, client=Redis())
