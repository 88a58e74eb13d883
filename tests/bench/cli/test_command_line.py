"""The command line as a user meets it: what it prints, and every exit code for every reason."""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import msgspec
import pytest
from cli_runner import Command
from file_size_limit import file_size_limit

from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.definition.catalogue import system
from splitbrain.bench.exit_codes import BAD_INPUT, OWN_ERROR
from splitbrain.bench.storage.run_directory import read_recorded, read_results
from splitbrain.reports.model.record import RunRecord

HERE = Path(__file__).parent
STALE_READ = """{"format":"splitbrain","version":1}
{"type":"invoke","operation":0,"process":0,"f":"write","key":"x","input":1,"time":1}
{"type":"ok","operation":0,"process":0,"time":2}
{"type":"invoke","operation":1,"process":1,"f":"read","key":"x","time":3}
{"type":"ok","operation":1,"process":1,"output":1,"time":4}
"""


@pytest.fixture(autouse=True)
def command_environment(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> None:
    """A folder of its own for every test, from which `faulty_systems` can be imported."""
    monkeypatch.setattr(sys, "path", [str(HERE), *sys.path])
    monkeypatch.setenv("COLUMNS", "100")


@pytest.fixture
def ping(cli: Command) -> Command:
    """A function that runs one of the systems in `faulty_systems` briefly."""
    return lambda system, *options: cli(f"run faulty_systems:{system} --faults none --operations 10", *options)


def latest_record() -> RunRecord:
    return read_results(Path("runs/latest")).record


def history(name: str, text: str) -> Path:
    path = Path(name)
    path.write_text(text)
    return path


VALID, INVALID = STALE_READ, STALE_READ.replace('"output":1', '"output":null')


def test_valid_run_exits_0(cli: Command) -> None:
    result = cli("run", "ping-pong", "--seed", 1)
    assert result.exit_code == 0
    out = result.stdout
    assert out.startswith("VALID  ")
    assert "splitbrain run ping_pong --seed 1\n" in out


@pytest.mark.usefixtures("verbose")
def test_valid_history_exits_0(cli: Command) -> None:
    result = cli("check", history("h.jsonl", VALID))
    assert result.exit_code == 0
    assert result.stdout.splitlines() == [
        "VALID    h.jsonl  2 operations on 1 key linearizable (model register; engine zones, native)"
    ]


def test_check_writes_a_page_on_one_history(cli: Command) -> None:
    path = history("h.jsonl", INVALID)
    assert cli("check", path, "--report", "page.html").exit_code == 1
    page = Path("page.html").read_text()
    assert "h.jsonl" in page
    assert "not linearizable" in page
    assert cli("check", path, path, "--report", "page.html").exit_code == BAD_INPUT
    assert cli("check", path, "--report", path).exit_code == BAD_INPUT
    assert path.read_text() == INVALID
    result = cli("check", path, "--report", "nowhere/page.html")
    assert result.exit_code == BAD_INPUT
    assert "nowhere/page.html: there is no directory nowhere" in result.stderr


def test_non_linearizable_history_exits_1(cli: Command) -> None:
    result = cli("check", history("h.jsonl", INVALID))
    assert result.exit_code == 1
    out = result.stdout
    assert out.startswith("INVALID  h.jsonl  ")
    assert "already acknowledged: write of 1 by process 0" in out


@pytest.mark.usefixtures("verbose")
def test_planted_bug_exits_1_and_the_printed_command_reproduces_it(cli: Command) -> None:
    options = ("--bug", "previous-ping", "--faults", "none")
    result = cli("run", "ping_pong", "--seed", 1, *options)
    assert result.exit_code == 1
    out = result.stdout
    command = next(line.strip() for line in out.splitlines() if line.startswith("  splitbrain run"))
    result = cli(*command.split()[1:])
    assert result.exit_code == 1
    assert result.stdout == out


def test_malformed_response_exits_1(ping: Command) -> None:
    result = ping("parrot")
    assert result.exit_code == 1
    assert "the output of a cas must be true or false, not (" in result.stdout


@pytest.mark.usefixtures("verbose")
def test_broken_invariant_exits_1(ping: Command) -> None:
    result = ping("broken")
    assert result.exit_code == 1
    assert "invariant never broken at s1: it does not hold" in result.stdout


@pytest.mark.usefixtures("verbose")
def test_liveness_failure_exits_1(ping: Command) -> None:
    result = ping("tired")
    assert result.exit_code == 1
    liveness = latest_record().liveness
    assert (liveness.promised, liveness.met, liveness.reason) == (True, False, "ping")
    assert liveness.sentence in result.stdout


@pytest.mark.usefixtures("verbose")
def test_vacuous_run_exits_2(ping: Command) -> None:
    result = ping("silent", "--beyond-tolerance")
    assert result.exit_code == 2
    record = latest_record()
    assert (record.grade, record.tested.succeeded) == ("vacuous", 0)
    assert result.stdout.startswith(f"INCONCLUSIVE  {record.sentence}")


@pytest.mark.usefixtures("verbose")
def test_inert_run_exits_2(cli: Command) -> None:
    late = [{"family": "kill", "on": "s1", "at": 10**15, "lasts": "1s"}]
    Path("late.json").write_text(json.dumps(late))
    result = cli("run", "faulty_systems:echo", "--faults", "late.json")
    assert result.exit_code == 2
    record = latest_record()
    assert (record.grade, record.faults_begun) == ("inert", 0)
    assert result.stdout.startswith(f"INCONCLUSIVE  {record.sentence}")


def hard_history(values: int) -> str:
    """Concurrent compare-and-sets from every value to every other, all of them done, but three that lead away from one.

    An order of them is a trail through a graph that uses each edge once, and there is none. Nothing but a search of
    an exponential number of configurations tells that to who does not know of graphs.
    """
    pairs = [(a, b) for a in range(values) for b in range(values) if a != b and (a, b) not in ((1, 2), (1, 3), (1, 4))]
    calls = [
        f'{{"type":"invoke","operation":{number},"process":{number},"f":"cas","key":"x","input":[{a},{b}],"time":1}}\n'
        for number, (a, b) in enumerate([(None, 0), *pairs])
    ]
    returns = [
        f'{{"type":"ok","operation":{number},"process":{number},"output":true,"time":2}}\n'
        for number in range(len(calls))
    ]
    return "".join(['{"format":"splitbrain","version":1}\n', *calls, *returns]).replace("None", "null")


def test_unknown_verdict_exits_2(cli: Command) -> None:
    result = cli("check", history("h.jsonl", hard_history(9)), "--time", "1ns")
    assert result.exit_code == 2
    assert result.stdout.startswith("INCONCLUSIVE")
    result = cli("check", "h.jsonl", "--time", "1ns", "--json")
    assert result.exit_code == 2
    assert json.loads(result.stdout)["grade"] == "unknown"


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.usefixtures("verbose")  # Otherwise the first progress line takes a minute.
def test_interrupted_run_exits_2_and_its_history_can_be_checked(cli: Command) -> None:
    arguments = ["run", "primary_backup", "--seed", "1", "--operations", "200000", "--time", "15m", "--keys", "1000"]
    with start(arguments) as process:
        assert process.stderr is not None
        assert process.stdout is not None
        assert process.stderr.readline() == "running primary_backup, seed 1\n"
        next(line for line in process.stderr if re.search(r"running the workload, .*\d\d operations", line))
        process.send_signal(signal.SIGINT)
        out = process.stdout.read()
        err = process.stderr.read()
    assert process.returncode == 2, (out, err)
    assert out.startswith("INTERRUPTED  ")
    assert "Traceback" not in err
    command = out.splitlines()[-1].partition("check it with: splitbrain ")[2]
    result = cli(*command.split())
    assert result.exit_code == 2
    assert "no violation before the run was cut short" in result.stdout


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["run"], "Missing argument 'SYSTEM'"),
        (["dance"], "No such command 'dance'"),
        (["run", "ping_pong", "--clients", "0"], "Invalid value for '--clients'"),
        (["run", "ping_pong", "--time", "soon"], "'soon' is not a duration"),
        (["run", "primary_bakcup"], "no system named 'primary_bakcup': did you mean primary_backup?"),
        (["run", "nowhere:system"], "there is no module nowhere here"),
        (["run", ":nobody"], "system ':nobody': expected module:attribute"),
        (["run", "quits:system"], "importing quits failed: SystemExit: 0"),
        (["run", "faulty_systems:nobody"], "'nobody' in faulty_systems does not exist"),
        (["run", "faulty_systems:aimless"], "pass --workload module:attribute"),
        (["run", "faulty_systems:Echo"], "'Echo' in faulty_systems is a type: did you mean faulty_systems:"),
        (["run", "json:system"], "'system' in json does not exist: it must be a splitbrain.System"),
        (["run", "ping_pong", "--faults", "meteor"], "unknown fault type 'meteor'"),
        (["run", "maelstrom", "--bin", "./caf\udce9"], "./caf\\udce9 is not UTF-8 text"),
        (["run", "ping_pong", "--faults", "no.json"], "no.json: cannot be read"),
        (["run", "ping_pong", "--faults", HERE / "empty.json"], "empty.json: contains no faults"),
        (["run", "raft", "--workload", "kvv"], "no workload named 'kvv': did you mean kv?"),
        (["run", "ping_pong", "--workload", "kv"], "does not support the workload kv: choose ping"),
        (["run", "ping_pong", "--bug", "sloth"], "has no bug named 'sloth'"),
        (["replay", "nothing"], "nothing: no such run"),
        (["replay", "n" * 300], ": no such run"),
        (["check", "n" * 300], "cannot be read: File name too long"),
        (["check", "two\nlines"], "two\\nlines: no such file"),
        (["check", "nothing.jsonl"], "nothing.jsonl: no such file"),
        (["check", "--model", "abacus", "x"], "no model named 'abacus': choose one of register, cas-register"),
        (["list", "planets"], "'planets' is not one of"),
    ],
)
def test_bad_arguments_exit_254_and_end_with_the_error(arguments: Sequence[str], message: str, cli: Command) -> None:
    result = cli(*arguments)
    assert result.exit_code == BAD_INPUT
    assert result.stdout == ""
    assert message in result.stderr.splitlines()[-1]
    assert not Path("runs").exists()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "empty"),
        ("hello\n", "h.jsonl:1: "),
        (VALID.replace('"time":4', '"time":"four"'), "h.jsonl:5: "),
        (VALID.replace('"operation":1,"process":1,"output"', '"operation":7,"process":1,"output"'), "h.jsonl:5: "),
    ],
)
def test_malformed_history_exits_254(text: str, message: str, cli: Command) -> None:
    result = cli("check", history("h.jsonl", text))
    assert result.exit_code == BAD_INPUT
    assert (result.stdout, result.stderr.count("\n")) == ("", 1)
    assert message in result.stderr


