"""With `--json`, a command that ends in an error prints exactly one object."""

import json
from pathlib import Path

import pytest

from splitbrain.bench.cli import run as run_command
from splitbrain.bench.exit_codes import BAD_INPUT, INVALID, NOT_A_PASS, OWN_ERROR

pytestmark = pytest.mark.usefixtures("in_tmp_path")

VALID_HISTORY = """{"client": 0, "op": "write", "in": 3, "call": 1, "return": 2}
{"client": 0, "op": "read", "out": 3, "call": 3, "return": 4}
"""
FAILING_RUN = "run ping_pong --bug previous-ping --faults none --operations 10 --seed 1 --no-shrink"


def assert_one_error(result, code):
    document = json.loads(result.stdout)  # It rejects a second object.
    message = document.pop("message")
    assert document == {"schema": 1, "kind": "error", "exit_code": code}
    assert result.exit_code == code
    assert message
    assert all(line in result.stderr for line in message.splitlines())


@pytest.mark.parametrize(
    "command",
    [
        *(f"{name} --no-such-option" for name in ("run", "campaign", "check", "explain", "replay", "shrink", "list")),
        *(f"{name} missing" for name in ("run", "campaign", "check", "explain", "replay", "shrink")),
        "check missing also-missing",
        "run",
        "run ping_pong --seed x",
    ],
)
def test_bad_input(cli, command):
    assert_one_error(cli(f"{command} --json"), BAD_INPUT)


@pytest.mark.slow
@pytest.mark.parametrize("error", ["KeyError", "SystemExit"])
@pytest.mark.parametrize("options", ["", "--seeds 2 -j 1"])
def test_a_system_that_does_not_start(cli, monkeypatch, options, error):
    monkeypatch.setenv("RAISES", f"handler {error}")
    assert_one_error(cli(f"run raising:nodes --seed 1 {options} --json"), BAD_INPUT)


@pytest.mark.parametrize(
    ("error", "code"),
    [(KeyboardInterrupt(), NOT_A_PASS), (MemoryError(), BAD_INPUT), (KeyError(), OWN_ERROR)],
    ids=repr,
)
def test_an_error_before_the_verdict(cli, monkeypatch, error, code):
    monkeypatch.setattr(run_command, "run_one", raiser(error))
    assert_one_error(cli("run ping_pong --json"), code)


@pytest.mark.slow
def test_an_error_after_a_violation(cli, monkeypatch):
    monkeypatch.setattr(run_command, "result_document", raiser(KeyError()))
    assert_one_error(cli(f"{FAILING_RUN} --json"), INVALID)


def test_a_default_from_the_project_file(cli):
    Path("pyproject.toml").write_text("[tool.splitbrain.run]\njson = true\n")
    assert_one_error(cli("run missing"), BAD_INPUT)


def test_an_error_adds_no_second_object(cli):
    Path("h.jsonl").write_text(VALID_HISTORY)
    assert json.loads(cli("check h.jsonl missing --json", expect=BAD_INPUT).stdout)["grade"] == "valid"


@pytest.mark.parametrize("command", ["check missing", "check -- --json"])
def test_there_is_no_object_without_the_flag(cli, command):
    assert cli(command, expect=BAD_INPUT).stdout == ""


def raiser(error):
    def fail(*_):
        raise error

    return fail
