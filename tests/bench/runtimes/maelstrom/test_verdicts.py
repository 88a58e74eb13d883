"""Other people's programs: what they may do, what they are asked, and what is found in their answers."""

import sys
from collections.abc import Sequence
from itertools import product
from pathlib import Path
from random import Random
from statistics import mean
from typing import cast

import pytest
from traces import selected, trace_of

from splitbrain.bench.definition.generators import DONE, Context, Generator, Request, Update, Wait
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.pipeline.run import RunResult, run
from splitbrain.bench.runtimes.crashes.crash import error_or_tail_of
from splitbrain.bench.runtimes.maelstrom.clients import clients_of
from splitbrain.bench.runtimes.maelstrom.command import command_of, folders_of
from splitbrain.bench.runtimes.maelstrom.propagation import PropagationLatency
from splitbrain.bench.runtimes.maelstrom.requests import parse_reply, request
from splitbrain.bench.runtimes.maelstrom.services import NAMES, services
from splitbrain.bench.runtimes.maelstrom.unresponsive_nodes import UnresponsiveNodes
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.workloads.consumers import CatchUp, Consumers
from splitbrain.checkers.verdict import Validity
from splitbrain.errors import UsageError
from splitbrain.histories.event import Completion, Invocation
from splitbrain.histories.operation import Value
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = pytest.mark.real_time

NODES = Path(__file__).parent / "maelstrom_nodes"

linux = pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="programs are run on Linux only")


def run_node(program: str, workload: str, directory: Path | None = None, **more: object) -> RunResult:
    """A short run of a node of the tests."""
    chosen = {
        "faults": "none",
        "operations": 60,
        "rate": 200,
        "mode": "real",
        "binaries": (("node", f"{sys.executable} {NODES / program}"),),
        "options": (("settle", "0s"),),
        **more,
    }
    return run(Test(system="maelstrom", workload=workload, seed=1, **chosen), directory)  # type: ignore[arg-type]


def op(f: str, value: Value = None, key: Value = None) -> Invocation:
    """An operation."""
    return Invocation(operation=7, process=0, f=f, key=key, input=value, time=0, node="c0")


TRANSACTION = op("txn", (("r", 1, None), ("w", 1, 3)))
SHORT_BOUND = (("liveness", "200ms"),)
"""For programs that never serve, so that their runs do not take the default 30 s."""

# Programs


@pytest.mark.slow
@linux
def test_forwarded_requests_and_arbitrary_peer_messages_are_allowed() -> None:
    result = run_node("passes_on.py", "lin-kv", faults="swarm", timeout=60 * SECOND)
    assert result.record.grade == "valid"
    assert {operation.outcome for operation in result.history.operations} == {"ok"}


@linux
@pytest.mark.parametrize(("how", "validity"), [(" late", Validity.INVALID), ("", Validity.VALID)])
@pytest.mark.slow
def test_acknowledgements_credited_to_the_wrong_peer_are_found(how: str, validity: Validity, tmp_path: Path) -> None:
    cut = Fault(unit=0, family="partition", at=0, lasts=60 * SECOND, on="n0,n1", shape="isolate")
    result = run_node(
        f"quorum.py{how}",
        "lin-kv",
        servers=5,
        keys=1,
        rate=60,
        faults="partition",
        schedule=(cut,),
        timeout=250 * MILLISECOND,
        options=(("settle", "0s"), ("liveness", "none")),  # The program does not support `cas`.
        directory=tmp_path / "run",
    )
    assert [verdict.validity for verdict in result.verdicts] == [validity]
    story = result.record.story
    assert (story is not None) == (validity is Validity.INVALID)
    if story is not None:
        assert {event.node for event in selected(trace_of(result), kind="drop")} >= {"n2", "n3", "n4"}
        assert {event.sender for event in selected(trace_of(result), type="merge_ok")} & {"n0", "n1"}


@pytest.mark.slow
@linux
def test_the_node_with_most_peer_requests_is_assumed_to_lead() -> None:
    when = Trigger(moment="role", n=1)
    cut = Fault(unit=0, family="partition", at=when, lasts=60 * SECOND, on="primaries", shape="isolate")
    result = run_node("echo.py leads", "echo", faults="partition", schedule=(cut,), options=(("latency", "0ms"),))
    (effect,) = result.record.effects
    assert effect.detail == "{n0, n2, n3, n4} / {n1}"


