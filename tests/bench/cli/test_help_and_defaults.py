"""Help, completion, lists, defaults in pyproject.toml, and systems that are given as files."""

import json
import os
import re
import runpy
import shlex
import sys
from importlib.machinery import PathFinder
from pathlib import Path

import pytest
from click.shell_completion import ShellComplete

from splitbrain.bench.cli import main
from splitbrain.bench.cli.commands import COMMANDS, EXAMPLES, cli
from splitbrain.bench.definition import catalogue
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.processes.launch import search_path
from splitbrain.bench.storage.run_directory import find_run, read_recorded

PING = "from splitbrain.systems.ping_pong import system as {}\n"


@pytest.fixture(autouse=True)
def restore_sys_path(brief, monkeypatch, in_tmp_path):
    monkeypatch.setattr(sys, "path", [*sys.path])


@pytest.fixture
def printed(capsys):
    def run(code, line):
        assert main.run(shlex.split(line)) == code
        return "".join(capsys.readouterr())

    return run


def latest(runs="runs"):
    return read_recorded(find_run("latest", Path(runs))).test


def test_help_has_groups_and_examples(printed):
    text = printed(0, "help run")
    assert text.index("Examples:") < text.index("Faults:") < text.index("--faults NAMES") < text.index("Output:")
    assert "x>=" not in text


def test_help_describes_eleven_commands_and_names_the_others(printed):
    text = printed(0, "help")
    described = [name for name in COMMANDS if f"\n  {name} " in text]
    assert len(described) == 11
    assert set(COMMANDS) - set(described) <= set(re.findall(r"[\w-]+", text.partition("Other commands:")[2]))


@pytest.mark.parametrize("command", ["run", "campaign"])
def test_help_has_the_common_options_and_leads_to_all(printed, command):
    def flags(text):
        return set(re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE))

    brief, whole = printed(0, f"{command} --help"), printed(0, f"{command} --help-all")
    assert 10 < len(flags(brief)) <= 16
    assert f"{command} --help-all" in brief
    assert flags(brief) | {"--rate", "--pcap"} <= flags(whole)


def test_the_list_of_faults_begins_with_the_seven_kinds(printed):
    names = [line.split()[0] for line in printed(0, "list faults").splitlines()[1:8]]
    assert names == ["partition", "kill", "power", "pause", "clock", "disk", "network"]


def test_a_run_that_proves_nothing_says_what_to_do(printed):
    Path("late.json").write_text('[{"family": "kill", "on": "s1", "at": "9s", "lasts": "1s"}]')
    text = printed(2, "run raft --faults late.json --operations 5 --seed 1")
    assert "INCONCLUSIVE" in text
    assert "No fault was tested. Try" in text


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


def test_lists_by_system(printed):
    assert {each["system"] for each in json.loads(printed(0, "list bugs raft --json"))["items"]} == {"raft"}
    assert [each["name"] for each in json.loads(printed(0, "list workloads ping-pong --json"))["items"]] == ["ping"]
    assert "not listed by system" in printed(BAD_INPUT, "list models raft")


def test_bundled_systems_and_databases_are_apart(printed):
    text = printed(0, "list systems")
    assert (
        text.index("Bundled systems") < text.index("  kafka ") < text.index("Real databases") < text.index("  redis ")
    )


def test_defaults_hold_in_subfolders_and_the_command_line_wins(printed, tmp_path, monkeypatch):
    Path("pyproject.toml").write_text(
        '[tool.splitbrain]\nruns-dir = "kept"\nclients = 2\nkeys = 1\ntime = "3s"\nfor = "1h"\n'
        '[tool.splitbrain.run]\nkeys = 2\nfaults = ["kill", "pause"]\n'
    )
    Path("below").mkdir()
    monkeypatch.chdir("below")
    printed(0, "run exactly_once --seed 1 --time 4s")
    test = latest(tmp_path / "kept")
    assert (test.clients, test.keys, test.time, set(test.faults.split(","))) == (2, 2, 4 * 10**9, {"kill", "pause"})
    assert "VALID" in printed(0, "check latest").split()


