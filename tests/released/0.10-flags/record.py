"""Records a run or search with the importable Splitbrain, which must be a release: python record.py NAME"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import msgspec

from splitbrain import Aim, Outline, Plan, Test, run
from splitbrain.bench.runner.preparation import plan_of

HERE = Path(__file__).resolve().parent
KEPT_FILES = ("test.json", "plan.json", "results.json", "history.jsonl", "faults.jsonl")


def test(system, planner, **options):
    return lambda: Test(system, planner=planner, **{"seed": 1, "faults": "none", **options})


def crash_points(moves, at_changes=None, at_syncs=None):
    """Another point counts as often tried, so the first point that a server reaches gets the fault."""
    return Plan((), Outline(time="5s"), aim=Aim(moves, at_changes, at_syncs, most=1, tried=(("other", 5),)))


ONE_SECOND = {"time": "1s", "rate": 10, "operations": 10}
REPLICAS = {"servers": 3, "clients": 3}
APPLICATION = {"mode": "simulated", "clients": 1, "operations": 6, "time": "2s", "rate": 8}
RUNS = {
    "role-trigger": test("raft", 6, faults="faults/role.json", clients=1, servers=3, **ONE_SECOND),
    "low-rate": test("ping_pong", 6, clients=1, operations=30, rate=1),
    "eventual": test("lww", 7, clients=2, operations=30),
    "transactions": test("mvcc", 7, workload="append", operations=40),
    "service-partition": test(
        "log_service:system", 2, faults="faults/partition-kill.json", seed=2, servers=2, clients=1, **ONE_SECOND
    ),
    "service-kill": test("log_service:system", 6, faults="faults/kill.json", clients=1, **ONE_SECOND),
    "dying-task": test("dying_task:system", 10, clients=1, **ONE_SECOND),
    "machine-2": test("servers:machine", 2),
    "machine-7": test("servers:machine", 7, faults="faults/power.json", **ONE_SECOND),
    "skipped-time": test("servers:machine", 8, faults="faults/idle.json", **ONE_SECOND),
    "file-errors": test("servers:machine", 6, faults="faults/files.json", beyond_tolerance=True, **ONE_SECOND),
    "clock-jump": test("servers:machine", 10, faults="faults/jump.json", **ONE_SECOND),
    "blackout": test("servers:plain", 4, faults="kill,power", plan=crash_points(("blackout",), "kill", "power")),
    "sync-point": test("servers:plain", 7, faults="power", plan=crash_points(("burst",), at_syncs="power"), rate=2),
    "depose": test("servers:shared", 5, faults="partition", plan=crash_points(("depose",)), rate=2, **REPLICAS),
    "partitions": test("servers:shared", 4, faults="partition", time="5s", operations=20, **REPLICAS),
    "flaky": test("servers:plain", 3, options={"behavior": "flaky"}, keys=3),
    "slow-restart": test(
        "servers:plain", 3, options={"behavior": "slow-restart"}, faults="faults/kill.json", **ONE_SECOND
    ),
    "stuck": test("impatient:system", 8, options={"behavior": "slow-restart"}, faults="faults/kill.json", **ONE_SECOND),
    "crash": test("servers:plain", 4, options={"behavior": "crashes"}, stop_on_violation=True, operations=12),
    "upgrade": test("stopping:system", 9, upgrade="/bin/sh:/bin/sh", **ONE_SECOND),
    "deploy": test("stopping:system", 9, faults="faults/deploy.json", time="3s", rate=3, operations=9),
    "surviving": test("surviving:system", 9, faults="faults/deploy.json", time="3s", rate=3, operations=9),
    "leader": test("rejecting:system", 9, faults="faults/leader.json", clients=3, keys=1, **ONE_SECOND),
    "early-heal": test(
        "rejecting:system", 9, options={"flaw": "forgets"}, heal_on_violation=True, clients=1, keys=1, operations=60
    ),
    "unbounded": test("late:system", 10, clients=1, operations=3),
    "late-start": test("late:starting", 10, clients=1, operations=10),
    "locking": test("locking:system", 10, clients=1, **ONE_SECOND),
    "udp": test("servers:plain", 6, options={"behavior": "udp"}),
    "queue": test("servers:plain", 8, workload="queue"),
    "set": test("servers:plain", 4, workload="g_set", servers=2, clients=3),
    "unread-server": test("servers:plain", 8, workload="g_set", servers=2, clients=1),
    "roles": test("servers:with_roles", 2, time="10s", rate=1),
    "compared": test("servers:compared", 8),
    "http": test("servers:http", 6, clients=1, keys=1, operations=30),
    "openssl": test("random_ids:system", 8),
    "go": test("servers:go", 7, faults="stall", operations=20),
    "pysyncobj": test("pysyncobj", 7, mode="simulated", clients=1, operations=4, time="1s"),
    "app-4": test("app/compose.yaml", 4, **APPLICATION),
    "app-7": test("app/compose.yaml", 7, faults="faults/pause.json", **APPLICATION),
}
SEARCHES = {
    "timed": "ping_pong --planner 5 --seeds 2 --faults none --time 2s --rate 100",
    "nodes-5": "raft --planner 5 --seeds 21 --servers 3 --faults partition",
    "nodes-6": "raft --planner 6 --seeds 23 --servers 3 --faults partition",
    "nodes-9": "raft --planner 9 --seeds 30 --servers 3",
    "power-3": "servers:plain --planner 3 --seeds 1 --faults power --time 2s --date seeded",
    "power-7": "servers:plain --planner 7 --seeds 1 --faults power --time 2s --date seeded",
    "churn": "servers:shared --planner 5 --seeds 6 --faults partition --servers 3 --clients 3 "
    "--time 5s --operations 300 --date seeded",
}
SCHEDULE = "cluster-schedule"


def record_run(name):
    result = run(RUNS[name](), f"runs/{name}", trials=False)
    (HERE / "runs" / name).mkdir(parents=True, exist_ok=True)
    for file in KEPT_FILES:
        shutil.copy(result.directory / file, HERE / "runs" / name)
    print(name, result.grade, len(result.history), result.record.sentence[:100])


def record_search(name):
    arguments = f"run {SEARCHES[name]} --seed 1 --until-failure"
    command = [sys.executable, "-m", "splitbrain", *arguments.split(), "--jobs", "1", "--json"]
    summary = json.loads(subprocess.run(command, stdout=subprocess.PIPE).stdout)
    stored = {"arguments": arguments, "tested": summary["tested"]}
    (HERE / "searches" / f"{name}.json").write_text(json.dumps(stored, indent=2) + "\n")
    print(name, summary["verdicts"])


def record_schedule():
    plan = plan_of(Test("cluster.toml", seed=1, planner=1, time="2s"))
    (HERE / f"{SCHEDULE}.json").write_bytes(msgspec.json.format(msgspec.json.encode(plan.faults)) + b"\n")


def record(name):
    if name == "go":
        subprocess.run(["go", "build", "-trimpath", "runtime_lock.go"], check=True)
    if name in RUNS:
        record_run(name)
    elif name == SCHEDULE:
        record_schedule()
    else:
        record_search(name)


if __name__ == "__main__":
    os.environ.pop("SHELL", None)
    os.environ.update(SPLITBRAIN_DATE="seeded", SPLITBRAIN_SOURCE="off", SPLITBRAIN_SHRINK="0")
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(HERE, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("runs", "__pycache__"))
        os.chdir(folder)
        sys.path[0] = folder
        os.mkdir("__pycache__")
        Path("__pycache__/module.pyc").touch()
        record(sys.argv[1])
