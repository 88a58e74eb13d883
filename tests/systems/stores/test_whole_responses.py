"""Responses that are too long, cut off or followed by more text, from scripted sockets and from a real server."""

import re
import subprocess
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from scripted_runs import execute, verdict_of
from store_clients import Client, Servers
from traced import needs_tracer

from splitbrain import Command, ContractError, Fault, Http, Lines, Process, Redis, Request, check, run
from splitbrain.support.limits import MAX_RESPONSE_BYTES

HTTP = Http(write="PUT /{key} {value}", read="GET /{key}", value="{value}")
WORDS = {"write": "set {key} {value}", "read": "get {key}"}
LINES = Lines(**WORDS, value="VALUE {value}")
SYSTEM = "habit_stores:system"
FAULT_FREE: dict[str, Any] = {"faults": "none", "operations": 40, "seed": 1, "trials": False, "diagnose": False}
BULK = b"x" * 4_000_000


def packets(data: bytes, size: int = 1400) -> list[bytes]:
    return [data[start : start + size] for start in range(0, len(data), size)]


@pytest.mark.parametrize(
    ("client", "reads", "verdict"),
    [
        (LINES, [b"VALUE 7 rev=2\n"], "unrecognized-read"),
        (LINES, [b"VALUE 6 rev=2\n"], "invalid"),
        (replace(LINES, value=re.compile(r"^VALUE (\S+) rev=\d+$")), [b"VALUE 7 rev=2\n"], "valid"),
        (replace(LINES, value=lambda response: response.text.split()[1]), [b"VALUE 7 rev=2\n"], "valid"),
        (LINES, [[b"VALUE 7\n", b"999\n"], b"VALUE 7\n"], "unrecognized-read"),
        (LINES, [[b"VALUE 7\n", b"408 idle timeout\n"], b"VALUE 7\n"], "valid"),
        (LINES, [b"VALUE 7\n\n> "], "valid"),
        (LINES, [b"VALUE 7 \n", b"VALUE 7 \n"], "valid"),
        (LINES, [b"VALUE 7\n", b"VALUE 7 \n"], "unrecognized-read"),
        (replace(LINES, value="{value}"), [b"7 error\n"], "unrecognized-read"),
        (replace(LINES, value=re.compile(r'"v": (\d+)')), [b'{"v": 7, "rev": 2}\n'], "valid"),
        (replace(LINES, value=re.compile(r"(\d+)$")), [b"VALUE -7\n"], "unrecognized-read"),
        (replace(LINES, value="v"), [b'{"v": 7, "v": 6}\n'], "unrecognized-read"),
    ],
)
def test_text_beside_a_value_must_be_declared(client: Lines, reads: list[Any], verdict: str) -> None:
    connection = Client(client, Servers(n1=[b"OK\n", *reads])).connection
    steps = [execute(connection, 0, "write", "x", 7)]
    steps += [execute(connection, index, "read", "x") for index in range(1, len(reads) + 1)]
    assert verdict_of(steps) == verdict


@pytest.mark.parametrize("client", [HTTP, replace(HTTP, value=None), LINES], ids=["whole", "bare", "lines"])
@pytest.mark.parametrize(
    ("text", "may_be_lost"),
    [
        *((text, True) for text in ("key not found", "NOT_FOUND", "ERR no such key", "error: x does not exist")),
        *((text, True) for text in ("no value", "ERR unknown key", "error: missing", '{"error": "KeyNotFound"}')),
        *((text, False) for text in ("no leader", "ERR timeout", "error: not the leader", "leader not found")),
    ],
)
def test_an_error_that_may_report_a_missing_key_hides_no_loss(client: Any, text: str, may_be_lost: bool) -> None:
    def verdict_with(*operations: tuple[Any, ...]) -> str:
        texts = ["OK" if f == "write" else text for f, *_ in operations]
        head = "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n"
        framed = [f"{each}\n" if client is LINES else head.format(len(each)) + each for each in texts]
        connection = Client(client, Servers(n1=[each.encode() for each in framed])).connection
        return verdict_of([execute(connection, index, *each) for index, each in enumerate(operations)])

    assert (verdict_with(("write", "x", 7), ("read", "x")) != "valid") == may_be_lost
    if client is not LINES:  # With a successful status, the response for an unwritten key counts in any wording.
        assert verdict_with(("read", "x"), ("write", "x", 7), ("read", "x")) != "valid"
    if not text.startswith("{"):  # With `value="{value}"`, only words can be a message.
        assert verdict_with(("read", "x"), ("write", "x", 7)) == "valid"


