"""Help, completion, lists, defaults in pyproject.toml, and systems that are given as files."""

import json
import os
import re
import runpy
import shlex
import subprocess
import sys
from importlib.machinery import PathFinder
from pathlib import Path

import pytest
from click.shell_completion import ShellComplete
from samples.handmade import record

from splitbrain.bench.cli.commands import COMMANDS, EXAMPLES, cli
from splitbrain.bench.cli.run_output import advice_lines
from splitbrain.bench.definition import catalogue
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage.run_directory import find_run, read_recorded
from splitbrain.support.module_path import PATH_VARIABLE, child_variables

PING = "from splitbrain.systems.ping_pong import system as {}\n"


@pytest.fixture(autouse=True)
def restore_sys_path(monkeypatch, in_tmp_path):
    monkeypatch.setattr(sys, "path", [*sys.path])


def latest(runs="runs"):
    return read_recorded(find_run("latest", Path(runs))).test


def test_help_has_groups_and_examples(cli):
    text = cli("help run", expect=0).output
    assert text.index("Examples:") < text.index("Faults:") < text.index("--faults NAMES") < text.index("Output:")
    assert "x>=" not in text


def test_help_describes_eleven_commands_and_names_the_others(cli):
    text = cli("help", expect=0).output
    described = [name for name in COMMANDS if f"\n  {name} " in text]
    assert len(described) == 11
    assert set(COMMANDS) - set(described) <= set(re.findall(r"[\w-]+", text.partition("Other commands:")[2]))


@pytest.mark.parametrize("command", ["run", "campaign"])
def test_help_has_the_common_options_and_leads_to_all(cli, command):
    def flags(text):
        return set(re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE))

    brief, whole = cli(f"{command} --help", expect=0).output, cli(f"{command} --help-all", expect=0).output
    assert 10 < len(flags(brief)) <= 16
    assert f"{command} --help-all" in brief
    assert flags(brief) | {"--rate", "--pcap"} <= flags(whole)


def test_the_list_of_faults_begins_with_the_seven_kinds(cli):
    names = [line.split()[0] for line in cli("list faults", expect=0).output.splitlines()[1:8]]
    assert names == ["partition", "kill", "power", "pause", "clock", "disk", "network"]


def test_an_inconclusive_run_gets_advice(cli):
    Path("late.json").write_text('[{"family": "kill", "on": "s1", "at": "9s", "lasts": "1s"}]')
    text = cli("run raft --faults late.json --operations 5 --seed 1", expect=2).output
    assert "INCONCLUSIVE" in text
    assert "No fault was tested. Try" in text


@pytest.mark.parametrize("grade", ["inert", "vacuous", "unknown"])
def test_the_advice_after_a_probe_names_only_its_options(cli, grade):
    (advice,) = advice_lines(record(grade=grade, reason_code="checker-limit", facts=(("command", "true"),)), None)
    assert set(re.findall(r"--[\w-]+", advice.text)) <= set(cli("probe --help", expect=0).output.split())


def test_the_examples_in_the_help_are_accepted():
    commands = {name: cli.get_command(None, name) for name in COMMANDS}
    for example in (*EXAMPLES, *(each for one in commands.values() for each in getattr(one, "examples", ()))):
        _, name, *words = shlex.split(example)
        assert commands[name].make_context(name, words).args == []


@pytest.mark.parametrize(
    ("line", "found"),
    [
        ("run raft_", ["raft_membership"]),
        ("run raft --bug reads-l", ["reads-locally"]),
        ("run ping_pong --bug reads-l", []),
        ("campaign paxos raft --bug reads-by", ["reads-by-lease"]),
        ("run raft --faults kill,par", ["kill,partition"]),
        ("explore raft --workload k", ["kv"]),
    ],
)
def test_names_are_completed(line, found):
    *words, begun = line.split()
    assert [each.value for each in ShellComplete(cli, {}, "splitbrain", "").get_completions(words, begun)] == found


def test_list_filters_by_system(cli):
    assert {each["system"] for each in json.loads(cli("list bugs raft --json", expect=0).output)["items"]} == {"raft"}
    assert [each["name"] for each in json.loads(cli("list workloads ping-pong --json", expect=0).output)["items"]] == [
        "ping"
    ]
    assert "not listed by system" in cli("list models raft", expect=BAD_INPUT).output


