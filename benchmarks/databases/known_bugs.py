"""Measures how quickly known bugs of real servers are found: in simulation, in real time, and by the search.

    python benchmarks/databases/known_bugs.py FOLDER [--limit 100] [--mode simulated|real|search] [--seed 1] [BUG...]

Each bug in `known_bugs.toml` runs with consecutive seeds until a run shows its symptom or the CPU limit is reached. CPU
time covers whole runs and all processes, including the servers.

Install the servers in FOLDER/servers; the script prints the command for a missing one. Each run is appended to
FOLDER/results.jsonl, so the same command resumes after an interrupt. Real-time runs are stored in FOLDER/runs.

`--mode search` uses the strategies of `splitbrain run --until-failure`. Its time includes the reruns that localize
other failures, which the search then avoids. An interrupted search starts over. `--without` disables a strategy or a
crash-point move; use a separate FOLDER for it.
"""

import ctypes
import os
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, get_args

import click
import msgspec
import symptoms
from msgspec.structs import replace

from splitbrain import RunResult, Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runtimes.adapters.programs import versions
from splitbrain.bench.search.risky_settings import with_aim
from splitbrain.errors import ContractError, SplitbrainError, UsageError
from splitbrain.nemesis.search_tuning import MOVE_ORDER
from splitbrain.reports.metrics.search_cost import RunKind
from splitbrain.reports.model.failure import cause
from splitbrain.support.processor_time import processor_time
from splitbrain.systems.database import programs_of

HERE = Path(__file__).resolve().parent
MODES = {"simulated": "simulated", "real": "in real time", "search": "in a search"}
FOUND, NOT_FINISHED = "**found**", "not finished"
PR_SET_CHILD_SUBREAPER = 36


