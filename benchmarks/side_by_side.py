"""The CPU time and the memory of simulated runs, beside those of another version of Splitbrain.

    python benchmarks/side_by_side.py OTHER_PYTHON [--seeds 1] [--time 10s] [--repeats 0] [SYSTEM...]

OTHER_PYTHON is the Python of an environment with the other version. The two versions take turns, and each run is a
new process. Its CPU seconds include the tracer, the servers and the clients. So does its memory, which is the
largest sum of their proportional set sizes.
With `--repeats`, this version runs each seed so many more times, and the last column counts the equal runs.
"""

import os
import shlex
import subprocess
import sys
from statistics import geometric_mean
from time import sleep

import click
import msgspec
from simulated_servers import children_seconds, megabytes

SYSTEMS = ("etcd", "redis", "nats", "postgres")
PROGRAM = """
import json, sys, splitbrain
result = splitbrain.run(world="simulated", rate=50, **json.loads(sys.argv[1]))
print(json.dumps([len(result.history), result.record.faults_begun, result.record.event_log]))
"""


class Measured(msgspec.Struct, frozen=True):
    """One run. `event_log` is the hash of its packets."""

    cpu: float
    megabytes: int
    operations: int
    faults: int
    event_log: str

    def __str__(self) -> str:
        return f"{self.cpu:.1f} s, {self.megabytes} MB, {self.operations} operations, {self.faults} faults"


def measure(python: str, test: dict[str, object]) -> Measured:
    """Raises ClickException if the run ends with an error."""
    command = [python, "-P", "-c", PROGRAM, msgspec.json.encode(test).decode()]
    before, largest = children_seconds(), 0.0
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=os.environ | {"PYTHONHASHSEED": "0"}) as process:
        while process.poll() is None:
            largest = max(largest, megabytes(process.pid))
            sleep(1)
        output = process.communicate()[0]
    if process.returncode:
        raise click.ClickException(f"{shlex.quote(python)} cannot run {test['system']}: see the error above")
    operations, faults, event_log = msgspec.json.decode(output, type=tuple[int, int, str])
    return Measured(children_seconds() - before, round(largest), operations, faults, event_log)


@click.command(help=__doc__)
@click.option("--seeds", default=1, type=click.IntRange(1), help="The number of seeds for each system.")
@click.option("--time", help="The length of the fault phase. [default: that of a run]")
@click.option("--repeats", default=0, type=click.IntRange(0), help="The number of repeats of each run.")
@click.argument("other", type=click.Path(exists=True, dir_okay=False, executable=True))
@click.argument("systems", nargs=-1)
def main(seeds: int, time: str | None, repeats: int, other: str, systems: tuple[str, ...]) -> None:
    ratios = []
    click.echo("| system | seed | other version | this version | times as fast | equal repeats |\n" + "|---" * 6 + "|")
    for system in systems or SYSTEMS:
        for seed in range(1, seeds + 1):
            test: dict[str, object] = {"system": system, "seed": seed} | ({"time": time} if time else {})
            before, after = measure(other, test), measure(sys.executable, test)
            ratios.append(before.cpu / after.cpu)
            equal = sum(measure(sys.executable, test).event_log == after.event_log for _ in range(repeats))
            click.echo(f"| {system} | {seed} | {before} | {after} | {ratios[-1]:.2f} | {equal} of {repeats} |")
    click.echo(f"\ngeometric mean: {geometric_mean(ratios):.2f} times as fast")


if __name__ == "__main__":
    main()