@pytest.mark.slow
@linux
@pytest.mark.parametrize("workload", ["txn-list-append", "txn-rw-register"])
@pytest.mark.parametrize(("how", "grade"), [(" torn", "invalid"), ("", "valid")])
def test_transactions_take_effect_at_once(workload: str, how: str, grade: str) -> None:
    result = run_node(f"transacts.py{how}", workload, servers=2, operations=200)
    assert result.record.grade == grade


@pytest.mark.slow
@linux
def test_responses_of_the_wrong_type_are_a_finding() -> None:
    result = run_node("echo.py same", "echo", operations=5, timeout=100 * MILLISECOND, options=SHORT_BOUND)
    assert result.record.grade == "invalid"
    assert 'the answer must be of type echo_ok, and has "echo"' in result.record.sentence


@linux
@pytest.mark.slow
def test_availability_option_sets_the_required_success_rate() -> None:
    total = (("availability", "total"),)
    assert run_node("echo.py", "echo", options=total).record.grade == "valid"
    result = run_node("echo.py moody", "echo", options=total)
    assert result.record.grade == "invalid"
    assert result.found_by == ("availability",)


# Requests


def test_requests_match_maelstroms_clients() -> None:
    assert request("maelstrom_kafka", op("send", 3, "y")) == {"type": "send", "key": "1", "msg": 3}
    both = request("maelstrom_kafka", op("poll", (("k3", 4), ("x", 0))))
    assert both == {"type": "poll", "offsets": {"3": 4, "0": 0}}
    assert request("lin_kv", op("read", None, "z")) == {"type": "read", "key": 2}


@pytest.mark.parametrize(("workload", "f"), [("broadcast", "add"), ("g-set", "add"), ("lin-kv", "write")])
def test_generated_values_start_at_zero(workload: str, f: str) -> None:
    test = Test(system="maelstrom", workload=workload, seed=1)
    requests, context = setup_of(test).workload.calls(test, Random(1)).faults, Context(0, (0,), (0,))
    steps = [requests.next(context) for _ in range(100)]
    assert next(step.input for step in steps if isinstance(step, Request) and step.f in (f, "cas")) in (0, (0, 0))


@pytest.mark.parametrize(("clients", "nodes"), [(5, 9), (2, 9), (3, 3), (7, 3)])
def test_every_node_is_asked(clients: int, nodes: int) -> None:
    names = [f"n{number}" for number in range(nodes)]
    asked = {
        client.next_server() for client in clients_of(clients, names, lambda client, op: None) for _ in range(nodes)
    }
    assert asked == set(names)


def test_workloads_go_by_maelstroms_names_too() -> None:
    def called(system: str, workload: str) -> str:
        return Test(system=system, workload=workload, seed=1).workload

    assert [called("maelstrom", name) for name in ("unique-ids", "lin-kv", "kafka", "g-set", "pn-counter")] == [
        "unique_ids",
        "lin_kv",
        "maelstrom_kafka",
        "g_set",
        "pn_counter",
    ]
    assert called("maelstrom_restarts", "kafka") == "maelstrom_kafka"
    assert called("kafka", "kafka") == "kafka"


def test_transactions_are_checked_at_their_promised_level() -> None:
    def judge(*options: tuple[str, str]) -> str:
        workload = setup_of(Test(system="maelstrom", workload="txn-rw-register", seed=1, options=options)).workload
        return workload.checkers[0].name

    assert judge() == judge(("consistency", "strict-serializable")) == "strict-serializable"
    assert judge(("consistency", "read-committed")) == "read-committed"


def test_duration_and_fraction_options_are_validated() -> None:
    def test(**options: str) -> Test:
        return Test(system="maelstrom", workload="echo", seed=1, options=tuple(options.items()))

    assert plan_of(setup_of(test(settle="12.5s", latency="37ms", availability="0.95"))).faults is not None
    for wrong in ({"settle": "soon"}, {"availability": "1.5"}, {"latency": "5"}):
        with pytest.raises(UsageError, match=next(iter(wrong))):
            plan_of(setup_of(test(**wrong)))