def test_a_torn_last_line_is_noted(cli: Command) -> None:
    result = cli("check", history("h.jsonl", VALID + '{"type":"inv'))
    assert result.exit_code == 0
    assert "note: " in result.stdout


def test_unwritable_path_exits_254(cli: Command) -> None:
    Path("runs").mkdir()
    Path("runs/default").write_text("in the way")
    result = cli("run", "ping_pong", "--seed", 1)
    assert result.exit_code == BAD_INPUT
    err = result.stderr.splitlines()
    assert err[-1].startswith("splitbrain: runs/default/")
    assert err[-1].endswith("cannot be written: Not a directory")


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_valid_run_exits_0_despite_a_full_disk(cli: Command) -> None:
    with start(["run", "primary_backup", "--seed", "1"], before=file_size_limit(5000)) as process:
        out, err = process.communicate()
    assert process.returncode == 0, err
    assert out.startswith("VALID  ")
    assert "history.jsonl: cannot write the journal: File too large; what was recorded so far is kept" in out
    (run,) = Path("runs/default").iterdir()
    assert cli("check", run).exit_code == 2  # It has only a part of its history, and no results.
    assert cli("check", run, "--model", "cas-register").exit_code == 0


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(("room", "lost"), [(6000, "index.html"), (2500, "results.jsonl")])
def test_a_campaign_reports_its_results_when_the_disk_is_full(room: int, lost: str) -> None:
    bug = ("--bug", "previous-ping", "--faults", "none")
    arguments = ["campaign", "ping_pong", "--seeds", "4", "--jobs", "1", *bug]
    with start(arguments, before=file_size_limit(room)) as process:
        out, err = process.communicate()
    assert process.returncode == 1, err
    assert f"runs/ping_pong/{lost}: cannot be written: File too large" in err
    count = len(Path("runs/ping_pong/results.jsonl").read_text().splitlines())
    assert count == 4 or "finished runs are saved: free some space and continue with --resume" in err
    assert f"{min(count + 1, 4)} × ping_pong: echo" in out, "the failure that could not be stored counts too"
    assert not Path("runs/ping_pong/index.html").exists()
    assert out.splitlines()[-2] == "Results: runs/ping_pong/results.jsonl"


