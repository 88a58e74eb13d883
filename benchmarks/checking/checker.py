"""Compares the time and memory of the linearizability checker with porcupine-py and, optionally, another checker.

    python benchmarks/checking/checker.py                      # everything: half an hour
    python benchmarks/checking/checker.py --quick              # one minute
    python benchmarks/checking/checker.py --only formats       # other JSON and CSV formats, against `paired`
    python benchmarks/checking/checker.py --only stale-replica # five values, with timeouts and a bug
    python benchmarks/checking/checker.py --only scaling       # time per operation, up to ten million
    python benchmarks/checking/checker.py --only 'decimal times'  # the manual's format, against integer times
    python benchmarks/checking/checker.py --only ordinary --peer './porcupine {file}'
    python benchmarks/checking/checker.py --only five --peer 'java -jar checker.jar {file}' --peer-format jepsen

Linux is required. Each table cell is measured in its own process, with resource limits. Time is the CPU time of all
threads in the best round. Memory is the peak of the process, including the interpreter and the history. Histories are
generated from seeds. porcupine-py is the pure Python port of Porcupine.

The time of a `--peer` includes its startup and parsing. For a fair comparison, `--only process` times the whole
`splitbrain check` command, on six seeds each. So does `--only ordinary`, whose peer must read the `paired` format,
also with times in decimal seconds, and exit with 0 for valid and 1 for invalid. It prints wall time, CPU time and
memory as a Markdown table.
"""

import os
import platform
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import click
from checker_suite import formats, ordinary, peers, stale_replica, table
from checker_suite.measure import OURS, RIVAL, Cell, Limits, Peer, measure, measure_command, measure_peer, prepare
from checker_suite.plot import plot
from checker_suite.rows import SERIES, Row, Series
from checker_suite.targets import evaluate

Results = dict[tuple[str, int, str], Cell]


@click.command()
@click.option("--quick", is_flag=True, help="Small histories, fewer rounds, 3 seconds at most.")
@click.option("--only", default="", help="Only series whose names contain this.")
@click.option("--limit", default=60, show_default=True, help="The CPU seconds allowed per round.")
@click.option("--memory", default=8_000, show_default=True, help="Megabytes that a cell may use.")
@click.option("--peer", help="The command of another checker; {file} stands for the history.")
@click.option("--peer-format", type=click.Choice(peers.FORMATS), default="paired", show_default=True)
@click.option(
    "--plot", "picture", type=click.Path(dir_okay=False, path_type=Path), help="Write an SVG plot to this file."
)
@click.option(
    "--histories",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Keep the ordinary histories in this directory, and reuse them.",
)
def main(
    quick: bool,
    only: str,
    limit: int,
    memory: int,
    peer: str | None,
    peer_format: str,
    picture: Path | None,
    histories: Path | None,
) -> None:
    """Print the measurements and the targets. Exits with 1 if a target is missed."""
    limits = Limits(min(limit, 3) if quick else limit, memory, quick)
    click.echo(f"Python {platform.python_version()}; one process per cell, limited to {limits.seconds} s per round")
    click.echo(f"and {memory:,} MB; load average before {os.getloadavg()[0]:.1f} on {os.cpu_count()} processors")
    results: Results = {}
    peer_checker = None if peer is None else Peer(peer, peer_format)
    missed = False
    with TemporaryDirectory() as folder:
        ordinary_targets = [target for target in ordinary.TARGETS if only in f"ordinary {target.title}"]
        scaling_targets = [target for target in ordinary.SCALING_TARGETS if only in f"scaling {target.title}"]
        chosen_formats = [format for format in formats.FORMATS if only in f"formats {format.title}"]
        tables = (
            (
                bool(ordinary_targets),
                ordinary.HEADING,
                ordinary.compared(ordinary_targets, peer_checker, histories or Path(folder), limits),
            ),
            (
                bool(scaling_targets) and not quick,
                ordinary.HEADING,
                ordinary.compared(scaling_targets, None, histories or Path(folder), limits),
            ),
            (bool(chosen_formats), formats.HEADING, formats.compared(chosen_formats, Path(folder), limits)),
            (only in "stale-replica", stale_replica.HEADING, stale_replica.measured(Path(folder), limits)),
        )
        for is_wanted, heading, lines in tables:
            if is_wanted:
                click.echo(heading)
                for line, is_missed in lines:
                    click.echo(line)
                    missed |= is_missed and not quick
        for series in SERIES:
            if only in series.name:
                run(series, limits, quick, peer_checker, Path(folder), results)
    targets = [] if quick else list(evaluate(results))
    if targets:
        click.echo(table.target_table(targets))
    if picture is not None:
        picture.write_text(plot(results))
    sys.exit(missed or not all(target.met(figure) for target, figure in targets))


def run(series: Series, limits: Limits, quick: bool, peer: Peer | None, folder: Path, results: Results) -> None:
    """Measure and print the rows of a series."""
    ours = [OURS] if series.input_kind == "command" else [OURS, RIVAL]
    contenders = [*ours, *(["peer"] if peer is not None else [])]
    xs = [x for x in series.histories if not quick or x <= series.quick]
    if xs:
        click.echo(table.heading(series, contenders))
    over_limit: set[str] = set()
    for x in xs:
        row = Row(series, x)
        path = folder / f"{series.name}-{x}"
        prepare(row, series.input_kind, path)
        cells: dict[str, Cell] = {}
        for contender in contenders:
            if contender in over_limit:
                cells[contender] = Cell(missing="not run")
            elif contender == "peer" and peer is not None:
                cells[contender] = measure_peer(row, peer, folder, limits)
            elif series.input_kind == "command":
                cells[contender] = measure_command(row, path, limits)
            else:
                cells[contender] = measure(row, contender, path, limits)
            if cells[contender].gave_up and series.varies != "seed":
                over_limit.add(contender)
        path.unlink()
        click.echo(table.line(row, cells))
        results.update(((series.name, x, contender), cell) for contender, cell in cells.items())


if __name__ == "__main__":
    main()
