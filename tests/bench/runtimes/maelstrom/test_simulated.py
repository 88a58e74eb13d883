"""Maelstrom programs in the simulator: equal runs in five languages, faults, honesty, and a failure from end to end."""

import json
import re
import runpy
import shlex
import subprocess
import sys
from contextlib import closing
from itertools import pairwise
from pathlib import Path
from typing import Any

import languages
import pytest
from traced import PROGRAMS, Host, needs_tracer, require
from traces import trace_of

import splitbrain
from splitbrain import Fault, Request
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.run import RunResult
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.runtimes.tracer import simulation
from splitbrain.bench.storage.run_directory import read_record, read_results
from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.model.record import EXACT_REPLAY
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = [needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

NODES = Path(__file__).parent / "maelstrom_nodes"
HEARTBEAT = shlex.join([sys.executable, "-S", str(languages.PROGRAMS / "heartbeat.py")])
ECHO = """
import json, os, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        reply["echo"] = %s
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"""


def simulated(program: str, directory: str | None = None, **options: Any) -> RunResult:
    options = {"seed": 1, "servers": 2, "time": "1s", "faults": "none", "mode": "simulated", **options}
    return splitbrain.run("maelstrom", directory, binaries={"node": program}, **options)


def echo_command(expression: str) -> str:
    Path("echo.py").write_text(ECHO % expression)
    return shlex.join([sys.executable, "-S", "echo.py"])


def heartbeats(result: RunResult, node: str) -> list[tuple[int, list[str]]]:
    """When the node sent each heartbeat that arrived, and the words of its note."""
    assert result.directory is not None
    lines = map(json.loads, (result.directory / "messages.jsonl").read_text().splitlines())
    sent = (line for line in lines if (line["src"], line["type"], line["kind"]) == (node, "beat", "deliver"))
    return [(line["sent"] - result.record.started_at, line["fields"]["note"].split()) for line in sent]


def run_with_fault(family: str, **amounts: Any) -> RunResult:
    fault = Fault(unit=0, family=family, at=SECOND, lasts=SECOND, on="n0", **amounts)
    return simulated(HEARTBEAT, family, schedule=[fault], time="3s", beyond_tolerance=True)


@pytest.mark.servers
@pytest.mark.slow
@pytest.mark.long_except("go")
@pytest.mark.parametrize("language", languages.TOOLS)
def test_twenty_runs_of_a_seed_are_equal_to_the_byte(language: str) -> None:
    require(languages.TOOLS[language])
    program = languages.build(language, Path.cwd())
    results = [simulated(program, faults="partition") for _ in range(20)]
    assert {(result.grade, result.record.warnings) for result in results} == {("valid", ())}
    assert len({result.record.event_log for result in results}) == 1
    assert simulated(program, faults="partition", seed=2).record.event_log != results[0].record.event_log


@pytest.mark.slow
def test_a_run_is_replayed_and_a_changed_program_is_noticed(capsys: pytest.CaptureFixture[str]) -> None:
    program = echo_command("os.urandom(4).hex()")
    given = ("--mode", "simulated", "--servers", "1", "--time", "1s", "--faults", "none", "--no-shrink")
    assert command(["run", "maelstrom", "--bin", program, "--seed", "1", *given]) == 1
    assert "\nReproduce:" in capsys.readouterr().out
    assert command(["replay", "latest"]) == 1
    assert "Same as recorded" in capsys.readouterr().out
    echo_command("body['echo']")
    assert command(["replay", "latest", "--exact"]) == BAD_INPUT
    assert re.search(r"echo.py \(\w{12}\), now ", capsys.readouterr().err)


@pytest.mark.slow
def test_replay_is_not_promised_for_a_nondeterministic_failure(tmp_path: Path) -> None:
    counter = f"open({str(tmp_path / 'outside')!r}, 'a+b', 0)"
    result = simulated(echo_command(f"-(file := {counter}).write(b'x') - file.tell()"), "run", servers=1)
    assert result.grade == "invalid"
    assert "a rerun differed" in result.record.again
    operation, call, cause = result.record.warnings[-3:]
    assert operation.startswith("First differing operation: number 0")
    assert re.match(r"First differing system call: write of n0 .* at [\d.]+ s writes different bytes", call)
    assert f"the contents of {tmp_path / 'outside'}, which" in cause


@pytest.mark.slow
@pytest.mark.long
def test_a_forced_interruption_is_named_and_no_replay_is_promised() -> None:
    result = simulated(echo_command("any(iter(int, 1))"), "run", servers=1, time="200ms", timeout="100ms")
    assert any(warning.startswith("n0 computed for 2 s without a system call") for warning in result.record.warnings)
    assert "not exactly" in result.record.again


@pytest.mark.slow
@pytest.mark.parametrize(("signal", "errors"), [("SEGV", {"SIGSEGV"}), ("TERM", set())])
def test_only_a_bug_signal_of_a_child_process_is_a_crash(signal: str, errors: set[str]) -> None:
    program = echo_command(f"(os.system('ulimit -c 0; kill -{signal} $$'), body['echo'])[1]")
    result = simulated(program, servers=1, operations=3)
    assert {crash.origin.error for crash in result.record.crashes} == errors


@pytest.mark.slow
def test_a_call_that_is_not_simulated_is_named_when_a_program_does_not_start() -> None:
    program = shlex.join([sys.executable, "-c", "import ctypes; exit(-ctypes.CDLL('librt.so.1').mq_open(b'/a', 0))"])
    with pytest.raises(ContractError, match=r"exited unexpectedly with code 1 .*; n\d.* called mq_open"):
        simulated(program)


@pytest.mark.slow
def test_a_program_that_ends_has_crashed() -> None:
    result = simulated(echo_command("os._exit(3)"), servers=1)
    assert result.grade == "crashed"
    crash = result.record.crashes[0]
    assert (crash.node, crash.origin.error) == ("n0", "exit code 3")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["simulated", "real"])
