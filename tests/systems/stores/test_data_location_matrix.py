"""Runs stores with every data location, file format and isolation. Each store's behavior is the oracle."""

import sys
from collections.abc import Callable
from itertools import product
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from traced import needs_tracer

from splitbrain import SECOND, Aim, Fault, Lines, Outline, Plan, RunResult, run, store, verify
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.runtimes.tracer.isolation import ISOLATION_VARIABLE, ISOLATIONS
from splitbrain.bench.runtimes.tracer.self_test import isolation_unavailable_reason
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.crash_points.planning import first_aim, with_crash_point_plan
from splitbrain.bench.setup.setup import setup_of
from splitbrain.reports.model.failure import cause
from splitbrain.reports.model.pass_rule import permits_pass

pytestmark = [needs_tracer, pytest.mark.slow]

SERVER = Path(__file__).parents[2] / "helpers" / "located_server.py"
FOLDERS = (".", "/tmp", "/var/tmp", "~", "..", "REAL")
FORMATS = ("log", "pread", "private-mapping", "mapping", "snapshot")
CELLS = [*enumerate(product(FOLDERS, FORMATS, (True, False)))]
Run = Callable[..., RunResult]


def faults(family: Any, **fields: Any) -> list[Fault]:
    """One of any four successive power failures loses all unsynced data."""
    return [
        Fault(unit=unit, family=family, on="n1", at=(unit + 1) * SECOND, lasts=SECOND // 5, **fields)
        for unit in range(4)
    ]


POWER = faults("power", delay=SECOND // 50)


@pytest.fixture(params=ISOLATIONS)
def run_store(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Run:
    if reason := isolation_unavailable_reason(request.param):
        pytest.skip(reason)
    monkeypatch.setenv(ISOLATION_VARIABLE, request.param)
    (tmp_path / "home").mkdir()
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    module = ModuleType("located")
    monkeypatch.setitem(sys.modules, "located", module)

    def run_store(
        folder: str,
        format_name: str = "log",
        *,
        syncs: bool = True,
        extras: str = ".",
        servers: int = 1,
        **options: Any,
    ) -> RunResult:
        arguments = f"{folder} {format_name} {'yes' if syncs else 'no'} {extras}".replace("REAL", str(tmp_path))
        client = Lines(write="{key} {value}", read="{key}", ok="OK", missing="NONE", keep_alive=False)
        command = f"{sys.executable} -IS {SERVER} {{address}} {arguments}"
        module.system = store(command, port=7000, servers=servers, client=client, failover=0)
        defaults = {"schedule": POWER, "seed": 1, "time": "5s", "rate": 20, "clients": 2, "trials": False}
        return run("located:system", **defaults | options)

    return run_store


def outcome(result: RunResult) -> tuple[str, ...]:
    """The verdict, followed by the codes of its reason and caveats."""
    record = result.record
    return record.grade, *filter(None, [record.reason_code]), *(caveat.code for caveat in record.caveats)


@pytest.mark.parametrize(
    ("seed", "folder", "format_name", "syncs"),
    # Every seventh cell covers each folder and each format.
    [pytest.param(seed, *cell, marks=[pytest.mark.long] if seed % 7 else []) for seed, cell in CELLS],
)
def test_power_failures_count_only_in_the_directory(
    run_store: Run, seed: int, folder: str, format_name: str, syncs: bool
) -> None:
    result = run_store(folder, format_name, syncs=syncs, extras="/tmp" if folder == "." else ".", seed=seed)
    if folder == ".":
        assert outcome(result) == ("valid" if syncs else "invalid",)
    else:
        assert outcome(result) == ("inert", "data-outside-disk")
        assert f"{folder.replace('~', '$HOME').replace('REAL', '')}/located.data" in result.record.sentence
        assert "{directory}" in result.record.sentence


def test_a_power_failure_loses_shared_memory(run_store: Run) -> None:
    assert outcome(run_store("/dev/shm")) == ("invalid",)


def test_a_kill_needs_no_simulated_disk(run_store: Run) -> None:
    assert outcome(run_store("/tmp", schedule=faults("kill"))) == ("valid",)


def test_failed_syncs_do_not_reach_other_folders(run_store: Run) -> None:
    result = run_store("/tmp", schedule=faults("files.errors", rate=1.0), beyond_tolerance=True)
    assert outcome(result) == ("inert", "data-outside-disk")


def test_data_in_the_directory_does_not_excuse_data_elsewhere(run_store: Run) -> None:
    assert outcome(run_store("/tmp", "two-copies")) == ("inert", "data-outside-disk")


@pytest.mark.parametrize(
    ("format_name", "syncs", "expected"),
    [
        ("unnamed", True, ("valid",)),
        ("rename-or-exit", True, ("unknown", "cross-device-rename")),
        ("rename-or-copy", True, ("unknown", "cross-device-rename")),
        ("rename-or-copy", False, ("unknown", "cross-device-rename")),
        ("rename-or-replace", True, ("valid", "cross-device-rename")),
        ("rename-or-replace", False, ("invalid",)),
        ("rename-or-move", True, ("unknown", "cross-device-rename")),
        ("rename-or-give-up", True, ("unknown", "cross-device-rename")),
        ("status", True, ("valid",)),
        ("status", False, ("invalid",)),
        ("probe", True, ("valid",)),
        ("probe", False, ("invalid",)),
    ],
)
def test_verdicts_for_stores_that_use_temporary_files(
    run_store: Run, format_name: str, syncs: bool, expected: tuple[str, ...]
) -> None:
    assert outcome(run_store(".", format_name, syncs=syncs)) == expected


def test_a_rename_from_the_parent_directory_cannot_hide_a_missing_sync(run_store: Run) -> None:
    assert outcome(run_store(".", "rename-from-parent", syncs=False)) == ("inert", "untracked-writes")
    assert outcome(run_store(".", "rename-from-parent")) == ("valid", "untracked-writes")


def test_an_unnamed_file_needs_a_sync_although_its_name_has_one(run_store: Run) -> None:
    assert outcome(run_store(".", "unnamed", syncs=False)) == ("inert", "untracked-writes")


def test_a_punched_hole_cannot_hide_a_missing_sync(run_store: Run) -> None:
    assert outcome(run_store(".", "hole", syncs=False)) == ("inert", "untracked-writes")
    assert outcome(run_store(".", "hole")) == ("valid",)


@pytest.mark.long
def test_a_large_mapping_needs_a_sync(run_store: Run) -> None:
    assert outcome(run_store(".", "large-mapping", syncs=False)) == ("inert", "untracked-writes")
    assert outcome(run_store(".", "large-mapping")) == ("valid",)


def test_a_run_says_that_a_mknod_preserved_unsynced_data(run_store: Run) -> None:
    assert outcome(run_store(".", "mknod", syncs=False)) == ("inert", "untracked-writes")
    assert outcome(run_store(".", "mknod")) == ("valid", "untracked-writes")


@pytest.mark.parametrize(
    ("folder", "at_syncs", "expected"),
    [
        (".", "power", ("valid",)),
        ("/tmp", "power", ("inert", "data-outside-disk")),
        ("/tmp", None, ("valid", "data-outside-disk")),
    ],
)
def test_crash_points_exist_only_in_the_directory(
    run_store: Run, folder: str, at_syncs: Any, expected: tuple[str, ...]
) -> None:
    plan = Plan((), Outline(5 * SECOND), aim=Aim(("restart",), "kill", at_syncs, most=2))
    assert outcome(run_store(folder, extras="/tmp", schedule=(), plan=plan)) == expected


@pytest.mark.parametrize(
    ("folder", "syncs", "grade"), [(".", True, "valid"), (".", False, "invalid"), ("/tmp", False, "inert")]
)
def test_the_first_run_of_a_power_failure_search_cuts_the_power(
    run_store: Run, folder: str, syncs: bool, grade: str
) -> None:
    test = run_store(folder, syncs=syncs, schedule=(), faults="power").test
    assert run(with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable()), trials=False).grade == grade


@pytest.mark.parametrize("folder", ["REAL", "../n1"])
def test_servers_cannot_pass_by_sharing_a_file(run_store: Run, folder: str) -> None:
    result = run_store(folder, servers=2, schedule=(), faults="none")
    assert outcome(result) == ("inert", "shared-files")
    assert "located.data" in result.record.sentence


def test_a_shared_log_and_pid_file_are_harmless(run_store: Run) -> None:
    assert outcome(run_store(".", servers=2, extras="REAL", clients=1, schedule=(), faults="none")) == ("valid",)


@pytest.mark.parametrize(("folder", "format_name"), [("/tmp", "log"), (".", "rename-or-copy")])
def test_a_violation_before_any_restart_is_still_reported(run_store: Run, folder: str, format_name: str) -> None:
    assert outcome(run_store(folder, format_name, servers=2, keys=1, schedule=POWER[-1:])) == ("invalid",)


@pytest.mark.long
def test_test_suites_and_campaigns_do_not_tolerate_unreached_data(run_store: Run, tmp_path: Path) -> None:
    result = run_store("/tmp")
    with pytest.raises(AssertionError, match=r"/tmp/located\.data"):
        verify(result.test, runs_dir=tmp_path)
    tally, test = Tally(), {"system": "store", "workload": "read_write", "faults": "power"}
    tally.add(ResultRow(number=0, seed=0, grade=result.grade, reason_code=result.record.reason_code, **test))
    assert [group.is_inconclusive for group in tally.buckets.values()] == [False]
    assert "1 inconclusive" in tally.outcome
    assert not permits_pass(result.record), "a search must not replace the run"
    assert cause(result) == "inert: data outside disk"
