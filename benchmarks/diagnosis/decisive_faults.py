"""Measures the reports of imitated public bugs, after runs with many irrelevant faults. It needs Go.

    PYTHONHASHSEED=0 python benchmarks/diagnosis/decisive_faults.py DIRECTORY [--bug NAME]...

Random faults are added to the schedule of a bug in `detection/public_bugs/`, until a run fails with the bug's decisive
fault and passes without it. That schedule is saved in DIRECTORY, and is reused by the next measurement. The columns:

\b
    faults    the faults that began before the failure
    table     whether the table of `run --no-shrink` has the decisive fault
    lines     the length of `explain` before and after `shrink`
    function  whether each of them prints a function that tests for the bug
"""

import json
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random
from statistics import median
from typing import Any, NamedTuple

import click

from splitbrain.reports.events.row_context import RowContext
from splitbrain.reports.trace.storage import read_trace
from splitbrain.reports.trace.table_rows import main_events

sys.path.append(str(Path(__file__).resolve().parents[1] / "detection" / "public_bugs"))

from measure import HERE, bugs_of, build, declaration_of

Schedule = list[dict[str, Any]]


class Bug(NamedTuple):
    """`decisive` is the position in the bug's schedule of the fault that the faulty code mishandles."""

    server: str
    name: str
    decisive: int


BUGS = (
    Bug("paxos", "append-after-partial-record", 0),
    Bug("paxos", "chunk-after-restart", 2),
    Bug("paxos", "deposed-leader-acknowledges", 0),
    Bug("raft", "failed-transfer-blocks-writes", 1),
    Bug("raft", "request-ids-not-replicated", 1),
    Bug("viewstamped", "read-before-replay", 0),
    Bug("viewstamped", "restart-forgets-promise", 2),
    Bug("viewstamped", "wall-clock-promise", 2),
    Bug("sharded", "copy-misses-writes-in-flight", 0),
    Bug("sharded", "election-ignores-entry-term", 2),
    Bug("sharded", "failed-open-restored-as-open", 2),
    Bug("sharded", "fence-lost-at-restart", 3),
    Bug("sharded", "freeze-not-replicated", 2),
    Bug("sharded", "late-stream-not-fenced", 0),
    Bug("sharded", "retry-after-move-applied-twice", 1),
    Bug("sharded", "truncation-stops-too-early", 2),
)
"""The key events were not tuned on these. The other bugs were used for tuning, or have no single decisive fault."""
SHARDED_SERVERS = ("coordinator1", "east1", "east2", "east3", "west1", "west2", "west3")
RANDOM_FAULTS = 12
RANDOM_FAULT_TYPES = (
    {"family": "kill"},
    {"family": "pause"},
    {"family": "partition", "shape": "isolate", "reject": True},
    {"family": "packets.delay", "delay": "5ms"},
)
MAX_ATTEMPTS = 40


class Measurement(NamedTuple):
    faults: int
    shows_fault: bool
    unshrunk_lines: int
    lines: int
    unshrunk_shows_function: bool
    shows_function: bool


def splitbrain(runs: Path, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "splitbrain", *map(str, arguments), "--runs-dir", str(runs)]
    return subprocess.run(command, cwd=HERE, capture_output=True, text=True)


def run(bug: Bug, schedule: Schedule, runs: Path) -> subprocess.CompletedProcess[str]:
    shutil.rmtree(runs, ignore_errors=True)
    runs.mkdir(parents=True)
    (runs / "faults.json").write_text(json.dumps(schedule))
    options = ["-o", f"bug={bug.name}", "--faults", runs / "faults.json", *bugs_of(bug.server)[bug.name]["flags"]]
    return splitbrain(runs, "run", declaration_of(bug.server), "--no-shrink", *options)


def noisy_schedule(bug: Bug, runs: Path) -> Schedule:
    stored: Schedule = json.loads((HERE / bug.server / "schedules" / f"{bug.name}.json").read_text())
    # The fault keeps its position, because other faults refer to it.
    servers = SHARDED_SERVERS if bug.server == "sharded" else ("n1", "n2", "n3")
    never = {"on": servers[0], "at": "1000s"}
    without_decisive = [fault | never if fault is stored[bug.decisive] else fault for fault in stored]
    for seed in range(MAX_ATTEMPTS):
        noise = random_faults(Random(seed), servers, duration_ms(bug))
        if run(bug, stored + noise, runs).returncode == 1 and run(bug, without_decisive + noise, runs).returncode == 0:
            return stored + noise
    raise click.ClickException(f"{bug.name}: none of {MAX_ATTEMPTS} schedules needs the decisive fault")