def test_a_program_has_crashed_although_its_child_keeps_the_output(mode: str) -> None:
    program = echo_command("os._exit(3) if os.fork() else __import__('time').sleep(1000)")
    result = simulated(program, servers=1, mode=mode, timeout="5s")
    assert result.grade == "crashed"
    crash = result.record.crashes[0]
    assert (crash.node, crash.origin.error) == ("n0", "exit code 3")


@pytest.mark.slow
def test_a_flood_ends_the_run_and_is_named() -> None:
    program = shlex.join([sys.executable, "-S", str(PROGRAMS / "flood.py")])
    result = simulated(program, workload="broadcast", servers=3, options={"flood": "300", "topology": "total"})
    assert result.grade == "interrupted"
    assert re.search(r"n\d floods the network: .* of type again\. .* -o flood=3000", result.record.sentence)


@pytest.mark.slow
def test_responses_to_many_requests_are_not_a_flood() -> None:
    assert simulated(echo_command("body['echo']"), servers=1, rate=200, options={"flood": "10"}).grade == "valid"


@pytest.mark.slow
def test_an_event_loop_may_turn_hundreds_of_times_for_a_request() -> None:
    program = echo_command("[__import__('select').select([], [], [], 0) for _ in range(600)] and body['echo']")
    result = simulated(program, servers=1, timeout="100ms", options={"availability": "total"})
    assert (result.grade, result.record.warnings) == ("valid", ())


def test_a_program_may_have_spaces_in_its_path() -> None:
    Path("a b").mkdir()
    Path("a b/node").write_text(f"#!{sys.executable} -S" + ECHO % "body['echo']")
    Path("a b/node").chmod(0o755)
    assert simulated(str(Path("a b/node").absolute()), servers=1).grade == "valid"


