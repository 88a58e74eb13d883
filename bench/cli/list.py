"""`splitbrain list` prints a table, and returns its rows as the *items* of the `--json` document."""

import textwrap
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from itertools import filterfalse
from pathlib import Path

import click

from splitbrain.checkers.consistency import levels as consistency_levels
from splitbrain.checkers.models.catalogue import CHECKERS, MODELS
from splitbrain.checkers.transactions.levels import DEFINITIONS
from splitbrain.errors import UsageError
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.selection import KINDS as KINDS_OF_FAULTS
from splitbrain.nemesis.selection import PATTERNS
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.text import pluralize, printable
from splitbrain.reports.terminal.line import Line
from splitbrain.systems.external.catalogue import DATABASES, missing_driver
from splitbrain.systems.system import System
lazy from splitbrain.systems.knobs import describe_range
lazy from splitbrain.systems.running.clients import ALIASES, CLIENTS, client_named
lazy from splitbrain.systems.running.description import WORKLOADS
lazy from splitbrain.systems.running.settings import COMMON, variables_of

from ..definition import catalogue
from ..exit_codes import SEVERITY, VALID
from ..storage.saved_runs import SavedRun, list_saved_runs
from . import completion
from .common_options import runs_dir
from .help import Command
from .hints import LISTS, closest
from .json_output import Document, Output, json_option
from .terminal import display_path, show, width

SUMMARIES = {
    "systems": "systems to run, with descriptions",
    "options": "options for -o (requires a SYSTEM)",
    "workloads": "workloads for --workload",
    "faults": "all faults for --faults",
    "models": "models for check --model",
    "levels": "consistency levels for check --level",
    "checkers": "checkers and what they detect",
    "bugs": "planted bugs for --bug",
    "runs": "saved runs, failures first",
}
KINDS = tuple(SUMMARIES)

MIN_LAST_COLUMN_WIDTH = 40
"""The minimum width of a table's last column. With less room, it moves to its own lines."""

ORIGINS = {
    "teaching": "Bundled systems (with optional planted bugs; simulated by default)",
    "database": "Real databases (must be installed separately)",
    "maelstrom": "Your own Maelstrom programs",
    "installed": "Systems from installed packages",
}


class Kind(click.Choice):  # type: ignore[type-arg]  # It is not generic in click 8.1.
    """A choice that suggests `faults` for `nemeses`."""

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if value not in KINDS:
            if catalogue.bundled(value):
                hint = f" Did you mean `splitbrain list bugs {value}` or `splitbrain list options {value}`?"
            else:
                suggestion = closest(value, KINDS, LISTS)
                hint = f" Did you mean `splitbrain list {suggestion}`?" if suggestion else ""
            self.fail(f"{value!r} is not one of {', '.join(KINDS)}.{hint}", param, ctx)
        return value


@click.command(
    cls=Command,
    examples=(
        "splitbrain list systems",
        "splitbrain list bugs raft",
        "splitbrain list options etcd",
        "splitbrain list runs",
    ),
)
@click.argument("kind", type=Kind(KINDS), required=False, metavar="[KIND]")
@click.argument("system", required=False, shell_complete=completion.systems)
@runs_dir
@json_option
def command(kind: str | None, system: str | None, runs_dir: Path) -> Output:
    """List systems, options, workloads, faults, models, levels, checkers, bugs or saved runs.

    Without arguments, prints an overview. Pass SYSTEM to list only its bugs, workloads or options; the options include
    the settings for connecting to a running cluster. Runs are sorted with failures first, then newest first.
    """
    if kind is None:
        kinds = overview()
        return VALID, lambda: {"kind": "list", "of": "kinds", "items": kinds}
    if system is None and kind == "options":
        raise UsageError("listing options requires a system, as in: splitbrain list options etcd")
    if system is not None and kind not in ("options", "bugs", "workloads"):
        raise UsageError(f"{kind} are not listed by system: omit {system}, or list its bugs, workloads or options")
    if kind == "options":
        items = options(str(system))
    elif kind == "bugs":
        items = bugs(
            loadable_systems(catalogue.system_names())
            if system is None
            else [(catalogue.canonical(system), catalogue.system(system))]
        )
    elif kind == "systems":
        items = systems()
    elif kind == "faults":
        items = faults()
    elif system is not None:
        items = print_summaries(workloads(catalogue.supported_workloads(catalogue.system(system))))
    elif kind == "runs":
        items = runs(runs_dir)
    else:
        items = names(kind)
    return VALID, lambda: {"kind": "list", "of": kind, "items": items}


