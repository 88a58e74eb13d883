"""Measures table cells: one checker on one history, in a separate process with resource limits."""

import json
import os
import pickle
import shlex
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from .prepare import UNSUPPORTED_FORMAT
from .rows import Row

OURS: Final = "native"
RIVAL: Final = "porcupine-py"

POLL_SECONDS: Final = 0.02


@dataclass(frozen=True)
class Limits:
    """The CPU time and address space allowed for one round."""

    seconds: int
    megabytes: int
    quick: bool = False


@dataclass(frozen=True)
class Peer:
    """An external checker: a command in which `{file}` stands for the history, and the format that it reads."""

    command: str
    format: str


@dataclass(frozen=True)
class Cell:
    """The CPU time of the best round and the peak memory. If there is no measurement, `missing` has the reason."""

    seconds: float | None = None
    megabytes: float | None = None
    missing: str = ""
    wall_seconds: float | None = None

    @property
    def gave_up(self) -> bool:
        """Whether a limit was reached, so that harder histories need not be tried."""
        return self.missing.startswith(">") or self.missing in ("undecided", "not run")


def prepare(row: Row, format: str, path: Path) -> bool:
    """Write the row's history with prepare.py. Returns False if the format cannot represent it.

    This uses a subprocess, because Linux counts a parent's memory towards the peak of the children that it starts.
    """
    row_file = path.with_suffix(".row")
    row_file.write_bytes(pickle.dumps(row))
    child = subprocess.run(
        [sys.executable, "-m", "checker_suite.prepare", row_file, format, path], env=_environment(), check=False
    )
    if child.returncode not in (0, UNSUPPORTED_FORMAT):
        raise ValueError(f"no history for {row.series.name} {row.x}")
    return child.returncode == 0


def _environment() -> dict[str, str]:
    inherited = os.environ.get("PYTHONPATH")
    paths = [str(Path(__file__).parents[1]), *([inherited] if inherited else [])]
    return os.environ | {"PYTHONPATH": os.pathsep.join(paths)}


def measure(row: Row, contender: str, path: Path, limits: Limits) -> Cell:
    """Measure Splitbrain or porcupine-py. Raises ValueError for a wrong verdict."""
    request = {
        "contender": contender,
        "input_kind": row.series.input_kind,
        "path": str(path),
        "megabytes": limits.megabytes,
        "quick": limits.quick,
    }
    command = [sys.executable, "-m", "checker_suite.cell", json.dumps(request)]
    output_file, error_file = path.with_suffix(".out"), path.with_suffix(".error")
    with (
        output_file.open("w") as out,
        error_file.open("w") as err,
        subprocess.Popen(command, env=_environment(), stdout=out, stderr=err) as cell,
    ):
        was_killed = _watch(cell, output_file, limits)
    records: list[dict[str, Any]] = [json.loads(line) for line in _lines(output_file)]
    last_error = error_file.read_text().strip().splitlines()[-1:] or [f"exit {cell.returncode}"]
    finished_rounds = [record for record in records if "seconds" in record]
    if any(record["valid"] is None for record in finished_rounds):
        return Cell(missing="undecided")
    for record in finished_rounds:
        if record["valid"] is not row.valid:
            raise ValueError(f"{contender} on {row.series.name} {row.x}: got {record['valid']}, expected {row.valid}")
    if finished_rounds:
        return Cell(
            min(record["seconds"] for record in finished_rounds), max(record["megabytes"] for record in finished_rounds)
        )
    if was_killed:
        return Cell(missing=f"> {limits.seconds} s")
    if any("out_of_memory" in record for record in records):
        return Cell(missing=f"> {limits.megabytes / 1000:.0f} GB")
    return Cell(missing=f"failed: {last_error[0][:60]}")


def _watch(cell: subprocess.Popen[bytes], output_file: Path, limits: Limits) -> bool:
    """Wait for the process, and return whether it was killed for exceeding the time limit."""
    clock = ~cell.pid << 3 | 2  # The id of its CPU clock on Linux; see clock_getcpuclockid(3).
    while True:
        with suppress(subprocess.TimeoutExpired):
            cell.wait(POLL_SECONDS)
            return False
        last = _lines(output_file)[-1:]
        if last and time.clock_gettime(clock) - json.loads(last[0])["at"] > limits.seconds:
            cell.kill()
            return True


def _lines(output_file: Path) -> list[str]:
    """The complete lines written so far."""
    return output_file.read_text().rpartition("\n")[0].splitlines()


def measure_command(row: Row, path: Path, limits: Limits) -> Cell:
    """The whole process of `splitbrain check`. Raises ValueError for a wrong verdict."""
    command = [sys.executable, "-m", "splitbrain", "check", str(path), "--model", row.series.model]
    command += ["--time", f"{limits.seconds}s"]
    cell, code = process(command, limits)
    if code == UNDECIDED:
        return Cell(missing="undecided")
    if code >= 0 and code != int(not row.valid):
        raise ValueError(f"splitbrain check on {row.series.name} {row.x}: exit code {code}")
    return cell


UNDECIDED: Final = 2
"""The exit code of `splitbrain check` for an unknown verdict."""


def measure_peer(row: Row, peer: Peer, folder: Path, limits: Limits) -> Cell:
    """Measure the external checker, ignoring its verdict."""
    if row.history.operations > 1_000_000:
        return Cell(missing="not run")
    path = folder / "peer"
    if not prepare(row, peer.format, path):
        return Cell(missing="not in this format")
    return process([part.replace("{file}", str(path)) for part in shlex.split(peer.command)], limits)[0]


def process(command: list[str], limits: Limits) -> tuple[Cell, int]:
    """Run a command, and return its resource usage and exit code."""
    launcher = [sys.executable, "-IS", str(Path(__file__).with_name("launcher.py")), str(limits.seconds + 1)]
    status, wall, cpu, megabytes = subprocess.check_output([*launcher, *command]).split()
    code = int(status)
    if code < 0:
        return Cell(missing=f"> {limits.seconds} s" if code in (-9, -24) else f"signal {-code}"), code
    return Cell(float(cpu), float(megabytes), wall_seconds=float(wall)), code
