"""Searches and campaigns draw knobs, and their reruns keep the values."""

from collections import Counter
from pathlib import Path

import pytest

from splitbrain import Choice, Knob, Test, UsageError, run
from splitbrain.bench.campaign.execution.store import read_metadata, read_reruns, read_rows
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.exit_codes import INVALID
from splitbrain.bench.search.knob_choice import draw_knobs, nearest_values, open_knobs
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.systems.knobs import knob_values

SYSTEM = "compacting_nodes:system"
SHORT = "--faults none --operations 40 -j1 --no-shrink"

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def campaigns() -> set[Path]:
    return {file.parent.resolve() for file in Path("runs").glob("*/results.jsonl")}


def test_two_of_three_runs_draw_log_uniformly() -> None:
    knobs = {"size": Knob(default=999, low=1, high=999)}
    digits = Counter(len(str(draw_knobs(knobs, seed).get("size", ""))) for seed in range(1800))
    assert digits == pytest.approx({0: 600, 1: 400, 2: 400, 3: 400}, rel=0.2)


def test_both_ends_are_drawn() -> None:
    knobs = {"size": Knob(default=1, low=0, high=2, off=-1)}
    assert {draw_knobs(knobs, seed).get("size") for seed in range(200)} == {None, 0, 2}


def test_options_fix_knobs() -> None:
    assert [*open_knobs(setup_of(Test("raft", options={"compact_after": 6})))] == ["batch_size"]


def test_a_default_outside_the_range_is_kept_but_never_drawn() -> None:
    knobs = {"size": Knob(default=1000, low=5, high=7)}
    assert {draw_knobs(knobs, seed).get("size") for seed in range(100)} == {None, 5, 6, 7}
    assert nearest_values(knobs, [("size", "1000")]) == {"size": 1000}
    assert nearest_values(knobs, [("size", "999")]) == {"size": 7}


def test_a_rerun_stays_within_a_narrowed_range() -> None:
    assert nearest_values({"size": Knob(default=9, low=5, high=9)}, [("size", "2"), ("gone", "3")]) == {"size": 5}


@pytest.mark.slow
@pytest.mark.long
def test_campaigns_group_drawn_values_and_rerun_them(cli) -> None:
    command = f"campaign {SYSTEM} --bug loses-data {SHORT}"
    assert cli(f"{command} --seeds 20").exit_code == INVALID
    (first,) = campaigns()
    plan, tally = read_metadata(first).plan, Tally()
    for row in read_rows(first):
        tally.add(row)
        assert plan.job_of(row).test.options == row.drawn_options
    assert len(tally.configurations) == 1

    cli(f"{command} --seeds 1")
    (second,) = campaigns() - {first}
    assert {row.grade for row in read_reruns(second) if row.purpose == "example"} == {"invalid"}


@pytest.mark.slow
@pytest.mark.parametrize("command", ["campaign", "run --until-failure"])
def test_a_value_that_prevents_the_start_is_a_failure(cli, command: str) -> None:
    result = cli(f"{command} {SYSTEM} --bug refuses --seed 0 --seeds 20 {SHORT}")
    assert result.exit_code == 1
    assert "with compact_after=" in result.stdout + result.stderr


@pytest.mark.slow
def test_shrinking_keeps_only_the_needed_knob() -> None:
    failed = run(SYSTEM, bug="loses-data", faults="none", seed=1, options={"compact_after": 1, "unused": 5})
    assert shrink(failed).result.test.options == (("compact_after", "1"),)


def test_a_search_draws_each_value_of_a_choice() -> None:
    knobs = {"pre_vote": Choice("on", "off", "auto")}
    drawn = Counter(draw_knobs(knobs, seed, "mostly low").get("pre_vote", "on") for seed in range(300))
    assert drawn.keys() == {"on", "off", "auto"}
    assert min(drawn.values()) > 70
    assert nearest_values(knobs, [("pre_vote", "off")]) == {"pre_vote": "off"}
    assert nearest_values(knobs, [("pre_vote", "removed")]) == {}


def test_a_choice_takes_only_its_values() -> None:
    knobs = {"pre_vote": Choice("on", "off")}
    assert (knob_values(knobs, []), knob_values(knobs, [("pre_vote", "off")])) == (
        {"pre_vote": "on"},
        {"pre_vote": "off"},
    )
    with pytest.raises(UsageError, match="must be one of on, off"):
        knob_values(knobs, [("pre_vote", "1")])
    with pytest.raises(UsageError, match="pass several texts"):
        Choice(True, False)
