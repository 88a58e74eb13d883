"""The results of a campaign as a data frame."""

import json
from pathlib import Path

import msgspec
import pytest

from splitbrain import RunDirectoryError, UsageError, campaign_results
from splitbrain.bench.cli import main

PLAN = """
faults = "none"
operations = 30
seeds = 2
[[tests]]
system = "ping_pong"
bug = "previous-ping"
clients = [1, 3]
[[tests]]
system = "mvcc"
clients = 2
[[tests]]
system = "mvcc"
clients = 4
option = "isolation=snapshot"
"""


@pytest.mark.slow
def test_each_row_has_the_options_of_its_test(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("mine.toml").write_text(PLAN)
    assert main.run(["campaign", "--jobs", "1", "mine.toml"]) == 1
    results = Path("runs/mine/results.jsonl")
    lines = results.read_text().splitlines(keepends=True)
    results.write_text("".join(lines[:0:-1]) + lines[0][:20])  # in another order, and killed while it wrote

    frame = campaign_results("runs/mine")
    assert list(frame.number) == [1, 2, 3, 4, 5, 6, 7]
    assert list(frame.seed) == [0, 0, 0, 1, 1, 1, 1]
    assert list(frame.clients) == [3, 2, 4, 1, 3, 2, 4]
    assert set(frame.max_operations) == {30}
    assert list(frame["options.isolation"].fillna(""))[:3] == ["", "serializable", "snapshot"]
    assert set(frame[frame.passed].system) == {"mvcc"}
    assert set(frame.verdict) == {"valid", "invalid"}
    assert frame.worker.isna().all()
    exported = json.loads(frame.to_json(orient="records", default_handler=msgspec.to_builtins))
    assert {row["origin"]["finder"] for row in exported if not row["passed"]} == {"echo"}

    results.unlink()
    empty = campaign_results(Path("runs/mine"))
    assert (set(frame["mode"]), set(frame["fail_on"])) == ({"simulated"}, {"all"})
    assert (len(empty), list(empty.columns)) == (0, list(frame.columns))


def test_other_arguments_are_refused(tmp_path: Path) -> None:
    with pytest.raises(RunDirectoryError, match=r"campaign\.json: cannot be read"):
        campaign_results(tmp_path)
    with pytest.raises(UsageError, match="directory of a campaign"):
        campaign_results(3)
