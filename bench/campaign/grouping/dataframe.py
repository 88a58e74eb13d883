"""The results of a campaign as a pandas data frame."""

import warnings
from os import PathLike, fspath
from pathlib import Path
from typing import Final

import pandas as pd
from msgspec import UNSET
from msgspec.structs import asdict

from splitbrain.histories.argument_errors import argument_error
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.systems.system import default_options

from ...definition import catalogue
from ...definition.project import project_table
from ...definition.test import Test
from ...storage.lookup import outdated_warning, resolve_campaign
from ..execution.row import ResultRow
from ..execution.store import read_metadata, read_rows

RENAMED: Final = {"operations": "max_operations"}
"""Fields of a test whose names have another meaning in a result."""
TESTED: Final = {f"tested.{name}": name for name in RunCounts.__struct_fields__}
FIRST_COLUMNS: Final = ("system", "seed")
LAST_COLUMNS: Final = ("verdict", "failure")
"""pandas prints only the outer columns of a wide frame."""


def campaign_results(
    directory: str | PathLike[str] | None = None, *, runs_dir: str | PathLike[str] | None = None
) -> pd.DataFrame:
    """Load a campaign as a pandas DataFrame, with one row per finished run, in planned order.

    A name such as "nightly" means the newest campaign with that name in `runs_dir`, whose default is that of the
    commands. No argument means the newest campaign of any name. A path such as "runs/nightly" means exactly that
    directory, with a warning if the campaign has run again since.

    The columns are the fields of `results.jsonl`, `passed`, `verdict`, and the remaining fields of `Test`, with its
    `operations` renamed to `max_operations`. Each system option and each `tested` counter has its own column, such as
    `options.reads` and `tested.failovers`. The campaign may still be running. Raises RunDirectoryError if the directory
    cannot be read.

    Nested values such as `origin` are objects, so pass `default_handler=msgspec.to_builtins` to `to_json`.
    """
    if not isinstance(directory, str | PathLike | None):
        raise argument_error(
            "campaign_results() takes the name or directory of a campaign, such as 'nightly'", directory
        )
    if not isinstance(runs_dir, str | PathLike | None):
        raise argument_error("runs_dir takes a directory, such as 'runs'", runs_dir)
    runs = _default_runs_dir() if runs_dir is None else Path(runs_dir)
    campaign = resolve_campaign(None if directory is None else fspath(directory), runs)
    if warning := outdated_warning(campaign):
        warnings.warn(warning, stacklevel=2)
    return _frame_of(campaign)


def _default_runs_dir() -> Path:
    """Return the directory in which `splitbrain campaign` saves its results in this project."""
    file, table = project_table()
    own = table.get("campaign")
    settings = {**table, **own} if isinstance(own, dict) else table
    return Path(file).parent / str(settings["runs-dir"]) if "runs-dir" in settings else Path("runs")


def _frame_of(campaign: Path) -> pd.DataFrame:
    planned = [job.test for job in read_metadata(campaign).plan.tests]
    tests = [_columns_of(test) for test in planned]
    rows = sorted(read_rows(campaign), key=lambda row: row.number)
    test_columns = [name for test in tests for name in test]
    test_columns += sorted({f"options.{name}" for row in rows for name, _ in row.drawn_options})
    names = dict.fromkeys((*ResultRow.__struct_fields__, "passed", *TESTED, *test_columns, "verdict"))
    del names["version"], names["tested"], names["arcs"], names["sites"], names["shrinking"], names["handlers"]
    # The plan runs its tests round-robin, so a row's number identifies its test.
    records = [tests[row.number % len(tests)] | _outcome(row) for row in rows]
    inner_columns = (name for name in names if name not in (*FIRST_COLUMNS, *LAST_COLUMNS))
    return pd.DataFrame(records, columns=[*FIRST_COLUMNS, *inner_columns, *LAST_COLUMNS])


def _outcome(row: ResultRow) -> dict[str, object]:
    fields = {name: None if value is UNSET else value for name, value in asdict(row).items()}
    counters = {column: getattr(row.tested, name, None) for column, name in TESTED.items()}
    knobs = {f"options.{name}": value for name, value in row.drawn_options}
    return fields | counters | knobs | {"passed": row.passed, "verdict": verdict_name(row.grade)}


def _columns_of(test: Test) -> dict[str, object]:
    """Options that the test leaves out have their defaults, unless a user's code would have to be loaded for that."""
    fields = {RENAMED.get(name, name): value for name, value in asdict(test).items() if name != "options"}
    defaults = default_options(catalogue.system(test.system)) if catalogue.bundled(test.system) else {}
    options = defaults | dict(test.options)
    return fields | {f"options.{name}": value for name, value in options.items()}
