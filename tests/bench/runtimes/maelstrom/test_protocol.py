"""Programs that speak Maelstrom's protocol."""

import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random
from typing import cast

import pytest
from paced_faults import paced_faults

from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import RunResult, run
from splitbrain.bench.runtimes.maelstrom.node import parse_message
from splitbrain.bench.runtimes.maelstrom.operations import RequestedOperation, operations_of, reply_of
from splitbrain.bench.runtimes.maelstrom.requests import parse_reply, request
from splitbrain.bench.runtimes.maelstrom.services import services
from splitbrain.bench.runtimes.maelstrom.topology import TOPOLOGIES
from splitbrain.errors import ContractError, UsageError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND
from splitbrain.systems.maelstrom import OPTIONS
from splitbrain.systems.temporary import root

pytestmark = pytest.mark.real_time

NODES = Path(__file__).parent / "maelstrom_nodes"
SERVICES = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")

linux = pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="programs are run on Linux only")


def run_node(program: str, workload: str, **more: object) -> RunResult:
    """A short run of a node of the tests, or of another program."""
    name, *arguments = program.split()
    path = NODES / name
    command = f"{sys.executable} {path} {' '.join(arguments)}" if name.endswith(".py") else program
    test = Test(
        **{  # type: ignore[arg-type]
            "system": "maelstrom",
            "workload": workload,
            "seed": 1,
            "mode": "real",
            "faults": "none",
            "operations": 60,
            "rate": 200,
            "time": 2 * SECOND,
            "binaries": (("node", command),),
            "options": (("settle", "0s"),),
            **more,
        }
    )
    return run(test)


def op(f: str, value: Value = None, key: Value = None) -> Invocation:
    """An operation."""
    return Invocation(operation=7, process=0, f=f, key=key, input=value, time=0, node="c0")


@pytest.mark.slow
@linux
def test_echo_passes_and_leaves_no_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))  # where no other run leaves anything
    result = run_node("echo.py", "echo")
    assert result.record.grade == "valid"
    assert not list(root().iterdir())
    assert ("messages", "130, 0 of them between nodes: 0.00 per operation") in result.record.facts


@pytest.mark.slow
@linux
def test_duplicate_ids_are_found() -> None:
    assert run_node("echo.py", "unique_ids").record.grade == "valid"
    assert run_node("echo.py bad", "unique_ids").record.grade == "invalid"


@linux
@pytest.mark.slow
def test_a_proxy_is_no_more_consistent_than_its_service() -> None:
    assert run_node("proxy.py lww-kv", "lin_kv", operations=150).record.grade == "invalid"
    stale = run_node("proxy.py seq-kv", "lin_kv", operations=150)
    assert stale.record.grade == "invalid"
    assert any("sequentially consistent" in sentence for sentence in stale.record.beyond)


@linux
@pytest.mark.slow
def test_a_broadcast_without_retries_does_not_survive_a_partition() -> None:
    faults = {"faults": "partition", "operations": 120, "rate": 100, "options": (("settle", "3s"),)}
    assert run_node("broadcast.py", "broadcast", **faults).record.grade == "valid"
    assert run_node("broadcast.py once", "broadcast", **faults).record.grade == "invalid"


@linux
@pytest.mark.slow
def test_nodes_are_killed_and_paused_where_the_program_survives_it() -> None:
    result = run_node(
        "proxy.py lin-kv", "lin_kv", system="maelstrom_restarts", faults="kill,pause,partition,messages", operations=150
    )
    assert result.record.grade == "valid"
    assert any(effect.count for effect in result.record.effects)
    with pytest.raises(UsageError, match="beyond the system's fault model"):
        run_node("proxy.py lin-kv", "lin_kv", faults="kill")


@pytest.mark.slow
@linux
@pytest.mark.parametrize(
    ("program", "problem"),
    [
        ("sh -c 'echo hello; cat'", "n. wrote a line to standard output that is not a message: hello"),
        (
            "sh -c 'echo no library >&2; exit 3'",
            "n. exited unexpectedly with code 3 before it responded to init: no library",
        ),
        (
            'sh -c \'echo {\\"src\\":\\"n9\\",\\"dest\\":\\"c0\\",\\"body\\":{\\"type\\":\\"x\\"}}; cat\'',
            "a message from 'n9' to 'c0', but 'n9' is not a known node",
        ),
    ],
)
def test_a_program_that_breaks_the_protocol_is_a_one_line_error(program: str, problem: str) -> None:
    with pytest.raises(ContractError, match=problem) as raised:
        run_node(program, "echo")
    assert "\n" not in str(raised.value)