def test_bundled_systems_and_databases_are_apart(cli):
    text = cli("list systems", expect=0).output
    assert (
        text.index("Bundled systems") < text.index("  kafka ") < text.index("Real databases") < text.index("  redis ")
    )


def test_defaults_hold_in_subfolders_and_the_command_line_wins(cli, tmp_path, monkeypatch):
    Path("pyproject.toml").write_text(
        '[tool.splitbrain]\nruns-dir = "kept"\nclients = 2\nkeys = 1\ntime = "3s"\nfor = "1h"\n'
        '[tool.splitbrain.run]\nkeys = 2\nfaults = ["kill", "pause"]\n'
    )
    Path("below").mkdir()
    monkeypatch.chdir("below")
    cli("run exactly_once --seed 1 --time 4s", expect=0)
    test = latest(tmp_path / "kept")
    assert (test.clients, test.keys, test.time, set(test.faults.split(","))) == (2, 2, 4 * 10**9, {"kill", "pause"})
    assert "VALID" in cli("check latest", expect=0).output.split()


def test_the_defaults_that_are_taken_are_named(cli, monkeypatch):
    Path("pyproject.toml").write_text('[tool.splitbrain.check]\nlevel = "sequential"\ntime = "9s"\n')
    Path("below").mkdir()
    monkeypatch.chdir("below")
    stale = [(0, "write", 1), (0, "write", 2), (1, "read", 1)]
    rows = [{"client": c, "op": f, "value": v, "start": 2 * n, "end": 2 * n + 1} for n, (c, f, v) in enumerate(stale)]
    Path("stale.json").write_text(json.dumps(rows))
    note = 'note: defaults from ../pyproject.toml: level = "sequential"'
    assert note in cli("check stale.json --time 5s -q", expect=0).output.splitlines()
    assert "pyproject" not in cli("check stale.json --isolated", expect=1).output


@pytest.mark.slow
def test_paths_in_defaults_start_at_the_folder_of_the_file(cli, monkeypatch):
    Path("pyproject.toml").write_text('[tool.splitbrain]\nfaults = "plan.json"\nruns-dir = "build/runs"\n')
    Path("plan.json").write_text('[{"family": "pause", "at": "1s", "lasts": "500ms"}]')
    Path("below").mkdir()
    monkeypatch.chdir("below")
    assert "--faults ../plan.json" in cli("run exactly_once --seed 1", expect=0).output
    monkeypatch.setattr("splitbrain.bench.web.server.RunServer.serve_forever", lambda self: None)
    assert "Serving ../build/runs at" in cli("serve --port 0", expect=0).output


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[tool.splitbrain.chek]\ntime = '1s'", "has no key 'chek': did you mean check?"),
        ("[tool.splitbrain]\nruns-dir = true", "runs-dir is true: expected the value"),
        ("[tool.splitbrain]\nruns_dir = 'x'", "did you mean runs-dir?"),
    ],
)
def test_a_wrong_default_stops_a_check_too(cli, text, problem):
    Path("pyproject.toml").write_text(text)
    assert problem in cli("check latest", expect=BAD_INPUT).output


