"""A time is written with its unit, wherever it is given."""

import decimal
import json
from datetime import timedelta
from pathlib import Path

import click
import msgspec
import pytest

import splitbrain as sb
from splitbrain import SECOND, Fault, Test, Trigger, UsageError
from splitbrain.bench.cli.option_types import byte_count, duration_option
from splitbrain.nemesis.schedule_file import load_schedule
from splitbrain.nemesis.schedule_validation import validate_schedule
from splitbrain.support.units import length_of, parse_duration

KILL = {"family": "kill", "on": "leader", "at": "1s", "lasts": "2s"}


def plan(folder: Path, *faults: dict) -> tuple[Fault, ...]:
    (folder / "plan.json").write_text(json.dumps(faults))
    return load_schedule(folder / "plan.json")


@pytest.mark.parametrize("given", ["90s", "1.5m", "1m30s", "90000ms", " 90 s", "90", timedelta(seconds=90), 90e9])
def test_duration_spellings_are_equivalent(given: object) -> None:
    length = 90 * SECOND
    assert Test("raft", time=given, timeout=given) == Test("raft", time=length, timeout=length)
    fault = Fault(family="kill", at=Trigger(moment="role", wait=given), lasts=given)
    assert msgspec.json.encode((fault.at.wait, fault.lasts)) == b"[90000000000,90000000000]"
    assert Test("raft", time="2m", requests=[sb.Request("read", "x", at=given)]).requests[0].at == length


@pytest.mark.parametrize("given", ["3s", timedelta(seconds=3)])
def test_budgets_and_guarantees_accept_duration_spellings(given: object) -> None:
    assert sb.Budget(given).seconds == 3
    model = sb.FaultModel({}, liveness=given, note="", failover=given)
    assert (model.liveness, model.failover) == (3 * SECOND, 3 * SECOND)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("706.648203ms", 706_648_203),
        ("1714564800.123456789s", 1_714_564_800_123_456_789),
        ("1h 1m1s1ms1µs1ns", 3_661_001_001_001),
        ("1e-05", 10_000),
        (".5m", 30 * SECOND),
        ("0s", 0),
        (f"{2**63 - 1}ns", 2**63 - 1),
        (f"{2**63}ns", None),
    ],
)
def test_durations_are_exact(text: str, expected: int | None) -> None:
    with decimal.localcontext(prec=3):
        assert parse_duration(text) == expected


def test_an_option_that_may_be_zero_refuses_other_text() -> None:
    command = click.command()(duration_option("--since", help="", may_be_zero=True)(lambda since: since))
    assert command(["--since", "0"], standalone_mode=False) == 0
    with pytest.raises(click.BadParameter, match="'5min' is not a duration"):
        command(["--since", "5min"], standalone_mode=False)


@pytest.mark.parametrize("text", ["2G", "2g", "2gb", "2GiB", "2 gib", "2048m", str(2**31)])
def test_memory_size_spellings_are_equivalent(text: str) -> None:
    assert byte_count(text) == 2**31


def test_a_short_time_with_a_unit_is_not_asked_for_its_unit() -> None:
    with pytest.raises(UsageError, match=r"delay is 1us, which is too short: expected at least 0\.01ms"):
        length_of("delay", "1us")


@pytest.mark.parametrize("given", ["", "s", "3x", "1m30", "-1s", "nan", "1e99s", "3 sec", 0.5, True, None, -1])
def test_other_values_are_refused(given: object) -> None:
    with pytest.raises(UsageError, match=r"time is .*: expected a duration with a unit"):
        length_of("time", given)
    assert not isinstance(given, str) or parse_duration(given) is None


def test_faults_are_numbered_by_their_position(tmp_path: Path) -> None:
    test = Test("raft", schedule=[Fault(**KILL), Fault(**{**KILL, "at": "0s"})])
    assert [(each.unit, each.at) for each in test.schedule] == [(0, SECOND), (1, 0)]
    assert test.schedule == plan(tmp_path, KILL, {**KILL, "at": 0})


def test_a_plan_has_times_in_triggers_and_repeats(tmp_path: Path) -> None:
    waits = {**KILL, "at": {"moment": "role", "after": "1s", "wait": "5ms"}}
    first, second, third = plan(tmp_path, {**KILL, "times": 2, "every": "3s"}, waits)
    assert (first.at, second.at, third.at.after, third.at.wait) == (SECOND, 4 * SECOND, SECOND, 5_000_000)


@pytest.mark.parametrize(
    "wrong",
    [
        {"lasts": 2},
        {"at": 1, "lasts": 1},
        {"at": 10**9, "lasts": 500},
        {"at": 3},
        {"lasts": 0.5},
        {"unit": 0, "lasts": 2},
        {"unit": 0, "at": 1, "lasts": 2},
        {"family": "clock.jump", "delay": 5},
    ],
)
def test_a_number_that_was_meant_as_seconds_is_refused(wrong: dict, tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"plan.json: fault 1: \w+ is .*: expected a duration with a unit"):
        plan(tmp_path, {**KILL, "unit": 7}, {**KILL, **wrong})
    with pytest.raises(UsageError, match="expected a duration with a unit"):
        sb.run("raft", schedule=[Fault(**{**KILL, **wrong})])


def test_a_recorded_fault_may_be_very_short(tmp_path: Path) -> None:
    recorded = {"unit": 0, "family": "kill", "at": 1_234_567, "lasts": 1}
    validate_schedule([Fault(**recorded)], None, "schedule")
    assert plan(tmp_path, recorded)[0].lasts == 1
