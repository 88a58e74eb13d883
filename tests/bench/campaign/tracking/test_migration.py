"""A failure group that an earlier release stored is recognized under its current name."""

import json
import shutil
from pathlib import Path

import pytest
from msgspec.structs import replace

from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.store import decode_row, read_metadata
from splitbrain.bench.campaign.grouping.failure_groups import failure_groups_of
from splitbrain.bench.campaign.tracking.campaign_run import CampaignRun
from splitbrain.bench.campaign.tracking.db_update import DatabaseUpdate
from splitbrain.bench.campaign.tracking.failure_db import read_failure_db
from splitbrain.checkers.data_types.durability import LAGGING, MISSING
from splitbrain.checkers.linearizability.counterexample.naming import FAILED_WRITE_VISIBLE
from splitbrain.checkers.linearizability.counterexample.other_keys import ANOTHER_KEY, UNWRITTEN
from splitbrain.checkers.models.model import UNNAMED
from splitbrain.checkers.models.stale_or_lost import LOST, STALE, VANISHED
from splitbrain.reports.model.origin import CRASH, ERLANG_PREFIX, Origin

CAMPAIGN = Path(__file__).parents[3] / "released/0.9/campaigns/nightly"
PLANNERS = {"0.7": 5, "0.8": 6, "0.9": 7, "0.10": 8, "0.12": 10, "0.13": 11}
EXIT = Origin(CRASH, error="exit code 1")
ERLANG_EXIT = replace(EXIT, reason=f"{ERLANG_PREFIX}badmatch")


def anomaly(name: str) -> Origin:
    return Origin("durable-writes" if name in (MISSING, LAGGING) else "linearizable", name)


def stored_campaign(directory: Path, release: str, origin: Origin, **fields: str) -> Path:
    """Return a campaign whose only failure group has this origin, as the release stored it."""
    shutil.copytree(CAMPAIGN, directory)
    database = json.loads((directory / "causes.json").read_text())
    [group] = database["causes"] = database["causes"][:1]
    [example] = group["examples"]
    example |= {"cause": f"{origin.finder}: {origin.reason}, of get", "name": origin.reason, **fields}
    example["origin"] = {"finder": origin.finder, "reason": origin.reason, "error": origin.error}
    example["test"]["planner"] = PLANNERS[release]
    if release == "0.7":
        del example["origin"]
    (directory / "causes.json").write_text(json.dumps(database))
    return directory


def row_with(origin: Origin, **fields: str) -> ResultRow:
    test = {"system": "exactly_once", "bug": "no-table", "workload": "kv", "faults": "swarm", "seed": 0}
    failure = {"origin": origin, "failure": origin.reason, "cause": f"{origin.finder}: {origin.reason}, of get"}
    return ResultRow(number=0, grade="invalid", found_by=(origin.finder,), **test, **failure, **fields)


def next_entries(directory: Path, row: ResultRow) -> list[tuple[str, list[Origin | None]]]:
    """Return the status and the examples of each group, after a campaign run with this row."""
    campaign = CampaignRun(directory, read_metadata(directory), read_failure_db(directory))
    campaign.add(row)
    groups = failure_groups_of(campaign.tally, lambda _: None)
    update = DatabaseUpdate(campaign, groups)
    entries = [*map(update.entry_for, groups), *(entry for _, entry in update.unseen_entries())]
    return [(entry.status, [example.origin for example in entry.examples]) for entry in entries]


@pytest.mark.parametrize(
    ("release", "stored", "row"),
    [
        ("0.7", anomaly(UNWRITTEN), row_with(anomaly(ANOTHER_KEY))),
        ("0.7", anomaly(FAILED_WRITE_VISIBLE), row_with(anomaly(UNNAMED))),
        ("0.7", anomaly(LOST), row_with(anomaly(VANISHED), missed_as=LOST)),
        ("0.8", anomaly(FAILED_WRITE_VISIBLE), row_with(anomaly(STALE))),
        ("0.8", anomaly(UNNAMED), row_with(anomaly("lost update"))),
        ("0.9", anomaly(MISSING), row_with(anomaly(LAGGING))),
        ("0.12", anomaly(LOST), row_with(anomaly(VANISHED), missed_as=LOST)),
        ("0.12", EXIT, row_with(ERLANG_EXIT)),
    ],
)
def test_a_renamed_failure_continues_its_group_and_replaces_its_example(tmp_path, release, stored, row):
    directory = stored_campaign(tmp_path / "nightly", release, stored)
    assert next_entries(directory, row) == [("still there", [row.origin])]


@pytest.mark.parametrize(
    ("release", "stored", "row"),
    [
        ("0.8", anomaly(UNNAMED), row_with(anomaly(STALE))),
        ("0.8", anomaly(FAILED_WRITE_VISIBLE), row_with(EXIT)),
        ("0.8", anomaly(FAILED_WRITE_VISIBLE), replace(row_with(anomaly(UNNAMED)), bug=None)),
        ("0.9", anomaly(FAILED_WRITE_VISIBLE), row_with(anomaly(UNNAMED))),
        ("0.10", anomaly(MISSING), row_with(anomaly(LAGGING))),
        ("0.12", anomaly(STALE), row_with(anomaly(VANISHED), missed_as=LOST)),
        ("0.12", EXIT, row_with(replace(EXIT, reason="the log is torn"))),
        ("0.13", EXIT, row_with(ERLANG_EXIT)),
    ],
)
def test_a_failure_that_the_release_named_differently_is_new(tmp_path, release, stored, row):
    directory = stored_campaign(tmp_path / "nightly", release, stored)
    assert next_entries(directory, row) == [("new", [row.origin]), ("not seen", [stored])]


def test_the_read_of_a_vanished_write_keeps_the_anomaly_that_known_patterns_match(tmp_path):
    formerly = f"linearizable: {LOST}, of get"
    directory = stored_campaign(tmp_path / "nightly", "0.13", anomaly(VANISHED), formerly=formerly)
    assert read_failure_db(directory).failure_groups[0].examples[0].missed_as == LOST

    row = json.loads((directory / "results.jsonl").read_text().splitlines()[0])
    row |= {"failure": VANISHED, "origin": {"finder": "linearizable", "reason": VANISHED}, "formerly": formerly}
    assert decode_row(json.dumps(row).encode(), ResultRow).missed_as == LOST
