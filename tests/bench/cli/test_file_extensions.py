"""The extension of a file means the same in any case."""

import gzip
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli import main
from splitbrain.bench.definition import catalogue

pytestmark = pytest.mark.usefixtures("in_tmp_path")


@pytest.mark.slow
def test_campaign_file_extension_is_case_insensitive() -> None:
    Path("CAMP.TOML").write_text('seeds = 1\n[[tests]]\nsystem = "ping_pong"\n')
    assert main.run(["campaign", "CAMP.TOML"]) == 0
    assert Path("runs/CAMP/results.jsonl").exists()


def test_cluster_file_extension_is_case_insensitive() -> None:
    Path("MINE.Toml").write_text('client = "etcd"\n[nodes]\nn1 = "127.0.0.1:1"\n')
    assert catalogue.system("MINE.Toml").cluster.client == "etcd"


def test_saved_history_extension_is_case_insensitive() -> None:
    history = splitbrain.run(splitbrain.Test(system="ping_pong", seed=1, operations=3)).history
    splitbrain.save(history, "lower.edn")
    splitbrain.save(history, "UPPER.EDN.GZ")
    assert gzip.decompress(Path("UPPER.EDN.GZ").read_bytes()) == Path("lower.edn").read_bytes()
