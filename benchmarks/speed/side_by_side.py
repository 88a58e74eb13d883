"""Compares the CPU time and memory of simulated runs with another Splitbrain version.

    python benchmarks/speed/side_by_side.py OTHER_PYTHON [--seeds 1] [--time 10s] [--repeats 0] [SYSTEM...]

OTHER_PYTHON is the interpreter of an environment with the other version. Each run is a new process, and the versions
alternate in short time slices. The figures include the tracer, servers and clients.

The system `tutorial` is the tutorial's server with 3,000 operations and no faults, and `short` has 20 operations. These
two run as commands, so they also write reports.

Versions may plan different faults for a seed. The hashes show whether they made the same run. `--repeats` reruns each
seed with this version, and the last column counts the identical reruns.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import geometric_mean

import click
from turns import Command, in_turns

SYSTEMS = ("etcd", "redis", "nats", "postgres")
TUTORIAL_OPTIONS = {
    "tutorial": "--operations 3000 --clients 5 --keys 5 --rate 500 --time 100s",
    "short": "--operations 20",
}
PROGRAM = """
import json, sys, splitbrain
result = splitbrain.run(mode="simulated", rate=50, **json.loads(sys.argv[1]))
print(f"{len(result.history)} operations, {result.record.faults_begun} faults, hash {result.record.event_log[:8]}")
"""


def command_of(python: str, system: str, options: dict[str, object]) -> list[str]:
    if system not in TUTORIAL_OPTIONS:
        return ["env", "PYTHONHASHSEED=0", python, "-P", "-c", PROGRAM, json.dumps({"system": system, **options})]
    flags = [*(f"--{name}={value}" for name, value in options.items()), *TUTORIAL_OPTIONS[system].split()]
    return [python, "-m", "splitbrain", "run", "kv/kv.py", "--faults=none", "-v", *flags]


def summarize(run: Command, folder: Path) -> str:
    """Summarize a run, ending with the hash of its event log."""
    lines = run.output.splitlines()
    reports = [line.removeprefix("Report: ") for line in lines if line.startswith("Report: ")]
    if not reports:
        return lines[-1]
    results = json.loads((folder / reports[0]).with_name("results.json").read_text())
    return f"hash {results['record']['event_log'][:8]}"


def compare(other: str, system: str, options: dict[str, object], repeats: int, folder: Path) -> float:
    """Print a row, and return its ratio."""
    own = command_of(sys.executable, system, options)
    before, after = in_turns([command_of(other, system, options), own], folder)
    cells = [f"{run.cpu:.2f} s, {run.megabytes:.0f} MB, {summarize(run, folder)}" for run in (before, after)]
    work, ratio = summarize(after, folder), before.cpu / after.cpu
    equal = sum(summarize(in_turns([own], folder)[0], folder) == work for _ in range(repeats))
    click.echo(f"| {system} | {options['seed']} | {' | '.join(cells)} | {ratio:.2f} | {equal} of {repeats} |")
    return ratio


@click.command(help=__doc__)
@click.option("--seeds", default=1, type=click.IntRange(1), help="The number of seeds for each system.")
@click.option("--time", help="The length of the fault phase. [default: that of a run]")
@click.option("--repeats", default=0, type=click.IntRange(0), help="The number of repeats of each run.")
@click.argument("other", type=click.Path(exists=True, dir_okay=False, executable=True, path_type=Path))
@click.argument("systems", nargs=-1)
def main(seeds: int, repeats: int, other: Path, systems: tuple[str, ...], time: str | None) -> None:
    test_options = {"time": time} if time else {}
    click.echo(
        "| system | seed | other version | this version | times as fast | identical reruns |\n" + "|---" * 6 + "|"
    )
    with tempfile.TemporaryDirectory() as folder:
        if TUTORIAL_OPTIONS.keys() & systems:
            new = [other.absolute(), "-m", "splitbrain", "new", "kv", "--kind", "c"]
            subprocess.run(new, cwd=folder, check=True, capture_output=True)
            subprocess.run(["cc", "-g", "-pthread", "-o", "kv/kvd", "kv/kvd.c"], cwd=folder, check=True)
        ratios = [
            compare(str(other.absolute()), system, {**test_options, "seed": seed}, repeats, Path(folder))
            for system in systems or SYSTEMS
            for seed in range(1, seeds + 1)
        ]
    click.echo(f"\ngeometric mean: {geometric_mean(ratios):.2f} times as fast")


if __name__ == "__main__":
    main()