def overview() -> list[Document]:
    """Show the names that a first run needs, and return the kinds of lists as items."""
    groups = {"Bundled systems": catalogue.SYSTEMS, "Real databases": DATABASES, "Fault types": KINDS_OF_FAULTS}
    for heading, members in groups.items():
        show([Line(heading, "strong")])
        print_columns([("", ", ".join(members))])
        click.echo()
    show([Line("More lists", "strong")])
    print_columns([(f"  splitbrain list {kind}", summary) for kind, summary in SUMMARIES.items()])
    return [{"name": kind, "summary": summary} for kind, summary in SUMMARIES.items()]


def names(kind: str) -> list[Document]:
    """Show the names of one kind with their summaries, and return them as items."""
    tables = {table.__name__: table for table in (workloads, models, levels, checkers)}
    rows = list(tables[kind]())
    if kind != "models":
        return print_summaries(rows)
    print_columns(rows)
    return [{"name": name, "operations": known.split(", "), "summary": text} for name, known, text in rows]


def print_summaries(rows: Iterable[Sequence[str]]) -> list[Document]:
    """Show names with their summaries, and return them as items."""
    table = list(rows)
    if table:
        print_columns(table)
    return [{"name": name, "summary": text} for name, text in table]


def systems() -> list[Document]:
    """Show the systems by their origin, and return them as items."""
    summaries = {}
    for name in catalogue.system_names():
        if name in DATABASES:  # Loading them would import all their drivers.
            summaries[name] = missing_driver(name) or DATABASES[name].summary
        else:
            summaries |= {name: system.summary for name, system in loadable_systems([name])}
    items: list[Document] = [
        {"name": name, "summary": text, "origin": _origin(name)} for name, text in summaries.items()
    ]
    gap: list[Line] = []
    for origin, heading in ORIGINS.items():
        if rows := [(f"  {each['name']}", str(each["summary"])) for each in items if each["origin"] == origin]:
            show([*gap, Line(heading, "strong")])
            print_columns(rows)
            gap = [Line("")]
    return items


def _origin(name: str) -> str:
    if name in catalogue.SYSTEMS:
        return "teaching"
    if name in DATABASES:
        return "database"
    return "maelstrom" if name in catalogue.PROGRAMS else "installed"


def options(name: str) -> list[Document]:
    """Show the options of a system, and return them as items."""
    # `client` connects to a running cluster of this database. It is None if there is no such client.
    kind = ALIASES.get(name, name)
    client = client_named(kind) if kind in CLIENTS else None
    system = client.system if client and not catalogue.bundled(name) else catalogue.system(name)
    click.echo(f"Workloads (--workload NAME): {', '.join(catalogue.supported_workloads(system))}\n")
    if system.options:
        click.echo("Options (-o NAME=VALUE; the first value is the default)")
    elif not system.knobs:
        click.echo("No options")
    for option, values in system.options.items():
        # A cluster that is already running may support fewer values than one that Splitbrain starts.
        running = client.option_values().get(option, ()) if client else values
        note = "" if running == values else f"  (in a running cluster: {' | '.join(running) or 'not available'})"
        click.echo(printable(f"  {option} = {' | '.join(values)}{note}"))
    if system.knobs:
        click.echo("Knobs (searches and campaigns vary them, unless you pass -o NAME=VALUE)")
    for option, knob in system.knobs.items():
        note = "  (in a running cluster: not available)" if client else ""
        click.echo(f"  {option} = {describe_range(knob)} (default {knob.default}){note}")
    if client is not None:
        click.echo(f"\nA running cluster: {kind}://USER@HOST:{client.port},HOST:{client.port}?SETTING=VALUE")
        if unsafe := ", ".join(each for each in system.workloads if each not in WORKLOADS):
            click.echo(f"Workloads that are not available there: {unsafe}.")
        click.echo(f"A run uses only the {client.data.format(prefix='splitbrain_<id>')}.\n")
        click.echo("Settings (in the URL, in the cluster file, or in the environment)")
        settings = {**COMMON, **client.settings}
        print_columns(
            [(f"  {each}", f"{about} ({', '.join(variables_of(client, each))})") for each, about in settings.items()]
        )
    return [
        *({"name": option, "values": values} for option, values in system.options.items()),
        *({"name": option, "values": [str(knob.default)], "knob": vars(knob)} for option, knob in system.knobs.items()),
    ]


def workloads(chosen: Iterable[str] = catalogue.WORKLOADS) -> Iterable[Sequence[str]]:
    return ((name, catalogue.workload(name).summary) for name in chosen)


def faults() -> list[Document]:
    """Show the kinds of faults, then all other names, and return them as items."""
    show([Line("Fault types (--faults kill,partition)", "strong")])
    items = print_summaries(KINDS_OF_FAULTS.items())
    others: dict[str, str] = {
        "swarm": "the default: each run injects a random subset of the faults in the system's fault model",
        **{str(family): about.summary for family, about in FAMILIES.items() if family not in KINDS_OF_FAULTS},
        **PATTERNS,
    }
    show([Line(""), Line("Specific faults and patterns, for --faults and fault schedules", "strong")])
    return items + print_summaries(others.items())


