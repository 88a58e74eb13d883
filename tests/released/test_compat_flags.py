"""Each field of `CompatFlags` is needed: flipping it changes a run that a release recorded. See README.md."""

import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from traced import needs_namespaces, require

from splitbrain import Event, Fault, NemesisEvent, Test, load
from splitbrain.bench.runner.preparation import plan_of, resolve
from splitbrain.bench.runtimes.arch.host import architecture_mismatch
from splitbrain.bench.runtimes.provenance import host_changes
from splitbrain.bench.storage.run_directory import read_record, read_recorded
from splitbrain.compat.flags import FLAGS_BY_PLANNER, CompatFlags
from splitbrain.systems.system import default_options

RECORDINGS = Path(__file__).parent / "0.10-flags"
FLAGS = CompatFlags.__struct_fields__

RUNS = {
    "avoids_dequeue_timeouts": "queue",
    "bounds_early_heal": "early-heal",
    "classifies_errors": "dying-task",
    "clears_sync_flags": "service-kill",
    "compares_all_data": "pysyncobj",
    "confirms_responses": "http",
    "counts_udp_ports": "udp",
    "deposes_by_writes": "depose",
    "ends_stuck_recovery": "stuck",
    "freezes_python_314_startup": "machine-7",
    "guards_keys": "partitions",
    "has_assertion_files": "machine-2",
    "has_faithful_machine": "machine-2",
    "has_faithful_startup": "locking",
    "has_faults_of_services": "service-partition",
    "has_large_ids": "app-4",
    "has_slow_transactions": "transactions",
    "has_strict_http": "http",
    "hides_bytecode": "machine-2",
    "holds_first_writes": "machine-2",
    "infers_leader": "leader",
    "inherits_every_stage": "app-7",
    "inherits_shutdown": "surviving",
    "keeps_losses_visible": "eventual",
    "looks_for_roles_after_set_up": "roles",
    "notices_exits_at_once": "crash",
    "operations_lift_time": "low-rate",
    "polls_back_off": "roles",
    "probes_back_off": "slow-restart",
    "probes_every_key": "../../0.5/runs/02-planner-4-valid",
    "probes_spare_compared_keys": "compared",
    "rates_bodies": "http",
    "reads_each_server": "set",
    "reads_every_key": "../../0.1/runs/04-raft-valid",
    "records_exits_at_once": "deploy",
    "repeats_final_reads": "flaky",
    "reports_aborts": "app-7",
    "requires_every_server": "unread-server",
    "requires_go_lock_count": "go",
    "requires_recovery": "unbounded",
    "runs_as_docker": "app-4",
    "runs_threads_during_syncs": "service-kill",
    "scans_logs": "surviving",
    "seeds_openssl": "openssl",
    "separates_file_errors": "file-errors",
    "separates_file_systems": "machine-7",
    "sets_login_variables": "machine-7",
    "skips_client_time": "skipped-time",
    "stalls_syncs": "sync-point",
    "stops_at_symptoms": "crash",
    "tests_after_recovery": "app-4",
    "tolerates_disk_errors_and_jumps": "clock-jump",
    "tracks_file_copies": "machine-7",
    "triggers_select_roles": "role-trigger",
    "upgrades_gracefully": "upgrade",
    "verifies_probe_writes": "../../0.3/runs/03-mvcc-snapshot-valid",
    "waits_for_blackout": "blackout",
    "waits_for_startup": "late-start",
}
"""Flags that change a replay, with a run directory relative to `0.10-flags/runs`."""
SEARCHES = {
    "cuts_power_in_first_run": "power-7",
    "has_aimed_runs": "power-3",
    "has_dense_search": "nodes-6",
    "has_walk_triggers": "churn",
    "rotates_search": "nodes-9",
    "time_lifts_cap": "timed",
    "varies_node_search": "nodes-6",
    "walks_nodes": "nodes-5",
}
"""Flags that change the runs that a command plans, with a file in `0.10-flags/searches`. A replay plans nothing."""
SCHEDULE_FLAG = "has_outages"
"""This flag changes the fault schedule of a running cluster."""
DEFAULT_FLAG = "reads_zookeeper_with_write"
"""This flag changes the default of an option, which a stored run does not record."""

FLIPPING_CLI = """
import sys
from msgspec.structs import replace
from splitbrain.bench.cli.main import run
from splitbrain.compat.flags import FLAGS_BY_PLANNER

flag, *arguments = sys.argv[1:]
if flag:
    for planner, flags in FLAGS_BY_PLANNER.items():
        FLAGS_BY_PLANNER[planner] = replace(flags, **{flag: not getattr(flags, flag)})
sys.exit(run(arguments))
"""


@dataclass(frozen=True)
class Outcome:
    """For external programs, `event_log` is a hash of the packets only, so the history can differ without it."""

    event_log: str
    verdict: str
    history: tuple[Event, ...]


def outcome_of(run: Path) -> Outcome:
    record = read_record(run)
    # The detail of a crash can name the run directory.
    events = (replace(event, detail="") if isinstance(event, NemesisEvent) else event for event in load(run).events())
    return Outcome(record.event_log, record.grade, tuple(events))


def stored_run(flag: str) -> Path:
    return (RECORDINGS / "runs" / RUNS[flag]).resolve()


