"""`splitbrain check` on several files, with every option."""

import json
import sys
import zipfile
from pathlib import Path

import pytest
from cli_runner import Command

from splitbrain.bench.cli import terminal
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.reports.terminal.line import STYLES, Line

OURS = """{"format":"splitbrain","version":1}
{"type":"invoke","operation":0,"process":0,"f":"write","key":"x","input":1,"time":1}
{"type":"ok","operation":0,"process":0,"time":2}
{"type":"invoke","operation":1,"process":1,"f":"read","key":"x","time":3}
{"type":"ok","operation":1,"process":1,"output":1,"time":4}
"""
ZERO = """{:process 0, :type :invoke, :f :read}
{:process 0, :type :ok, :f :read, :value 0}
{:process 0, :type :invoke, :f :write, :value 3}
{:process 0, :type :ok, :f :write, :value 3}
"""


@pytest.fixture(autouse=True)
def fixed_terminal_width(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> None:
    monkeypatch.setenv("COLUMNS", "100")


def write(path: str, text: str) -> str:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)
    return path


def test_multiple_histories_get_one_line_each(cli: Command) -> None:
    good, bad = write("good.jsonl", OURS), write("bad.jsonl", OURS.replace('"output":1', '"output":7'))
    result = cli("check", good, bad, good)
    assert result.exit_code == 1
    lines = result.stdout.splitlines()
    assert [line.split()[:2] for line in lines] == [["VALID", good], ["INVALID", bad], ["VALID", good]]
    result = cli("check", bad)
    assert result.exit_code == 1
    assert len(result.stdout.splitlines()) > 1


def test_a_folder_expands_to_its_histories(cli: Command) -> None:
    for path in ("f/b.edn", "f/runs/one/history.jsonl", "f/deep/er/a.jsonl"):
        write(path, ZERO if path.endswith("edn") else OURS)
    write("f/README.md", "# Histories\n")
    write("f/runs/one/faults.jsonl", "{}\n")
    Path("f/runs/latest").symlink_to("one")
    result = cli("check", "f", "--model", "*.edn=register:0")
    assert result.exit_code == 0
    assert [line.split()[1] for line in result.stdout.splitlines()] == ["f/b.edn", "f/deep/er/a.jsonl", "f/runs/one"]
    assert result.stderr == "splitbrain: f/README.md: skipped, unrecognized format\n"


STALE_IN_SQL = """session,statement,result,start,end
1,begin,,1,2
1,"insert into test values (1, 10)",1,3,4
1,rollback,,5,6
2,select * from test,"[[1, 10]]",9,10
"""
STALE_IN_CLOJURE = """(def h [
{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
{:process 0, :type :invoke, :f :read, :value nil} {:process 0, :type :ok, :f :read, :value 7}])"""


@pytest.mark.parametrize("good", ["good.jsonl", "history.jsonl"])
@pytest.mark.parametrize(
    ("name", "text", "code"),
    [
        ("sql.csv", STALE_IN_SQL, 1),
        ("test.clj", STALE_IN_CLOJURE, 1),
        ("no-times.csv", "client,op,value\n1,write,1\n1,read,2\n", BAD_INPUT),
        ("empty.jsonl", "", BAD_INPUT),
        ("metrics.csv", "time,cpu,memory\n1,20,300\n2,25,310\n", 0),
        ("settings.json", '{"clients": 5, "mode": "read", "seed": 7}', 0),
        ("notes.txt", "Clients read and write.\n", 0),
    ],
)
def test_a_folder_passes_only_without_files_that_may_be_histories(
    good: str, name: str, text: str, code: int, cli: Command
) -> None:
    write(f"f/{good}", OURS)
    write(f"f/{name}", text)
    assert cli("check", "f").exit_code == code


def test_an_archive_in_a_folder_is_opened(cli: Command) -> None:
    write("f/good.jsonl", OURS)
    with zipfile.ZipFile("f/older.zip", "w") as archive:
        archive.writestr("sql.csv", STALE_IN_SQL)
    assert cli("check", "f").exit_code == 1


