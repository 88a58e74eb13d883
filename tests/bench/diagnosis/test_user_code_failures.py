"""Failures of users' own code: tracebacks, stalls, and ports."""

import re
from pathlib import Path

import explained_services
import pytest
from explained_services import mapped, mistyped, stalled, unmapped
from traces import selected, trace_of

from splitbrain import ContractError, Request, Test, UsageError, run, service
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.sets import set_full
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.reports.events.schema import IMPORTANT, UNCAUGHT
from splitbrain.reports.model.checked_run import CheckedRun, shrinkage
from splitbrain.reports.model.record import Size
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord
from splitbrain.reports.trace.from_history import trace_of_history
from splitbrain.systems.primary_backup.client import Client

SOURCE = Path(explained_services.__file__).read_text().splitlines()


def line(comment: str) -> str:
    (number,) = (number for number, text in enumerate(SOURCE, 1) if text.endswith(f"# {comment}"))
    return f"explained_services.py:{number}"


@pytest.mark.slow
def test_a_typo_in_a_session_gets_its_traceback_and_is_not_shrunk(tmp_path: Path) -> None:
    result = run(Test(mistyped, seed=1, faults="none"), tmp_path / "run")
    (crash,) = result.record.crashes
    assert re.fullmatch(r"c\d at 0\.\d{3} s: Typo raised AttributeError: [^;]*", crash.sentence)
    assert crash.traceback[-2].startswith(f"{line('the typo')} in request: return [op.key, op.value]")
    assert crash.traceback[-1].startswith('where op.key = "')
    assert crash.traceback[-2] in result.explain()
    assert shrink(result).runs == 0


@pytest.mark.slow
def test_the_events_before_a_crash_are_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def server(self: Client, ctx: object, request: object) -> str | None:
        names, number = ["s1"], self.view.number
        return names[number]

    monkeypatch.setattr(Client, "server", server)
    result = run(Test("primary_backup", seed=1, faults="none"), tmp_path / "run")
    assert re.fullmatch(r'where names = \["s1"\], number = \d', result.record.crashes[0].traceback[-1])
    trace = trace_of(result)
    (handler,) = selected(trace, id=trace.failure - 1, type="ViewReply", sender="vs")
    assert re.fullmatch(
        r"IndexError \(list index out of range\) at \S*test_user_code_failures.py:\d+", handler.errors[0]
    )
    calls = [(trace.functions[call.function].name.rpartition(".")[2], call.depth) for call in handler.code]
    assert calls == [("on_ViewReply", 0), ("ask", 1), ("server", 2)]


def test_a_crash_during_an_invocation_is_reported_at_that_invocation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Client, "ask", lambda self, ctx: self.nothing)
    story = run(Test("primary_backup", seed=1, faults="none"), tmp_path / "run").record.story
    assert story is not None
    assert story.events[-1].kind == "invoke"
    assert "raises AttributeError" in story.events[-1].text


@pytest.mark.slow
def test_a_stall_says_what_ended_a_task_and_where_the_others_wait(tmp_path: Path) -> None:
    options = {"ignore_in_log": "KeyError"}  # Otherwise the dead task is the failure.
    result = run(Test(stalled, seed=1, faults="none", clients=1, operations=3, options=options), tmp_path / "run")
    trace = trace_of(result)
    (ended,) = (event.details[UNCAUGHT] for event in selected(trace, IMPORTANT, node="s1") if event.errors)
    assert re.fullmatch(rf"KeyError .* at {line('the lookup')}, which ends work", ended)
    (final,) = trace.final_states
    assert f"save ({line('the wait')})" in final.tasks
    assert (final.timers, final.in_flight) == ((), 0)
    assert result.record.story.states[0].startswith("s1: ")


@pytest.mark.slow
def test_servers_that_use_localhost_get_an_explanation() -> None:
    with pytest.raises(ContractError, match=r"not ready .* at 127.0.0.1:\d+, but each server has its own machine"):
        run(Test(unmapped, seed=1))


@pytest.mark.parametrize("mode", ["simulated", pytest.param("real", marks=pytest.mark.slow)])
def test_ports_of_localhost_lead_to_their_servers(mode: str) -> None:
    requests = [Request("read", "x", thread=thread, at="10ms") for thread in range(3)]
    result = run(Test(mapped, seed=1, mode=mode, clients=3, requests=requests, faults="none", time="200ms"))
    assert [each.outcome for each in result.history.operations] == ["ok"] * 3


def test_ports_must_fit_the_servers() -> None:
    with pytest.raises(UsageError, match="a different number for each of the 3 servers"):
        service("few", explained_services.on_one_machine, explained_services.Session, port=(5001, 5001, 5002))
    with pytest.raises(ContractError, match="has ports for 3 servers"):
        run(Test(mapped, servers=2))


def test_fewer_servers_are_named() -> None:
    assert shrinkage(Size(2, 1, 1), Size(9, 4, 5)) == "Shrunk run: operations 9 → 2, faults 4 → 1, 4 servers removed"


def test_lost_elements_are_counted_and_their_first_failover_is_reported() -> None:
    def operation(index: int, f: str, given: object, output: object, time: int) -> Operation:
        times = {"call": 2 * index, "return_": 2 * index + 1, "invoked": time, "completed": time + 1}
        return Operation(index=index, process=0, f=f, key=None, input=given, output=output, outcome="ok", **times)  # type: ignore[arg-type]

    adds = [operation(number, "add", number, None, 2 * number) for number in range(50)]
    history = History([*adds, operation(50, "read", None, tuple(range(20)), 900)])
    verdict = set_full().check(history, Budget(seconds=None))
    leaders = (("n1", 0), ("n2", 200), ("n2", 300), ("n3", 400), ("n1", 500), ("n3", 600))
    roles = tuple(RoleSpan(name, "leader", start, start + 50) for name, start in leaders)
    servers = ServerRecord(names=("n1", "n2", "n3"), asked={}, roles=roles, logs=())
    record = run(Test("ping_pong", bug="previous-ping", seed=0, operations=5)).record
    assert selected(trace_of_history(CheckedRun(record, history, [verdict], servers)), node="n2", role="leader")
    violation = CheckedRun(record, history, [verdict]).violation
    assert violation is not None
    assert violation.sentence.endswith("a list of 20 elements (lost: the value 20 and 29 other values)")