class Server(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A server version. `beside` names the adapter's other programs, which are in the same directory."""

    system: str
    program: str
    path: str
    version: str
    install: str
    beside: tuple[str, ...] = ()

    @property
    def tested(self) -> str:
        """The system for a `Test`: a bundled name, or the path of an adapter."""
        return str(HERE / self.system) if self.system.endswith(".py") else self.system

    def binaries(self, home: Path) -> dict[str, str]:
        path = home / self.path
        return {self.program: str(path), **{name: str(path.with_name(name)) for name in self.beside}}

    def require(self, home: Path) -> None:
        """Raises UsageError, which says how to install this version, unless it is in `home`."""
        path, quoted = home / self.path, shlex.quote(str(home))
        install = f"mkdir -p {quoted} && cd {quoted} && {self.install}"
        if not path.exists():
            raise UsageError(f"the server is missing. Install it: {install}")
        database = catalogue.system(self.tested).database
        assert database is not None
        program = {self.program: programs_of(database)[self.program]}
        found = versions(program, self.binaries(home))[self.program]
        if self.version and f"{self.version} " not in f"{found} ":  # The space tells 3.5.1 from 3.5.16.
            raise UsageError(f"the server gives its version as {found!r}. Remove {home}, and install it: {install}")


class KnownBug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A bug with its public `source`. `test` has the arguments of `Test` that differ from the defaults."""

    name: str
    server: str
    what: str
    source: str
    symptom: str
    test: dict[str, Any]


class Benchmark(msgspec.Struct, frozen=True, rename={"servers": "server", "bugs": "bug"}):
    """The content of `known_bugs.toml`."""

    servers: dict[str, Server]
    bugs: list[KnownBug]


class Attempt(msgspec.Struct, frozen=True, kw_only=True):
    """A line of results.jsonl. `cause` is the failure group, if any, and `kind` is the strategy of a search run."""

    bug: str
    mode: str
    seed: int
    cpu: float
    shows_bug: bool
    grade: str
    cause: str
    operations: int
    command: str
    kind: str = ""

    def __str__(self) -> str:
        result = "found" if self.shows_bug else self.cause or self.grade
        return f"{self.bug}, {self.kind or MODES[self.mode]}, seed {self.seed}: {result} ({self.cpu:.0f} CPU s)"


def benchmark() -> Benchmark:
    return msgspec.toml.decode((HERE / "known_bugs.toml").read_bytes(), type=Benchmark)


def home_of(server: str, folder: Path) -> Path:
    """Where a server is installed: `etcd 3.5.1` in `servers/etcd-3.5.1`."""
    return folder / "servers" / server.lower().replace(" ", "-")


def attempts(bug: KnownBug, mode: str, folder: Path) -> list[Attempt]:
    """The stored runs of a bug in one mode."""
    results = folder / "results.jsonl"
    stored = msgspec.json.Decoder(Attempt).decode_lines(results.read_bytes()) if results.exists() else []
    return [each for each in stored if (each.bug, each.mode) == (bug.name, mode)]


def search(
    bug: KnownBug, server: Server, mode: str, folder: Path, limit: float, seed: int = 1, without: Sequence[str] = ()
) -> Iterator[Attempt]:
    """Run the next seeds, until the bug is found or the CPU seconds are used up.

    Raises SplitbrainError if the server is not installed, or cannot run in this mode.
    """
    home = home_of(bug.server, folder)
    server.require(home)
    completed = attempts(bug, mode, folder)
    if mode == "search" and outcome(completed, limit) == NOT_FINISHED:
        test = Test(server.tested, mode="simulated", seed=seed, binaries=server.binaries(home), **bug.test)
        completed = run_search(bug, test, limit, without)
        store(completed, folder)
        yield from completed
    while outcome(completed, limit) == NOT_FINISHED:
        test = Test(server.tested, mode=mode, seed=seed + len(completed), binaries=server.binaries(home), **bug.test)
        completed.append(attempt(bug, test, folder))
        store(completed[-1:], folder)
        yield completed[-1]


def store(completed: Sequence[Attempt], folder: Path) -> None:
    with (folder / "results.jsonl").open("ab") as results:
        results.write(msgspec.json.Encoder().encode_lines(completed))


def run_search(bug: KnownBug, test: Test, limit: float, without: Sequence[str] = ()) -> list[Attempt]:
    """Run a whole search, starting with an empty coverage table."""
    plan, completed = CampaignPlan(tests=(Job(test=test, fixed=tuple(bug.test)),)), list[Attempt]()
    with TemporaryDirectory() as runs:
        jobs = SearchJobs(plan.tests, Path(runs), only={*get_args(RunKind)} - {*without})
        while outcome(completed, limit) == NOT_FINISHED:
            job = without_moves(jobs.planned(plan.job(len(completed))), without)
            row, current = run_search_job(bug, replace(job, localizes=False))
            if job.localizes and not row.passed and not current.shows_bug:
                row, current = run_search_job(bug, job)
            jobs.on_result(row)
            completed.append(current)
    return completed


def without_moves(job: Job, moves: Sequence[str]) -> Job:
    aim = job.test.plan and job.test.plan.aim
    if not aim:
        return job
    return replace(job, test=with_aim(job.test, moves=tuple(move for move in aim.moves if move not in moves)))


def run_search_job(bug: KnownBug, job: Job) -> tuple[ResultRow, Attempt]:
    before, results = cpu_seconds(), list[RunResult]()
    row = run_job(job, on_result=results.append)
    if not results:
        raise ContractError(row.sentence)
    current = attempt_of(bug, "search", results[0], cpu_seconds() - before)
    return row, replace(current, kind=row.effort.kind if row.effort else "")


def attempt(bug: KnownBug, test: Test, folder: Path) -> Attempt:
    """Run one test. Raises KeyboardInterrupt if it was interrupted."""
    # A simulated run is not stored, because storing a failure reruns it. Its command reproduces it.
    directory = folder / "runs" / f"{bug.name}-{test.seed}" if test.mode == "real" else None
    before = cpu_seconds()
    result = run(test, directory)
    return attempt_of(bug, test.mode, result, cpu_seconds() - before)


def attempt_of(bug: KnownBug, mode: str, result: RunResult, cpu: float) -> Attempt:
    if result.was_stopped:
        raise KeyboardInterrupt
    return Attempt(
        bug=bug.name,
        mode=mode,
        seed=result.test.seed,
        cpu=cpu,
        shows_bug=getattr(symptoms, bug.symptom)(result),
        grade=result.grade,
        cause=cause(result),
        operations=len(result.history.operations),
        command=result.record.command,
    )


def adopt_orphans() -> None:
    """Become the parent of processes whose server was killed, such as PostgreSQL's, so that their CPU time counts."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def cpu_seconds() -> float:
    """The CPU time of this process, and of all its descendants that have ended."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    return processor_time()


def spent(completed: Sequence[Attempt]) -> float:
    return sum(each.cpu for each in completed)


def outcome(completed: Sequence[Attempt], limit: float) -> str:
    """The status of a search. Its last run may end after the limit."""
    if any(each.shows_bug for each in completed):
        return FOUND if spent(completed) <= limit else "found after the limit"
    return NOT_FINISHED if spent(completed) < limit else "not found"


def cell(completed: Sequence[Attempt], limit: float) -> str:
    """The result of a search, as in `**found**: 41 s, 2 runs (1 vacuous)`."""
    if not completed:
        return "not run"
    others = Counter(each.grade for each in completed if not each.shows_bug and each.grade != "valid")
    note = ", ".join(f"{number} {grade}" for grade, number in others.items())
    runs = "1 run" if len(completed) == 1 else f"{len(completed)} runs"
    if completed[-1].shows_bug and completed[-1].kind:
        runs += f", {completed[-1].kind}"
    return f"{outcome(completed, limit)}: {spent(completed):.0f} s, {runs}" + (f" ({note})" if note else "")


def flags(bug: KnownBug) -> str:
    """The `splitbrain run` options for a bug's test."""
    words = [f"--{name} {value}" for name, value in bug.test.items() if name != "options"]
    words += [f"-o {name}={value}" for name, value in bug.test.get("options", {}).items()]
    return " ".join(words)


def table(bugs: Sequence[KnownBug], folder: Path, limit: float) -> Iterator[str]:
    yield f"| bug | server | what happens | test | {' | '.join(MODES.values())} |"
    yield "|---" * (4 + len(MODES)) + "|"
    for bug in bugs:
        cells = " | ".join(cell(attempts(bug, mode, folder), limit) for mode in MODES)
        yield f"| [{bug.name}]({bug.source}) | {bug.server} | {bug.what} | `{flags(bug)}` | {cells} |"
    yield ""
    for mode, label in MODES.items():
        found = [bug for bug in bugs if outcome(attempts(bug, mode, folder), limit) == FOUND]
        by_default = sum("faults" not in bug.test for bug in found)
        yield f"{label}: {len(found)} of {len(bugs)} within {limit:g} CPU s each, {by_default} with the default faults"


@click.command(help=__doc__)
@click.option("--limit", default=100.0, help="CPU seconds for each bug in each mode.")
@click.option("--mode", "only", type=click.Choice(list(MODES)), help="Run only in this mode.")
@click.option("--seed", default=1, help="The first seed. A search with other seeds needs another FOLDER.")
@click.option("--without", multiple=True, type=click.Choice([*get_args(RunKind), *MOVE_ORDER]), help="Leave this out.")
@click.argument("folder", type=click.Path(file_okay=False, resolve_path=True, path_type=Path))
@click.argument("names", nargs=-1)
def main(
    limit: float, only: str | None, seed: int, without: tuple[str, ...], folder: Path, names: tuple[str, ...]
) -> None:
    known = benchmark()
    if unknown := sorted({*names} - {bug.name for bug in known.bugs}):
        raise click.UsageError(f"there is no bug {unknown[0]}: there are {', '.join(bug.name for bug in known.bugs)}")
    bugs = [bug for bug in known.bugs if not names or bug.name in names]
    adopt_orphans()
    for bug in bugs:
        try:
            for mode in [only] if only else MODES:
                for each in search(bug, known.servers[bug.server], mode, folder, limit, seed, without):
                    click.echo(each, err=True)
        except SplitbrainError as error:
            click.echo(f"{bug.name}: {error}", err=True)
    click.echo("\n".join(table(bugs, folder, limit)))


if __name__ == "__main__":
    main()
