"""Stories of code that they were not written for: tracebacks, files and lines, stalls, and reasons that are true."""

import re
from pathlib import Path

import explained_services
import pytest
from explained_services import mapped, mistyped, renamed, stalled, threaded, unmapped, unsynced

from splitbrain import ContractError, Fault, Request, System, Test, UsageError, run, service
from splitbrain.bench.run import RunResult
from splitbrain.bench.shrinking.search import shrink
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.sets import set_full
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.reports.judged_run import JudgedRun, shrinkage
from splitbrain.reports.record import Size
from splitbrain.reports.server_record import RoleSpan, ServerRecord
from splitbrain.reports.story.resent_requests import resend
from splitbrain.reports.story.sketch import sketch
from splitbrain.reports.story.state_changes import in_words, lost_in_restart
from splitbrain.reports.story.steps import ABSENT, Change, Step
from splitbrain.reports.story.trace import Trace
from splitbrain.reports.story.values import tells_of
from splitbrain.reports.summary import event_lines
from splitbrain.systems.primary_backup.client import Client

SOURCE = Path(explained_services.__file__).read_text().splitlines()


def line(comment: str) -> str:
    (number,) = (number for number, text in enumerate(SOURCE, 1) if text.endswith(f"# {comment}"))
    return f"explained_services.py:{number}"


def told(result: RunResult) -> str:
    assert result.record.story is not None
    return "\n".join((*result.record.story.lines(), *(each.text for each in event_lines(result.record))))


def killed_after_a_write(system: System, where: Path) -> RunResult:
    requests = [Request("write", "x", 41, at="100ms"), Request("read", "x", at="1s"), Request("read", "x", at="1.1s")]
    kill = Fault(family="kill", at="300ms", lasts="100ms")
    tests = (Test(system, seed=seed, clients=1, requests=requests, schedule=[kill]) for seed in range(20))
    return run(next(test for test in tests if run(test).found_by), where, trials=False)


@pytest.mark.slow
@pytest.mark.parametrize("system", [unsynced, threaded])
def test_a_write_without_a_sync_is_told_with_its_file_and_line(system: System, tmp_path: Path) -> None:
    text = told(killed_after_a_write(system, tmp_path / "run"))
    assert f"s1 had written x = 41 to `log` ({line('the write')}) but not synced it when it was killed" in text
    assert f'writes ["x", 41] to `log` ({line("the write")}) but does not sync it yet' in text
    assert not re.search(r"0{6}|wake|Data|Syn|syncs|Look at", text)


def test_a_rename_without_a_sync_of_the_directory_is_told(tmp_path: Path) -> None:
    text = told(killed_after_a_write(renamed, tmp_path / "run"))
    assert f"had renamed `log.new` to `log` ({line('the rename')}) but not synced the directory when" in text
    assert re.search(r"to `log.new` \(\S+\) and syncs it", text)
    assert "although its disk has it" not in text


def test_a_typo_in_a_session_gets_its_traceback_and_is_not_shrunk(tmp_path: Path) -> None:
    result = run(Test(mistyped, seed=1, faults="none"), tmp_path / "run")
    (crash,) = result.record.crashes
    assert re.fullmatch(r"c\d at 0\.\d{3} s: Typo raised AttributeError: [^;]*", crash.sentence)
    assert crash.traceback[-2].startswith(f"{line('the typo')} in request: return [op.key, op.value]")
    assert crash.traceback[-1].startswith('where op.key = "')
    assert crash.traceback[-2] in result.explain()
    assert shrink(result).runs == 0


def test_the_events_before_a_crash_are_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def server(self: Client, ctx: object, request: object) -> str | None:
        names, number = ["s1"], self.view.number
        return names[number]

    monkeypatch.setattr(Client, "server", server)
    result = run(Test("primary_backup", seed=1, faults="none"), tmp_path / "run")
    assert re.fullmatch(r'where names = \["s1"\], number = \d', result.record.crashes[0].traceback[-1])
    text = told(result)
    assert re.search(r"gets ViewReply from vs.* raises IndexError \(list index out of range\) at \S*test_own", text)
    assert re.search(r"systems/primary_backup/client.py: on_ViewReply \d+-\d+, ask \d+ \d+; \S*test_own_code", text)


def test_a_crash_at_an_invocation_is_told_there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Client, "ask", lambda self, ctx: self.nothing)
    story = run(Test("primary_backup", seed=1, faults="none"), tmp_path / "run").record.story
    assert story is not None
    assert story.events[-1].kind == "invoke"
    assert "raises AttributeError" in story.sentences[-1].text


def test_a_stall_says_what_ended_a_task_and_where_the_others_wait(tmp_path: Path) -> None:
    text = told(run(Test(stalled, seed=1, faults="none", clients=1, operations=3), tmp_path / "run"))
    assert re.search(rf"s1 raises KeyError .* at {line('the lookup')}, which ends work", text)
    assert f"save ({line('the wait')})" in text
    assert "has no timer, and no message is on its way to it" in text


