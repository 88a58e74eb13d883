"""The `Process` client, with shell scripts as its programs."""

import shlex
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from dataclasses import replace

import pytest
from store_clients import Client, site_of

from splitbrain import SECOND, ContractError, CourseLab, Process, Unknown, UsageError, store

PROCESS = Process(command="clerk", write="put {key} {value}", read="get {key}")
Start = Callable[[str], Client]


def scripted(body: str) -> Process:
    """Runs `body` for each request. `$n` counts the requests since the program's start."""
    script = f"while read verb key value; do n=$((n + 1)); {body}; done"
    return replace(PROCESS, command=shlex.join(["sh", "-c", script]))


@pytest.fixture
def start() -> Iterator[Start]:
    with ExitStack() as stack:
        yield lambda body: stack.enter_context(closing(Client(scripted(body), dial=None)))


@pytest.mark.parametrize(
    "noise",
    ["echo 7; echo OK", "printf 'no newline'", r"printf '\377\n'", "echo @response 7 >&2", "seq 30000; seq 30000 >&2"],
)
def test_stray_output_is_not_a_response(noise: str, start: Start) -> None:
    client = start(f"{noise}; echo @response $n; {noise}")
    assert [client("read") for _ in range(3)] == [1, 2, 3]


@pytest.mark.slow
def test_a_large_request_does_not_deadlock_with_stray_output(start: Start) -> None:
    client = start("echo @response OK; seq 100000")
    assert [client("write", 1, key) for key in ("x", "x" * 100_000)] == [None, None]


def test_stray_output_is_logged(start: Start, capsys: pytest.CaptureFixture[str]) -> None:
    assert start("echo retrying; echo @response")("read") is None
    assert capsys.readouterr().err == "retrying\n"


def test_the_program_survives_any_complete_response(start: Start) -> None:
    client = start("[ $verb = put ] && echo @response $key || echo @response $n")
    assert [client("write", 1, key) for key in ("OK", "ErrMaybe", "NOT_OK")] == [None, Unknown, Unknown]
    assert client("read") == 4


@pytest.mark.parametrize(("ending", "words"), [("exit 2", "exited with code 2"), ("kill -9 $$", "killed by signal 9")])
def test_an_exit_is_an_unknown_outcome_with_the_error_output(ending: str, words: str, start: Start) -> None:
    client = start(f"if [ $verb = put ]; then echo panic >&2; seq 500 >&2; {ending}; fi; echo @response {{client}}")
    first_id = client("read")
    assert client("write", 1) is Unknown
    assert all(part in client.error for part in (words, "panic 1 2", "499 500"))
    assert client("read") not in (first_id, Unknown)


def test_a_timeout_replaces_the_program() -> None:
    """The program would deliver its late response as soon as the next request arrived."""
    process = scripted("read next; echo @response 1")
    client = Client(process, dial=None)
    client.connection = store("kvd", port=7000, client=process).database.connect(replace(site_of(), timeout=0.05))
    assert [client("read"), client("read")] == [Unknown, Unknown]


def test_an_extra_response_stops_the_run(start: Start) -> None:
    with pytest.raises(UsageError, match="extra response '2'"):
        start(r"printf '@response 1\n@response 2\n'")("read")


def test_a_missing_program_is_named() -> None:
    with pytest.raises(ContractError, match=r"cannot run .*/clerk"):
        Client(replace(PROCESS, command="./clerk"), dial=None)("read")


@pytest.mark.parametrize("wrong", [{"command": ""}, {"command": "clerk {key}"}, {"command": "a | b"}, {"marker": ""}])
def test_a_malformed_declaration_is_refused(wrong: dict[str, str]) -> None:
    with pytest.raises(UsageError):
        store("kvd", port=7000, client=replace(PROCESS, **wrong))


def test_a_single_option_value_is_not_split_into_characters() -> None:
    assert store("kvd {sync}", port=7000, client=PROCESS, options={"sync": "always"}).options == {"sync": ("always",)}


def test_the_default_timeout_leaves_room_for_retries() -> None:
    assert store("kvd", port=7000, client=PROCESS).defaults["timeout"] == 10 * SECOND
    assert store("kvd", port=7000, client=PROCESS, defaults={"timeout": SECOND}).defaults["timeout"] == SECOND


def lab_client(body: str) -> closing[Client]:
    lab = CourseLab(framework=("host/*",))
    client = Client(PROCESS, dial=None)
    client.connection = store("kvd", port=7000, client=scripted(body), lab=lab).database.connect(site_of())
    return closing(client)


@pytest.mark.parametrize("text", ["ErrNoKey", "not found", "7 and more"])
def test_any_result_of_a_lab_is_a_value(text: str) -> None:
    with lab_client(f"echo @response {text}") as client:
        assert client("read") == text


def test_a_panic_of_a_lab_shows_only_the_frames_of_the_solution() -> None:
    frames = {
        "runtime.throw": "/usr/lib/go/src/runtime/panic.go",
        "lab/kv.(*Clerk).Put": "/my lab/kv/client.go",
        "lab/host.Run": "/my lab/host/process.go",
    }
    stack = "".join(rf"{function}(0x1)\n\t{path}:7 +0x1\n" for function, path in frames.items())
    output = rf"panic: no\n\ngoroutine 1 [running]:\n{stack}\ngoroutine 2 [select]:\n{stack}"
    with lab_client(f"printf '{output}' >&2; exit 2") as client:
        assert client("write", 1) is Unknown
        assert client.error.endswith("'panic: no at kv.(*Clerk).Put (client.go:7)'")


def test_only_a_kit_can_reject_a_solution(start: Start) -> None:
    body = "echo use random IDs >&2; exit 64"
    assert start(body)("write", 1) is Unknown
    with lab_client(body) as client, pytest.raises(UsageError, match="cannot run this solution: use random IDs"):
        client("write", 1)