@pytest.mark.parametrize(
    ("system", "families"), [("maelstrom", {"partition"}), ("maelstrom_restarts", {"partition", "kill", "pause"})]
)
def test_default_faults_match_maelstrom(system: str, families: set[str]) -> None:
    plans = [plan_of(setup_of(Test(system=system, workload="lin_kv", seed=seed))).faults for seed in range(30)]
    faults = [fault for plan in plans for fault in plan]
    assert {fault.family for fault in faults} == families
    assert {fault.shape for fault in faults} <= {"isolate", "random-halves", "with-one", "majorities-ring", ""}
    long = plan_of(
        setup_of(Test(system=system, workload="lin_kv", seed=1, time=10_000 * SECOND))
    ).faults  # the end cuts off one only
    assert mean(fault.lasts for fault in long) == pytest.approx(10 * SECOND, rel=0.1)
    assert all(len(plan) > 1 for plan in plans)
    named = plan_of(setup_of(Test(system=system, workload="lin_kv", seed=1, faults="messages.loss"))).faults
    assert {fault.family for fault in named} == {"messages.loss"}


# Answers


@pytest.mark.parametrize(
    ("workload", "asked", "reply", "problem"),
    [
        ("broadcast", op("add", 3), {"type": "broadcast"}, "must be of type broadcast_ok"),
        ("broadcast", op("add", 3), {}, "must be of type broadcast_ok"),
        ("broadcast", op("read"), {"type": "read_ok"}, "read_ok has no field messages"),
        ("broadcast", op("read"), {"type": "read_ok", "messages": 3}, "messages of read_ok is 3"),
        ("g_counter", op("read"), {"type": "read_ok", "value": "3"}, 'value of read_ok is "3"'),
        ("unique_ids", op("generate"), {"type": "generate_ok"}, "generate_ok has no field id"),
        ("maelstrom_kafka", op("send", 1, "x"), {"type": "send_ok", "offset": 1.5}, "offset of send_ok is 1.5"),
        ("maelstrom_kafka", op("poll", (("x", 0),)), {"type": "poll_ok", "msgs": {"0": [7]}}, "msgs of poll_ok"),
        ("txn_rw_register", TRANSACTION, {"type": "txn_ok", "txn": [["r", 1, 2]]}, 'has null for ["w",1,3]'),
        ("txn_rw_register", TRANSACTION, {"type": "txn_ok", "txn": [["r", 1, 2], ["w", 1, 4]]}, 'has ["w",1,4] for'),
        ("txn_rw_register", TRANSACTION, {"type": "txn_ok", "txn": [["r", 2, 2], ["w", 1, 3]]}, 'has ["r",2,2] for'),
    ],
)
def test_responses_have_the_type_and_the_fields_of_the_protocol(
    workload: str, asked: Invocation, reply: dict[str, object], problem: str
) -> None:
    ended, said, _ = parse_reply(workload, asked, reply)
    assert problem in said
    assert ended.outcome in ("fail", "info")


def test_harmless_protocol_deviations_are_accepted() -> None:
    found = parse_reply("txn_rw_register", TRANSACTION, {"type": "txn_ok", "txn": [["r", 1, 0], ["w", 1, 3]]})
    assert found.completed.output == TRANSACTION.input  # 0 is what Go has where there is nothing

    def output(workload: str, asked: Invocation, reply: dict[str, object]) -> Value:
        ended, problem, _ = parse_reply(workload, asked, reply)
        assert (ended.outcome, problem) == ("ok", "")
        return ended.output

    assert output("broadcast", op("read"), {"type": "read_ok", "messages": None}) == ()
    poll = op("poll", (("x", 0), ("y", 0), ("z", 4)))
    logs = output("maelstrom_kafka", poll, {"type": "poll_ok", "msgs": {"0": None, "2": [[4, 7]]}})
    assert logs == (("x", ()), ("y", ()), ("z", ((4, 7),)))
    ids = ({"b": 1, "a": [2]}, {"a": [2], "b": 1}, 2**100, 1.5, "x", [1, None])
    given = [output("unique_ids", op("generate"), {"type": "generate_ok", "id": each}) for each in ids]
    assert given[0] == given[1]
    assert len(set(given)) == 5
    _, _, odd = parse_reply("g_set", op("add", 1), {"type": "add_ok", "value": 1})
    assert odd == "add_ok has the field value, which Maelstrom does not accept"
    ended, problem, odd = parse_reply("broadcast", op("read"), {"type": "read_ok", "messages": [3, 0, 3]})
    assert (ended.output, problem, odd) == ((3, 0), "", "messages of read_ok contains a duplicate element")


def test_propagation_latency_is_measured() -> None:
    everywhere = PropagationLatency("values")

    def take(f: str, asked: int, now: int, value: Value = None, output: Value = None) -> None:
        call = Invocation(operation=0, process=0, f=f, input=value, time=asked * SECOND)
        everywhere.record(call, output, now * SECOND)

    take("add", 0, 1, value=7)
    take("read", 0, 2, output=())  # which was asked for too early to know it
    assert everywhere.summary.endswith("0.000 s at most")
    take("read", 3, 4, output=())
    take("read", 5, 6, output=(7,))
    assert everywhere.summary.endswith("2.000 s at most")


