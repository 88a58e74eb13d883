"""An uncaught error or an abort has the same verdict in every mode, and an ignored one is still counted."""

import json
import subprocess
from pathlib import Path

import logging_stores
import pytest
from traced import needs_tracer, require

from splitbrain import Fault, Request, run
from splitbrain.reports.model.failure import failures_of

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

MODES = ["simulated", pytest.param("real", marks=pytest.mark.real_time)]
WRITES = [Request("write", "x", value, 0, None) for value in range(1, 14)]
"""Requests without a time are all sent, however slow the machine is."""
SPACED_WRITES = [Request("write", "x", 0, 0, 50_000_000), *WRITES]
"""They begin well after the readiness probe has closed its connection."""
CRASHED = None
CASES = {
    # The system, its option `bug`, and the reason why its error is ignored
    "forked assert": ("logging_stores:forking", "assert", CRASHED),
    "forked double free": ("logging_stores:forking", "double-free", CRASHED),
    "service task": ("logging_service:task", "", CRASHED),
    "service thread": ("logging_service:thread", "", CRASHED),
    "service unpacking": ("logging_service:unpack", "", CRASHED),
    "service framework": ("logging_service:framework", "", CRASHED),
    "service connection": ("logging_service:closed_connection", "", "connection"),
    "torn file": ("logging_stores:system", "torn_file", CRASHED),
    "unpacking": ("logging_stores:system", "unpack", CRASHED),
    "own timeout": ("logging_stores:system", "lock_timeout", CRASHED),
    "bad descriptor": ("logging_stores:system", "bad_descriptor", CRASHED),
    "closed peer": ("logging_stores:system", "closed_peer", "ambiguous"),
    "framework bug": ("logging_stores:system", "frameworks/gin1.8-bug", CRASHED),
    "framework error": ("logging_stores:system", "frameworks/flask3.1-other", "framework"),
}
UNFOUNDED = {
    # Bugs whose error names a cause that did not occur, with the reason why real mode ignores it
    "empty_file": "ambiguous",
    "peers/grpcio-down": "connection",
    "full_disk": "disk",
    "closed_pool": "shutdown",
}


def run_case(system, bug="", mode="simulated", options=(), **more):
    if system.endswith("forking"):
        require("cc")
        source = Path(logging_stores.__file__).with_name("failing_handlers.c")
        subprocess.run(["cc", "-o", "failing_handlers", source], check=True)
        more["binaries"] = {"failing_handlers": str(Path("failing_handlers").resolve())}
    more = {"faults": "none", "requests": WRITES, "time": "200ms", "timeout": "10s", "clients": 1, **more}
    if mode == "real":
        more["network"] = "loopback"
    options = dict(options) | ({"bug": bug} if bug else {})
    return run(system, seed=1, mode=mode, options=options, trials=False, **more).record


def reasons_in(record):
    return [error.reason for error in record.ignored_errors]


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("case", CASES)
def test_an_error_has_one_verdict_in_both_modes(case, mode):
    system, bug, reason = CASES[case]
    record = run_case(system, bug, mode)
    if reason is CRASHED:
        assert (record.grade, len(record.crashes), reasons_in(record)) == ("crashed", 1, [])
    else:
        assert (record.grade, record.crashes, reasons_in(record)) == ("valid", (), [reason])
        assert any(record.ignored_errors[0].error in text for text in record.warnings) == (reason != "connection")


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("bug", UNFOUNDED)
def test_the_simulator_ignores_an_error_only_if_its_cause_occurred(bug, mode):
    record = run_case("logging_stores:system", bug, mode, requests=SPACED_WRITES, time="1s")
    expected = ("crashed", []) if mode == "simulated" else ("valid", [UNFOUNDED[bug]])
    assert (record.grade, reasons_in(record)) == expected


@pytest.mark.parametrize(("bug", "errors"), [("abort", ["abort"]), ("aborted-worker", [])])
def test_the_simulator_sees_a_silent_abort_unless_another_process_sent_it(bug, errors):
    assert [crash.origin.error for crash in run_case("logging_stores:forking", bug).crashes] == errors


@pytest.mark.parametrize("system", ["volatile", "forgetful"])
def test_an_exit_is_the_verdict_and_ends_the_run(system):
    result = run(f"logging_stores:{system}", "run", seed=1, faults="none", operations=40, options={"bug": "exit"})
    assert [failure.kind for failure in failures_of(result)] == ["crash"]
    assert [row.kind for row in result.record.story.main_rows if row.is_failure] == ["crash"]


def test_the_simulator_sees_a_tasks_exception_that_the_service_does_not_log():
    [crash] = run_case("logging_service:unlogged").crashes
    assert (crash.origin.file, crash.origin.function) == ("uncaught_errors.py", "key_error")


def test_a_failed_future_without_a_waiter_is_no_crash():
    record = run_case("logging_service:future")
    assert (record.grade, reasons_in(record)) == ("valid", ["maybe-handled"])


@pytest.mark.parametrize("mode", MODES)
def test_a_service_accepts_the_option_that_ignores_its_error(mode):
    [advice] = [text for text in run_case("logging_service:task", mode=mode).warnings if "ignore_in_log" in text]
    assert " -o " in advice
    record = run_case("logging_service:task", mode=mode, options={"ignore_in_log": "KeyError"})
    assert (record.grade, [crash.excuse for crash in record.crashes]) == ("valid", ["ignore_in_log"])


@pytest.mark.parametrize(("system", "bug"), [("logging_stores:system", "unpack"), ("logging_service:unpack", "")])
def test_a_fault_that_ends_no_connection_does_not_explain_truncated_input(system, bug):
    pause = Fault(family="pause", on="all", at=0, lasts="1ms")
    record = run_case(system, bug, schedule=[pause], requests=SPACED_WRITES, time="1s")
    assert (record.grade, reasons_in(record)) == ("crashed", [])


@pytest.mark.parametrize(("system", "reasons"), [("empty_input", []), ("closed_input", ["ambiguous"])])
def test_empty_input_of_a_service_needs_a_connection_that_has_ended(system, reasons):
    record = run_case(f"logging_service:{system}")
    assert (reasons_in(record), bool(record.crashes)) == (reasons, not reasons)


def test_ignored_errors_are_counted_in_json_and_listed_with_verbose(cli):
    command = "run logging_service:closed_connection --faults none --operations 60 --seed 1"
    [error] = json.loads(cli(f"{command} --json").stdout)["ignored_errors"]
    assert (error["node"], error["reason"], error["count"]) == ("s1", "connection", 2)
    assert error["error"] in cli(f"{command} -v").stdout
    assert error["error"] not in cli(command).stdout