@pytest.mark.slow
@pytest.mark.parametrize(("text", "code"), [(VALID, BAD_INPUT), (INVALID, 1)])
def test_lack_of_space_for_the_report_keeps_the_verdict(cli: Command, text: str, code: int) -> None:
    history("h.jsonl", text)
    cli("check h.jsonl --report page.html")
    older = Path("page.html").stat().st_ino, Path("page.html").read_bytes()
    with start(["check", "h.jsonl", "--report", "page.html"], before=file_size_limit(5000)) as process:
        out, err = process.communicate()
    assert process.returncode == code
    assert out.startswith("INVALID" if code == 1 else "VALID")
    assert err == "splitbrain: page.html: cannot be written: File too large\n"
    assert (Path("page.html").stat().st_ino, Path("page.html").read_bytes()) == older
    assert sorted(os.listdir()) == ["h.jsonl", "page.html"]


def test_an_internal_error_affects_only_its_seed(monkeypatch: pytest.MonkeyPatch, cli: Command) -> None:
    def wrong(job: Job, *more: Any) -> ResultRow:
        if job.test.seed == 2:
            raise KeyError("never")
        return run_job(job, *more)

    monkeypatch.setattr("splitbrain.bench.campaign.execution.in_process.run_job", wrong)
    result = cli("run", "ping_pong", "--seed", 1, "--seeds", 3)
    assert result.exit_code == OWN_ERROR
    out = result.stdout
    assert "KeyError: 'never' (test_command_line.py:" in out
    assert out.splitlines()[-1].startswith("2 passed, 1 error in ")


