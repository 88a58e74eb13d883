"""Shrinking first, `explain`, `--json`, `--until-failure` and `skill`, as a program uses them."""

import json
import re
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest
from cli_runner import Command
from msgspec.structs import replace

from splitbrain import run
from splitbrain.bench.cli import main
from splitbrain.bench.cli.list import KINDS
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.shrinking import workers
from splitbrain.bench.storage.run_directory import read_recorded, read_results
from splitbrain.reports.model.trace_summary import ValueFlow
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support import interrupts
from splitbrain.systems.stores.exchange import Exchange

MANUAL = (Path(__file__).resolve().parents[3] / "docs" / "reference" / "json.md").read_text()
TWICE = "exactly_once --bug no-table --faults copies.json --seed 0 --operations 20"
COPIES = '[{"family": "messages.duplicate", "at": 0, "lasts": "2s", "rate": 0.5, "delay": "20ms"}]'
Ask = Callable[[str], Any]


def field_names(data: object) -> Iterator[str]:
    if isinstance(data, dict):
        yield from data
        data = [
            value
            for name, value in data.items()
            if name not in ("fields", "grades", "verdicts", "tested", "tested_by_system")
        ]
    for each in data if isinstance(data, list) else ():
        yield from field_names(each)


@pytest.fixture
def run_json(cli: Command, in_tmp_path: None) -> Ask:
    """Runs a command with --json in an empty folder. Every field of its output must be in the manual."""
    Path("copies.json").write_text(COPIES)

    def asked(command: str) -> Any:
        result = cli(command.removeprefix("splitbrain "), "--json")
        document = json.loads(result.stdout)
        assert (document["schema"], document["exit_code"]) == (1, result.exit_code)
        assert {name for name in field_names(document) if f"`{name}`" not in MANUAL} == set()
        return document

    return asked