def models() -> Iterable[Sequence[str]]:
    """The models of `splitbrain check --model`, with the operations."""
    for name, kind in MODELS.items():
        model = kind.make()
        yield name, ", ".join(sorted(model.functions | model.others)), model.summary
    for name, checker in CHECKERS.items():
        words = "".join(f"; {name}:{word}" for word in checker.words)
        yield (
            name,
            ", ".join(checker.operations.split()),
            f"fast partial check: finds {checker.finds}, but does not decide linearizability{words}",
        )


def levels() -> Iterable[Sequence[str]]:
    """The levels of `splitbrain check --level`, the weakest first."""
    single = {name: f"single operations: {promise}" for name, promise in consistency_levels.MEANINGS.items()}
    # `DEFINITIONS` has the isolation levels of transactions. A name in both tables gets one row.
    both = {
        name: f"{promise}; {single.pop(name)}" if name in single else promise for name, promise in DEFINITIONS.items()
    }
    return (both | single).items()


def checkers() -> Iterable[Sequence[str]]:
    for name, kind in MODELS.items():
        yield f"linearizable/{name}", f"operations {', '.join(sorted(kind.make().functions))} (check --model {name})"
    for name, checker in CHECKERS.items():
        yield name, f"{checker.finds} (check --model {name})"
    yield "stats", "counts operations by type and outcome; a run without a successful operation is inconclusive"
    yield "echo", "every response equals its request (workload ping)"


def runs(directory: Path) -> list[Document]:
    """Print the saved runs, and return them as items."""
    # `SEVERITY` starts with the most severe exit code, so failures come first, and then the newest runs.
    saved = sorted(
        list_saved_runs(directory), key=lambda run: (-SEVERITY.index(run.exit_code), run.ended), reverse=True
    )
    if saved:
        print_columns(list(map(_row, saved)))
    else:
        click.echo(f"no saved runs in {directory}", err=True)
    return [
        {
            "run": display_path(run.directory),
            "ended": round(run.ended, 3),
            "grade": run.grade,
            "verdict": run.grade,
            "reason": run.sentence,
            "cause": run.cause or None,
            "system": run.system,
            "seed": run.seed,
        }
        for run in saved
    ]


def _row(run: SavedRun) -> Sequence[str]:
    when = datetime.fromtimestamp(run.ended).strftime("%Y-%m-%d %H:%M")
    reason = run.sentence
    if run.grade == "valid" and run.summary:
        reason = f"{run.summary}; {pluralize(run.caveat_count, 'caveat')}" if run.caveat_count else run.summary
    return display_path(run.directory), when, verdict_name(run.grade), f"{run.name}, seed {run.seed}: {reason}"


def bugs(chosen: Iterable[tuple[str, System]]) -> list[Document]:
    """Show the planted bugs by system, and return them as items."""
    items: list[Document] = []
    for name, system in chosen:
        planted = system.bugs.values()
        if planted:
            click.echo(printable(name))
            print_columns([(f"  {bug.name}", bug.breaks) for bug in planted])
            items += ({"system": name, "name": bug.name, "summary": bug.breaks} for bug in planted)
    if not items:
        click.echo("there are no planted bugs", err=True)
    return items


def loadable_systems(names: Iterable[str]) -> Iterator[tuple[str, System]]:
    """Yield (name, system) pairs. Skip systems without a driver, and warn about those that fail to load."""
    for name in filterfalse(missing_driver, names):
        try:
            yield name, catalogue.system(name)
        except UsageError as error:
            click.echo(printable(f"warning: {error}"), err=True)


def print_columns(rows: Sequence[Sequence[str]]) -> None:
    """Print the rows as columns; the last one is wrapped within the terminal's width, or gets its own lines."""
    *widths, _ = (max(map(len, column)) + 2 for column in zip(*rows, strict=True))
    indent = sum(widths)
    is_below = width() - indent < MIN_LAST_COLUMN_WIDTH
    margin = " " * (4 if is_below else indent)
    for row in rows:
        head = "".join(cell.ljust(width) for cell, width in zip(row, widths, strict=False))
        text = textwrap.wrap(row[-1], width() - len(margin), break_on_hyphens=False) or [""]
        first = (
            textwrap.wrap(head, width(), break_long_words=False, break_on_hyphens=False)
            if is_below
            else [head + text.pop(0)]
        )
        click.echo("\n".join(map(printable, (*first, *(margin + line for line in text)))))
