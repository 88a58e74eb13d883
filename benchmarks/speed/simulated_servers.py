"""Measures the cost of simulating databases, and checks that the runs are deterministic and free of false alarms.

    python benchmarks/speed/simulated_servers.py [SYSTEM…] [--time 10s] [--rate N] [--faults NAMES]
    python benchmarks/speed/simulated_servers.py [SYSTEM…] --campaign 75
    python benchmarks/speed/simulated_servers.py [SYSTEM…] --count FOLDER [--seeds 50] [--repeats 20]

The first command runs the same test in simulated and real mode. CPU time covers all its processes, and memory is the
peak sum of their proportional set sizes.

--campaign runs a default campaign for that many seconds in each mode. Only this needs an idle machine.

--count simulates default runs of each system with its safest settings, and replays the first seeds. Each run is
appended to FOLDER/results.tsv, so the same command resumes after an interrupt. Runs that are not valid or replay
differently stay in FOLDER/runs.

All commands test the checkout that contains this file.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

from splitbrain.bench.runtimes.processes.throttling import process_tree

MODES = ("simulated", "real")
SOURCES = Path(__file__).resolve().parents[2] / "src"
SAFEST = {"redis": ("-o", "guarantee=wait"), "nats": ("-o", "sync=always"), "zookeeper": ("-o", "reads=sync")}
"""The settings with the strongest guarantees, where they are not the defaults."""
VERDICTS = (0, 1, 2)
"""The exit codes of a command that reached a verdict."""


class Cost(NamedTuple):
    operations: int
    cpu_seconds: float
    megabytes: float


class Outcome(NamedTuple):
    """A line of results.tsv. `repeat` is "equal", "different", or "-" for a run that was not repeated."""

    system: str
    seed: str
    grade: str
    repeat: str
    cpu: str
    load: str
    sentence: str


def megabytes(pid: int) -> float:
    """The memory of a process and its descendants. A page that several of them share counts once."""
    kilobytes = 0
    for process in process_tree(pid):
        with suppress(OSError, IndexError):  # it has ended
            kilobytes += int(Path(f"/proc/{process.pid}/smaps_rollup").read_text().split("Pss:")[1].split()[0])
    return kilobytes / 1000


def cost(system: str, options: dict[str, object]) -> Cost:
    """Run the test without a directory, so that a failure is neither rerun nor shrunk."""
    program = "import json, sys, splitbrain; print(len(splitbrain.run(**json.loads(sys.argv[1])).history.operations))"
    command = [sys.executable, "-c", program, json.dumps({"system": system, **options})]
    before, largest = children_seconds(), 0.0
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        while process.poll() is None:
            largest = max(largest, megabytes(process.pid))
            time.sleep(0.5)
        operations = int(process.communicate()[0])
    return Cost(operations, children_seconds() - before, largest)


def costs(systems: list[str], options: dict[str, object]) -> Iterator[str]:
    yield "| system | mode | operations | CPU s | CPU ms per operation | MB |"
    yield "|---|---|--:|--:|--:|--:|"
    for system in systems:
        for mode in MODES:
            operations, seconds, memory = cost(system, {**options, "mode": mode})
            operation_ms = 1000 * seconds / operations
            yield f"| {system} | {mode} | {operations:,} | {seconds:.1f} | {operation_ms:.1f} | {memory:.0f} |"


def campaigns(systems: list[str], seconds: int) -> Iterator[str]:
    yield "| system | mode | runs | seconds | runs a minute |"
    yield "|---|---|--:|--:|--:|"
    for system in systems:
        for mode in MODES:
            with tempfile.TemporaryDirectory() as folder:
                began, options = time.monotonic(), ("--for", f"{seconds}s", "--no-shrink", "--runs-dir", folder)
                done = splitbrain("campaign", system, "--mode", mode, *options)
                runs, took = done["tests"], time.monotonic() - began
            yield f"| {system} | {mode} | {runs} | {took:.0f} | {60 * runs / took:.1f} |"


def count(systems: list[str], folder: Path, seeds: int, repeats: int) -> Iterator[str]:
    """Run the seeds that have no stored result yet, then summarize all results."""
    results = folder / "results.tsv"
    folder.mkdir(parents=True, exist_ok=True)
    results.touch()
    for seed, system in product(range(1, seeds + 1), systems):
        if any((each.system, each.seed) == (system, str(seed)) for each in outcomes(results)):
            continue
        line = "\t".join(outcome(system, seed, folder / "runs", is_repeated=seed <= repeats))
        with results.open("a") as file:
            file.write(line + "\n")
        yield line
    for system in systems:
        own = [each for each in outcomes(results) if each.system == system]
        words = Counter(each.grade for each in own) + Counter(each.repeat for each in own if each.repeat != "-")
        yield f"{system}: {len(own)} seeds; " + ", ".join(f"{number} {word}" for word, number in words.items())


def outcomes(results: Path) -> list[Outcome]:
    return [Outcome(*line.split("\t")) for line in results.read_text().splitlines()]


def outcome(system: str, seed: int, runs: Path, *, is_repeated: bool) -> Outcome:
    """Run one seed. A failing run is rerun automatically, so only other runs need a replay."""
    runs_dir, before = runs / f"{system}-{seed}", children_seconds()
    shutil.rmtree(runs_dir, ignore_errors=True)  # an interrupted run
    test = (system, *SAFEST.get(system, ()), "--mode", "simulated", "--seed", str(seed))
    try:
        directory = splitbrain("run", *test, "--no-shrink", "--runs-dir", str(runs_dir))["run"]
        seconds = children_seconds() - before
        record = json.loads(Path(directory, "results.json").read_text())["record"]
        grade, sentence, repeat = record["grade"], "; ".join((record["sentence"], *record.get("warnings", ()))), "-"
        if grade in ("invalid", "crashed"):
            repeat = "equal" if record["again"] == "replays it exactly" else "different"
        elif is_repeated:
            repeat = "equal" if splitbrain("replay", directory, "--runs-dir", str(runs_dir))["same"] else "different"
    except RuntimeError as error:
        grade, sentence, repeat, seconds = "error", str(error), "-", children_seconds() - before
    if grade == "valid" and repeat != "different":
        shutil.rmtree(runs_dir)
    load = f"load {os.getloadavg()[0]:.1f}"
    return Outcome(system, str(seed), grade, repeat, f"{seconds:.0f} CPU s", load, " ".join(sentence.split()))


def splitbrain(*words: str) -> dict[str, Any]:
    """The JSON document of a command. Raises RuntimeError if the command gives no verdict."""
    done = subprocess.run([sys.executable, "-m", "splitbrain", *words, "--json"], capture_output=True, text=True)
    if done.returncode not in VERDICTS or not done.stdout:
        raise RuntimeError(f"exit code {done.returncode}: {done.stderr[-500:]} {done.stdout[-500:]}")
    return json.loads(done.stdout)


def children_seconds() -> float:
    """The CPU time of all processes that have ended."""
    times = os.times()
    return times.children_user + times.children_system


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("systems", nargs="*", default=["etcd", "redis", "nats", "postgres", "zookeeper"])
    parser.add_argument("--time", default="10s")
    parser.add_argument("--rate", type=int, default=50)
    parser.add_argument("--faults", default="swarm")
    parser.add_argument("--campaign", type=int, metavar="SECONDS")
    parser.add_argument("--count", type=Path, metavar="FOLDER")
    parser.add_argument("--seeds", type=int, default=50)
    parser.add_argument("--repeats", type=int, default=20)
    arguments = parser.parse_args()
    os.environ["PYTHONPATH"] = str(SOURCES)
    if arguments.count:
        lines = count(arguments.systems, arguments.count, arguments.seeds, arguments.repeats)
    elif arguments.campaign:
        lines = campaigns(arguments.systems, arguments.campaign)
    else:
        lines = costs(
            arguments.systems, {"seed": 1, "time": arguments.time, "faults": arguments.faults, "rate": arguments.rate}
        )
    for line in lines:
        print(line, flush=True)  # noqa: T201
