"""Users write and see `mode` and `fail_on`. Stored files have the keys `world` and `goal`."""

import dataclasses
import inspect
import pickle
from pathlib import Path
from typing import Any

import msgspec
import pytest

from splitbrain import Test, UsageError
from splitbrain.bench.cli import campaign_file
from splitbrain.bench.definition.test import as_data
from splitbrain.systems import raft


def test_copies_keep_the_mode_and_fail_on() -> None:
    test = Test("raft", mode="real", fail_on="linearizable")
    assert test == pickle.loads(pickle.dumps(test))
    assert (test.mode, test.fail_on) == ("real", "linearizable")
    assert msgspec.structs.replace(test, mode="simulated").mode == "simulated"


def test_the_stored_keys_are_unchanged() -> None:
    test = Test("raft", mode="real", fail_on="linearizable")
    data = as_data(test)
    assert (data["world"], data["goal"]) == ("local", "linearizable")
    assert data.keys().isdisjoint({"mode", "fail_on"})
    assert msgspec.convert(data, Test) == test


def test_the_repr_and_the_signature_use_the_current_spelling() -> None:
    text = repr(Test("raft", mode="real", fail_on="linearizable"))
    assert "mode='real'" in text
    assert "fail_on='linearizable'" in text
    assert {"mode", "fail_on"} <= inspect.signature(Test).parameters.keys()


def test_the_planner_of_an_emitted_test_is_accepted() -> None:
    assert Test("raft", planner=11) == Test("raft")
    assert "planner" not in repr(Test("raft", planner=11))


@pytest.mark.parametrize("planner", [1, 10, 12, "11", None])
def test_another_planner_is_refused_with_advice(planner: Any) -> None:
    with pytest.raises(UsageError, match=rf"^planner={planner!r} .*: remove the argument, .*--until-failure"):
        Test("raft", planner=planner)


def test_a_system_accepts_a_default_mode() -> None:
    assert dataclasses.replace(raft.system, mode="real").mode == "real"
    with pytest.raises(UsageError, match='"simulated" or "real"'):
        dataclasses.replace(raft.system, mode="fast")


@pytest.mark.parametrize("mode", ["simulated", None])
def test_a_copy_of_a_system_keeps_or_replaces_its_mode(mode: str | None) -> None:
    renamed = dataclasses.replace(dataclasses.replace(raft.system, mode="real"), name="other")
    assert renamed.mode == "real"
    assert dataclasses.replace(renamed, mode=mode).mode == mode


@pytest.mark.parametrize("key", ["fail_on", "fail-on"])
def test_a_campaign_file_accepts_each_spelling(key: str, tmp_path: Path) -> None:
    path = tmp_path / "campaign.toml"
    path.write_text(f'system = "raft"\nmode = "real"\nfail-on = "all"\n[[tests]]\n{key} = "linearizable"')
    (job,) = campaign_file.read(path).tests
    assert (job.test.mode, job.test.fail_on) == ("real", "linearizable")


def test_a_campaign_file_rejects_two_spellings_in_one_table(tmp_path: Path) -> None:
    path = tmp_path / "campaign.toml"
    path.write_text('system = "raft"\nfail-on = "all"\nfail_on = "all"')
    with pytest.raises(UsageError, match="fail-on and fail_on are the same option"):
        campaign_file.read(path)


@pytest.mark.parametrize("value", ["true", "false"])
def test_a_campaign_file_sets_a_flag_that_is_on_by_default(value: str, tmp_path: Path) -> None:
    path = tmp_path / "campaign.toml"
    path.write_text(f'system = "raft"\nmode = "remote"\nhost = "127.0.0.1"\nhost-key-check = {value}\n')
    (job,) = campaign_file.read(path).tests
    assert job.test.remote.check == (value == "true")