@pytest.mark.slow
def test_a_project_is_written_whole_or_not_at_all(cli: Command) -> None:
    with start(["new", "mine"], before=file_size_limit(1000)) as process:
        _, err = process.communicate()
    assert (process.returncode, err) == (BAD_INPUT, "splitbrain: mine: cannot be written: File too large\n")
    assert not any(Path("mine").iterdir())
    assert cli("new", "mine").exit_code == 0


def test_another_folder_is_never_overwritten(cli: Command) -> None:
    assert cli("run", "ping_pong", "--seed", 1).exit_code == 0
    (place,) = Path("runs/default").iterdir()
    (place / "test.json").rename(place / "mine.json")
    result = cli("run", "ping_pong", "--seed", 1)
    assert result.exit_code == BAD_INPUT
    assert "exists and is not a run directory" in result.stderr
    assert (place / "mine.json").exists()


@pytest.mark.usefixtures("verbose")
def test_system_crash_exits_1_and_shows_its_line_first(ping: Command) -> None:
    result = ping("faulty")
    assert result.exit_code == 1
    assert re.match(
        r"CRASHED  c0: Faulty.on_invoke at [\d.]+ s: ZeroDivisionError: .*\(faulty_systems.py:\d+\)\n", result.stdout
    )
    assert "Traceback" not in result.stdout + result.stderr
    assert "raise ZeroDivisionError" in Path("runs/latest/nodes/c0.log").read_text()
    assert "ZeroDivisionError" in Path("runs/latest/report.html").read_text()


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_unencodable_text_is_escaped(cli: Command, ping: Command) -> None:
    result = ping("unwritable", "--clients", 1)
    assert result.exit_code == 1
    assert re.match(r"CRASHED  c0: .*: no file caf\\udce9 \(faulty_systems.py:", result.stdout)
    assert '"error":"caf\\\\udce9"' in Path("runs/latest/history.jsonl").read_text()
    assert cli("campaign", "faulty_systems:unwritable", "--faults", "none", "--seeds", 2).exit_code == 1
    (row, _) = Path("runs/faulty_systems_unwritable/results.jsonl").read_text().splitlines()
    assert json.loads(row)["grade"] == "crashed"


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_an_invariant_that_raises_is_a_crash(cli: Command) -> None:
    result = cli("run", "faulty_systems:confused", "--faults", "kill", "--seed", 1)
    assert result.exit_code == 1
    line = result.stdout.splitlines()[0]
    assert re.match(r"CRASHED  s1: Confused.observe at \S+ s: IndexError: never mind \(faulty_systems.py:\d+\)", line)


@pytest.mark.usefixtures("verbose")
def test_a_workload_that_raises_is_a_crash(ping: Command) -> None:
    result = ping("erratic")
    assert result.exit_code == 1
    line = result.stdout.splitlines()[0]
    assert line.startswith("CRASHED  workload faulty_systems:at_a_loss: KeyError: 4 (faulty_systems.py:")


@pytest.mark.parametrize("options", [(), ("--stop-on-violation",)])
@pytest.mark.usefixtures("verbose")
def test_a_checker_that_raises_gives_no_verdict(options: Sequence[str], cli: Command, ping: Command) -> None:
    result = ping("misjudged", *options)
    assert result.exit_code == 2
    assert latest_record().grade == "unknown"
    assert result.stdout.startswith("INCONCLUSIVE  the checker linearizable raised ZeroDivisionError: ")
    assert cli("check", "runs/latest", "--model", "register").exit_code == BAD_INPUT
    assert Path("runs/latest/report.html").exists()


