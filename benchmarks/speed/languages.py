"""Measures the simulation speed of programs in several languages.

    python benchmarks/speed/languages.py [LANGUAGE...]

Five nodes serve the default workload of `run maelstrom`, and send each other heartbeats every 100 ms. The same test
runs in the simulator and in real time. CPU time includes Splitbrain, the tracer and the programs.
"""

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import splitbrain
from splitbrain.support.processor_time import processor_time
from splitbrain.support.units import SECOND

PROGRAMS = Path(__file__).parents[1] / "programs"
TOOLS = {"go": "go", "rust": "rustc", "node": "node", "java": "javac", "python": sys.executable}
"""The program that each language needs."""


def build_go(source: Path, binary: Path, *flags: str) -> str:
    """Build a static program, and return its command."""
    subprocess.run(["go", "build", *flags, "-o", binary, source], check=True, env=os.environ | {"CGO_ENABLED": "0"})
    return shlex.quote(str(binary))


def build(language: str, folder: Path) -> str:
    """Build the node of that language in the folder, and return its command."""
    if language == "go":
        return build_go(PROGRAMS / "heartbeat.go", folder / "heartbeat")
    if language == "rust":
        subprocess.run(["rustc", "--edition=2021", "-O", "--out-dir", folder, PROGRAMS / "heartbeat.rs"], check=True)
        return shlex.quote(str(folder / "heartbeat"))
    if language == "java":
        subprocess.run(["javac", "-d", folder, PROGRAMS / "Heartbeat.java"], check=True)
        return shlex.join(["java", "-cp", str(folder), "Heartbeat"])
    return shlex.join([TOOLS[language], str(PROGRAMS / {"node": "heartbeat.js", "python": "heartbeat.py"}[language])])


def speeds(command: str, mode: str, length: str) -> tuple[float, float]:
    """The run's duration per CPU second and per wall-clock second."""
    used, began = processor_time(), time.monotonic()
    result = splitbrain.run("maelstrom", binaries={"node": command}, mode=mode, seed=1, time=length)
    assert not result.found_by, result
    seconds = result.record.ended_at / SECOND
    return seconds / (processor_time() - used), seconds / (time.monotonic() - began)


def table(languages: list[str]) -> Iterator[str]:
    yield ("| language | virtual s per CPU s | virtual s per s | in real time: s per CPU s | s per s |")
    yield ("|---|--:|--:|--:|--:|")
    for language in languages:
        if shutil.which(TOOLS[language]) is None:
            yield (f"| {language} | {TOOLS[language]} is not installed | | | |")
            continue
        with tempfile.TemporaryDirectory() as folder:
            command = build(language, Path(folder))
            speeds(command, "simulated", "1s")  # Warm up, so that imports are not timed.
            figures = (*speeds(command, "simulated", "60s"), *speeds(command, "real", "10s"))
        yield f"| {language} | {' | '.join(f'{figure:.1f}' for figure in figures)} |"


if __name__ == "__main__":
    for row in table(sys.argv[1:] or list(TOOLS)):
        print(row, flush=True)  # noqa: T201
