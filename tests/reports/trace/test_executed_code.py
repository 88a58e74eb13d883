"""The key events and source lines of external servers, from traffic and steps that are written out here."""

from base64 import b64encode
from collections.abc import Sequence
from random import Random
from zlib import compress

import pytest
from msgspec.json import encode
from msgspec.structs import replace
from samples.handmade import MS, build, invalid_verdict, record

from splitbrain.reports.events.schema import Event, Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.trace.external.code.functions import TOP_LEVEL, FunctionIndex
from splitbrain.reports.trace.external.observed import ExternalTimeline
from splitbrain.reports.trace.from_programs import trace_of_programs
from splitbrain.reports.traffic.execution import Execution, Line, SourceFile, Step
from splitbrain.reports.traffic.observations import FileCall, Traffic
from splitbrain.reports.traffic.transfer import Transfer

FILE = SourceFile("kv.c", "void serve() {\n" + "    step();\n" * 10 + "}\n")
IDLE = Step("idle", 0)


def transfer(connection: int, src: str, dst: str, time: int, data: bytes) -> Transfer:
    return Transfer(connection, min(src, dst), 7000, src, dst, len(data), time * MS, time * MS, False, data)


def trace_of(transfers: Sequence[Transfer], steps: Sequence[Step] = (), calls: Sequence[FileCall] = ()) -> Trace:
    """n1 acknowledges `x = 1` at 5 ms, and a read at n2 misses it at 50 ms. The `steps` are those of n2."""
    history = build([(0, "write", 1, None, "ok", 1, 5), (0, "read", None, None, "ok", 49, 50)])
    history = history.with_operations(replace(each, node="c0", key="x") for each in history.operations)
    servers = ServerRecord(names=("n1", "n2", "n3"), asked={0: "n1", 1: "n2"}, roles=(), logs=())
    run = CheckedRun(
        record(findings=(), ended_at=60 * MS), history, [invalid_verdict(history, "stale read", [0, 1])], servers
    )
    write = transfer(9, "c0", "n1", 1, b"set x 1"), transfer(9, "n1", "c0", 5, b"ok")
    traffic = Traffic(sorted((*write, *transfers), key=lambda each: each.arrived), (), calls)
    return trace_of_programs(
        ExternalTimeline(run, (), traffic, execution=Execution({"n2": steps})), has_compound_operations=False
    ).trace


def read(task: int, connection: int, offset: int = 0) -> Step:
    return Step("read", 10 * MS, task, connection=connection, offsets=range(offset, offset + 1))


def executed_line(task: int, line: int) -> Step:
    return Step("lines", 10 * MS, task, [Line(FILE, line)])


def lines_of(event: Event) -> list[int]:
    return [line for call in event.code for line in call.lines]


def deliveries(*steps: Step) -> list[tuple[list[int], str]]:
    """The lines and labels of two messages on connection 1, and of one on connection 2."""
    transfers = [transfer(number, "n1", "n2", 8 + index, b"m") for index, number in enumerate((1, 1, 2))]
    events = trace_of(transfers, steps).events
    return [(lines_of(event), event.text) for event in events if (event.kind, event.node) == ("deliver", "n2")]


def test_threads_keep_the_messages_that_they_read() -> None:
    assert deliveries(read(1, 1, offset=1), read(2, 2), executed_line(1, 2), executed_line(2, 3)) == [
        ([], ""),
        ([2], ""),
        ([3], ""),
    ]


@pytest.mark.parametrize("tasks", [(1, 1, 1), (1, 2, 3)], ids=["event loop", "worker"])
def test_lines_that_may_belong_to_either_message_are_a_burst(tasks: tuple[int, int, int]) -> None:
    burst = [2], "(in a burst of 2)"
    assert deliveries(read(tasks[0], 1), read(tasks[1], 2), executed_line(tasks[2], 2)) == [burst, ([], ""), burst]


def test_lines_after_a_sleep_belong_to_a_message_only_if_they_lead_to_its_response() -> None:
    steps = read(1, 1), executed_line(1, 2), Step("sleep", 0, 1), IDLE, executed_line(1, 3)
    for connection, expected in ((1, [2, 3]), (2, [2])):
        end = Step("send", 20 * MS, 1, connection=connection), Step("poll", 0, 1)
        assert deliveries(*steps, *end)[0] == (expected, "")


