"""What does a database cost in the simulator, beside real time?

    python benchmarks/simulated_servers.py [SYSTEM…] [--time 10s] [--rate N] [--faults NAMES] [--campaign SEEDS]

The same test runs in both worlds. CPU time and memory are those of all its processes together; memory is the largest
sum of their proportional set sizes. With --campaign, that many seeds also run as a campaign on all cores. Only that
figure needs an idle machine.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from splitbrain.bench.worlds.processes.throttling import tree

WORLDS = ("simulated", "local")
SPLITBRAIN = (sys.executable, "-m", "splitbrain")


class Cost(NamedTuple):
    operations: int
    cpu_seconds: float
    megabytes: float


def megabytes(pid: int) -> float:
    """The memory of a process and its descendants. A page that several of them share counts once."""
    kilobytes = 0
    for process in tree(pid):
        with suppress(OSError, IndexError):  # it has ended
            kilobytes += int(Path(f"/proc/{process.pid}/smaps_rollup").read_text().split("Pss:")[1].split()[0])
    return kilobytes / 1000


def cost(system: str, options: dict[str, object]) -> Cost:
    """Runs the test without a directory, so that a failure is neither repeated nor shrunk."""
    program = "import json, sys, splitbrain; print(len(splitbrain.run(**json.loads(sys.argv[1])).history.operations))"
    command = [sys.executable, "-c", program, json.dumps({"system": system, **options})]
    before, largest = os.times(), 0.0
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        while process.poll() is None:
            largest = max(largest, megabytes(process.pid))
            time.sleep(0.5)
        operations = int(process.communicate()[0])
    after = os.times()
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return Cost(operations, seconds, largest)


def runs_a_minute(system: str, options: dict[str, object], seeds: int) -> float:
    words = [word for name, value in options.items() for word in (f"--{name}", str(value))]
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as folder:
        command = [*SPLITBRAIN, "campaign", system, *words, "--seeds", str(seeds), "--runs-dir", folder]
        subprocess.run(command, capture_output=True)
    return 60 * seeds / (time.monotonic() - began)


def table(systems: list[str], options: dict[str, object], seeds: int) -> Iterator[str]:
    yield "| system | world | operations | CPU s | CPU ms for each | MB | runs a minute |"
    yield "|---|---|--:|--:|--:|--:|--:|"
    for system in systems:
        for world in WORLDS:
            given = {**options, "world": world}
            operations, seconds, memory = cost(system, given)
            pace = f"{runs_a_minute(system, given, seeds):.1f}" if seeds else ""
            each = 1000 * seconds / operations
            yield f"| {system} | {world} | {operations:,} | {seconds:.1f} | {each:.1f} | {memory:.0f} | {pace} |"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("systems", nargs="*", default=["etcd", "redis", "nats", "postgres", "zookeeper"])
    parser.add_argument("--time", default="10s")
    parser.add_argument("--rate", type=int)
    parser.add_argument("--faults", default="swarm")
    parser.add_argument("--campaign", type=int, default=0, metavar="SEEDS")
    asked = parser.parse_args()
    chosen = {"seed": 1, "time": asked.time, "faults": asked.faults} | ({"rate": asked.rate} if asked.rate else {})
    for row in table(asked.systems, chosen, asked.campaign):
        print(row, flush=True)  # noqa: T201