def test_spaces_do_not_pass_for_the_separators_of_appends() -> None:
    client = Client(Redis(), Servers(n1=[b"$4\r\n7_8_\r\n"]))
    damaged = Client(Redis(value="{value}"), Servers(n1=[b"$4\r\n7 8 \r\n"]))
    assert client("get") == "7 8 " != damaged("get")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("client", "head", "tail"),
    [
        (HTTP, b"HTTP/1.1 200 OK\r\nContent-Length: 4000000\r\n\r\n", b""),
        (LINES, b"VALUE ", b"\n"),
        (replace(LINES, value="{value} END", until=re.compile("END\n")), b"", b" END\n"),
        (Redis(value="{value}"), b"$4000000\r\n", b"\r\n"),
        (Redis(value="{value}"), b"+", b"\r\n"),
    ],
    ids=["http", "lines", "expression", "redis", "redis-line"],
)
def test_a_large_corrupt_value_is_recorded_briefly(client: Any, head: bytes, tail: bytes) -> None:
    step = execute(Client(client, Servers(n1=[packets(head + BULK + tail)])).connection, 0, "read", "x")
    assert step.completion.output == f"{'x' * 20}… (damaged, 4,000,000 characters)"
    assert len(repr(step)) < 5000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("client", "head"),
    [
        (HTTP, b"HTTP/1.0 200 OK\r\n\r\n"),
        (LINES, b""),
        (replace(LINES, greeting="ready"), b""),
        (Redis(), b"$9999999999\r\n"),
        (Command(write="true {key} {value}", read="yes {key}"), b""),
        (Process(command="cat /dev/zero", **WORDS), b""),
    ],
)
def test_an_endless_response_stops_at_the_limit(client: Any, head: bytes) -> None:
    chunk = BULK[: 1 << 16]
    servers = Servers(n1=[[head + chunk, *[chunk] * (2 * MAX_RESPONSE_BYTES // len(chunk))]])
    with closing(Client(client, servers)) as reader, pytest.raises(ContractError, match="exceeds the limit of 16 MB"):
        reader("read")


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="needs a limit on the address space")
@pytest.mark.parametrize("mode", [pytest.param("simulated", marks=needs_tracer), "real"])
def test_an_endless_response_fails_a_run_under_a_memory_cap(mode: str, tmp_path: Path) -> None:
    declaration = Path(__file__).parents[2] / "helpers" / "habit_stores.py"
    command = [sys.executable, "-m", "splitbrain", "run", str(declaration), "--mode", mode, "-o", "habit=endless"]
    capped = ["sh", "-c", 'ulimit -v 2000000; exec "$@" --faults none --no-shrink', "sh", *command]
    done = subprocess.run(capped, cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, "exceeds the limit of 16 MB" in done.stdout) == (1, True), done.stdout + done.stderr
    assert "channels.py" not in done.stdout


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("habit", "grade"), [("none", "valid"), ("stale", "invalid"), ("tail", "invalid")])
def test_a_declared_rejection_with_two_texts_changes_no_verdict(habit: str, grade: str, tmp_path: Path) -> None:
    result = run(SYSTEM, tmp_path, options={"habit": habit}, **FAULT_FREE)
    assert result.grade == check(result.directory).grade == grade
    assert all(op.outcome != "info" for op in result.history.operations)


@needs_tracer
@pytest.mark.slow
def test_a_body_that_ends_with_its_server_is_incomplete() -> None:
    requests = [Request("write", "k", 7, 0, at="1s"), Request("read", "k", None, 0, at="2s")]
    kill = Fault(unit=0, family="kill", on="n1", at="2200ms", lasts="100ms")
    result = run(SYSTEM, options={"habit": "slow"}, requests=requests, schedule=[kill], time="3s", seed=1, trials=False)
    assert [op.outcome for op in result.history.operations if op.key == "k"] == ["ok", "fail"]
    assert "unclear-response" not in result.record.doubts