def test_a_thread_keeps_its_message_while_it_waits_for_the_disk() -> None:
    steps = (
        read(1, 1),
        executed_line(1, 2),
        Step("file", 10 * MS, 1),
        IDLE,
        read(2, 2),
        executed_line(2, 4),
        executed_line(1, 3),
    )
    assert deliveries(*steps) == [([2, 3], ""), ([], ""), ([4], "")]


def test_a_file_call_shows_the_lines_up_to_it_unless_it_was_not_recorded() -> None:
    calls = [FileCall("n2", time * MS, "write", "log", number=number) for number, time in ((1, 10), (2, 11))]
    trace = trace_of((), (executed_line(1, 2), Step("file", 10 * MS, 1, file_call=1), executed_line(1, 3)), calls)
    found = [(event.kind, lines_of(event)) for event in trace.events if event.node == "n2"]
    assert found == [("timer", [2, 3]), ("file", [2]), ("file", [])]


@pytest.mark.parametrize("incidental", ["} else if isPut {", "done := make(chan int)", "kv.mu.Unlock()", "}"])
def test_a_row_names_a_statement_that_did_something(incidental: str) -> None:
    file = SourceFile("kv.go", f"func get() {{ {{ {{\n{incidental}\nreply.Value = data[key]\n{incidental}\n}} }} }}\n")
    steps = read(1, 1), Step("lines", 10 * MS, 1, [Line(file, number) for number in (2, 3, 4)])
    trace = trace_of([transfer(1, "n1", "n2", 8, b"m")], steps)
    assert [event.code[0].entry for event in trace.events if event.code] == [3]


@pytest.mark.slow
def test_the_source_of_a_large_program_is_limited() -> None:
    random = Random(1)
    files = [SourceFile(f"{n}.c", f'void f() {{\nputs("{random.randbytes(500).hex()}");\n}}') for n in range(3000)]
    transfers, steps = [], []
    for connection in range(10, 110):
        transfers.append(transfer(connection, "n1", "n2", 10, b"m"))
        steps += read(1, connection), Step("lines", 0, 1, [Line(file, 2) for file in random.sample(files, 60)]), IDLE
    plain, with_source = (len(b64encode(compress(encode(trace_of(transfers, each))))) for each in ((), steps))
    assert 20_000 < with_source - plain < 50_000


def test_a_short_value_and_the_last_election_are_key_events() -> None:
    transfers = [
        transfer(1, "n1", "n3", 2, b'{"key":"x","term":1}'),
        transfer(1, "n1", "n3", 3, b'{"key":"x","value":1}'),
        transfer(2, "n2", "n3", 10, b'{"type":"vote","term":2}'),
        transfer(2, "n2", "n3", 20, b'{"type":"vote","term":3}'),
        transfer(2, "n3", "n2", 21, b'{"type":"voted"}'),
        transfer(2, "n2", "n3", 30, b'{"type":"append","voted":0}'),
    ]
    assert [event.time // MS for event in trace_of(transfers).key_events if event.message] == [3, 20, 21]


@pytest.mark.parametrize(
    ("path", "text", "name"),
    [
        ("a.c", '#define F(x) {\nint table[] = {1};\nstatic int *\nget(int a)\n{\nputs("}"); HERE;\n}', "get"),
        ("a.cc", "namespace kv {\nclass A {\nvoid f();\nbool operator<(A a) const {\nHERE;\n}\n};\n}", "operator<"),
        ("a.cc", "Log::Log(int n) : n_(n) {\nif (n) { f('{'); }\nHERE;\n}", "Log::Log"),
        ("a.go", "type T struct {\nf func()\n}\nfunc (t *T) Put(v interface{}) {\ngo func() {\nHERE\n}()\n}", "Put"),
        ("a.rs", "impl<'a> A<'a> {\n  #[inline(never)]\n  pub(crate) fn get(k: [u8; 4]) {\nHERE\n}\n}", "get"),
        ("a.py", "def outer():\n  async def inner():\n    HERE", "inner"),
        ("a.py", "def f():\n  pass\nHERE", TOP_LEVEL),
    ],
)
def test_functions_are_found_in_the_text(path: str, text: str, name: str) -> None:
    line = Line(SourceFile(path, text), text[: text.index("HERE")].count("\n") + 1)
    assert FunctionIndex().function_at(line).name == name