# Services


def test_read_only_requests_may_see_an_old_state_of_the_sequential_store() -> None:
    def outcomes(body: dict[str, object]) -> set[str]:
        found = set()
        for seed in range(40):
            store = services({name: Random(f"{seed} {name}") for name in NAMES})["seq-kv"]
            for value in (1, 2):
                store.respond("n0", {"type": "write", "key": "k", "value": value})
            reply = store.respond("n1", {"key": "k", **body})
            store.respond("n0", {"type": "write", "key": "other", "value": 1})  # from which on n0 sees the newest state
            now = store.respond("n0", {"type": "read", "key": "k"})["value"]
            found.add(f"{reply.get('code', reply['type'])}, then {now}")
        return found

    assert outcomes({"type": "cas", "from": 2, "to": 3}) == {"cas_ok, then 3", "20, then 2", "22, then 2"}
    assert outcomes({"type": "write", "value": 1}) == {"write_ok, then 1", "write_ok, then 2"}  # it may come too late
    assert outcomes({"type": "write", "value": 3}) == {"write_ok, then 3"}


# Consumers


def offsets(asked: Request) -> Sequence[tuple[str, int]]:
    """The logs that are asked for, each with its offset."""
    return cast("Sequence[tuple[str, int]]", asked.input)


def consumer_requests(shows: bool, operations: int = 300) -> tuple[list[Request], list[Request], int]:
    """What consumers ask of logs that keep all, and show it or not: while there are faults, and after that; and the
    time that they took then."""
    logs: dict[Value, list[Value]] = {"x": [], "y": []}
    consumers = Consumers(["x", "y"], Random(1))
    generators: tuple[Generator, Generator] = (consumers, CatchUp(consumers))
    requests: tuple[list[Request], list[Request]] = ([], [])
    now, threads = 0, (0, 1, 2)

    def serve(asked: Request) -> Value:
        if asked.f == "send":
            logs[asked.key].append(asked.input)
            return len(logs[asked.key]) - 1
        assert isinstance(asked.input, tuple)
        if asked.f == "committed":
            return tuple((key, -1) for key in asked.input)
        if asked.f == "commit":
            return None
        return tuple((key, tuple(enumerate(logs[key]))[at : at + 4] if shows else ()) for key, at in offsets(asked))

    for generator, made in zip(generators, requests, strict=True):
        began = now
        while len(made) < operations:
            step = generator.next(Context(now, threads, threads))
            if step is DONE:
                break
            if isinstance(step, Wait):
                assert step.until is not None
                now = step.until
                continue
            assert isinstance(step, Request)
            made.append(step)
            call = Invocation(operation=0, process=0, f=step.f, key=step.key, input=step.input, time=now)
            done = Completion(operation=0, process=0, outcome="ok", output=serve(step), time=now)
            generator.update(Update(step.thread or 0, call))
            generator.update(Update(step.thread or 0, call, done))
    return *requests, now - began


def test_consumers_poll_and_commit_only_offsets_they_have_seen() -> None:
    during, after, took = consumer_requests(shows=True)
    seen: dict[tuple[int | None, Value], int] = {}
    for request_ in during:
        for log, offset in offsets(request_) if request_.f in ("commit", "poll") else ():
            before = seen.get((request_.thread, log), -1)
            if request_.f == "commit":
                seen[request_.thread, log] = max(offset, before)
            else:
                assert 0 <= offset <= before + 1
    assert {request_.f for request_ in during} == {"send", "poll", "commit", "committed"}
    assert {len(offsets(request_)) for request_ in during if request_.f == "poll"} == {1, 2}
    assert {(request_.thread, log) for request_ in after for log, _ in offsets(request_)} == set(
        product(range(3), "xy")
    )
    assert took == 0


def test_unseen_messages_are_polled_again_for_a_while() -> None:
    _, after, took = consumer_requests(shows=False)
    assert took == 10 * SECOND
    assert len(after) < 100


# The command, and what is said of its end


@pytest.mark.slow
@linux
def test_an_unresponsive_node_is_reported_with_its_logged_error() -> None:
    result = run_node("deaf.py", "echo", servers=1, operations=10, timeout=50 * MILLISECOND, options=SHORT_BOUND)
    [warning] = [each for each in result.record.warnings if "responded to none" in each]
    assert "requests, since " in warning
    assert warning.endswith("s: its log shows KeyError: 'node_id' (deaf.py:16)")


