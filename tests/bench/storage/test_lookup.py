"""A name or a missing argument means the newest result, and a path means itself."""

import json
import os
import shutil
from pathlib import Path

import pytest

from splitbrain import RunDirectoryError, campaign_results, verify
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage.lookup import outdated_warning, resolve_campaign, resolve_result, resolve_run
from splitbrain.bench.storage.run_directory import link_latest, mark_campaign

RUNS = Path("runs")
RELEASED = Path(__file__).parents[2] / "released"
PASSING = "ping_pong --faults none --operations 5 --seed 0 -j 1"
FAILING = f"{PASSING} --bug previous-ping"


@pytest.fixture(autouse=True)
def folder(monkeypatch, in_tmp_path):
    monkeypatch.setattr("webbrowser.open", lambda _: True)


def stored_campaign(directory, name, started=1):
    path = RUNS / directory
    path.mkdir(parents=True)
    (path / "campaign.json").write_text(json.dumps({"name": name}))
    (path / "results.jsonl").write_text(json.dumps({"started": started}) + "\n")
    (path / "causes.json").write_text(json.dumps({"nights": [{"directory": directory}]}))
    return path


def stored_run(path, grade="invalid"):
    path.mkdir(parents=True)
    (path / "test.json").write_text(json.dumps({"test": {"system": "raft", "seed": 0}}))
    (path / "results.json").write_text(json.dumps({"record": {"grade": grade, "sentence": ""}}))
    return path


def result(argument=None, runs=RUNS):
    return Path(os.path.relpath(resolve_result(argument, runs).directory.resolve()))


@pytest.mark.parametrize("stored_name", ["nightly", ""], ids=["current", "before-0.6"])
def test_the_highest_number_is_newest_whatever_the_file_times(stored_name):
    for suffix in ("-11", "-10", "-9", "-2", ""):
        stored_run(stored_campaign(f"nightly{suffix}", stored_name) / "abc123")
    newest = RUNS / "nightly-11"
    for argument in (None, "nightly", "ci/nightly.toml", "runs/nightly.html"):
        assert result(argument) == resolve_campaign(argument, RUNS) == newest
    for argument in (None, "latest", "nightly", "abc123", "abc"):
        assert resolve_run(argument, RUNS).directory == newest / "abc123"
    for argument in ("runs/nightly", "runs/nightly-9/index.html", "nightly-2", "runs/nightly-10/abc123"):
        assert str(newest) in outdated_warning(result(argument))
    assert outdated_warning(newest) == ""


def test_a_name_that_ends_in_a_number_is_another_campaign():
    for directory, name in {"etcd": "etcd", "etcd-2": "etcd", "etcd-3": "etcd-3", "etcd-2-2": "etcd-2"}.items():
        stored_campaign(directory, name)
    found = [result(name) for name in ("etcd", "etcd-2", "etcd-3")]
    assert [path.name for path in found] == ["etcd-2", "etcd-2-2", "etcd-3"]
    assert not any(map(outdated_warning, found))


def test_a_renamed_copy_is_compared_by_its_recorded_start():
    backup = shutil.copytree(stored_campaign("nightly", "nightly", started=1), RUNS / "backup")
    assert outdated_warning(backup) == ""
    newest = stored_campaign("nightly-2", "nightly", started=2)
    assert result("backup") == backup
    assert str(newest) in outdated_warning(backup)


@pytest.mark.slow
def test_a_backup_with_a_year_in_its_name_is_not_the_newest_campaign(cli):
    assert cli(f"campaign {PASSING} --seeds 1 --keep 0 --name nightly").exit_code == 0
    backup = shutil.copytree(RUNS / "nightly", RUNS / "nightly-2025")
    assert result("nightly") == RUNS / "nightly"
    assert cli(f"campaign {FAILING} --seeds 1 --keep 0 --name nightly").exit_code == 1
    assert result() == result("nightly") == RUNS / "nightly-2"
    assert not campaign_results("nightly").passed.any()
    assert result("nightly-2025") == backup
    assert outdated_warning(backup).endswith("nightly-2")


def test_a_name_selects_the_newest_campaign_regardless_of_folder_numbers():
    downloaded = stored_campaign("nightly", "nightly", started=2).rename(RUNS / "nightly-7")
    assert result("nightly") == downloaded
    stored_campaign("nightly", "nightly", started=1)
    assert result("nightly") == downloaded


def test_campaign_results_refuses_a_single_run():
    with pytest.raises(RunDirectoryError, match="is a single run"):
        campaign_results(stored_run(stored_campaign("nightly", "nightly") / "abc123"))


@pytest.mark.parametrize("symlinks", [True, False])
def test_a_copied_folder_has_the_same_newest_result(symlinks):
    link_latest(RUNS, stored_run(RUNS / "default/abc123"))
    mark_campaign(stored_campaign("resumed", "resumed", started=1))
    stored_campaign("later", "later", started=2)
    copy = shutil.copytree(RUNS, Path("copy"), symlinks=symlinks, copy_function=shutil.copy)
    assert result(None, copy) == result("latest", copy) == copy / "resumed"


