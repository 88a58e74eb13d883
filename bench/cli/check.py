"""The options of `splitbrain check`. checking.py does the work."""

import os
from typing import Any, Final
lazy from pathlib import Path

import click

from splitbrain.checkers.checker import DEFAULT_BYTES, DEFAULT_CONFIGURATIONS, DEFAULT_SECONDS, Budget
from splitbrain.checkers.linearizability.engines.registry import BY_NAME
from splitbrain.checkers.models import NAMES
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.formats.detect import FORMATS
from splitbrain.support.units import SECOND

from ..storage.file_names import CAMPAIGN
from .checking import check_paths
from .help import Command
from .option_types import duration_option, integer_option, memory_option
from .project_defaults import isolation
from .verbosity import verbosity_options
lazy from ..storage.lookup import resolve_result
lazy from .run_argument import warn_if_outdated
lazy from .terminal import display_path

_GIBIBYTE: Final = 2**30


@click.command(
    cls=Command,
    examples=(
        "splitbrain check history.edn",
        "splitbrain check history.jsonl --model register --report report.html",
        "splitbrain check transactions.edn --level serializable",
        "splitbrain check latest",
    ),
    groups={
        "Specification": "--model --level --workload --initial --isolated",
        "Input": "--format --fields --answers --f --join --runs-dir",
        "Search": "--engine --time --memory --max-states",
        "Output": "--verbose --quiet --json --report",
    },
)
@click.argument("paths", nargs=-1, required=True, metavar="HISTORY...")
@click.option(
    "--model",
    "models",
    multiple=True,
    metavar="[PATTERN=]MODEL",
    help=f"Model to check against: {', '.join(NAMES)}, or module:NAME for a custom model (see `splitbrain list "
    "models`). Append an initial value after a colon, as in cas-register:0. With PATTERN, the model applies "
    "only to matching paths; the last match wins. [default: inferred from the operations]",
)
@click.option(
    "--level",
    metavar="LEVEL",
    help="Required isolation or consistency level (see `splitbrain list levels`). [default: the level recorded with "
    "the history, otherwise strict-serializable or linearizable]",
)
@click.option(
    "--initial",
    metavar="JSON",
    help='Initial value of every key, such as 0, or per key, such as {"x": 5, "y": 6}. For a set, queue or list, '
    "pass a list of elements. [default: from the file, otherwise empty]",
)
@click.option(
    "--f",
    "renames",
    multiple=True,
    metavar="FROM=TO",
    help="Map an operation name in the file to one of the model's, as in put=write. sync=none ignores sync operations.",
)
@click.option(
    "--workload",
    metavar="NAME",
    help="Use this workload's checkers: a name from `splitbrain list workloads`, or module:attribute.",
)
@click.option("--format", type=click.Choice(list(FORMATS)), help="File format. [default: detected from the content]")
@click.option(
    "--fields",
    multiple=True,
    metavar="MEANING=FIELD,...",
    help="Field mapping for a custom format, as in client=worker,input=args.value,none=term. [default: inferred from "
    "field names and values]",
)
@click.option(
    "--answers",
    multiple=True,
    metavar="[F:]WORD=MEANING,...",
    help="Map status and response strings to ok, fail, info, null, absent or value, as in N/A=null,denied=fail. F "
    "limits a mapping to one operation. [default: inferred]",
)
@click.option(
    "--join/--no-join",
    default=None,
    help="Check all files as one history, for example if each client wrote its own. Timestamps must come from the "
    "same clock. [default: ask if they look like parts of one history and the verdict depends on it]",
)
@click.option(
    "--engine",
    type=click.Choice(list(BY_NAME)),
    help="Linearizability algorithm. [default: the cheapest applicable one]",
)
@duration_option(
    "--time",
    default=f"{DEFAULT_SECONDS:g}s",
    help="Time limit for each history, including its report. Without a verdict by then, the check is inconclusive.",
)
@memory_option("--memory", default=f"{DEFAULT_BYTES // _GIBIBYTE}G", help="Memory limit for the checker's search.")
@integer_option(
    "--max-states", default=DEFAULT_CONFIGURATIONS, help="Maximum number of states that the checker explores per key."
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print one JSON object per history, with its verdicts and counterexamples."
)
@click.option(
    "--report", type=click.Path(dir_okay=False), help="Write an HTML report to this file. Requires a single HISTORY."
)
@click.option(
    "--runs-dir", type=click.Path(file_okay=False), default="runs", help="Directory in which `latest` is looked up."
)
@isolation
@verbosity_options
def command(paths: tuple[str, ...], time: int, memory: int, max_states: int, runs_dir: str, **options: Any) -> int:
    """Check recorded histories for linearizability or another consistency level.

    HISTORY is a file, a run directory, a directory of either, a run id, `latest`, or `-` for standard input. Prints one
    verdict per history, and the counterexample if there is only one history. A check that exceeds --time, --memory or
    --max-states is inconclusive.
    """
    paths = tuple(_located(path, runs_dir) for path in paths)
    return check_paths(paths, Budget(time / SECOND, max_states, memory), **options)


def _located(path: str, runs: str) -> str:
    """Resolve a run id, campaign name or report path to its directory. Return any other path unchanged."""
    may_be_name = path != "-" and not os.path.exists(path) and not os.path.dirname(path)
    is_in_campaign = any(os.path.isfile(os.path.join(path, folder, CAMPAIGN)) for folder in (".", ".."))
    if not (may_be_name or is_in_campaign or path.endswith(".html")):
        return path
    try:
        directory = resolve_result(path, Path(runs)).directory
    except RunDirectoryError:
        return path
    warn_if_outdated(directory)
    return path if is_in_campaign else display_path(directory)
