"""Reproduces known bugs and documented limits of databases. Run it from the repository root.

    python benchmarks/databases/findings.py [--runs-dir runs] [--write PAGE] [--store tests/findings] [CASE...]
    python benchmarks/databases/findings.py --commands [CASE...]

cases.py defines the cases. A case that expects a violation gets up to ten runs, and any other case gets one. If cases
are named, the others keep their previous rows. A case whose programs are missing is skipped, with the reason. Exits
with 1 if a result is unexpected.
"""

import gzip
import re
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import click
import msgspec
from cases import CASES, Case

from splitbrain import RunResult, Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runner.replay_command import command
from splitbrain.bench.runtimes.adapters.programs import find, versions
from splitbrain.bench.runtimes.processes.networks.network import missing
from splitbrain.bench.storage.run_directory import run_path
from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.errors import SplitbrainError, UsageError
from splitbrain.reports.model.failure import failure_of
from splitbrain.systems.database import programs_of

CAMPAIGN = "findings"
MAX_RUNS = 10
MAX_HISTORY_BYTES = 1 << 20
"""The size limit for a stored history, after compression."""
VERSION = re.compile(r"\d+(\.\d+)+")
DEBIAN_PACKAGES = {"rabbitmq": "rabbitmq-server", "zookeeper": "libzookeeper-java"}
"""These servers do not print their version."""
HEAD = "| case | version | settings | result | runs | reason |\n|---|---|---|---|--:|---|\n"


class Row(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a case."""

    result: str
    as_expected: bool
    version: str = ""
    runs: int = 0


def seeded_test(case: Case, seed: int) -> Test:
    in_real_time = {} if "mode" in case.arguments else {"mode": "real", "network": "namespaces"}
    return Test(case.system, seed=seed, **in_real_time, **case.arguments)


def version_of(case: Case) -> str:
    """The server's version, such as 3.4.23. Raises UsageError if the server is not installed."""
    database = catalogue.system(case.system).database
    assert database is not None
    programs = programs_of(database)
    paths = find(programs, case.arguments.get("binaries", {}))
    if case.system in DEBIAN_PACKAGES:
        text = subprocess.getoutput(f"dpkg-query --show {DEBIAN_PACKAGES[case.system]}")
    elif case.system == "pysyncobj":
        text = metadata.version("pysyncobj")
    else:
        text = " ".join(versions(programs, paths).values())
    number = VERSION.search(text)
    return number[0] if number else "unknown"


def measure(case: Case, runs_dir: Path, histories: Path | None) -> Row:
    """Run a case, if that is possible here."""
    try:
        version = version_of(case)
    except UsageError as error:
        return Row(result=f"skipped: {error}", as_expected=True)
    if reason := missing():
        return Row(result=f"skipped: {reason}", as_expected=True)
    for seed in range(1, MAX_RUNS + 1):
        test = seeded_test(case, seed)
        try:
            result = run(test, run_path(runs_dir, CAMPAIGN, test))
        except SplitbrainError as error:
            return Row(result=f"did not run: {error}", as_expected=False)
        verdict = result.record.grade
        click.echo(f"{case.name}, seed {seed}: {verdict}  {result.record.sentence}", err=True)
        if not case.finds:
            return Row(result=verdict, as_expected=verdict == "valid", version=version, runs=seed)
        if anomaly := anomaly_of(result):
            if histories is not None:
                store(result, histories / f"{case.name}.jsonl.gz")
            return Row(result=anomaly, as_expected=True, version=version, runs=seed)
    return Row(result="NOT FOUND", as_expected=False, version=version, runs=MAX_RUNS)


def anomaly_of(result: RunResult) -> str:
    """The name of the anomaly, or "". A server that crashes or does not recover is not what a case looks for."""
    failure = failure_of(result)
    return anomaly_name(failure.anomaly or "wrong answer") if failure and failure.kind == "answer" else ""


def store(result: RunResult, path: Path) -> None:
    """Save the run's history, if it is small enough."""
    assert result.directory is not None
    data = gzip.compress((result.directory / "history.jsonl").read_bytes(), mtime=0)
    if len(data) < MAX_HISTORY_BYTES:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)


def line_of(case: Case, row: Row) -> str:
    settings = " ".join(f"`{name}={value}`" for name, value in case.arguments.get("options", {}).items())
    result = row.result.replace("|", r"\|")
    return f"| {case.name} | {row.version} | {settings} | {result} | {row.runs} | {case.reason} |\n"


@click.command(help=__doc__)
@click.argument("names", nargs=-1, metavar="[CASE]...", type=click.Choice([case.name for case in CASES]))
@click.option("--runs-dir", type=click.Path(path_type=Path), default=Path("runs"), help="Where runs are stored.")
@click.option("--store", "histories", type=click.Path(path_type=Path), help="Where histories of violations go.")
@click.option("--write", "page", type=click.Path(path_type=Path), help="The page that ends with the table.")
@click.option("--commands", is_flag=True, help="Print the command of each case, and run nothing.")
def main(names: tuple[str, ...], runs_dir: Path, histories: Path | None, page: Path | None, commands: bool) -> None:
    chosen = [case for case in CASES if not names or case.name in names]
    if commands:
        for case in chosen:
            click.echo(f"# {case.name}\n{command(seeded_test(case, 1))}")
        return
    results_file = runs_dir / CAMPAIGN / "cases.json"
    results_file.parent.mkdir(parents=True, exist_ok=True)
    rows = (
        msgspec.json.decode(results_file.read_bytes(), type=dict[str, Row]) if names and results_file.exists() else {}
    )
    for case in chosen:
        rows[case.name] = measure(case, runs_dir, histories)
        results_file.write_bytes(msgspec.json.encode(rows))
    table = HEAD + "".join(line_of(case, rows[case.name]) for case in CASES if case.name in rows)
    click.echo(table)
    if page is not None:
        before = page.read_text().partition(HEAD)[0] if page.exists() else ""
        page.write_text(before + table)
    sys.exit(0 if all(rows[case.name].as_expected for case in chosen) else 1)


if __name__ == "__main__":
    main()
