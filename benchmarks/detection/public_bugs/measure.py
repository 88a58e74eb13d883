"""Measures the default search on imitations of public bugs, in CPU seconds. It needs Go, and also runs on release 0.12.

\b
    PYTHONHASHSEED=0 python measure.py search [SERVER...] [--bug NAME]... [--limit 25] [--seeds 1,2,3]
    PYTHONHASHSEED=0 python measure.py correct [SERVER...] [--runs 200]
    python measure.py schedules [SERVER...] [--bug NAME]...

A server is a folder with Go sources, `NAME_store.py`, `bugs.toml`, and a schedule for each bug in `schedules/`.
Release 0.12 does not retry requests, so it cannot expose a bug that requires a retry, even with its schedule.
"""

import fcntl
import re
import subprocess
import sys
import tomllib
from collections import Counter
from collections.abc import Collection, Iterator
from itertools import count, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import click

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.search.strategies import STRATEGIES
from splitbrain.reports.model.pass_rule import permits_pass

sys.path.append(str(Path(__file__).resolve().parents[2] / "databases"))

from cpu_time import adopt_orphans, cpu_seconds

HERE = Path(__file__).resolve().parent
SERVERS = sorted(path.parent.name for path in HERE.glob("*/bugs.toml"))
NO_BUG = "none"
SEEDS_PER_SEARCH = 100_000
"""The runs of a search have consecutive seeds, so searches must start far apart."""
VERDICT = re.compile(r"^[A-Z]{5,}(?: [A-Z]+)*  .*", re.MULTILINE)


def declaration_of(server: str) -> Path:
    return HERE / server / f"{server}_store.py"


def bugs_of(server: str) -> dict[str, dict]:
    return tomllib.loads((HERE / server / "bugs.toml").read_text())


def build(server: str) -> None:
    with (HERE / server / "bugs.toml").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # A concurrent build must not replace a binary that is already in use.
        # Without version control data, the binary depends only on its sources.
        subprocess.run(["go", "build", "-buildvcs=false", "-o", "server", "."], cwd=HERE / server, check=True)


def selected_bugs(servers: Collection[str], names: Collection[str]) -> dict[str, list[str]]:
    """Return the selected bugs of each server that has some. An empty selection means all."""
    bugs = {server: [bug for bug in bugs_of(server) if not names or bug in names] for server in servers or SERVERS}
    if unknown := set(names).difference(*bugs.values()):
        raise click.UsageError(f"unknown bugs: {', '.join(sorted(unknown))}")
    return {server: selected for server, selected in bugs.items() if selected}


class Run(NamedTuple):
    """`seconds` is the CPU time from the start of the search to this run's verdict."""

    row: ResultRow
    seconds: float

    @property
    def strategy(self) -> str:
        return self.row.effort.kind if self.row.effort else "drawn"

    @property
    def failure(self) -> str:
        """The name of the run's failure, even if it is unconfirmed. Empty if there is none."""
        if self.row.found_by:
            return self.row.name
        return self.row.unconfirmed_failure and f"{self.row.unconfirmed_failure} (unconfirmed)"


def default_search(server: str, bug: str, seed: int) -> Iterator[Run]:
    """Yield the runs of an endless search, which starts without stored coverage."""
    test = Test(str(declaration_of(server)), options={"bug": bug}, seed=seed * SEEDS_PER_SEARCH)
    plan, began = CampaignPlan(tests=(Job(test=test),)), cpu_seconds()
    with TemporaryDirectory() as coverage:
        jobs = SearchJobs(plan.tests, Path(coverage))
        for number in count():
            row, decided = timed(jobs.planned(plan.job(number)))
            yield Run(row, decided - began)
            jobs.on_result(row)


def timed(job: Job) -> tuple[ResultRow, float]:
    """Run a job. The time is that of its verdict."""
    results, failed_at = [], list[float]()
    row = run_job(job, on_result=results.append, early=lambda _: failed_at.append(cpu_seconds()))
    has_failed = row.found_by or row.unconfirmed_failure
    if not has_failed and (not results or results[0].was_stopped):
        raise click.ClickException(row.sentence)
    return row, failed_at[0] if has_failed and failed_at else cpu_seconds()


def first_failure(server: str, bug: str, seed: int, limit: float) -> Run | None:
    run = next(run for run in default_search(server, bug, seed) if run.failure or run.seconds > limit)
    return run if run.seconds <= limit else None


