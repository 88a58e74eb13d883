"""The laws for commands (../README.md)."""

import json
import re
from pathlib import Path
from unittest import SkipTest

import pytest

from splitbrain import Fault, Test, run, verify
from splitbrain.bench.exit_codes import INVALID, NOT_A_PASS, VALID
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.crash_points.planning import (
    first_aim,
    needs_skip_runs,
    with_crash_point_plan,
    with_only_skips,
)
from splitbrain.bench.setup.setup import setup_of

from .cases import CASES

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("observed_failures")]

SEARCH = "run --until-failure --seeds 2 --seed 1"
CAMPAIGN = "campaign --seeds 2 --seed 1 --keep 1"
COMMANDS = {"search": SEARCH, "campaign": CAMPAIGN}
SKIP = Fault(family="idle", at="1s", lasts="100ms", delay="1h")


def with_each_command(cases):
    """The sample runs the commands in turn. The long tests run the other pairs, and the most expensive cases."""
    pairs = []
    for row, case in enumerate(cases):
        is_expensive = (case.kind, case.trigger) == ("external", "keys") and case.reaction != "lose"
        for column, (name, command) in enumerate(COMMANDS.items()):
            marks = [pytest.mark.long] if is_expensive or (row + column) % 2 else []
            pairs.append(pytest.param(case, command, id=f"{case}, {name}", marks=marks))
    return pairs


def system_of(case, declare):
    return declare(case.kind, case.trigger, case.reaction, "" if case.expiry is None else f"expiry={case.expiry}")


def groups_in(result):
    return json.loads(result.stdout)["causes"]


@pytest.mark.sample
@pytest.mark.parametrize(("case", "command"), with_each_command(CASES))
def test_a_command_that_saw_a_failure_passes_only_with_a_declaration(case, command, declare, observed_failures, cli):
    result = cli(f"{command} --json", system_of(case, declare))
    assert bool(observed_failures) == (case.reaction != "none"), "the search must reach the trigger"
    assert result.exit_code != VALID or case.may_pass_after_failure or not observed_failures
    assert result.exit_code == case.exit_code
    if case.name:
        assert case.name.replace("-", " ") in groups_in(result)[0]["name"]


@pytest.mark.sample
@pytest.mark.parametrize("case", [case for case in CASES if case.trigger in ("timer", "value")], ids=str)
def test_verify_agrees_with_the_search(case, declare):
    test = Test(system_of(case, declare), seed=1)
    test = with_crash_point_plan(
        test, first_aim(setup_of(test)), CoverageTable(), enlarges_values=case.trigger == "value"
    )
    if case.trigger == "timer" and needs_skip_runs(setup_of(test)):
        test = with_only_skips(test, setup_of(test))
    try:
        exit_code = verify(test).exit_code
    except AssertionError as failure:
        exit_code = NOT_A_PASS if str(failure).startswith("INCONCLUSIVE") else INVALID
    except SkipTest as skip:  # pytest would exit with 0.
        pytest.fail(str(skip))
    assert exit_code == case.exit_code


@pytest.mark.sample
@pytest.mark.parametrize(("case", "command"), with_each_command(case for case in CASES if case.exit_code == NOT_A_PASS))
def test_a_system_passes_after_the_printed_declaration(case, command, declare, cli):
    printed = cli(command, system_of(case, declare), expect=NOT_A_PASS).output
    assert not re.search("INVALID|CRASHED", printed)
    if case.trigger == "timer":
        assert "`tolerance=Tolerance(kill=1, expiry=True)`" in printed, "the declaration must not turn off the kills"
        assert "`expiry=False`" in printed
        assert "ignored: " in cli(command, declare(*case[:3], "expiry=True"), expect=VALID).output
    else:
        option = re.search(r"pass `(-.+?)`", printed)[1]
        assert case.trigger in option
        cli(f"{command} {option}", system_of(case, declare), expect=VALID)


@pytest.mark.parametrize("servers", [1, 3])
@pytest.mark.parametrize("command", ["run --seeds 3 --seed 1", SEARCH, CAMPAIGN])
def test_a_store_that_loses_nothing_has_no_lost_write(command, servers, declare, cli):
    result = cli(f"{command} --json --servers {servers}", declare("nodes", "none", "cache"), expect=INVALID)
    assert {group["name"] for group in groups_in(result)} <= {"stale read", "stale read or lost write"}


@pytest.mark.parametrize(("known", "exit_code"), [("crash: Overflow*", VALID), ("stale read", NOT_A_PASS)])
def test_known_declares_an_unconfirmed_failure(known, exit_code, declare, cli):
    Path("night.toml").write_text(f'known = ["{known}"]\n[[tests]]\nsystem = "{declare("nodes", "keys", "raise")}"\n')
    cli(f"{CAMPAIGN} night.toml", expect=exit_code)


@pytest.mark.parametrize(
    ("reaction", "arguments", "grade"),
    [
        ("exit", "", "crashed"),
        ("exit", "expiry=True", "valid"),
        ("exit", "expiry=False", "crashed"),
        ("segfault", "expiry=True", "crashed"),
        ("lose", "", "invalid"),
        ("lose", "expiry=True", "unknown"),
        ("exit", "groups={'db': splitbrain.Group(1, restart='always')}", "valid"),
        ("segfault", "groups={'db': splitbrain.Group(1, restart='always')}", "crashed"),
        ("exit", "expiry=True, groups={'db': splitbrain.Group(1, tolerance=Tolerance())}", "valid"),
    ],
)
def test_a_scheduled_skip_follows_the_declaration(reaction, arguments, grade, declare):
    assert run(declare("external", "timer", reaction, arguments), faults=[SKIP], seed=1).grade == grade


def test_a_stored_test_ignores_the_declared_expiry_only_after_a_skip_that_the_search_chose(declare, capsys):
    system = declare("external", "timer", "lose", "expiry=True")
    verify(Test(system, schedule=[SKIP], seed=1, chosen=["skipped-time"]))
    assert "ignored: stale read or lost write. It follows skipped time" in capsys.readouterr().out
    with pytest.raises(AssertionError, match="shorter `idle` faults"):
        verify(Test(system, schedule=[SKIP], seed=1))


def test_a_permitted_exit_does_not_hide_the_crash_of_another_group(declare):
    groups = "'lease': splitbrain.Group(1), 'db': splitbrain.Group(1, clients=False, tolerance=Tolerance(expiry=False))"
    kill = Fault(family="kill", at="100ms", lasts="100ms", on="lease1")
    result = run(declare("external", "timer", "exit", f"expiry=True, groups={{{groups}}}"), faults=[kill, SKIP], seed=1)
    assert [crash.node for crash in result.record.crashes if not crash.excuse] == ["db1"]


@pytest.mark.parametrize(("reaction", "grade"), [("abort", "valid"), ("segfault", "crashed")])
def test_a_fault_beyond_the_model_excuses_no_bug_signal(reaction, grade, declare):
    faults = [Fault(family="pause", at="500ms", lasts="100ms", on="one"), SKIP]  # It tolerates no pause.
    assert run(declare("external", "timer", reaction), faults=faults, beyond_tolerance=True, seed=1).grade == grade


def test_skipped_time_reaches_the_clients(declare):
    system = declare("external", "timer", "none", "client=SigningClient")
    assert run(system, faults=[SKIP], seed=1).grade == "valid"