@pytest.mark.slow
def test_a_failing_run_is_shrunk_and_explained(
    run_json: Ask, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("SPLITBRAIN_SHRINK")
    found = run_json(f"run {TWICE}")
    small = found["explanation"]
    assert found["grade"] == found["verdict"]
    assert (found["verdict"], small["shrunk"], small["run"]) == ("invalid", True, f"{found['run']}/smallest")
    assert found["replay"] == f"splitbrain run {TWICE}"
    assert small["operations"] <= 2 < found["operations"]
    assert small["violation"]["allowed"]
    assert f"{small['violation']['key']} += " in small["steps"][small["done_twice"][0]["step"] - 1]["text"]
    event = small["events"][small["look_at"][0] - 1]
    assert re.fullmatch(r"systems/exactly_once/\w+\.py:\d+ on_Request", event["handler"])
    assert any(change["place"].startswith("store.data.") for each in small["events"] for change in each["changed"])
    assert "shrunk run: operations" in Path(found["report"]).read_text()
    assert run_json("explain") == found | {"replay": f"splitbrain replay {found['run']}"}
    assert main.run(["explain", found["run"]]) == 1
    printed = capsys.readouterr().out
    assert event["handler"].split()[0] in printed
    assert re.search(rf"(?s)Original run: {found['operations']} operations.*Shrunk run: .*Counterexample", printed)
    assert run_json(small["replay"])["same"] is True

    test = read_recorded(Path(small["run"])).test
    assert len(small["needs_faults"]) == len(test.schedule) == 1
    assert not run(replace(test, schedule=())).found_by


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_without_time_to_shrink_the_command_is_suggested(run_json: Ask, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run(f"run {TWICE} --shrink --shrink-time 1ms".split()) == 1
    assert re.search(r"Key events.*splitbrain shrink runs/default/", capsys.readouterr().out, re.DOTALL)
    shrunk = run_json("shrink latest")
    assert shrunk["operations"] <= 2 < shrunk["attempts"]
    assert shrunk["finished"] is True


@pytest.mark.slow
def test_shrinking_that_a_signal_ends_says_that_it_is_unfinished(
    run_json: Ask, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    recorded = run_json(f"run {TWICE} --no-shrink")["run"]
    monkeypatch.setattr(
        interrupts, "DUPLICATE_WINDOW_SECONDS", -1
    )  # Both signals count, however quickly they follow each other.
    monkeypatch.setattr(workers, "run", lambda test, **_: signal.raise_signal(signal.SIGTERM))
    assert run_json(f"shrink {recorded}")["finished"] is False
    assert main.run(["shrink", recorded]) == 1
    printed = capsys.readouterr().out
    assert f"Not shrunk, after 0 runs\nShrinking stopped early. To finish it: splitbrain shrink {recorded}" in printed


@pytest.mark.slow
def test_filters_narrow_the_events(run_json: Ask, capsys: pytest.CaptureFixture[str]) -> None:
    found = run_json(f"run {TWICE}")
    trace = read_trace(Path(found["run"]))

    def printed(options: str) -> str:
        assert main.run(["explain", *options.split()]) == 1
        return capsys.readouterr().out

    def rows(options: str) -> list[tuple[str, str]]:
        return re.findall(r"(?m)^[ >] +(\d+\.\d)  (.*)", printed(options))

    assert (len(rows("-v")), len(rows("--all"))) == (len(trace.key_events), len(trace.events))
    assert len(rows("--all --node c1")) == sum("c1" in (each.node, each.sender, *each.targets) for each in trace.events)
    assert {key for _, row in rows("--all --key y") for key in re.findall(r"key=(\w)", row)} == {"y"}
    time = f"{found['explanation']['events'][found['explanation']['look_at'][0] - 1]['t'] * 1000:.1f}"
    assert {shown for shown, _ in rows(f"--all --since {time}ms --until {time}ms")} == {time}
    assert re.search(r"def on_Request.*\n(.*\n)*  \* +\d+ ", printed(f"--since {time}ms --until {time}ms"))
    for options, message in (("--node s9", "no node 's9'; it has c0"), ("--since 2s --until 1s", "later than")):
        assert main.run(["explain", *options.split()]) == BAD_INPUT
        assert message in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(("option", "is_listed"), [("", False), ("-v", True)])
def test_only_verbose_output_repeats_the_events_as_rejections_and_value_flows(
    run_json: Ask, cli: Command, option: str, is_listed: bool
) -> None:
    path = Path(run_json(f"run {TWICE} --no-shrink")["run"], "results.json")
    results = read_results(path.parent)
    exchanges = tuple(
        Exchange(operation=0, kind="read", key="x", server=server, request="GET x", text=text, meaning=meaning)
        for server, text, meaning in [("n1", "rejection", "not_leader"), ("n2", "1", "value")]
    )
    story = replace(results.record.story, trails=(ValueFlow("flow of the value", ()),))
    path.write_bytes(
        msgspec.json.encode(replace(results, record=replace(results.record, story=story, responses=exchanges)))
    )
    output = cli(f"explain {option}").stdout
    assert "n2 'GET x'" in output
    assert ["rejection" in output, "flow of the value" in output] == [is_listed, is_listed]


@pytest.mark.slow
def test_a_run_without_a_readable_trace_is_explained_from_its_results(
    run_json: Ask, capsys: pytest.CaptureFixture[str]
) -> None:
    found = run_json(f"run {TWICE}")
    Path(found["run"], "trace.json.gz").write_text("damaged")
    assert main.run(["explain"]) == 1
    assert found["explanation"]["events"][-1]["text"] in capsys.readouterr().out
    assert main.run(["explain", "--all"]) == 1
    assert re.search(r"c\d → s1 +Request ", capsys.readouterr().out)


@pytest.mark.slow
def test_a_failure_without_events_says_how_to_record_them(run_json: Ask, capsys: pytest.CaptureFixture[str]) -> None:
    directory = Path(run_json(f"run {TWICE} --no-shrink")["run"])
    (directory / "trace.json.gz").unlink()
    results = json.loads((directory / "results.json").read_text())
    results["record"]["story"] = None
    (directory / "results.json").write_text(json.dumps(results))
    assert main.run(["explain"]) == 1
    assert f"splitbrain replay {directory} --trace" in capsys.readouterr().out


@pytest.mark.slow
def test_seeds_are_not_shrunk_even_if_one_is_explained(run_json: Ask) -> None:
    series = run_json("run ping_pong --bug previous-ping --seed 0 --seeds 2 --operations 5 --shrink")
    assert (series["verdicts"], series["failure"]) == ({"invalid": 2}, None)
    assert (series["grades"], series["causes"][0]["grade"]) == ({"invalid": 2}, "invalid")
    assert run_json("explain")["explanation"]["shrunk"] is False
    assert not list(Path("runs").glob("*/*/smallest"))
    assert [each["verdict"] for each in run_json("list runs")["items"]] == ["invalid"] * 2


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [10, 200])
def test_a_search_ends_at_the_first_failing_seed(run_json: Ask, seeds: int) -> None:
    Path("kill.json").write_text('[{"family": "kill", "at": {"moment": "sync_done", "n": 9}, "lasts": "10ms"}]')
    options = "--bug volatile-table --faults kill.json --operations 20"
    series = run_json(f"run exactly_once {options} --seed 0 --seeds {seeds} --until-failure")
    assert (series["verdicts"], series["failure"]["seed"], series["exit_code"]) == ({"valid": 2, "invalid": 1}, 2, 1)
    assert run_json("explain")["seed"] == 2


def test_a_valid_run_has_nothing_to_explain(run_json: Ask) -> None:
    assert run_json("run ping_pong --seed 1 --seeds 2 --until-failure")["exit_code"] == 0
    found = run_json("run ping_pong --seed 1")
    assert (found["exit_code"], found["violation"], found["explanation"]) == (0, None, None)
    assert run_json("explain") == found | {"replay": f"splitbrain replay {found['run']}"}


@pytest.mark.slow
def test_results_of_format_1_are_explained(run_json: Ask) -> None:
    found = run_json(f"run {TWICE}")
    path = Path(found["run"]) / "results.json"
    data = json.loads(path.read_text())
    data["record"]["story"] = {"sentences": [{"time": 1, "node": "s1", "text": "s1 is killed"}]}
    path.write_text(json.dumps({name: data[name] for name in ("record", "verdicts", "beyond")}))
    old = run_json("explain")
    assert all(old[name] == found[name] for name in ("violation", "cause", "operations"))
    path.write_text("{")
    assert main.run(["explain"]) == BAD_INPUT


@pytest.mark.slow
@pytest.mark.long
def test_a_campaign_names_the_examples_of_each_failure_group(run_json: Ask) -> None:
    found = run_json("campaign ping_pong --bug previous-ping --seeds 3 --jobs 1")
    (cause,) = found["causes"]
    assert (found["tests"], cause["count"]) == (3, 3)
    assert run_json(f"explain {cause['examples'][0]['run']}")["cause"] == cause["cause"]


@pytest.mark.slow
def test_real_processes_record_the_responding_server_and_the_leader(run_json: Ask) -> None:
    found = run_json("run raft --mode real --servers 3 --faults none --operations 20 --seed 1")
    servers = json.loads((Path(found["run"]) / "servers.json").read_text())
    assert servers["asked"]
    assert set(servers["asked"].values()) <= {each["server"] for each in servers["roles"] if each["role"] == "leader"}


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind != "runs"])
def test_every_list_has_names(run_json: Ask, kind: str) -> None:
    assert run_json(f"list {kind} {'etcd' if kind == 'options' else ''}")["items"][0]["name"]


@pytest.mark.usefixtures("run_json")
def test_the_guide_has_real_options_and_replaces_nothing(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run(["skill", "skills/splitbrain"]) == 0
    guide = Path("skills/splitbrain/SKILL.md")
    for name, rest in re.findall(r"^splitbrain (\w+)(.*)", guide.read_text(), re.MULTILINE):
        assert main.run([name, "--help-all" if name in ("run", "campaign") else "--help"]) == 0
        assert set(re.findall(r"--[\w-]+", rest)) <= set(re.findall(r"--[\w-]+", capsys.readouterr().out))
    guide.write_text("mine")
    assert main.run(["skill", "skills/splitbrain"]) == BAD_INPUT
    assert guide.read_text() == "mine"
