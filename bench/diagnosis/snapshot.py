"""Replays a run of simulated servers up to a given time, and saves their files and a core file of each process."""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Final, cast

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.reports.formatting.times import TimeFormat

from ..runner.main_loop import EventRecorder, Progress, drive, live_checker_for
from ..runner.operation_times import narrowed
from ..runner.prepared_run import PreparedRun
from ..runner.runner import Runner
from ..runtimes.kind import RuntimeConfig
from ..runtimes.nested_loop import own_loop
from ..runtimes.runtime import StoppedProcess, TracedRuntime
from ..runtimes.tracer.core_file import renumber_threads
from ..storage.run_directory import CAPTURE, DATA, LOGS, wrap_os_errors

CORES: Final = "cores"
GDB_TIMEOUT_SECONDS: Final = 300
"""The time limit for gdb to write one core file, in seconds."""


@dataclass(frozen=True)
class Core:
    """The core file of a process of a server, and the path of its program."""

    server: str
    program: str
    path: Path


@dataclass(frozen=True)
class Snapshot:
    """The run has stopped at `time`, in nanoseconds since it began. `down` are the servers without a process."""

    time: int
    history: History
    cores: Sequence[Core]
    down: Sequence[str]
    warnings: Sequence[str]


def take_snapshot(
    prepared: PreparedRun, time: int, folder: Path, progress: Callable[[Progress], None], *, pcap: bool
) -> Snapshot:
    """Run up to the time, in nanoseconds since the start. The folder is replaced, and gets the logs, files and cores.

    Raises UsageError if the servers are not simulated programs, or if the run ends sooner.
    """
    test = prepared.test
    if not prepared.kind.capabilities(test).is_traced:
        raise UsageError(f"--stop-at needs external programs in simulated mode, and this run of {test.system} has none")
    with wrap_os_errors(folder):
        shutil.rmtree(folder, ignore_errors=True)
        (folder / LOGS).mkdir(parents=True)
        (folder / CORES).mkdir()
    live_checker = live_checker_for(prepared, has_monitors=False)
    capture = folder / CAPTURE if pcap else None
    config = RuntimeConfig(
        test, prepared.system, prepared.deployment, folder / LOGS, capture, folder / DATA, plan=prepared.plan
    )
    try:
        with closing(EventRecorder(None, live_checker)) as events, own_loop(), prepared.kind.open(config) as runtime:
            runner = Runner(test, prepared.system, prepared.workload, prepared.plan, events)
            started_at = runtime.now
            ending = drive(runner, runtime, live_checker, progress, prepared, until=started_at + time)
            # The run ended instead of pausing at the requested time.
            if not ending.can_resume:
                last = TimeFormat(started_at).at(runner.summary.ended_at)  # The checks after that cannot be stopped.
                end = ending.interrupted or f"the operations end at {last}: pass an earlier time"
                raise UsageError(f"--stop-at: {end}")
            stopped_at = runtime.now - started_at
            # A process can have only one tracer, so ours detaches for gdb. The processes stay stopped.
            processes = cast(TracedRuntime, runtime).release()
            progress(Progress("writing core files", runtime.now, runner.operations))
            cores_or_warnings = [
                result for name, ids in processes.items() for result in _write_cores(name, ids, folder / CORES)
            ]
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    return Snapshot(
        stopped_at,
        History.from_events(narrowed(events.events, runtime.record().spans)),
        [result for result in cores_or_warnings if isinstance(result, Core)],
        [name for name, ids in processes.items() if not ids],
        [*dict.fromkeys(result for result in cores_or_warnings if isinstance(result, str))],
    )


def _write_cores(server: str, processes: Sequence[StoppedProcess], folder: Path) -> Iterator[Core | str]:
    """Yield the core file of each stopped process of a server, or a warning if it could not be written."""
    if shutil.which("gdb") is None:
        yield "no core files were written, because gdb is not installed: install it, and replay again"
        return
    for number, process in enumerate(processes, 1):
        path = folder / (f"{server}.core" if len(processes) == 1 else f"{server}-{number}.core")
        offline = ("-iex", "set debuginfod enabled off", "-iex", "set auto-load off")
        command = ("gdb", "-nx", "-batch", "-readnever", *offline, "-p", str(process.pid), "-ex", f"gcore {path.name}")
        try:
            program = os.readlink(f"/proc/{process.pid}/exe")
            done = subprocess.run(command, cwd=folder, capture_output=True, timeout=GDB_TIMEOUT_SECONDS, check=False)
            if not done.returncode:
                # Give the threads in the core file the ids that they had in the simulation.
                renumber_threads(path, process)
        except (OSError, subprocess.TimeoutExpired) as error:
            yield f"{path.name} is missing: {error}"
            continue
        error_text = " ".join(done.stderr.decode(errors="replace").strip().splitlines()[-2:])
        yield (
            Core(server, program, path) if not done.returncode else f"{path.name} is missing: gdb failed: {error_text}"
        )