@pytest.mark.usefixtures("verbose")
def test_a_crash_ends_no_series_of_seeds(ping: Command) -> None:
    result = ping("sometimes", "--seed", 1, "--seeds", 10)
    assert result.exit_code == 1
    out = result.stdout.splitlines()
    told = [line.split() for line in out if " seed " in line and not line.startswith("  ")]
    assert [int(words[2]) for words in told] == [*range(1, 11)]
    crashed = [words[2] for words in told if words[0] == "CRASHED"]
    assert 0 < len(crashed) < 10
    assert f"{len(crashed)} crashed, {10 - len(crashed)} valid" == out[-2]
    assert len(list(Path("runs/default").iterdir())) == len(crashed)


def test_intermittent_startup_failures_do_not_end_a_series(ping: Command) -> None:
    result = ping("fails_to_start", "--seed", 2, "--seeds", 10)
    assert result.exit_code == BAD_INPUT
    out = result.stdout
    assert "FAILED   seed " in out
    assert "KeyError: 'no luck'" in out
    assert " passed, " in out.splitlines()[-1]


@pytest.mark.parametrize(
    ("attribute", "message"),
    [
        ("exits", "the code of the system called sys.exit (faulty_systems.py:"),
        ("half_a_character", "client c0 answered ping of operation 0: a string contains an unpaired Unicode surrogate"),
        ("numbers_errors", "the error is a int: pass a string"),
    ],
)
@pytest.mark.usefixtures("verbose")
def test_contract_violation_exits_1(attribute: str, message: str, ping: Command) -> None:
    result = ping(attribute)
    assert result.exit_code == 1
    assert message in result.stdout.splitlines()[0]


@pytest.mark.parametrize("attribute", [pytest.param("breathless", marks=pytest.mark.long), "dawdling"])
@pytest.mark.slow
def test_an_error_after_startup_is_a_crash_for_every_seed(attribute: str, ping: Command) -> None:
    assert {ping(attribute, "--seed", seed).exit_code for seed in range(10)} == {1}


@pytest.mark.parametrize(
    ("attribute", "message"),
    [
        ("undeployable", "deploy failed: ZeroDivisionError"),
        ("deploys_nothing", "deploy returned a NoneType"),
        ("exits_at_once", "called sys.exit"),
        ("faulty_server", "s1: FaultyServer.start at 0.000 s: ZeroDivisionError"),
    ],
)
def test_startup_failure_exits_254(attribute: str, message: str, ping: Command) -> None:
    result = ping(attribute)
    assert result.exit_code == BAD_INPUT
    assert result.stdout == ""
    assert "the system under test does not start: " in result.stderr.splitlines()[-1]
    assert list(Path("runs/default").iterdir() if Path("runs").exists() else ()) == []
    assert message in result.stderr.splitlines()[-1]


def test_system_output_cannot_inject_terminal_escapes(ping: Command) -> None:
    result = ping("hostile")
    assert result.exit_code == 1
    out = result.stdout
    assert "\\x1b[2J" in out
    assert all(line.isprintable() for line in out.splitlines())


def test_a_node_may_have_any_name_and_log_any_text(ping: Command) -> None:
    assert ping("hostile").exit_code == 1
    (log,) = Path("runs/latest/nodes").iterdir()
    assert log.name == "dc1%2Fs1.log"
    assert "\\ud800\\x1b[2J" in log.read_text()


def test_a_history_cannot_inject_terminal_escapes_through_json(cli: Command) -> None:
    path = history("h.jsonl", INVALID.replace('"x"', '"\x9b2J"'))
    result = cli("check", "--json", path)
    assert result.exit_code == 1
    (line,) = result.stdout.splitlines()
    assert line.isprintable()
    assert json.loads(line)["evidence"][0]["key"] == "\x9b2J"


def test_replay_warns_of_fields_that_it_does_not_know(cli: Command) -> None:
    assert cli("run", "ping_pong", "--seed", 3).exit_code == 0
    recorded = Path("runs/latest/test.json")
    recorded.write_text(recorded.read_text().replace('"clients": 5', '"clients": 5, "sped\\u001b": 7'))
    result = cli("replay", "latest")
    assert result.exit_code == 0
    assert "/test.json: this version does not support test.sped\\x1b" in result.stderr
    assert cli("replay", "latest", "--exact").exit_code == BAD_INPUT


def test_internal_error_exits_255_and_points_to_its_traceback(monkeypatch: pytest.MonkeyPatch, cli: Command) -> None:
    def fail(*arguments: object) -> None:
        raise RuntimeError("two\nlines")

    monkeypatch.setattr("splitbrain.bench.definition.catalogue.system", fail)
    result = cli("run", "ping_pong")
    assert result.exit_code == OWN_ERROR
    assert result.stderr == (
        "splitbrain: internal error: RuntimeError: two lines (set SPLITBRAIN_TRACEBACK=1 for the traceback)\n"
    )
    monkeypatch.setenv("SPLITBRAIN_TRACEBACK", "1")
    result = cli("run", "ping_pong")
    assert result.exit_code == OWN_ERROR
    assert "Traceback" in result.stderr