@pytest.mark.parametrize(
    ("program", "options", "said"),
    [
        ("go run .", {}, r"build it first \(go build -o node \.\)"),
        ("cat 'node", {}, "no closing quotation"),
        ("cat", {"faults": "between-writes", "beyond_tolerance": True}, "between-writes: .* not to external programs"),
    ],
)
def test_an_invalid_command_gets_advice(program: str, options: dict[str, Any], said: str) -> None:
    with pytest.raises(UsageError, match=said):
        simulated(program, **options)


def test_a_program_that_is_built_in_the_run_gets_a_warning() -> None:
    Path("go").write_text(f"#!{sys.executable} -S" + ECHO % "body['echo']")
    Path("go").chmod(0o755)
    (warning,) = simulated("./go run main.go", servers=1).record.warnings
    assert "a replay may differ: build it first" in warning


@pytest.mark.slow
def test_an_emitted_test_finds_its_program_from_another_folder(monkeypatch: pytest.MonkeyPatch) -> None:
    result, file = simulated(echo_command("-1"), servers=1), Path("tests/test_echo.py").absolute()
    file.parent.mkdir()
    file.write_text(regression_test_source(result, file.parent))
    monkeypatch.chdir("..")
    (test,) = (value for name, value in runpy.run_path(str(file)).items() if name.startswith("test_"))
    with pytest.raises(AssertionError, match="-1"):
        test()


@pytest.mark.slow
def test_a_paused_node_is_silent_and_other_nodes_draw_the_same_numbers() -> None:
    paused, plain = run_with_fault("pause"), simulated(HEARTBEAT, "plain", time="3s")
    times = [time for time, _ in heartbeats(paused, "n0")]
    assert not [time for time in times if SECOND + MILLISECOND < time < 2 * SECOND]
    assert max(times) > 2 * SECOND
    for node in ("n0", "n1"):
        assert [note[1] for _, note in heartbeats(paused, node)][:15] == [
            note[1] for _, note in heartbeats(plain, node)
        ][:15]


@pytest.mark.slow
def test_a_killed_node_starts_as_a_new_process() -> None:
    notes = heartbeats(run_with_fault("kill"), "n0")
    assert len({note[2] for _, note in notes}) == 2
    assert len({note[1] for _, note in notes}) == len(notes)


@pytest.mark.slow
def test_a_jump_moves_the_wall_clock_and_no_timer() -> None:
    notes = heartbeats(run_with_fault("clock.jump", delay=100 * SECOND), "n0")
    offsets = [int(note[0]) - time for time, note in notes]
    assert {abs(offset - offsets[0]) > 10 * MILLISECOND for offset in offsets[10:19]} == {True}
    assert abs(offsets[-1] - offsets[0]) < MILLISECOND
    assert [round((time - notes[0][0]) / SECOND, 1) for time, _ in notes[:25]] == [beat / 10 for beat in range(25)]


@pytest.mark.slow
def test_a_drift_changes_the_pace_of_timers() -> None:
    times = [time for time, _ in heartbeats(run_with_fault("clock.drift", rate=0.5), "n0")]
    gaps = [round((later - time) / MILLISECOND) for time, later in pairwise(times)]
    assert gaps[0] == gaps[-1] == 100
    assert gaps[12] != 100


@pytest.mark.slow
def test_services_respond_in_virtual_time() -> None:
    result = simulated(shlex.join([sys.executable, str(NODES / "proxy.py"), "lin-kv"]), workload="lin_kv", time="3s")
    assert result.grade == "valid"


@pytest.mark.slow
def test_the_trace_follows_a_request_sent_at_the_time_of_the_previous_response() -> None:
    program = shlex.join([sys.executable, str(NODES / "broadcast.py"), "once"])
    cut = Fault(unit=0, family="partition", at=0, lasts=SECOND, on="n1", shape="isolate")
    requests = [Request("add", None, value, 0, 100 * MILLISECOND) for value in (7, 8)]
    requests.append(Request("read", None, "n1", 0))
    result = simulated(program, "run", workload="broadcast", clients=1, schedule=[cut], requests=requests)
    first, second, _ = result.history.operations
    assert first.completed == second.invoked
    at_once = [each.kind for each in trace_of(result).events if (each.node, each.time) == ("c0", first.completed)]
    assert at_once == ["deliver", "complete", "invoke", "send"]