def test_a_link_is_followed_out_of_a_folder_but_not_around_it(cli: Command) -> None:
    write("f/good.jsonl", OURS)
    write("g/bad.csv", STALE_IN_SQL)
    for name, target in {"out": "../g", "up": "..", "here": "."}.items():
        Path("f", name).symlink_to(target)
    result = cli("check", "f")
    assert result.exit_code == 1
    assert [line.split()[1] for line in result.stdout.splitlines() if line[0] != " "] == [
        "f/good.jsonl",
        "f/out/bad.csv",
    ]


def test_a_level_without_real_time_needs_no_times(cli: Command) -> None:
    path = write("h.csv", "client,op,key,value\na,write,x,1\na,write,y,2\nb,read,y,2\nb,read,x,null\n")
    levels = ["causal", "sequential", "monotonic-reads", "linearizable"]
    assert [cli("check", path, "--level", level).exit_code for level in levels] == [1, 1, 0, 2]


def test_separately_checked_client_files_get_a_warning(cli: Command) -> None:
    alone = '{"client": %d, "op": "cas", "in": [5, 6], "out": false, "start": 1, "end": 2}'
    assert cli("check", *(write(f"g/client-{number}.jsonl", alone % 0) for number in range(2))).exit_code == 2
    assert (
        cli("check", *(write(f"h/client-{number}.jsonl", alone % number) for number in range(2))).exit_code == 0
    )  # also if joined
    result = cli("check", *(write(f"f/client-{number}.jsonl", f"{alone % 0}\n{alone % 1}") for number in range(3)))
    assert result.exit_code == 0
    assert "f/client-0.jsonl and 2 more files are named after clients, and were checked separately" in result.stderr


def test_a_folder_without_a_history_is_an_error(cli: Command) -> None:
    write("f/README.md", "# Histories\n")
    result = cli("check", "f")
    assert result.exit_code == BAD_INPUT
    assert result.stderr == "splitbrain: f: a folder without a history\n"


@pytest.mark.usefixtures("verbose")
def test_a_model_name_may_include_an_initial_value(cli: Command) -> None:
    path = write("h.edn", ZERO)
    result = cli("check", path, "--json")
    assert result.exit_code == 1
    assert json.loads(result.stdout)["evidence"][0]["anomaly"] == "value nobody wrote"
    result = cli("check", path, "--model", "register:0")
    assert result.exit_code == 0
    assert "(model register:0; " in result.stdout
    assert cli("check", path, "--model", "cas-register0").exit_code == 0
    assert cli("check", path, "--model", "register:1").exit_code == 1


@pytest.mark.parametrize(
    ("model", "message"),
    [
        ("abacus", "no model named 'abacus': choose one of register, "),
        ("*.edn=abacus", "no model named 'abacus': choose one of register, "),
        ("*.edn=", "no model named '*.edn=': choose one of register, "),
        ("set:1", "the model set takes no argument; these models do: register, cas-register, kv, counter, "),
        ("mutex:mine", "'mutex:mine': this lock accepts: single (one lock for all values), anybody ("),
        ("semaphore:0", "'semaphore:0': a semaphore needs a number of permits, as in semaphore:2"),
        ("unique-ids:x", "no checker named 'unique-ids:x': use unique-ids alone"),
        ("register:{}", "'register:{}': the initial value of a model must be JSON, as in register:0"),
        ("register:", "'register:': the initial value of a model must be JSON, as in register:0"),
        ("counter:1.5", "'counter:1.5': the initial value of a counter or an account must be an integer"),
    ],
)
def test_unknown_models_are_rejected(model: str, message: str, cli: Command) -> None:
    result = cli("check", write("h.edn", ZERO), "--model", model)
    assert result.exit_code == BAD_INPUT
    assert result.stderr.startswith(f"splitbrain: {message}")


@pytest.mark.usefixtures("verbose")
def test_the_last_matching_pattern_wins(cli: Command) -> None:
    path = write("a/h.edn", ZERO)
    result = cli("check", path, "--model", "register:0", "--model", "a/*=register:1", "--model", "b/*=register")
    assert result.exit_code == 1
    assert "(model register:1; " in result.stdout