def test_an_unmarked_campaign_is_compared_with_the_latest_link():
    run = stored_run(RUNS / "default/abc123")
    link_latest(RUNS, run)
    campaign = stored_campaign("nightly", "nightly", started=200)
    for linked_at, expected in ((100, campaign), (300, run)):
        os.utime(RUNS / "latest", (linked_at, linked_at), follow_symlinks=False)
        assert result() == expected


def test_an_unfinished_campaign_is_not_replaced_by_an_older_one(cli):
    link_latest(RUNS, stored_run(stored_campaign("nightly", "nightly") / "abc123"))
    killed = stored_campaign("nightly-2", "nightly")
    (killed / "causes.json").unlink()
    mark_campaign(killed)
    assert cli("show").exit_code == BAD_INPUT
    with pytest.raises(RunDirectoryError, match=r"nightly-2.*--resume"):
        resolve_run(None, RUNS)
    held = stored_run(killed / "held/7")
    assert resolve_run(None, RUNS).directory == held


def test_a_campaign_resolves_to_a_failure_that_is_not_marked_known():
    campaign = stored_campaign("nightly", "nightly")
    groups = []
    for name, grade, status in (("a", "invalid", "new"), ("b", "invalid", "known"), ("c", "inert", "no verdict")):
        stored_run(campaign / name, grade)
        groups.append({"examples": [{"directory": f"nightly/{name}"}], "marks": {"nightly": {"status": status}}})
    (campaign / "causes.json").write_text(json.dumps({"causes": groups}))
    assert resolve_run("nightly", RUNS).directory == campaign / "a"


@pytest.mark.parametrize("stored", ["0.4/campaign", "0.9/campaigns/nightly"])
def test_the_data_frame_finds_released_campaigns_in_the_configured_folder(stored):
    for name in ("nightly", "nightly-2"):
        shutil.copytree(RELEASED / stored, f"out/{name}")
    Path("out/nightly/results.jsonl").unlink()
    frame = campaign_results("nightly", runs_dir="out")
    assert {"system", "seed", "verdict", "failure"} <= set(str(frame).splitlines()[0].split())
    with pytest.raises(RunDirectoryError, match="no such campaign"):
        campaign_results("nightly")
    Path("pyproject.toml").write_text('[tool.splitbrain]\nruns-dir = "out"\n')
    assert len(campaign_results("nightly")) == len(campaign_results()) == len(frame) > 0
    with pytest.warns(UserWarning, match="nightly-2"):
        assert campaign_results("out/nightly").empty


@pytest.mark.slow
@pytest.mark.long
def test_an_earlier_failure_must_be_named_after_a_passing_campaign(cli):
    assert cli(f"campaign {FAILING} --seeds 3 --keep 1").exit_code == 1
    failure = result("latest")
    assert cli(f"campaign {PASSING} --seeds 6").exit_code == 0
    assert result() == result("latest") == RUNS / "ping_pong-2"
    assert cli("show").exit_code == cli("check ping_pong").exit_code == cli("check latest").exit_code == 0
    for line in ("explain", "shrink", "replay", "explain latest", "explain ping_pong", "versions --binary a"):
        outcome = cli(line)
        assert outcome.exit_code == BAD_INPUT
        assert f"pass {failure}" in outcome.stderr
    for name in ("check", "explain", "replay"):
        outcome = cli(f"{name} {failure} -q")
        assert outcome.exit_code in (0, 1)  # The history alone may be valid.
        assert "see runs/ping_pong-2" in outcome.stderr


@pytest.mark.slow
def test_a_failure_in_pytest_is_newer_than_the_campaign_before_it(cli):
    assert cli(f"campaign {PASSING} --seeds 1").exit_code == 0
    with pytest.raises(AssertionError):
        verify("ping_pong", bug="previous-ping", faults="none", operations=5, seed=0)
    assert result().parent == RUNS / "verify"


@pytest.mark.slow
@pytest.mark.parametrize("steps", [[f"run {FAILING} --shrink"], [f"run {FAILING} --no-shrink", "shrink"]])
def test_an_identical_replay_keeps_the_shrunk_run_as_the_default(steps, cli):
    assert {cli(line).exit_code for line in steps} == {1}
    default = result()
    for argument in ("", *(test.parent for test in RUNS.glob("default/**/test.json"))):
        assert cli(f"replay {argument}").exit_code == 1
        assert result() == default

    results = json.loads((default / "results.json").read_text())
    results["record"]["event_log"] = "different"
    (default / "results.json").write_text(json.dumps(results))
    assert cli("replay").exit_code == 1
    assert result().parent == RUNS / "replay"