def test_a_missing_tracer_is_explained(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(simulation, "tracer_unavailable_reason", lambda: "this machine or container forbids ptrace")
    assert command(["run", "maelstrom", "--bin", "cat"]) == BAD_INPUT
    said = capsys.readouterr().err
    assert "programs cannot be simulated here, because this machine or container forbids ptrace: " in said
    assert said.endswith("; or use --mode real\n")


@pytest.mark.slow
def test_a_failure_in_real_time_suggests_the_simulator(capsys: pytest.CaptureFixture[str]) -> None:
    given = ("--mode", "real", "--servers", "1", "--operations", "3", "--timeout", "60s", "--faults", "none")
    assert command(["run", "maelstrom", "--bin", echo_command("-1"), *given]) == 1
    assert re.search("shrinks: splitbrain run (?!.*--mode).* --until-failure", capsys.readouterr().out)


@pytest.mark.servers
@pytest.mark.slow
@pytest.mark.long
def test_a_bug_in_a_raft_in_go_is_found_shrunk_explained_and_emitted() -> None:
    require("go")
    program = languages.build_go(PROGRAMS / "raft.go", Path("raft").absolute(), "-ldflags=-X main.bug=reads-locally")
    given = ("--workload", "lin_kv", "--mode", "simulated", "--servers", "3", "--time", "10s", "--seed", "1")
    assert command(["run", "maelstrom", "--bin", program, *given, "--until-failure", "--no-shrink"]) == 1
    assert command(["shrink", "latest", "--emit-test", "test_raft.py"]) == 1
    record, results = read_record(Path("runs/latest")), read_results(Path("runs/latest"))
    assert record is not None
    assert results is not None
    assert record.again == EXACT_REPLAY
    assert results.size.operations <= 10
    assert len(record.effects) <= 3
    assert record.story is not None
    assert ("drop", "append") in [(each.kind, each.message) for each in record.story.events]
    assert [each.family for each in record.effects if each.unit in record.story.needs] == ["partition"]
    (test,) = (value for name, value in runpy.run_path("test_raft.py").items() if name.startswith("test_"))
    with pytest.raises(AssertionError, match="not linearizable"):
        test()
    languages.build_go(PROGRAMS / "raft.go", Path("raft").absolute())
    test()


@pytest.mark.servers
@pytest.mark.slow
def test_the_resting_monitor_of_go_wakes_to_interrupt_a_busy_goroutine(tmp_path: Path) -> None:
    require("go")
    program = languages.build_go(PROGRAMS / "busy.go", tmp_path / "busy")
    with closing(Host(tmp_path)) as host:
        assert 10 <= int(host.run(program)) < 50


@pytest.mark.servers
@pytest.mark.slow
@pytest.mark.long
def test_the_guide_leads_from_a_go_program_to_a_shrunk_failure() -> None:
    require("go")
    guide = (Path(__file__).parents[4] / "docs" / "how-to" / "maelstrom.md").read_text()
    (commands,) = re.findall(r"```sh\n(.*?)```", guide, re.DOTALL)
    subprocess.run(["go", "build", "-o", "node", Path(__file__).with_name("broadcast_once.go")], check=True)
    search, *others = map(shlex.split, commands.splitlines())
    assert [command(words[1:]) for words in ([*search, "--seed", "1", "--time", "10s", "--no-shrink"], *others)] == [
        1,
        1,
        1,
    ]
    assert re.search(r"dropped copy", " ".join(Path("test_node.py").read_text().split()))