@pytest.mark.slow
def test_a_printed_command_repeats_the_test_whatever_the_defaults_are(cli):
    Path("pyproject.toml").write_text("[tool.splitbrain]\nclients = 2\nquiet = true\n")
    command = json.JSONDecoder().raw_decode(cli("run ping_pong --seed 1 --clients 5 --json", expect=0).output)[0][
        "replay"
    ]
    first = latest()
    assert len(cli(command.removeprefix("splitbrain "), expect=0).output.splitlines()) == 1
    assert latest() == first
    assert first.clients == 5


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[tool.splitbrain]\nclient = 2", "has no key 'client': did you mean clients?"),
        ("[tool.splitbrain.run]\nkeep = 2", "[tool.splitbrain.run] has no key 'keep'"),
        ('[tool.splitbrain]\ntime = "soon"', "time: 'soon' is not a duration"),
        ("[tool.splitbrain]\nseeds = 0", "seeds: 0 is not in the range"),
        ('[tool.splitbrain]\nshrink = "no"', "expected true or false"),
        ("[tool.splitbrain\n", "invalid TOML"),
    ],
)
def test_a_wrong_default_gets_one_line(cli, text, problem):
    Path("pyproject.toml").write_text(text)
    (line,) = cli("run ping_pong", expect=BAD_INPUT).output.splitlines()
    assert "pyproject.toml: " in line
    assert problem in line


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "variable", "name"),
    [("here_a.py", "system", "here_a:system"), ("my folder/below_a.py", "mine", "my folder/below_a.py:mine")],
)
def test_a_file_path_resolves_to_its_system(cli, file, variable, name):
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_text(PING.format(variable))
    cli(f"run '{file}' --seed 1 --bug previous-ping --faults none --operations 5", expect=1)
    assert latest().system == name
    assert "Same as recorded" in cli("replay", expect=1).output
    cli("shrink --emit-test test_it.py", expect=1)
    names = runpy.run_path("test_it.py")
    with pytest.raises(AssertionError):
        next(value for key, value in names.items() if key.startswith("test_"))()


def test_other_processes_import_the_given_file_and_not_one_of_its_name_in_the_working_directory():
    sys.path[:] = filter(None, sys.path)
    Path("given").mkdir()
    for file in ("given/twice_a.py", "twice_a.py"):
        Path(file).write_text(PING.format("system"))
    catalogue.system(catalogue.canonical("given/twice_a.py"))
    found = PathFinder.find_spec("twice_a", child_variables()[PATH_VARIABLE].split(os.pathsep))
    assert Path(found.origin) == Path("given/twice_a.py").absolute()


@pytest.mark.parametrize(
    ("file", "text", "given", "problem"),
    [
        ("empty_a.py", "", "empty_a.py", "empty_a.py has no system"),
        ("two_a.py", PING.format("a") + PING.format("b"), "two_a.py", "choose two_a.py:a or two_a.py:b"),
        ("json.py", PING.format("system"), "json.py", "another module is already called json"),
        ("bare_a.py", PING.format("system"), "bare_a", "did you mean bare_a.py?"),
        ("other.py", "", "missing.py", "missing.py: no such file"),
    ],
)
def test_a_file_without_one_system_is_refused(cli, file, text, given, problem):
    Path(file).write_text(text)
    assert problem in cli(f"run {given}", expect=BAD_INPUT).output


def test_the_short_help_has_the_options_of_the_tutorial(cli):
    assert {"--fail-on", "--no-shrink"} <= set(cli("run --help", expect=0).output.split())


@pytest.mark.parametrize(
    ("line", "suggestion"),
    [("rnu", "run"), ("nwe", "new"), ("lsit", "list"), ("run paxos sharded kv:a", "campaign paxos sharded kv:a")],
)
def test_a_mistaken_command_gets_a_suggestion(cli, line, suggestion):
    assert f"`splitbrain {suggestion}`" in cli(line, expect=BAD_INPUT).error


def test_a_stray_argument_is_not_taken_for_a_system(cli):
    assert cli("run paxos --faults kill pause", expect=BAD_INPUT).error.endswith("extra argument (pause).")


@pytest.mark.slow
def test_quiet_output_and_the_list_of_runs_have_the_short_verdict(cli):
    normal, quiet = (cli(f"run paxos --seed 1 --operations 30 {flag}", expect=0).stdout for flag in ("", "-q"))
    verdict = normal.splitlines()[0]
    assert quiet.startswith(verdict)
    assert "during faults" in normal
    assert "during faults" not in quiet + " ".join(cli("list runs").stdout.split())


@pytest.mark.slow
def test_listing_the_systems_imports_no_database_driver():
    command = [sys.executable, "-X", "importtime", "-m", "splitbrain", "list", "systems"]
    listed = subprocess.run(command, capture_output=True, text=True, check=True)
    assert "PostgreSQL" in listed.stdout
    assert {"psycopg", "redis", "nats"}.isdisjoint(listed.stderr.split())