@pytest.mark.parametrize(
    ("engine", "decided"),
    [
        ("zones", "engine zones, native"),
        ("search", "engine search, native"),
        ("porcupine", "engine porcupine, not native"),
    ],
)
@pytest.mark.usefixtures("verbose")
def test_engine_option_selects_the_engine(engine: str, decided: str, cli: Command) -> None:
    result = cli("check", write("h.jsonl", OURS), "--engine", engine)
    assert result.exit_code == 0
    assert result.stdout.endswith(f"({decided})\n".replace("(", "(model register; "))


def test_inapplicable_engine_is_rejected(cli: Command) -> None:
    result = cli("check", write("h.jsonl", OURS), "--engine", "queues")
    assert result.exit_code == BAD_INPUT
    assert result.stderr.startswith('splitbrain: h.jsonl: engine queues does not apply to key "x": ')


def test_format_option_selects_the_format(cli: Command) -> None:
    path = write("h", ZERO)
    assert cli("check", path, "--format", "jepsen", "--model", "register:0", expect=0).stderr == ""
    result = cli("check", path, "--format", "elle")
    assert result.exit_code == BAD_INPUT
    assert result.stderr.startswith("splitbrain: h:1: ")


def test_json_reports_the_engine_of_each_key(cli: Command) -> None:
    result = cli("check", write("h.jsonl", OURS), "--json")
    assert result.exit_code == 0
    found = json.loads(result.stdout)
    assert (found["grade"], found["model"], found["operations"]) == ("valid", "register", 2)
    assert found["engines"] == {"zones": {"keys": 1, "native": True}}
    assert [(each["key"], each["engine"], each["native"]) for each in found["details"]["by_key"]] == [
        ("x", "zones", True)
    ]


def test_the_report_names_the_engine(cli: Command) -> None:
    assert cli("check", write("h.jsonl", OURS), "--report", "page.html").exit_code == 0
    assert "engine zones, native" in Path("page.html").read_text()


def test_help_states_the_default_budgets(cli: Command) -> None:
    result = cli("check", "--help")
    assert result.exit_code == 0
    out = " ".join(result.stdout.split())
    assert "[default: 60s]" in out
    assert "[default: 2G]" in out
    assert "[default: 20000000]" in out


@pytest.mark.parametrize(
    ("given", "fine"), [("1.5G", True), ("500MiB", True), ("1024", True), ("0", False), ("x", False)]
)
def test_memory_option_validates_sizes(given: str, fine: bool, cli: Command) -> None:
    result = cli("check", write("h.jsonl", OURS), "--memory", given)
    assert result.exit_code == (0 if fine else BAD_INPUT)
    assert ("is not a memory size" in result.stderr) is not fine


def test_a_malformed_line_gives_file_line_and_reason_in_one_line(cli: Command) -> None:
    path = write("h.jsonl", OURS.replace('"process":1,"f"', '"process":"one","f"'))
    result = cli("check", path)
    assert result.exit_code == BAD_INPUT
    (line,) = result.stderr.splitlines()
    assert line.startswith("splitbrain: h.jsonl:4: field `process`: ")


def test_outputs_in_the_splitbrain_format_are_always_literal_values(cli: Command) -> None:
    """Other recorders write `timeout` where there was no answer; ours would have said so."""
    assert cli("check", write("h.jsonl", OURS.replace('"output":1', '"output":"timeout"'))).exit_code == 1


def test_devices_are_refused(cli: Command) -> None:
    result = cli("check", "/dev/zero")
    assert result.exit_code == BAD_INPUT
    assert result.stderr == "splitbrain: /dev/zero: a device, not a file\n"


@pytest.mark.skipif(sys.platform == "win32", reason="rich chooses the colours there")
def test_a_usual_terminal_gets_the_colours_of_rich(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    shown = []
    for name in ("xterm", "another"):
        monkeypatch.setenv("TERM", name)
        terminal.show([Line(text, tone) for tone in STYLES for text in ("", "some words")])
        shown.append(capsys.readouterr().out)
    assert shown[0] == shown[1]