def duration_ms(bug: Bug) -> int:
    flags = bugs_of(bug.server)[bug.name]["flags"]
    time = flags[flags.index("--time") + 1]
    return int(time.removesuffix("ms")) if time.endswith("ms") else 1000 * int(time.removesuffix("s"))


def random_faults(random: Random, servers: Sequence[str], until_ms: int) -> Schedule:
    """Return short faults on single servers, which rarely undo the state that the bug's schedule prepares."""
    return [
        random.choice(RANDOM_FAULT_TYPES)
        | {
            "on": random.choice(servers),
            "at": f"{random.randrange(until_ms)}ms",
            "lasts": f"{random.randint(10, 60)}ms",
        }
        for _ in range(RANDOM_FAULTS)
    ]


def decisive_ids(bug: Bug, schedule: Schedule) -> range:
    """A repeated fault has an id for each repetition."""
    first = sum(fault.get("times", 1) for fault in schedule[: bug.decisive])
    return range(first, first + schedule[bug.decisive].get("times", 1))


def shows_function(bug: Bug, text: str) -> bool:
    """Return whether `explain` has the heading of a function that contains the bug's name."""
    for path in (HERE / bug.server).glob("*.go"):
        for function in re.finditer(
            r"^func (?:\(.*?\) )?(\w+)(?:.*\{\n(?:\t.*\n|\n)*)", path.read_text(), re.MULTILINE
        ):
            heading = rf"{path.name}:\d+ {function[1]}  \(\* ran at"
            if f'"{bug.name}"' in function[0] and re.search(heading, text):
                return True
    return False


def measure(bug: Bug, directory: Path) -> Measurement:
    runs, saved = directory / bug.name, directory / f"{bug.name}.json"
    if not saved.exists():
        saved.write_text(json.dumps(noisy_schedule(bug, runs)))
    schedule = json.loads(saved.read_text())
    (runs / "run.txt").write_text(run(bug, schedule, runs).stdout)
    trace = read_trace(runs / "latest")
    assert trace is not None
    starts = [event for event in main_events(trace, RowContext.of(trace)) if event.kind == "fault"]
    effects = json.loads((runs / "latest" / "results.json").read_text())["record"]["effects"]
    failed_at = max(event.time for event in trace.key_events)

    unshrunk = splitbrain(runs, "explain").stdout
    splitbrain(runs, "shrink", "-j1")
    default = splitbrain(runs, "explain").stdout
    (runs / "unshrunk.txt").write_text(unshrunk)
    (runs / "explain.txt").write_text(default)
    return Measurement(
        faults=sum(bool(effect["targets"]) and effect["started"] <= failed_at for effect in effects),
        shows_fault=any(event.fault in decisive_ids(bug, schedule) for event in starts),
        unshrunk_lines=len(unshrunk.splitlines()),
        lines=len(default.splitlines()),
        unshrunk_shows_function=shows_function(bug, unshrunk),
        shows_function=shows_function(bug, default),
    )


def row(name: str, *cells: float) -> str:
    return f"{name:32}" + "".join(f"{cell:7g}" for cell in cells)


@click.command(help=__doc__)
@click.argument("directory", type=click.Path(file_okay=False, resolve_path=True, path_type=Path))
@click.option("--bug", "names", multiple=True, type=click.Choice([bug.name for bug in BUGS]), help="Default: all.")
def main(directory: Path, names: tuple[str, ...]) -> None:
    click.echo(f"{'':32} faults  table         lines      function")
    results = []
    for bug in (bug for bug in BUGS if not names or bug.name in names):
        build(bug.server)
        results.append(measure(bug, directory))
        click.echo(row(bug.name, *results[-1]))
    columns = zip(*results, strict=True)
    click.echo(row("median or count", *((sum if type(cells[0]) is bool else median)(cells) for cells in columns)))


if __name__ == "__main__":
    main()