@linux
def test_a_program_that_is_not_there_is_a_one_line_error() -> None:
    with pytest.raises(UsageError, match=r"\./nothing is not an executable"):
        run_node("./nothing", "echo")


@linux
@pytest.mark.slow
def test_a_bundled_system_runs_as_a_maelstrom_node() -> None:
    command = f"{sys.executable} -m splitbrain maelstrom-node raft"
    record = run_node(command, "lin_kv", rate=100, **paced_faults("partition", "partition")).record
    assert record.grade == "valid", record.sentence
    assert "partition" in record.tested.episodes


def test_errors_say_whether_the_operation_has_happened() -> None:
    def outcome(workload: str, asked: Invocation, code: int) -> tuple[str, Value]:
        ended = parse_reply(workload, asked, {"type": "error", "code": code, "text": "why"}).completed
        return ended.outcome, ended.output

    write = op("write", 1, "x")
    assert [outcome("lin_kv", write, code)[0] for code in (1, 10, 11, 12, 14, 20, 21, 22, 30)] == ["fail"] * 9
    assert [outcome("lin_kv", write, code)[0] for code in (0, 13, 99, 1000)] == ["info"] * 4
    assert outcome("lin_kv", op("read", None, "x"), 20) == ("ok", None)
    assert outcome("lin_kv", op("read", None, "x"), 13)[0] == "fail"
    assert [outcome("lin_kv", op("cas", (1, 2), "x"), code) for code in (20, 22)] == [("ok", False)] * 2
    assert parse_reply("lin_kv", op("read", None, "x"), {"type": "read_ok"}).completed.outcome == "fail"


@pytest.mark.parametrize(
    ("workload", "asked"),
    [
        ("echo", op("ping", 3)),
        ("unique_ids", op("generate")),
        ("broadcast", op("add", 3)),
        ("g_set", op("add", 3)),
        ("pn_counter", op("add", -3)),
        ("lin_kv", op("read", None, 1)),
        ("lin_kv", op("write", 3, 1)),
        ("lin_kv", op("cas", (3, 4), 1)),
        ("maelstrom_kafka", op("send", 3, "0")),
    ],
)
def test_requests_round_trip_to_operations(workload: str, asked: Invocation) -> None:
    key = None if asked.key is None else "xyz"[int(str(asked.key))]
    body = request(workload, op(asked.f, asked.input, key))
    assert operations_of(body) == [RequestedOperation(asked.f, asked.key, asked.input)]


@pytest.mark.parametrize(
    ("f", "value", "output"),
    [
        ("poll", (("x", 3), ("z", 0)), (("x", ((3, 7),)), ("z", ()))),
        ("commit", (("x", 3), ("z", 0)), None),
        ("committed", ("x", "z"), (("x", 4), ("z", 0))),
    ],
)
def test_one_request_can_query_several_logs(f: str, value: tuple[Value, ...], output: Value) -> None:
    asked = op(f, value)
    body = request("maelstrom_kafka", asked)
    operations = operations_of(body)
    assert operations is not None
    assert [each.key for each in operations] == ["0", "2"]
    assert [each.input for each in operations] == ([None, None] if f == "committed" else [3, 0])
    given = [None, None] if output is None else [found for _, found in cast("Sequence[tuple[str, Value]]", output)]
    ended = parse_reply("maelstrom_kafka", asked, reply_of(body, operations, given)).completed
    assert (ended.outcome, ended.output) == ("ok", output)


def test_replies_of_bundled_systems_follow_the_protocol() -> None:
    def there_and_back(workload: str, asked: Invocation, output: Value) -> tuple[str, Value]:
        body = request(workload, asked)
        operations = operations_of(body)
        assert operations is not None
        reply = reply_of(body, operations, [output], "messages" if workload == "broadcast" else "value")
        ended = parse_reply(workload, asked, reply).completed
        return ended.outcome, ended.output

    assert there_and_back("broadcast", op("read"), (1, 2)) == ("ok", (1, 2))
    assert there_and_back("pn_counter", op("read"), -2) == ("ok", -2)
    assert there_and_back("lin_kv", op("read", None, "x"), None) == ("ok", None)
    assert there_and_back("lin_kv", op("cas", (1, 2), "x"), False) == ("ok", False)
    assert there_and_back("lin_kv", op("cas", (1, 2), "x"), True) == ("ok", True)