def test_multiple_histories_print_all_lines_and_exit_with_the_worst_code(
    cli: Command,
) -> None:
    good, bad = history("good.jsonl", VALID), history("bad.jsonl", INVALID)
    result = cli("check", good, "missing.jsonl", bad, good)
    assert result.exit_code == 1
    assert [line.split()[0] for line in result.stdout.splitlines() if ".jsonl" in line] == ["VALID", "INVALID", "VALID"]
    assert "missing.jsonl: no such file" in result.stderr
    assert cli("check", good, "missing.jsonl").exit_code == BAD_INPUT


def test_check_prints_json(cli: Command) -> None:
    result = cli("check", "--json", history("a.jsonl", VALID), history("b.jsonl", INVALID))
    assert result.exit_code == 1
    first, second = map(json.loads, result.stdout.splitlines())
    assert (first["history"], first["grade"], first["evidence"]) == ("a.jsonl", "valid", [])
    assert (second["grade"], second["model"], len(second["evidence"])) == ("invalid", "register", 1)


@pytest.mark.slow
def test_a_closed_output_pipe_does_not_change_the_verdict() -> None:
    with start(["run", "ping_pong", "--seed", "1", "--seeds", "3"]) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.close()
        err = process.stderr.read()
    assert process.returncode == 0, err
    assert all(line.startswith(("running ping_pong", "ping_pong, seed ")) for line in err.splitlines()), err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "closed", "code"),
    [
        (["check", "good.jsonl", "--json"], "| true", 0),
        (["check", "bad.jsonl"], "| true", 1),
        (["check", "good.jsonl"], "2>&-", 0),
        (["check", "bad.jsonl"], "<&- >&- 2>&-", 1),
        (["check", "missing.jsonl"], "2>&1 | true", BAD_INPUT),
        (["list", "systems"], "| true", 0),
        (["run", "ping_pong", "--seed", "1"], "2>&1 | true", 0),
    ],
)
def test_exit_codes_do_not_depend_on_closed_output_streams(arguments: list[str], closed: str, code: int) -> None:
    history("good.jsonl", VALID)
    history("bad.jsonl", INVALID)
    line = shlex.join([sys.executable, "-m", "splitbrain", *arguments])
    done = subprocess.run(["bash", "-o", "pipefail", "-c", f"{line} {closed}"], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (code, "")


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no /dev/full here")
def test_unwritable_output_exits_254() -> None:
    history("good.jsonl", VALID)
    history("bad.jsonl", INVALID)
    command = [sys.executable, "-m", "splitbrain", "list", "systems"]
    with open("/dev/full", "w") as full:
        for name, code in (("good.jsonl", BAD_INPUT), ("bad.jsonl", 1)):
            assert subprocess.run([*command[:-2], "check", name], stdout=full).returncode == code
        done = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True)
        assert (done.returncode, done.stderr) == (BAD_INPUT, "splitbrain: standard output: No space left on device\n")
        assert subprocess.run([*command[:-1], "planets"], stderr=full).returncode == BAD_INPUT


@pytest.mark.usefixtures("verbose")
def test_several_seeds_one_line_each(cli: Command) -> None:
    result = cli("run", "ping_pong", "--seed", 5, "--seeds", 3, "--faults", "none")
    assert result.exit_code == 0
    out = result.stdout.splitlines()
    assert [line.split()[:3] for line in out[:3]] == [["VALID", "seed", str(seed)] for seed in (5, 6, 7)]
    assert out[-2] == "3 valid"
    assert not Path("runs").exists()
    bug = ("--bug", "previous-ping", "--faults", "none")
    assert cli("run", "ping_pong", "--seed", 5, "--seeds", 2, *bug).exit_code == 1
    assert len(list(Path("runs/default").iterdir())) == 2


def test_a_seed_is_drawn_and_printed(cli: Command) -> None:
    result = cli("run", "ping_pong")
    seed = result.stderr.split("seed ")[1].split()[0]
    assert "(chosen at random)" in result.stderr
    assert f"--seed {seed}\n" in result.stdout


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_the_run_directory_holds_everything(cli: Command) -> None:
    assert cli("run", "primary_backup", "--seed", 1).exit_code == 0
    place = Path("runs/latest")
    assert place.is_symlink()
    names = {path.name for path in place.iterdir()} - {"nodes"}
    assert names == {
        *("test.json", "plan.json", "history.jsonl", "faults.jsonl", "messages.jsonl", "results.json", "report.html"),
        "servers.json",
    }
    assert read_recorded(place).test.seed == 1
    for path in place.glob("*"):
        assert path.is_dir() or str(Path.cwd()) not in path.read_text()