class Outcome(NamedTuple):
    """The result of `splitbrain run`. Without a verdict, `verdict` is the whole output."""

    exit_code: int
    verdict: str

    @property
    def passed(self) -> bool:
        return self.exit_code == 0

    @property
    def failed(self) -> bool:
        return self.exit_code == 1 and VERDICT.match(self.verdict) is not None


def run_schedule(server: str, bug: str, *, enabled: bool) -> Outcome:
    """Run a bug's fault schedule on a built server, with or without that bug."""
    folder = HERE / server
    command = [sys.executable, "-m", "splitbrain", "run", declaration_of(server), "--no-shrink"]
    command += ["-o", f"bug={bug if enabled else NO_BUG}", "--faults", folder / "schedules" / f"{bug}.json"]
    command += bugs_of(server)[bug]["flags"]
    with TemporaryDirectory() as directory:
        process = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    verdicts = VERDICT.findall(process.stdout)
    return Outcome(process.returncode, verdicts[-1] if verdicts else process.stdout)


def parse_seeds(text: str) -> list[int]:
    return [int(seed) for seed in text.split(",")]


servers_argument = click.argument("servers", nargs=-1, type=click.Choice(SERVERS))
bug_option = click.option("--bug", "names", multiple=True, help="Default: all bugs.")


@click.group(help=__doc__)
def main() -> None:
    adopt_orphans()
    for strategy in STRATEGIES.values():  # Localization is not measured, and would take longer than the searches.
        strategy.search_run.localize = lambda *_: None


@main.command()
@servers_argument
@bug_option
@click.option("--limit", default=25.0, help="CPU seconds per search, including the servers.")
@click.option("--seeds", default="1,2,3", type=parse_seeds, metavar="N,N...", help="One search per bug and seed.")
def search(servers: tuple[str, ...], names: tuple[str, ...], limit: float, seeds: list[int]) -> None:
    """Search for each bug, up to the first failure of any kind, even an unconfirmed one."""
    for server, bugs in selected_bugs(servers, names).items():
        build(server)
        found = Counter[str]()
        for bug in bugs:
            for seed in seeds:
                run = first_failure(server, bug, seed, limit)
                found[bug] += run is not None
                outcome = f"{run.seconds:4.1f} s  {run.strategy:8}  {run.failure}" if run else "missed"
                click.echo(f"{server}  {bug:32}  seed {seed:<2}  {outcome}")
        click.echo(
            f"{server}: {found.total()} of {len(bugs) * len(seeds)} searches succeeded within {limit:g} CPU seconds,"
            f" and found {len(+found)} of {len(bugs)} bugs"
        )


@main.command()
@servers_argument
@click.option("--runs", default=200, help="Runs per server.")
@click.option("--seed", default=1, help="The seed of the search.")
def correct(servers: tuple[str, ...], runs: int, seed: int) -> None:
    """Search without a bug, and print each run that is not valid. The exit code is 1 if a campaign would not pass."""
    has_failed = False
    for server in servers or SERVERS:
        build(server)
        verdicts, strategies = Counter[str](), Counter[str]()
        for run in islice(default_search(server, NO_BUG, seed), runs):
            row = run.row
            verdicts[row.grade] += 1
            strategies[run.strategy] += 1
            if not row.passed:
                has_failed |= bool(run.failure) or not permits_pass(row)
                click.echo(
                    f"{server}, run {row.number}, {row.seed_label} ({run.strategy}): {row.grade}: {row.sentence}"
                )
        click.echo(f"{server}, {runs} runs: {dict(verdicts)}, {dict(strategies)}")
    sys.exit(has_failed)


@main.command()
@servers_argument
@bug_option
def schedules(servers: tuple[str, ...], names: tuple[str, ...]) -> None:
    """Check that each schedule fails with its bug and passes without it. Otherwise the exit code is 1."""
    has_failed = False
    for server, bugs in selected_bugs(servers, names).items():
        build(server)
        for bug in bugs:
            with_bug, without_bug = run_schedule(server, bug, enabled=True), run_schedule(server, bug, enabled=False)
            is_exposed = with_bug.failed and without_bug.passed
            has_failed |= not is_exposed
            click.echo(f"{server}  {bug}: {'ok' if is_exposed else 'FAILED'}")
            click.echo(f"    with the bug:    {with_bug.verdict}\n    without the bug: {without_bug.verdict}")
    sys.exit(has_failed)


if __name__ == "__main__":
    main()
