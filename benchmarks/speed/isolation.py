"""Compares the simulator with and without namespaces: its CPU time, and whether its runs are identical.

    python benchmarks/speed/isolation.py --seeds 20 etcd
    python benchmarks/speed/isolation.py --seeds 10 --old /old/bin/python c go python

Each seed runs with partitions, kills and power failures: once with namespaces, and twice under the restrictions of a
default container (tests/helpers/confine.py). Exits with 1 if the two confined runs differ, if a correct server fails,
or if the confined runs of c, go or python differ from those with namespaces.
"""

import json
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import click

CONFINE = Path(__file__).resolve().parents[2] / "tests" / "helpers" / "confine.py"
SYSTEMS = {"c": "c/kv.py", "go": "go_store.py", "python": "store/kvstore.py"}
"""Any other name is passed on as a system."""
HAS_PLANTED_BUG = ("c",)

GO_SOURCE = Path(__file__).resolve().parents[1] / "programs" / "forwarding_store.go"
GO_STORE = """from splitbrain import Http, store

client = Http(write="PUT /kv/{key} {value}", read="GET /kv/{key}")
system = store("./go_store {address}:{port} {cluster}", port=8080, client=client, failover=0)
"""
RUN_SEEDS = """
import json, sys
from splitbrain import Test, run

fields, seeds = map(json.loads, sys.argv[1:])
for seed in seeds:
    record = run(Test(seed=seed, **fields)).record
    print(record.grade, record.event_log)
"""


@dataclass(frozen=True)
class Sample:
    verdicts: tuple[str, ...]
    event_logs: tuple[str, ...]
    cpu_seconds: float


@click.command(help=__doc__)
@click.argument("systems", nargs=-1, required=True)
@click.option("--seeds", default=10, show_default=True)
@click.option("--operations", default=100, show_default=True)
@click.option("--profile", type=click.Choice(["docker", "pod"]), default="docker", show_default=True)
@click.option("--old", help="The Python of another release, 0.13 or later, to compare with it too.")
def main(systems: tuple[str, ...], seeds: int, operations: int, profile: str, old: str | None) -> None:
    fields = {"mode": "simulated", "faults": "partition,kill,power", "operations": operations, "date": "seeded"}
    confined = [sys.executable, str(CONFINE), profile, sys.executable]
    pythons = {"namespaces": [sys.executable], "confined": confined, "rerun": confined}
    if old:
        pythons["other release"] = [old]
    has_passed = True
    with tempfile.TemporaryDirectory() as folder:
        write_templates(folder, old or sys.executable)
        if "go" in systems:
            subprocess.check_call(["go", "build", "-o", "go_store", GO_SOURCE], cwd=folder)
            Path(folder, SYSTEMS["go"]).write_text(GO_STORE)
        for system in systems:
            test = {**fields, "system": SYSTEMS.get(system, system)}
            samples = {name: measure(python, test, seeds, folder) for name, python in pythons.items()}
            has_passed &= report(system, samples)
    sys.exit(0 if has_passed else 1)


def write_templates(folder: str, python: str) -> None:
    for kind in ("c", "store"):
        subprocess.check_output([python, "-m", "splitbrain", "new", kind, "--kind", kind], cwd=folder)
    subprocess.check_call(["cc", "-g", "-pthread", "-o", "c/kvd", "c/kvd.c"], cwd=folder)


def measure(python: list[str], test: dict[str, object], seeds: int, folder: str) -> Sample:
    command = [*python, "-c", RUN_SEEDS, json.dumps(test), json.dumps([*range(1, seeds + 1)])]
    before = children_cpu_seconds()
    output = subprocess.check_output(command, cwd=folder, env={**os.environ, "PYTHONHASHSEED": "0"}, text=True)
    verdicts, event_logs = zip(*map(str.split, output.splitlines()), strict=True)
    return Sample(verdicts, event_logs, children_cpu_seconds() - before)


def children_cpu_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def report(system: str, samples: dict[str, Sample]) -> bool:
    """Print each sample, with its CPU time relative to namespaces. Return whether the system has passed."""
    baseline, has_passed = samples["namespaces"], True
    for name, sample in samples.items():
        reference = "confined" if name == "rerun" else "namespaces"
        identical = sum(map(str.__eq__, sample.event_logs, samples[reference].event_logs, strict=False))
        if name == "rerun" or (name == "confined" and system in SYSTEMS):
            has_passed &= identical == len(sample.event_logs)
        verdicts = ", ".join(f"{sample.verdicts.count(each)} {each}" for each in sorted(set(sample.verdicts)))
        click.echo(
            f"{system:8} {name:13} {sample.cpu_seconds:6.1f} CPU s  {sample.cpu_seconds / baseline.cpu_seconds:.2f}x  "
            f"{identical} of {len(baseline.event_logs)} identical to {reference:10}  {verdicts}"
        )
    has_false_alarm = system not in HAS_PLANTED_BUG and any("invalid" in each.verdicts for each in samples.values())
    return has_passed and not has_false_alarm


if __name__ == "__main__":
    main()
