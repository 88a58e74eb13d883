"""Users write and see `mode` and `fail_on`. The former spellings and the stored keys still work."""

import dataclasses
import inspect
import pickle
from pathlib import Path

import msgspec
import pytest

from splitbrain import System, Test, UsageError
from splitbrain.bench.cli import campaign_file
from splitbrain.bench.definition.test import as_data
from splitbrain.systems import raft


def test_both_spellings_make_the_same_test() -> None:
    test = Test("raft", mode="real", fail_on="linearizable")
    assert test == Test("raft", mode="real", fail_on="linearizable") == pickle.loads(pickle.dumps(test))
    assert (test.mode, test.fail_on, test.mode, test.fail_on) == ("real", "linearizable", "local", "linearizable")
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


def test_passing_both_spellings_is_an_error() -> None:
    with pytest.raises(UsageError, match="pass only mode"):
        Test("raft", mode="real", mode="real")


def test_a_system_accepts_a_default_mode() -> None:
    assert dataclasses.replace(raft.system, mode="real").world == "local"
    with pytest.raises(UsageError, match='"simulated" or "real"'):
        dataclasses.replace(raft.system, mode="fast")


@pytest.mark.parametrize("original", [{"mode": "real"}, {"world": "local"}])
@pytest.mark.parametrize("keyword", ["mode", "world"])
@pytest.mark.parametrize("value", ["simulated", None])
def test_either_spelling_replaces_a_systems_mode(original: dict[str, str], keyword: str, value: str | None) -> None:
    real = dataclasses.replace(raft.system, **original)
    renamed = dataclasses.replace(real, name="other")
    assert (renamed.mode, renamed.world) == ("real", "local")
    changed = dataclasses.replace(renamed, **{keyword: value})
    assert (changed.mode, changed.world) == (value, value)


def test_a_system_rejects_conflicting_modes() -> None:
    with pytest.raises(UsageError, match="pass only mode"):
        System("mine", "", raft.system.deploy, raft.system.fault_model, ("register",), mode="real", mode="simulated")


@pytest.mark.parametrize("key", ["fail_on", "fail-on", "goal"])
def test_a_campaign_file_accepts_each_spelling(key: str, tmp_path: Path) -> None:
    path = tmp_path / "campaign.toml"
    path.write_text(f'system = "raft"\nmode = "real"\nfail-on = "all"\n[[tests]]\n{key} = "linearizable"')
    (job,) = campaign_file.read(path).tests
    assert (job.test.mode, job.test.fail_on) == ("real", "linearizable")


def test_a_campaign_file_rejects_two_spellings_in_one_table(tmp_path: Path) -> None:
    path = tmp_path / "campaign.toml"
    path.write_text('system = "raft"\ngoal = "all"\nfail_on = "all"')
    with pytest.raises(UsageError, match="goal and fail_on are the same option"):
        campaign_file.read(path)


@pytest.mark.parametrize("value", ["true", "false"])
def test_a_campaign_file_sets_a_flag_that_is_on_by_default(value: str, tmp_path: Path) -> None:
    path = tmp_path / "campaign.toml"
    path.write_text(f'system = "raft"\nmode = "remote"\nhost = "127.0.0.1"\nhost-key-check = {value}\n')
    (job,) = campaign_file.read(path).tests
    assert job.test.remote.check == (value == "true")