def test_a_forwarding_node_is_not_reported_as_unresponsive(tmp_path: Path) -> None:
    silence = UnresponsiveNodes()
    for number in range(6):
        silence.record_request("n0", number, number)
        silence.record_request("n1", number, number)  # which answers the first of them only
    silence.record_response(0)
    silence.record_request("n1", 6, 6 * SECOND)
    silence.record_request("n1", 7, 7 * SECOND)
    silence.record_request("n0", 8, 8 * SECOND)
    assert [*silence.warnings(dict.fromkeys(("n0", "n1"), tmp_path / "none"))] == [
        "n1 responded to none of its last 2 requests, since 6.000 s"
    ]


def test_relative_paths_in_a_command_are_resolved(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for folder in ("lib", "raft"):
        (tmp_path / folder).mkdir()
    for file in ("node.py", "conf.json"):
        (tmp_path / file).touch()
    monkeypatch.chdir(tmp_path)

    def command(line: str) -> Sequence[str]:
        return command_of("node", {"node": line})[1:]

    assert command("python3 node.py lib --conf=conf.json ./lib") == [
        f"{tmp_path}/node.py",
        "lib",
        f"--conf={tmp_path}/conf.json",
        f"{tmp_path}/lib",
    ]
    assert folders_of(["python3", "lib", "--directory", "."]) == [tmp_path / "lib"]
    assert folders_of(["python3", "-m", "node"]) == [tmp_path / "node.py"]
    assert command("python3 -m splitbrain maelstrom-node raft --directory .")[3:] == ["raft", "--directory", "."]
    with pytest.raises(UsageError, match=r"chmod \+x"):
        command("conf.json")


FRAMES = "".join(f"\tat some.Frame.number{number}(Frame.java:{number})\n" for number in range(99))


@pytest.mark.parametrize(
    ("log", "cause"),
    [
        (
            "panic: no key\n\ngoroutine 1:\n\t/go/src/runtime/a.go:2 +0x1\n\t/b/main.go:7 +0x1\nexit status 2\n",
            "panic: no key (main.go:7)",
        ),
        (
            f'Exception in thread "main" E: outer\n{FRAMES}Caused by: E: inner\n{FRAMES}',
            "Caused by: E: inner (Frame.java:0)",
        ),
        (
            "Traceback (most recent call last):\n  File \"/a/b.py\", line 7, in <module>\n    y\nKeyError: 'id'\n",
            "KeyError: 'id' (b.py:7)",
        ),
        (
            "thread 'main' panicked at main.rs:1:2:\nno key\nnote: run with\n",
            "thread 'main' panicked at main.rs:1:2: no key",
        ),
        (
            "/a.js:1\n  x\n  ^\n\nTypeError: no key\n    at x (node:fs:1:2)\n    at y (/b/a.js:3:4)\n\nNode.js v20\n",
            "TypeError: no key (a.js:3)",
        ),
        (
            f"a:1\n  x\n  ^\n\nError [ERR_X]: no a\n{FRAMES}{{\n  code: 'X'\n}}\n\nNode.js v20\n",
            "Error [ERR_X]: no a (Frame.java:0)",
        ),
        ("a.rb:1:in `x': no key (KeyError)\n\tfrom a.rb:2\n", "a.rb:1:in `x': no key (KeyError)"),
        ("cannot open it\n" + "".join(f"frame {number} of 99\n" for number in range(99)), "cannot open it"),
        ("db: src/log.c:63: add: Assertion `len > 0' failed.\nbye\n", "src/log.c:63: add: Assertion `len > 0' failed"),
        (
            "7:M 18 May 2030 16:02:15.549 # ==> log.c:552 'pos > 0' is not true\n" + "a line of the report\n" * 500,
            "log.c:552 'pos > 0' is not true",
        ),
        ("one\ntwo\n", "one | two"),
    ],
)
def test_the_line_with_the_cause_is_found(log: str, cause: str, tmp_path: Path) -> None:
    file = tmp_path / "n0.log"
    file.write_text(log)
    assert error_or_tail_of(file) == cause


def test_an_argument_may_be_longer_than_a_file_name() -> None:
    argument = f"--config={'x' * 300}"
    command = command_of("node", {"node": f"python3 {argument}"})
    assert command[1:] == [argument]
    assert folders_of(command) == []