def run_command(project: Path, *arguments: str, flipped: str = "") -> dict[str, Any]:
    """Return a command's JSON output. It gets a new process and runs directory, so that no cache hides the flip."""
    shutil.rmtree(project / "runs", ignore_errors=True)
    environment = {**os.environ, "PYTHONHASHSEED": "0"}
    environment.pop("SHELL", None)  # `sets_login_variables` only sets missing variables.
    command = [sys.executable, "-c", FLIPPING_CLI, flipped, *arguments, "--json"]
    done = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True)
    output = json.loads(done.stdout or "{}")
    assert output.get("kind") in ("run", "series"), done.stdout + done.stderr
    return output


def replay(project: Path, run: Path, flipped: str = "") -> Path:
    return project / run_command(project, "replay", str(run), flipped=flipped)["run"]


def require_namespaces() -> None:
    """The external programs were recorded with namespaces, which UDP and Compose need."""
    (are_missing,) = needs_namespaces.args
    if are_missing:
        pytest.skip(needs_namespaces.kwargs["reason"])


def prepare_programs(project: Path, run: Path) -> None:
    """Build the run's server, or skip the test if this machine cannot replay the run."""
    stored = read_recorded(run)
    if not stored.provenance.host:  # Only runs of external programs describe their host.
        return
    require_namespaces()
    if mismatch := architecture_mismatch(stored.provenance.architecture):
        pytest.skip(mismatch)
    if stored.test.system == "pysyncobj":
        pytest.importorskip("pysyncobj")
    if stored.test.system == "servers:go":
        require("go")
        subprocess.run(["go", "build", "-trimpath", "runtime_lock.go"], cwd=project, check=True)


def must_be_identical(run: Path, replayed: Path) -> bool:
    """Python nodes replay exactly anywhere. Services and external programs need the same Python, programs and host."""
    before, now = read_recorded(run).provenance, read_recorded(replayed).provenance
    if not before.kernel:  # Python nodes use no simulated kernel.
        return True
    if read_recorded(run).test.system == "pysyncobj":  # Its timing depends on the virtual environment.
        return False
    is_same_go_build = before.files.get("runtime_lock") == now.files.get("runtime_lock")
    return before.python == now.python and is_same_go_build and not host_changes(before, now)


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A copy of the programs of the recorded runs."""
    copy = shutil.copytree(RECORDINGS, tmp_path / "project", ignore=shutil.ignore_patterns("runs", "__pycache__"))
    (copy / "__pycache__").mkdir()
    (copy / "__pycache__" / "module.pyc").touch()  # for `hides_bytecode`
    return copy


def test_every_flag_has_a_recording() -> None:
    assert sorted([*RUNS, *SEARCHES, SCHEDULE_FLAG, DEFAULT_FLAG]) == sorted(FLAGS), "see tests/released/README.md"


def test_each_run_has_the_former_value_of_its_flag() -> None:
    for flag in RUNS:
        assert getattr(read_recorded(stored_run(flag)).test.rules, flag) != getattr(CompatFlags(), flag), flag


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("flag", RUNS)
def test_flipping_a_flag_changes_a_replay(flag: str, project: Path) -> None:
    run = stored_run(flag)
    prepare_programs(project, run)
    replayed = replay(project, run)
    unflipped = outcome_of(replayed)
    if must_be_identical(run, replayed):
        assert unflipped == outcome_of(run)
    elif unflipped != outcome_of(run):
        assert outcome_of(replay(project, run)) == unflipped, "the replay is not deterministic"

    assert outcome_of(replay(project, run, flipped=flag)) != unflipped


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("flag", SEARCHES)
def test_flipping_a_flag_changes_a_search(flag: str, project: Path) -> None:
    stored = json.loads((RECORDINGS / "searches" / f"{SEARCHES[flag]}.json").read_text())
    is_external = "servers:" in stored["arguments"]
    if is_external:
        require_namespaces()

    def totals(flipped: str = "") -> dict[str, Any]:
        """Return the search's counts of operations and faults."""
        tested = run_command(project, *stored["arguments"].split(), flipped=flipped)["tested"]
        return {name: tested[name] for name in stored["tested"]}

    unflipped = totals()
    if not is_external:
        assert unflipped == stored["tested"]
    elif unflipped != stored["tested"]:
        assert totals() == unflipped, "the search is not deterministic"

    assert totals(flipped=flag) != unflipped


def test_flipping_a_flag_changes_the_schedule_of_a_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    """A cluster runs in real time, so only its fault schedule is deterministic."""
    stored = msgspec.json.decode((RECORDINGS / "cluster-schedule.json").read_bytes(), type=tuple[Fault, ...])
    test = Test(str(RECORDINGS / "cluster.toml"), seed=1, planner=1, time="2s")
    assert plan_of(test).faults == stored

    monkeypatch.setitem(FLAGS_BY_PLANNER, 1, replace(test.rules, **{SCHEDULE_FLAG: True}))
    assert plan_of(test).faults != stored


@pytest.mark.parametrize(("planner", "reads"), [(9, "sync"), (10, "with-write")])
def test_a_run_keeps_the_default_reads_of_its_zookeeper_client(planner: int, reads: str) -> None:
    system, _ = resolve(Test("zookeeper://127.0.0.1", seed=1, planner=planner))
    assert default_options(system)["reads"] == reads
