"""`splitbrain check`"""

import os
from typing import Any, Final

import click

from splitbrain.checkers.checker import BYTES, CONFIGURATIONS, SECONDS, Budget
from splitbrain.checkers.linearizability.engines.table import BY_NAME
from splitbrain.checkers.models import NAMES
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.formats.detect import FORMATS
from splitbrain.support.units import SECOND

from .checking import check_paths
from .help import Command
from .option_types import length, number, size
from .project_defaults import isolation
from .verbosity import verbosity_options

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
        "Meaning of the history": "--model --level --workload --initial --isolated",
        "Reading the files": "--format --fields --answers --f --join --runs-dir",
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
    help=f"Model that the histories must satisfy: {', '.join(NAMES)}. A first value follows a colon, as in "
    "cas-register:0. `splitbrain list models` lists the operations of each model. Name a model of your own as "
    "module:NAME. With a PATTERN, the model applies only to files whose path matches; the last match counts. "
    "[default: found from the operations]",
)
@click.option(
    "--level",
    metavar="LEVEL",
    help="Level that transactions or single operations must have (see `splitbrain list levels`). [default: that of "
    "the system in a run or of the test in a store, else strict-serializable or linearizable]",
)
@click.option(
    "--initial",
    metavar="JSON",
    help='Value that every key holds at first, such as 0, or one for each key, such as {"x": 5, "y": 6}. The value of '
    "a set, a queue or a list is the list of its elements. [default: as the file says, else nothing]",
)
@click.option(
    "--f",
    "renames",
    multiple=True,
    metavar="SAID=MEANT",
    help="Read an operation of the file as an operation of the model, for example put=write; sync=none leaves it out.",
)
@click.option(
    "--workload",
    metavar="NAME",
    help="Judge with the checkers of this workload: a name of `splitbrain list workloads`, or module:attribute.",
)
@click.option(
    "--format", type=click.Choice(list(FORMATS)), help="Format of the files. [default: found from their content]"
)
@click.option(
    "--fields",
    multiple=True,
    metavar="MEANING=FIELD,...",
    help="Meaning of the fields in files of another recorder, for example client=worker,input=args.value,none=term. "
    "[default: found from their names and values]",
)
@click.option(
    "--answers",
    multiple=True,
    metavar="[F:]WORD=MEANING,...",
    help="Meaning of the words in outcomes and answers: ok, fail, info, null, absent or value, for example "
    "N/A=null,denied=fail. With F, only for that operation. [default: found from the words]",
)
@click.option(
    "--join/--no-join",
    default=None,
    help="Check all files as one history, for example if each client wrote its own. Their times must come from one "
    "clock. [default: ask if they look like parts of one history and the verdict depends on it]",
)
@click.option(
    "--engine",
    type=click.Choice(list(BY_NAME)),
    help="Algorithm that decides linearizability. [default: the cheapest that applies]",
)
@length(
    "--time",
    default=f"{SECONDS:g}s",
    help="Time limit for reading and judging each history; a check that takes longer ends as unknown.",
)
@size("--memory", default=f"{BYTES // _GIBIBYTE}G", help="Maximum memory for the states that the checker explores.")
@number("--max-states", default=CONFIGURATIONS, help="Maximum number of states that the checker explores for each key.")
@click.option(
    "--json", "as_json", is_flag=True, help="Print one JSON object for each history, with its verdicts and evidence."
)
@click.option(
    "--report", type=click.Path(dir_okay=False), help="Write an HTML report to this file. Needs a single HISTORY."
)
@click.option(
    "--runs-dir", type=click.Path(file_okay=False), default="runs", help="Directory in which `latest` is looked up."
)
@isolation
@verbosity_options
def command(paths: tuple[str, ...], time: int, memory: int, max_states: int, runs_dir: str, **options: Any) -> int:
    """Judge each HISTORY, a file, a run directory, or a folder of them: is it linearizable? `-` is standard input.

    Prints one line for each history, and the evidence if there is only one history. A history that is not decided
    within --time, --memory and --max-states is unknown. HISTORY may also be `latest`, or the id of a run.
    """
    paths = tuple(_located(path, runs_dir) for path in paths)
    return check_paths(paths, Budget(time / SECOND, max_states, memory), **options)


def _located(path: str, runs: str) -> str:
    """The path itself, or the directory of the run if no file has that name."""
    if path == "-" or os.path.exists(path) or not path.replace("-", "").isalnum():
        return path
    from pathlib import Path  # A check of a file does without these modules.

    from ..directories.directory import find_run
    from .terminal import shown_path

    try:
        return shown_path(find_run(path, Path(runs)))
    except RunDirectoryError:
        return path
