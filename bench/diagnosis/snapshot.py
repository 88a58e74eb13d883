"""Replays a run of simulated servers up to a given time or to its crash, and saves their files and core files."""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final, cast

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.reports.formatting.times import TimeFormat
from splitbrain.reports.model.record import Crash

from ..runner.main_loop import Ending, EventRecorder, drive, live_checker_for
from ..runner.operation_times import narrowed
from ..runner.prepared_run import PreparedRun
from ..runner.progress import Progress
from ..runner.runner import Runner
from ..runtimes.kind import RuntimeConfig
from ..runtimes.nested_loop import own_loop
from ..runtimes.runtime import FatalSignal, StoppedAtSignal, StoppedProcess, TracedRuntime
from ..runtimes.tracer.core_file import renumber_threads, thread_number
from ..storage.run_directory import CAPTURE, DATA, LOGS, wrap_os_errors

CORES: Final = "cores"
GDB_TIMEOUT_SECONDS: Final = 300
"""The time limit for gdb to write one core file, in seconds."""
NOT_REPRODUCED: Final = "no server died of that signal in the replay: replay without --stop-at to see why"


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
    signal: FatalSignal | None = None


def take_snapshot(
    prepared: PreparedRun, at: int | Crash, folder: Path, progress: Callable[[Progress], None], *, pcap: bool
) -> Snapshot:
    """Run up to a time, in nanoseconds since the start, or up to the fatal signal of a recorded crash.

    The folder is replaced, and gets the logs, files and cores. After a signal, only its process gets a core file.
    Raises UsageError if the servers are not simulated programs, or if the run ends sooner.
    """
    test = prepared.test
    if not prepared.kind.capabilities(test).is_traced:
        raise UsageError(f"--stop-at needs external programs in simulated mode, and this run of {test.system} has none")
    run_to_stop = _to_crash(at, prepared, progress) if isinstance(at, Crash) else partial(_to_time, at)
    with wrap_os_errors(folder):
        shutil.rmtree(folder, ignore_errors=True)
        (folder / LOGS).mkdir(parents=True)
        (folder / CORES).mkdir()
    capture = folder / CAPTURE if pcap else None
    config = RuntimeConfig(
        test, prepared.system, prepared.deployment, folder / LOGS, capture, folder / DATA, plan=prepared.plan
    )
    try:
        with _started(prepared, config, progress) as replay:
            runtime = replay.runtime
            started_at = runtime.now
            signal = run_to_stop(replay)
            stopped_at = runtime.now - started_at
            # A process can have only one tracer, so ours detaches for gdb. The processes stay stopped.
            processes = runtime.release()
            progress(Progress("writing core files", runtime.now, replay.runner.operations))
            dumped = processes if signal is None else {signal.node: _receivers(signal, processes[signal.node])}
            cores_or_warnings = [
                result for name, ids in dumped.items() for result in _write_cores(name, ids, folder / CORES, signal)
            ]
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    return Snapshot(
        stopped_at,
        History.from_events(narrowed(replay.events.events, runtime.record().spans)),
        [result for result in cores_or_warnings if isinstance(result, Core)],
        [name for name, ids in processes.items() if not ids],
        [*dict.fromkeys(result for result in cores_or_warnings if isinstance(result, str))],
        signal,
    )


@dataclass(frozen=True)
class _Replay:
    """A run whose servers have started. `drive` continues it to its end, or to the time `until`."""

    runner: Runner
    runtime: TracedRuntime
    events: EventRecorder
    drive: Callable[..., Ending]


@contextmanager
def _started(prepared: PreparedRun, config: RuntimeConfig, progress: Callable[[Progress], None]) -> Iterator[_Replay]:
    live_checker = live_checker_for(prepared, has_monitors=False)
    with closing(EventRecorder(None, live_checker)) as events, own_loop(), prepared.kind.open(config) as runtime:
        runner = Runner(prepared, events)
        run = partial(drive, runner, runtime, live_checker, progress, prepared)
        yield _Replay(runner, cast(TracedRuntime, runtime), events, run)


def _to_time(time: int, replay: _Replay) -> FatalSignal | None:
    started_at = replay.runtime.now
    ending = replay.drive(until=started_at + time)
    if ending.can_resume:
        return None
    last = TimeFormat(started_at).at(replay.runner.summary.ended_at)  # The checks after that cannot be stopped.
    end = ending.interrupted or f"the operations end at {last}: pass an earlier time"
    raise UsageError(f"--stop-at: {end}")


def _to_crash(
    recorded: Crash, prepared: PreparedRun, progress: Callable[[Progress], None]
) -> Callable[[_Replay], FatalSignal | None]:
    """Replay the run once, to tell the signal of its crash from harmless ones, such as the abort of a child process."""
    signals: list[tuple[int, FatalSignal]] = []
    config = RuntimeConfig(prepared.test, prepared.system, prepared.deployment, plan=prepared.plan)
    with _started(prepared, config, progress) as replay:

        def note(signal: FatalSignal) -> bool:
            signals.append((replay.runtime.now, signal))
            return False

        replay.runtime.watch_signals(note)
        ending = replay.drive()
    # The time of the crash shifts if the server was rebuilt, for example with debug information.
    crashes = (crash for crash in replay.runner.summary.crashes if crash.node == recorded.node)
    crashed_at = min((crash.time for crash in crashes), key=lambda time: abs(time - recorded.time), default=-1)
    numbers = [
        number for number, (time, signal) in enumerate(signals) if time <= crashed_at and _may_cause(signal, recorded)
    ]
    if not numbers:
        raise UsageError(f"--stop-at crash: {ending.interrupted or NOT_REPRODUCED}")
    return partial(_to_signal, numbers[-1])


def _may_cause(signal: FatalSignal, crash: Crash) -> bool:
    is_at_server = (crash.node or crash.server) in (signal.node, "")
    return is_at_server and crash.origin is not None and crash.origin.died_of(signal.name)


def _to_signal(number: int, replay: _Replay) -> FatalSignal:
    """Run up to a fatal signal. They are numbered from 0."""
    numbers = count()
    replay.runtime.watch_signals(lambda _: next(numbers) == number)
    try:
        ending = replay.drive()
    except StoppedAtSignal as stop:
        return stop.signal
    raise UsageError(f"--stop-at crash: {ending.interrupted or NOT_REPRODUCED}")


def _receivers(signal: FatalSignal, processes: Sequence[StoppedProcess]) -> list[StoppedProcess]:
    return [process for process in processes if signal.thread in process.virtual_ids.values()]


def _write_cores(
    server: str, processes: Sequence[StoppedProcess], folder: Path, signal: FatalSignal | None
) -> Iterator[Core | str]:
    """Yield the core file of each stopped process of a server, or a warning if it could not be written."""
    if shutil.which("gdb") is None:
        yield "no core files were written, because gdb is not installed: install it, and replay again"
        return
    for number, process in enumerate(processes, 1):
        path = folder / (f"{server}.core" if len(processes) == 1 else f"{server}-{number}.core")
        offline = ("-iex", "set debuginfod enabled off", "-iex", "set auto-load off")
        attach = ("gdb", "-nx", "-batch", "-readnever", *offline, "-p", str(process.pid))
        try:
            # A debugger that opens the core file shows the thread that is selected now.
            thread = thread_number(process, signal.thread) if signal else 1
            command = (*attach, "-ex", f"thread {thread}", "-ex", f"gcore {path.name}")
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