@pytest.mark.slow
def test_servers_at_localhost_are_told_why_they_find_nobody() -> None:
    with pytest.raises(ContractError, match=r"not ready .* at 127.0.0.1:\d+, but each server has a machine of its own"):
        run(Test(unmapped, seed=1))


@pytest.mark.parametrize("world", ["simulated", pytest.param("local", marks=pytest.mark.slow)])
def test_ports_of_localhost_lead_to_their_servers(world: str) -> None:
    requests = [Request("read", "x", thread=thread, at="10ms") for thread in range(3)]
    result = run(Test(mapped, seed=1, world=world, clients=3, requests=requests, faults="none", time="200ms"))
    assert [each.outcome for each in result.history.operations] == ["ok"] * 3


def test_ports_must_fit_the_servers() -> None:
    with pytest.raises(UsageError, match="another number for each of the 3 servers"):
        service("few", explained_services.on_one_machine, explained_services.Session, port=(5001, 5001, 5002))
    with pytest.raises(ContractError, match="has ports for 3 servers"):
        run(Test(mapped, servers=2))


def test_a_broadcast_is_no_resend_and_an_answer_rules_out_that_none_came() -> None:
    def gets(position: int, node: str, src: str, caused_by: int) -> Step:
        return Step(position, position, "deliver", node, src, "request", caused_by=caused_by)

    steps = [Step(0, 0, "timer", "c0"), gets(1, "s1", "c0", 0), gets(2, "s2", "c0", 0), Step(3, 3, "timer", "c0")]
    steps += [gets(4, "s2", "c0", 3), gets(5, "c0", "s2", 4), gets(6, "s1", "c0", 5), gets(7, "s1", "c0", 0)]
    trace = Trace(steps, ("s1", "s2"))
    assert resend(trace, steps[1:3]) is None
    assert resend(trace, [*steps[1:3], steps[4]]) == (steps[2], steps[4], False, True)
    assert resend(trace, [steps[1], steps[6]]) == (steps[1], steps[6], False, False)
    assert resend(trace, [steps[1], steps[7]]) == (steps[1], steps[7], True, True)


def test_a_term_in_json_is_not_taken_for_a_value() -> None:
    assert not tells_of(b'{"term": 2, "entries": [[2, ["x"]]]}\n', "x", 2)
    assert tells_of(b'{"term": 1, "entries": [[1, ["x", 2]]]}\n', "x", 2)
    assert tells_of(b'{"key": "x", "value": 2}', "x", 2)
    assert tells_of(b"SET x 2\r\n", "x", 2)


def test_a_restart_drops_nothing_that_it_has_loaded_as_a_whole() -> None:
    kill = Step(0, 0, "kill", "s1", changes=tuple(Change(("store", key), 1, ABSENT) for key in "xy"))
    start = Step(1, 1, "start", "s1", changes=(Change(("store",), ABSENT, {"x": 1}),))
    assert [each.path for each in lost_in_restart(kill, start)] == [("store", "y")]


def test_long_values_show_where_they_differ() -> None:
    same = " ".join(map(str, range(100)))
    assert in_words(Change(("x",), f"{same} 7", f"{same} 8"), 60) == 'sets x from …97 98 99 7" to …97 98 99 8"'


def test_fewer_servers_are_named() -> None:
    assert shrinkage(Size(2, 1, 1), Size(9, 4, 5)) == "Shrunk to 2 of 9 operations, 1 of 4 faults and 1 of 5 servers"


def test_lost_elements_are_counted_and_their_first_failover_is_told() -> None:
    def operation(index: int, f: str, given: object, output: object, time: int) -> Operation:
        times = {"call": 2 * index, "return_": 2 * index + 1, "invoked": time, "completed": time + 1}
        return Operation(index=index, process=0, f=f, key=None, input=given, output=output, outcome="ok", **times)  # type: ignore[arg-type]

    adds = [operation(number, "add", number, None, 2 * number) for number in range(50)]
    history = History([*adds, operation(50, "read", None, tuple(range(20)), 900)])
    verdict = set_full().check(history, Budget(seconds=None))
    leaders = (("n1", 0), ("n2", 200), ("n2", 300), ("n3", 400), ("n1", 500), ("n3", 600))
    roles = tuple(RoleSpan(name, "leader", start, start + 50) for name, start in leaders)
    story = sketch(history, [verdict], ServerRecord(names=("n1", "n2", "n3"), asked={}, roles=roles, logs=()))
    assert story is not None
    assert "n2 reports that it is leader, after n1" in [each.text for each in story.sentences]
    record = run(Test("ping_pong", bug="previous-ping", seed=0, operations=5)).record
    violation = JudgedRun(record, history, [verdict]).violation
    assert violation is not None
    assert violation.sentence.endswith("a list of 20 elements to “read” (lost: the value 20 and 29 other values)")