def test_the_defaults_that_are_taken_are_named(printed, monkeypatch):
    Path("pyproject.toml").write_text('[tool.splitbrain.check]\nlevel = "sequential"\ntime = "9s"\n')
    Path("below").mkdir()
    monkeypatch.chdir("below")
    stale = [(0, "write", 1), (0, "write", 2), (1, "read", 1)]
    rows = [{"client": c, "op": f, "value": v, "start": 2 * n, "end": 2 * n + 1} for n, (c, f, v) in enumerate(stale)]
    Path("stale.json").write_text(json.dumps(rows))
    note = 'note: defaults from ../pyproject.toml: level = "sequential"'
    assert note in printed(0, "check stale.json --time 5s -q").splitlines()
    assert "pyproject" not in printed(1, "check stale.json --isolated")


def test_paths_in_defaults_start_at_the_folder_of_the_file(printed, monkeypatch):
    Path("pyproject.toml").write_text('[tool.splitbrain]\nfaults = "plan.json"\nruns-dir = "build/runs"\n')
    Path("plan.json").write_text('[{"family": "pause", "at": "1s", "lasts": "500ms"}]')
    Path("below").mkdir()
    monkeypatch.chdir("below")
    assert "--faults ../plan.json" in printed(0, "run exactly_once --seed 1")
    monkeypatch.setattr("splitbrain.bench.web.server.RunServer.serve_forever", lambda self: None)
    assert "Serving ../build/runs at" in printed(0, "serve --port 0")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[tool.splitbrain.chek]\ntime = '1s'", "has no key 'chek': did you mean check?"),
        ("[tool.splitbrain]\nruns-dir = true", "runs-dir is true: expected the value"),
        ("[tool.splitbrain]\nruns_dir = 'x'", "did you mean runs-dir?"),
    ],
)
def test_a_wrong_default_stops_a_check_too(printed, text, problem):
    Path("pyproject.toml").write_text(text)
    assert problem in printed(BAD_INPUT, "check latest")


def test_a_printed_command_repeats_the_test_whatever_the_defaults_are(printed):
    Path("pyproject.toml").write_text("[tool.splitbrain]\nclients = 2\nquiet = true\n")
    command = json.JSONDecoder().raw_decode(printed(0, "run ping_pong --seed 1 --clients 5 --json"))[0]["replay"]
    first = latest()
    assert len(printed(0, command.removeprefix("splitbrain ")).splitlines()) == 1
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
def test_a_wrong_default_gets_one_line(printed, text, problem):
    Path("pyproject.toml").write_text(text)
    (line,) = printed(BAD_INPUT, "run ping_pong").splitlines()
    assert "pyproject.toml: " in line
    assert problem in line


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "variable", "name"),
    [("here_a.py", "system", "here_a:system"), ("my folder/below_a.py", "mine", "my folder/below_a.py:mine")],
)
def test_a_file_stands_for_its_system(printed, file, variable, name):
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_text(PING.format(variable))
    printed(1, f"run '{file}' --seed 1 --bug previous-ping --faults none --operations 5")
    assert latest().system == name
    assert "Same as recorded" in printed(1, "replay")
    printed(1, "shrink --emit-test test_it.py")
    names = runpy.run_path("test_it.py")
    with pytest.raises(AssertionError):
        next(value for key, value in names.items() if key.startswith("test_"))()


def test_other_processes_import_the_given_file_and_not_one_of_its_name_in_the_working_directory():
    sys.path[:] = filter(None, sys.path)
    Path("given").mkdir()
    for file in ("given/twice_a.py", "twice_a.py"):
        Path(file).write_text(PING.format("system"))
    catalogue.system(catalogue.canonical("given/twice_a.py"))
    found = PathFinder.find_spec("twice_a", search_path().split(os.pathsep))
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
def test_a_file_without_one_system_is_refused(printed, file, text, given, problem):
    Path(file).write_text(text)
    assert problem in printed(BAD_INPUT, f"run {given}")
