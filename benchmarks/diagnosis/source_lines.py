"""The cost and accuracy of recording the source lines of external servers.

    python benchmarks/diagnosis/source_lines.py [RUN...]

Without arguments, it builds the servers in programs/replica/, and compares the lines of each request in an optimized
build with those in an unoptimized one. With run directories, it measures the cost of these failures instead. Each is
replayed with and without recording, and the CPU time includes all processes.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import chdir
from pathlib import Path

import click

from splitbrain.reports.events.schema import Event, Trace
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.processor_time import processor_time

PROGRAMS = Path(__file__).resolve().parents[1] / "programs" / "replica"
BUILDS = {
    "C": ("cc -g -O2 -o replica replica.c", "cc -g -o replica replica.c"),
    "C++": ("c++ -g -O2 -o replica replica.cc", "c++ -g -o replica replica.cc"),
    "Go": ("go build replica.go", "go build -gcflags='-N -l' replica.go"),
    "Rust": ("rustc -g -O replica.rs", "rustc -g replica.rs"),
}
"""The optimized and the unoptimized build."""
RUN = "run replica_store.py --faults none --seed 1 --clients 2 --keys 2 --operations 100 --rate 500 --no-shrink"
NO_STATEMENT = re.compile(r"\W*(else\W*)?")


def build(command: str, folder: Path) -> None:
    shutil.copytree(PROGRAMS, folder, dirs_exist_ok=True)
    subprocess.run(command, shell=True, cwd=folder, check=True)


def failed_run(arguments: list[str], runs: Path, source: str = "") -> Path:
    """Run a command that must find a failure, and return its run directory."""
    command = [sys.executable, "-m", "splitbrain", *arguments, "--runs-dir", str(runs)]
    done = subprocess.run(command, env=os.environ | {"SPLITBRAIN_SOURCE": source}, capture_output=True, text=True)
    if not (runs / "latest" / "trace.json.gz").exists():
        raise RuntimeError(done.stdout + done.stderr)
    return (runs / "latest").resolve()


def trace_of(run: Path) -> Trace:
    trace = read_trace(run)
    assert trace is not None
    return trace


def executed(trace: Trace, event: Event) -> dict[tuple[str, int], str]:
    """Return the text of the event's statements by file and line. Signatures and lone braces are not statements."""
    statements = {}
    for call in event.code:
        function = trace.functions[call.function]
        for line, text in enumerate(function.source[1:], function.first_line + 1):
            if line in call.lines and not NO_STATEMENT.fullmatch(text):
                statements[function.file, line] = text
    return statements


def accuracy(optimized: Trace, unoptimized: Trace) -> str:
    """Compare the deliveries that have the same content and time in both traces."""

    def by_message(trace: Trace) -> dict[object, set[tuple[str, int]]]:
        deliveries = (event for event in trace.events if event.kind == "deliver" and event.executed_by == event.node)
        return {(event.node, event.time, repr(event.message)): set(executed(trace, event)) for event in deliveries}

    found, expected = by_message(optimized), by_message(unoptimized)
    lines: Counter[str] = Counter()
    for message in found.keys() & expected.keys():
        lines["total"] += len(expected[message])
        lines["extra"] += len(found[message] - expected[message])
        lines["missing"] += len(expected[message] - found[message])
    total = lines["total"]
    return f"{lines['extra'] / total:.1%} extra and {lines['missing'] / total:.1%} missing of {total:,} lines"


def cost(run: Path) -> str:
    seconds, sizes = [], []
    for source in ("off", os.environ.get("SPLITBRAIN_SOURCE", "")):
        with tempfile.TemporaryDirectory() as runs:
            start = processor_time()
            replay = failed_run(["replay", str(run)], Path(runs), source)
            seconds.append(processor_time() - start)
            sizes.append((replay / "report.html").stat().st_size / 1000)
            functions = len(trace_of(replay).functions)
    return f"{seconds[0]:.1f} → {seconds[1]:.1f} CPU s, {sizes[0]:.0f} → {sizes[1]:.0f} kB, {functions} functions"


def measure_builds() -> None:
    for name, (optimized, unoptimized) in BUILDS.items():
        with tempfile.TemporaryDirectory() as folder, chdir(folder):
            build(unoptimized, Path(folder))
            reference = trace_of(failed_run(RUN.split(), Path("unoptimized")))
            build(optimized, Path(folder))
            run = failed_run(RUN.split(), Path("optimized"))
            click.echo(f"{name}: {cost(run)}; {accuracy(trace_of(run), reference)}")


if __name__ == "__main__":
    for argument in sys.argv[1:]:
        click.echo(f"{argument}: {cost(Path(argument))}")
    if not sys.argv[1:]:
        measure_builds()
