"""Runs a container program to completion in a worker, and forwards its assertions to the bench.

The worker is the simulated process that runs the adapter. Assertions are JSON lines in the format of the Antithesis
SDK. The program writes them to its own folder, from which they are appended to the worker's assertion file.
"""

import json
import os
import re
import select
import shutil
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from splitbrain.support.linux import pidfd_open

from ..runtimes.assertions.files import OUTPUT_VARIABLE
from ..runtimes.assertions.lines import ASSERTION_KEY
from ..runtimes.tracer.simulation import WORKSPACE

OUTPUT_FOLDER_VARIABLE: Final = "ANTITHESIS_OUTPUT_DIR"
"""Programs without an SDK write their assertions to the file sdk.jsonl in this folder."""
VIOLATION: Final = "VIOLATION"
POLL_INTERVAL_SECONDS: Final = 0.1
"""Seconds between checks that the `lifeline` file still exists."""
MAX_OUTPUT_LENGTH: Final = 1 << 16
"""Longer output is truncated at the start."""
_NOT_FOUND: Final = re.compile(r"^\S+: (line )?\d+: \S+: (command )?not found$", re.MULTILINE)
"""The shell's error for a missing program. In a pipeline, the exit code may not reveal it."""


@dataclass(frozen=True)
class ProgramResult:
    """A program's exit code (None if it was killed before it finished) and the tail of its output."""

    code: int | None
    output: str

    @property
    def launch_error(self) -> str:
        """The error message if a program could not be started, or ""."""
        if found := _NOT_FOUND.search(self.output):
            return found[0]
        return self.summary if self.code in (126, 127) else ""  # not executable, not found

    @property
    def summary(self) -> str:
        """The exit status and the last lines of output."""
        status = "it took too long" if self.code is None else f"exit code {self.code}"
        tail = " | ".join(self.output.strip().splitlines()[-3:])[-300:]
        return f"{status}: {tail}" if tail else status


def execute(
    name: str,
    command: Sequence[str],
    variables: Mapping[str, str],
    seconds: float,
    *,
    must_pass: bool = False,
    lifeline: Path | None = None,
) -> ProgramResult:
    """Run a program for at most `seconds`. It is also killed when the file `lifeline` is deleted.

    Each output line that starts with VIOLATION counts as a failed assertion. With `must_pass`, so does a nonzero exit
    code.
    """
    folder = WORKSPACE / "containers" / f"output.{os.getpid()}"
    folder.mkdir(exist_ok=True)
    files = {OUTPUT_VARIABLE: str(folder / "local.jsonl"), OUTPUT_FOLDER_VARIABLE: str(folder)}
    code, output = _run(command, {**variables, **files}, seconds, lifeline)
    lines = [line for file in sorted(folder.glob("*")) for line in _whole_lines(file)]
    shutil.rmtree(folder)

    result = ProgramResult(code, output[-MAX_OUTPUT_LENGTH:])
    failure = [f"{VIOLATION} {result.summary}"] if must_pass and code and not result.launch_error else []
    for line in (*output.splitlines(), *failure):
        if line.startswith(VIOLATION):
            details = line.removeprefix(VIOLATION).strip(": ")
            assertion = {"assert_type": "always", "message": name, "condition": False, "details": details}
            lines.append(json.dumps({ASSERTION_KEY: assertion}).encode() + b"\n")

    if lines:
        with open(os.environ[OUTPUT_VARIABLE], "ab", buffering=0) as file:
            file.write(b"".join(lines))
    return result


def _run(
    command: Sequence[str], variables: Mapping[str, str], seconds: float, lifeline: Path | None
) -> tuple[int | None, str]:
    """Return the exit code and output. Child processes keep running unless the program has to be killed."""
    process = subprocess.Popen(
        command,
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        process_group=0,
    )
    assert process.stdout is not None
    pipe = process.stdout.fileno()
    pidfd = pidfd_open(process.pid)  # readable once the program exits, even if a child keeps the pipe open

    output = bytearray()
    deadline = time.monotonic() + seconds
    watched = [pipe, pidfd]
    with process:
        while pipe in (ready := _wait_readable(watched, deadline, lifeline)):
            data = os.read(pipe, MAX_OUTPUT_LENGTH)
            output += data
            if not data:
                watched.remove(pipe)
            if time.monotonic() > deadline:
                break
        os.close(pidfd)
        if pidfd not in ready:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    return process.returncode if pidfd in ready else None, output.decode(errors="replace")


def _wait_readable(watched: list[int], deadline: float, lifeline: Path | None) -> list[int]:
    """Wait for readable descriptors. Return [] on timeout or if `lifeline` was deleted."""
    while lifeline is None or lifeline.exists():
        remaining = max(0.0, deadline - time.monotonic())
        wait = remaining if lifeline is None else min(remaining, POLL_INTERVAL_SECONDS)
        if (ready := select.select(watched, [], [], wait)[0]) or wait == remaining:
            return ready
    return []


def _whole_lines(file: Path) -> list[bytes]:
    """Return the lines of a JSONL file. Drop the last if a kill truncated it, unless it only lacks its newline."""
    *lines, last = file.read_bytes().split(b"\n")
    with suppress(ValueError):
        json.loads(last)
        lines.append(last)
    return [line + b"\n" for line in lines]