@pytest.mark.slow
def test_replay_reports_whether_the_run_was_reproduced(cli: Command) -> None:
    assert cli("run", "primary_backup", "--seed", 3).exit_code == 0
    recorded = Path("runs/latest").resolve()
    before = {path.name: path.read_bytes() for path in recorded.iterdir() if path.is_file()}
    for name in ("latest", recorded.name, str(recorded)):
        result = cli("replay", name)
        assert result.exit_code == 0
        assert "Same as recorded" in result.stdout
    assert {path.name: path.read_bytes() for path in recorded.iterdir() if path.is_file()} == before


@pytest.mark.slow
def test_replay_takes_the_plan_that_was_recorded(cli: Command) -> None:
    """Whatever the seed draws today: a run whose plan is another one is replayed with that."""
    Path("plan.json").write_text('[{"family": "kill", "on": "s2", "at": 300000000, "lasts": 200000000}]')
    assert cli("run", "raft", "--faults", "plan.json", "--seed", 3).exit_code == 0
    recorded = Path("runs/latest")
    test = json.loads((recorded / "test.json").read_text())
    test["test"] |= {"faults": "swarm", "schedule": []}  # as if this had been drawn
    (recorded / "test.json").write_text(json.dumps(test))
    for name in (recorded, next(Path("runs/default").iterdir())):
        result = cli("replay", name)
        assert result.exit_code == 0
        out = result.stdout
        assert "Same as recorded" in out
        assert "splitbrain replay runs/default/" in out
    (recorded / "plan.json").write_text('{"format": 1, "faults": [{"family": "typhoon"}]}')
    result = cli("replay", recorded)
    assert result.exit_code == BAD_INPUT
    assert "plan.json: invalid fault schedule" in result.stderr
    (recorded / "plan.json").unlink()
    (recorded / "faults.jsonl").write_text('{"fault": {"family": "typhoon"}}\n')
    result = cli("replay", recorded)
    assert result.exit_code == BAD_INPUT
    assert "faults.jsonl: line 1 is not a valid fault" in result.stderr
    (recorded / "faults.jsonl").unlink()
    result = cli("replay", recorded)
    assert result.exit_code == 0
    assert "NOT the same as recorded" in result.stdout


def test_replay_does_not_compare_with_an_interrupted_run(cli: Command) -> None:
    assert cli("run", "faulty_systems:interrupted", "--faults", "none", "--seed", 3).exit_code == 2
    recorded = Path("runs/latest").resolve()
    test = (recorded / "test.json").read_text()
    (recorded / "test.json").write_text(test.replace("faulty_systems:interrupted", "faulty_systems:echo"))
    result = cli("replay", "latest")
    assert result.exit_code == 0
    assert "one of the two runs was interrupted" in result.stdout


def test_recorded_test_without_clients_exits_254(cli: Command) -> None:
    assert cli("run", "ping_pong", "--seed", 3).exit_code == 0
    recorded = Path("runs/latest/test.json")
    recorded.write_text(recorded.read_text().replace('"clients": 5', '"clients": 0'))
    result = cli("replay", "latest")
    assert result.exit_code == BAD_INPUT
    assert "clients is 0" in result.stderr


@pytest.mark.slow
def test_replay_by_other_code_warns_and_exact_refuses(cli: Command) -> None:
    assert cli("run", "primary_backup", "--seed", 3).exit_code == 0
    place = Path("runs/latest").resolve()
    recorded = read_recorded(place)
    commits = {**recorded.provenance.commits, "splitbrain": "0" * 40}
    other = msgspec.structs.replace(
        recorded, provenance=msgspec.structs.replace(recorded.provenance, commits=commits, python="3.5.1")
    )
    (place / "test.json").write_bytes(msgspec.json.encode(other))
    results = json.loads((place / "results.json").read_text())
    results["record"]["event_log"] = "f" * 32
    (place / "results.json").write_text(json.dumps(results))

    result = cli("replay", place)
    assert result.exit_code == 0
    assert "splitbrain at commit 0000000000, now " in result.stderr
    assert "Python 3.5, now 3." in result.stderr
    assert "NOT the same as recorded" in result.stdout

    result = cli("replay", place, "--exact")
    assert result.exit_code == BAD_INPUT
    assert result.stdout == ""
    assert "replay without --exact" in result.stderr