@pytest.mark.parametrize("name", SERVICES[:3])
def test_store_responses_follow_the_protocol(name: str) -> None:
    store = services({service: Random(1) for service in SERVICES})[name]
    missing = store.respond("n0", {"type": "read", "key": "k"})
    assert (missing["type"], missing["code"]) == ("error", 20)
    assert store.respond("n0", {"type": "cas", "key": "k", "from": 1, "to": 2})["code"] == 20
    create = {"type": "cas", "key": "k", "to": 2, "create_if_not_exists": True}
    if name == "lww-kv":  # which has never heard of that
        assert store.respond("n0", create)["code"] == 20
    else:
        assert store.respond("n0", create)["type"] == "cas_ok"
        assert store.respond("n0", create)["code"] == 22
    assert store.respond("n0", {"type": "write", "key": "k"})["code"] == 12
    assert store.respond("n0", {"type": "delete", "key": "k"})["code"] == 10
    assert store.respond("n0", {"type": "write", "key": "k", "value": [1]})["type"] == "write_ok"


def test_sequential_store_reads_are_stale_but_monotonic() -> None:
    store = services({service: Random(1) for service in SERVICES})["seq-kv"]
    for value in range(20):
        store.respond("n0", {"type": "write", "key": "k", "value": value})
    assert store.respond("n0", {"type": "read", "key": "k"})["value"] == 19
    seen = [store.respond("n1", {"type": "read", "key": "k"}).get("value", -1) for _ in range(20)]
    assert seen == sorted(seen)
    assert seen[0] < 19
    assert store.respond("n1", {"type": "cas", "key": "k", "from": 19, "to": 20})["type"] == "cas_ok"


def test_timestamps_grow() -> None:
    oracle = services({service: Random(1) for service in SERVICES})["lin-tso"]
    assert [oracle.respond(src, {"type": "ts"})["ts"] for src in ("n0", "n1", "n0")] == [0, 1, 2]


@pytest.mark.parametrize("name", OPTIONS["topology"])
def test_topologies_are_connected_and_symmetric(name: str) -> None:
    names = [f"n{number}" for number in range(7)]
    neighbours = TOPOLOGIES[name](names)
    assert all(one in neighbours[other] for one in names for other in neighbours[one])
    reached, waiting = {"n0"}, ["n0"]
    while waiting:
        new = set(neighbours[waiting.pop()]) - reached
        reached |= new
        waiting += new
    assert reached == set(names)


def test_trees_have_their_declared_fanout() -> None:
    names = [f"n{number}" for number in range(25)]
    most = {name: max(map(len, TOPOLOGIES[name](names).values())) - 1 for name in ("tree", "tree2", "tree3", "tree4")}
    assert most == {"tree": 2, "tree2": 2, "tree3": 3, "tree4": 4}


def test_grid_topology_links_adjacent_nodes() -> None:
    grid = TOPOLOGIES["grid"]([f"n{number}" for number in range(6)])
    assert grid["n1"] == ("n0", "n2", "n4")
    assert grid["n3"] == ("n0", "n4")


def test_a_line_that_is_not_a_message_is_shown_in_part() -> None:
    with pytest.raises(ContractError, match=r"x{100}…"):
        parse_message(b"x" * 500, "n0")


@pytest.mark.parametrize("name", ["lin-kv", "seq-kv"])
@pytest.mark.parametrize(("number", "boolean"), [(1, True), ({"a": [0]}, {"a": [False]})])
def test_stores_distinguish_booleans_from_numbers(name, number, boolean):
    store = services({service: Random(1) for service in SERVICES})[name]
    store.respond("n0", {"type": "write", "key": 0, "value": number})
    assert store.respond("n0", {"type": "cas", "key": 0, "from": boolean, "to": 5})["code"] == 22
    store.respond("n0", {"type": "write", "key": 0, "value": boolean})
    assert repr(store.respond("n0", {"type": "read", "key": 0})["value"]) == repr(boolean)
