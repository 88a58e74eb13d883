"""How soon the default faults find known bugs of real servers: simulated, in real time, and with the aimed search.

    python benchmarks/databases/known_bugs.py FOLDER [--limit 100] [--mode simulated|local|aimed] [--seed 1] [BUG...]

`known_bugs.toml` has the bugs. Each runs with the seeds 1, 2, … until a run shows its symptom, or its CPU seconds are
used up. These are the seconds of whole runs and of all processes, the servers included.

The servers are installed in FOLDER/servers; if one is missing, a line says how to install it. Each run adds a line to
FOLDER/results.jsonl, so the same command goes on after an interrupt. Runs in real time are kept in FOLDER/runs.

`aimed` searches as `splitbrain run --until-failure` does, with aimed runs, walks and drawn runs.
`--without` leaves out one of these kinds, or a move of aimed runs; give it a FOLDER of its own.
The seconds end with the first run that shows the symptom. They include the repeats that place other failures,
which the search then avoids. A search that was interrupted begins anew.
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
    """A version of a server. `beside` names further programs of the adapter, which lie in the same directory."""

    system: str
    program: str
    path: str
    version: str
    install: str
    beside: tuple[str, ...] = ()

    @property
    def tested(self) -> str:
        """The system for a `Test`: a name of the catalogue, or a file of this folder."""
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
    """One run, as a line of results.jsonl. `cause` is "" if it was valid, and `kind` outside of a search."""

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
    """The runs that were made so far."""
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
    made = attempts(bug, mode, folder)
    if mode == "search" and outcome(made, limit) == NOT_FINISHED:
        test = Test(server.tested, mode="simulated", seed=seed, binaries=server.binaries(home), **bug.test)
        made = aimed_search(bug, test, limit, without)
        store(made, folder)
        yield from made
    while outcome(made, limit) == NOT_FINISHED:
        test = Test(server.tested, mode=mode, seed=seed + len(made), binaries=server.binaries(home), **bug.test)
        made.append(attempt(bug, test, folder))
        store(made[-1:], folder)
        yield made[-1]


def store(made: Sequence[Attempt], folder: Path) -> None:
    with (folder / "results.jsonl").open("ab") as results:
        results.write(msgspec.json.Encoder().encode_lines(made))


def aimed_search(bug: KnownBug, test: Test, limit: float, without: Sequence[str] = ()) -> list[Attempt]:
    """A whole search, which knows nothing of earlier ones."""
    plan, made = CampaignPlan(tests=(Job(test=test, fixed=tuple(bug.test)),)), list[Attempt]()
    with TemporaryDirectory() as runs:
        jobs = SearchJobs(plan.tests, Path(runs), only={*get_args(RunKind)} - {*without})
        while outcome(made, limit) == NOT_FINISHED:
            job = without_moves(jobs.planned(plan.job(len(made))), without)
            row, tried = carried_out(bug, replace(job, localizes=False))
            if job.localizes and not row.passed and not tried.shows_bug:
                row, tried = carried_out(bug, job)
            jobs.on_result(row)
            made.append(tried)
    return made


def without_moves(job: Job, moves: Sequence[str]) -> Job:
    aim = job.test.plan and job.test.plan.aim
    if not aim:
        return job
    return replace(job, test=with_aim(job.test, moves=tuple(move for move in aim.moves if move not in moves)))


def carried_out(bug: KnownBug, job: Job) -> tuple[ResultRow, Attempt]:
    before, results = cpu_seconds(), list[RunResult]()
    row = run_job(job, on_result=results.append)
    if not results:
        raise ContractError(row.sentence)
    made = attempt_of(bug, "search", results[0], cpu_seconds() - before)
    return row, replace(made, kind=row.effort.kind if row.effort else "")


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


def spent(made: Sequence[Attempt]) -> float:
    return sum(each.cpu for each in made)


def outcome(made: Sequence[Attempt], limit: float) -> str:
    """What a search has come to. Its last run may end after the limit."""
    if any(each.shows_bug for each in made):
        return FOUND if spent(made) <= limit else "found after the limit"
    return NOT_FINISHED if spent(made) < limit else "not found"


def cell(made: Sequence[Attempt], limit: float) -> str:
    """The result of a search, as in `**found**: 41 s, 2 runs (1 vacuous)`."""
    if not made:
        return "not run"
    others = Counter(each.grade for each in made if not each.shows_bug and each.grade != "valid")
    note = ", ".join(f"{number} {grade}" for grade, number in others.items())
    runs = "1 run" if len(made) == 1 else f"{len(made)} runs"
    if made[-1].shows_bug and made[-1].kind:
        runs += f", {made[-1].kind}"
    return f"{outcome(made, limit)}: {spent(made):.0f} s, {runs}" + (f" ({note})" if note else "")


def flags(bug: KnownBug) -> str:
    """The test of a bug in the words of `splitbrain run`."""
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
    for mode, words in MODES.items():
        found = [bug for bug in bugs if outcome(attempts(bug, mode, folder), limit) == FOUND]
        by_default = sum("faults" not in bug.test for bug in found)
        yield f"{words}: {len(found)} of {len(bugs)} within {limit:g} CPU s each, {by_default} with the default faults"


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
