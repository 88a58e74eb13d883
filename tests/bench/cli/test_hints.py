"""Names from other tools and from earlier releases get the right hint."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli import hints
from splitbrain.bench.cli.campaign_file import read
from splitbrain.bench.cli.commands import COMMANDS, _load
from splitbrain.bench.cli.list import KINDS
from splitbrain.bench.cli.series import Series
from splitbrain.bench.definition import catalogue
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runner.replay_command import command
from splitbrain.errors import UsageError

pytestmark = pytest.mark.usefixtures("in_tmp_path")

SHORT = "ping_pong --faults none --operations 5 --seed 1 -j 1"


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("test -w lin-kv", "`splitbrain run`"),
        ("test-all", "`splitbrain campaign`"),
        ("analyze", "`splitbrain check`"),
        ("init", "`splitbrain new`"),
        ("report", "`splitbrain show`"),
        ("minimize", "`splitbrain shrink`"),
        ("campain", "`splitbrain campaign`"),
        ("raft", "`splitbrain run raft`"),
        ("list paxos", "`splitbrain list bugs paxos` or `splitbrain list options paxos`"),
        ("list nemeses", "`splitbrain list faults`"),
        ("run --bin node", "`maelstrom`"),
        ("run raft --nemesis=partition", "--faults?"),
        ("run raft --nemisis partition", "--faults?"),
        ("run raft --nemesis-interval 5", "--faults FILE"),
        ("run raft --nemesis-type kill", "--faults?"),
        ("run raft --nodes 5", "--servers N"),
        ("run raft --node-count 5", "--servers?"),
        ("run raft --num_clients 5", "--clients?"),
        ("run raft --time-limit 5", "--time?"),
        ("explore raft --time-limit 5", "--for?"),
        ("run raft --test-count 5", "--seeds?"),
        ("run raft --world local", "--mode?"),
        ("run raft --goal linearizable", "--fail-on?"),
        ("run raft --configurations 7", "--max-states?"),
        ("campaign raft --processes 2", "--jobs?"),
        ("campaign raft --workers 2", "--jobs?"),
        ("run raft -w kv", "--workload?"),
        ("run raft -x", "--until-failure?"),
        ("campaign raft -x", "--max-failures 1?"),
        ("run raft --resume", "`splitbrain campaign`"),
        ("run maelstrom --consistency-models serializable", "-o consistency="),
        ("check h.edn --consistency-models serializable", "--level?"),
        ("run raft --faults partition-random-halves", "mean partition?"),
        ("run raft --faults kill,hammer-time", "mean pause?"),
        ("run raft --faults kill-primary", "mean kill?"),
        ("run raft --faults strobe-clock", "mean clock?"),
        ("run raft --faults all", "mean swarm?"),
        ("run raft --workload lin-kv", "mean register?"),
        ("run mvcc --workload list-append", "mean append?"),
        ("run mvcc --workload rw-register", "mean rw?"),
        ("run maelstrom --workload cas-register", "mean lin_kv?"),
    ],
)
def test_usage_errors_include_a_hint(cli, line, hint):
    assert hint in cli(line, expect=BAD_INPUT).error


@pytest.mark.parametrize("line", ["dance", "run raft --color", "run raft --faults meteor", "run raft --workload wr"])
def test_nothing_is_suggested_without_an_equivalent(cli, line):
    assert "you mean" not in cli(line, expect=BAD_INPUT).error


def test_hints_name_only_what_exists():
    flags = {flag for name in COMMANDS for option in _load(name).params for flag in option.opts}
    assert {meant.split()[0] for meant in hints.OPTIONS} <= flags
    assert {meant.split()[0] for meant in hints.COMMANDS} <= {*COMMANDS, "--help", "--version"}


def test_run_points_a_campaign_file_to_campaign(cli):
    Path("stores.toml").write_text('[[tests]]\nsystem = "raft"')
    assert "`splitbrain campaign stores.toml`" in cli("run stores.toml", expect=BAD_INPUT).error
    Path("cluster.toml").write_text('client = "abacus"')
    assert "campaign" not in cli("run cluster.toml", expect=BAD_INPUT).error


def test_a_campaign_file_points_other_options_to_the_command_line(cli):
    Path("stores.toml").write_text('system = "raft"\nkeep = 1')
    assert "pass --keep " in cli("campaign stores.toml", expect=BAD_INPUT).error


def test_list_without_arguments_gives_an_overview(cli):
    assert {"paxos", "etcd", "partition", *KINDS} <= {*cli("list", expect=0).stdout.replace(",", " ").split()}
    assert tuple(item["name"] for item in json.loads(cli("list --json", expect=0).stdout)["items"]) == KINDS


@pytest.mark.parametrize(("limit", "runs"), [("1ms", 1), ("4s", 3)])
def test_run_for_starts_seeds_until_the_time_has_passed(cli, monkeypatch, limit, runs):
    monkeypatch.setattr(Series, "seconds", property(lambda series: series.count + 1.0))
    assert json.loads(cli(f"run {SHORT} --for {limit} --json", expect=0).stdout)["grades"] == {"valid": runs}
    assert "--seeds" in cli(f"run {SHORT} --for {limit} --seeds 2", expect=BAD_INPUT).error


def test_an_interrupted_timed_run_does_not_pass(cli, monkeypatch):
    def interrupt(series, row, tell=Series.on_result):
        tell(series, row)
        raise KeyboardInterrupt

    monkeypatch.setattr(Series, "on_result", interrupt)
    cli(f"run {SHORT} --for 1h", expect=2)


def test_the_projects_campaign_length_does_not_apply_to_run(cli):
    Path("pyproject.toml").write_text('[tool.splitbrain]\nfor = "1s"')
    assert json.loads(cli(f"run {SHORT} --json", expect=0).stdout)["kind"] == "run"


def test_a_campaign_file_sets_the_mode_and_the_limits(tmp_path):
    def jobs(text):
        (tmp_path / "c.toml").write_text(f'system = "raft"\n{text}')
        return read(tmp_path / "c.toml").tests

    [job] = jobs('mode = "real"\nfail-on = "linearizable"\nmax-states = 7')
    assert (job.test.mode, job.test.fail_on, job.budget[1]) == ("real", "linearizable", 7)
    assert "--mode real" in command(job.test)
    assert len(jobs('mode = ["real", "simulated"]\n[[tests]]\nmode = "real"')) == 1


@pytest.mark.parametrize(("key", "hint"), [("world", "mode"), ("goal", "fail.on"), ("configurations", "max.states")])
def test_a_former_key_of_a_campaign_file_gets_a_hint(key, hint):
    Path("c.toml").write_text(f'system = "raft"\n{key} = 1')
    with pytest.raises(UsageError, match=f"mean {hint}"):
        read(Path("c.toml"))


@pytest.mark.parametrize("function", [splitbrain.run, splitbrain.verify])
def test_python_api_accepts_mode_and_fail_on(function):
    test = function("ping_pong", faults="none", operations=5, mode="simulated", fail_on="linearizable").test
    assert (test.mode, test.fail_on) == ("simulated", "linearizable")


def test_replay_names_a_downloaded_run_by_a_path_that_lasts(cli):
    cli(f"run {SHORT} --runs-dir ci", expect=0)
    shutil.copytree("ci", "runs")  # It follows the link `latest`, as CI artifacts do.
    recorded = Path(json.loads(cli("replay --json", expect=0).stdout)["recorded"])
    cli(f"run {SHORT} --seed 2", expect=0)
    assert (recorded / "test.json").read_text() == Path("ci/latest/test.json").read_text()


def test_a_program_or_campaign_in_the_wrong_place_gets_advice(cli):
    Path("kvd").touch(0o755)
    assert "--kind store" in cli("run ./kvd", expect=BAD_INPUT).error
    Path("nightly").mkdir()
    Path("nightly/campaign.json").touch()
    assert "is a campaign" in cli("explain nightly", expect=BAD_INPUT).error


@pytest.mark.parametrize(("name", "hint"), [("stale", "-o bug=stale"), ("stael", "-o bug=none or -o bug=stale")])
def test_bug_points_to_an_option_of_that_name(name, hint):
    system = replace(catalogue.system("ping_pong"), bugs={}, options={"bug": ("none", "stale")})
    with pytest.raises(UsageError, match=f"use {hint}$"):
        catalogue.bug(system, name)
