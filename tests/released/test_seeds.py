"""A seed gives the events that it gave when it was released, and a stored run replays to the same events."""

import json
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli.main import run

HERE = Path(__file__).parent
HASHES = json.loads((HERE / "event_hashes.json").read_text())
"""For each system, the hash of all events with the seeds 1, 2 and 3."""


@pytest.mark.parametrize("system", HASHES)
def test_a_seed_gives_the_same_events(system):
    runs = [splitbrain.run(splitbrain.Test(system=system, seed=seed, operations=30)) for seed in (1, 2, 3)]
    assert [each.record.event_log for each in runs] == HASHES[system]


@pytest.mark.parametrize("stored", sorted((HERE / "runs").iterdir()), ids=lambda path: path.name)
def test_a_stored_run_opens_and_replays(stored, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    results = json.loads((stored / "results.json").read_text())
    code = 0 if results["record"]["grade"] == "valid" else 1
    assert run(["check", str(stored)]) == code
    assert run(["replay", str(stored)]) == code
    assert "the event logs are equal" in capsys.readouterr().out