def test_exact_replays_where_the_code_is_the_same(monkeypatch: pytest.MonkeyPatch, cli: Command) -> None:
    assert cli("run", "ping_pong", "--seed", 3).exit_code == 0
    monkeypatch.setattr("splitbrain.bench.cli.replay.differences", lambda before, now: ())
    result = cli("replay", "latest", "--exact")
    assert result.exit_code == 0
    assert "Same as recorded" in result.stdout


def test_a_run_directory_can_be_checked(cli: Command) -> None:
    assert cli("run", "primary_backup", "--seed", 3).exit_code == 0
    result = cli("check", "runs/latest")
    assert result.exit_code == 0
    assert result.stdout.startswith("VALID    runs/latest  ")


@pytest.mark.parametrize("kind", ["systems", "workloads", "faults", "checkers", "bugs"])
def test_list_prints_each_catalogue(kind: str, cli: Command) -> None:
    result = cli("list", kind)
    assert result.exit_code == 0
    out = result.stdout
    expected = {
        "systems": ("ping_pong", "primary_backup"),
        "workloads": ("register", "kv", "ping"),
        "faults": ("partition", "kill", "pause", "messages.loss", "swarm"),
        "checkers": ("linearizable", "stats"),
        "bugs": tuple(system("primary_backup").bugs),
    }
    for name in expected[kind]:
        assert name in out
    assert max(map(len, out.splitlines())) <= 100


def test_one_broken_plug_in_hides_no_other(monkeypatch: pytest.MonkeyPatch, cli: Command) -> None:
    known = {"gone": "nowhere:system", "echo": "faulty_systems:echo"}
    monkeypatch.setattr("splitbrain.bench.definition.catalogue.system_names", lambda: known)
    result = cli("list", "systems")
    assert result.exit_code == 0
    assert result.stdout.startswith("Systems from installed packages\n  echo  ")
    assert "there is no module nowhere" in result.stderr


@pytest.mark.slow
@pytest.mark.sample
def test_the_demo_shows_two_leaders_and_passes_the_correct_twin(cli: Command) -> None:
    result = cli("demo")
    assert result.exit_code == 0
    out = result.stdout
    assert out.index("candidate → leader") < out.index("Request read x")
    assert out.index("\nINVALID  ") < out.index("without the bug") < out.index("\nVALID  ")
    (directory,) = re.findall(r"Inspect: +splitbrain show (.*)", out)
    assert Path(directory, "report.html").is_file()
    result = cli("explain")
    assert result.exit_code == 1
    assert "candidate → leader" in result.stdout
    command = next(line.removeprefix("Reproduce: ") for line in out.splitlines() if line.startswith("Reproduce: "))
    result = cli(*command.split()[1:])
    assert result.exit_code == 1
    assert "Same as recorded" in result.stdout


def test_the_demo_fails_loudly_if_the_bug_is_not_found(monkeypatch: pytest.MonkeyPatch, cli: Command) -> None:
    from splitbrain.bench.cli import demo

    monkeypatch.setattr(demo, "DEMO", msgspec.structs.replace(demo.DEMO, operations=1))
    result = cli("demo")
    assert result.exit_code == OWN_ERROR
    assert "the demo failed: " in result.stderr


@pytest.mark.slow
def test_the_process_of_a_server_loads_only_what_servers_need() -> None:
    """Every kill starts one anew."""
    code = "import sys, splitbrain.bench.runtimes.node_processes.server; print({'jinja2', 'click'} & set(sys.modules))"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True).stdout == "set()\n"


def test_help_loads_nothing_heavy() -> None:
    code = (
        "import sys; from splitbrain.bench.cli.main import run; run(['--help']);"
        "print({'pandas', 'rich', 'jinja2', 'msgspec'} & set(sys.modules), file=sys.stderr)"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stderr == "set()\n"
    assert "Usage: splitbrain" in done.stdout


@pytest.mark.slow
@pytest.mark.long
def test_equal_tests_give_equal_bytes_whatever_the_hash_seed() -> None:
    runs = []
    for hash_seed in ("1", "2"):
        arguments = ["run", "primary_backup", "--seed", "11", "--bug", "no-backup-ack", "--runs-dir", hash_seed]
        with start(arguments, PYTHONHASHSEED=hash_seed) as process:
            process.communicate()
        (place,) = Path(hash_seed, "default").iterdir()
        runs.append({path.relative_to(place): path.read_bytes() for path in place.rglob("*") if path.is_file()})
    assert len(runs[0]) >= 6
    assert runs[0] == runs[1]


def start(
    arguments: Sequence[str], before: Callable[[], None] | None = None, **environment: str
) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-m", "splitbrain", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=before,
        env={**os.environ, **environment} if environment else None,  # what `before` sets would be lost in a copy
    )
