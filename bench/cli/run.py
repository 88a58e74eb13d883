"""`splitbrain run` runs one seed (`run_one`), or a *series* of consecutive seeds (run_series.py)."""

from pathlib import Path
from typing import Final

import click

from splitbrain.checkers.checker import Budget
from splitbrain.errors import UsageError
from splitbrain.support import shell
from splitbrain.support.garbage_collection import loading_modules
from splitbrain.support.loading import resolve

from ..definition import catalogue
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runtimes.registry import runtime_kind_for
from ..storage.run_directory import run_path
from . import completion
from .common_options import random_seed, runs_dir, shrinking
from .help import COMMON_TEST_OPTIONS, TEST_OPTION_GROUPS, Command
from .hints import extra_arguments_message
from .jobs import jobs_option
from .json_output import Output, json_option, result_document
from .option_types import duration_option, integer_option
from .project_defaults import isolation
from .result_files import OUTPUT_FILE
from .run_options import RunOptions, run_options
from .run_output import CAMPAIGN, run_and_show
from .terminal import announce
from .verbosity import verbosity_options
lazy from .campaign_file import is_campaign_file

UNTIL_FAILURE_SEEDS: Final = 1000
"""Number of seeds that --until-failure tries by default."""


class _RunCommand(Command):
    """Suggests a campaign if it is given several systems."""

    allow_extra_args = True

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        extra = super().parse_args(ctx, args)
        if extra and not ctx.resilient_parsing:
            ctx.fail(extra_arguments_message(ctx.params["system"], extra))
        return extra


@click.command(
    cls=_RunCommand,
    examples=(
        "splitbrain run registers.py --until-failure",
        "splitbrain run registers.py --for 5m --junit results.xml",
        "splitbrain run raft --bug reads-locally --until-failure",
        "splitbrain run etcd --faults kill,partition --time 30s",
    ),
    groups=TEST_OPTION_GROUPS,
    common=f"{COMMON_TEST_OPTIONS} --operations --fail-on --shrink",
)
@click.argument("system", shell_complete=completion.systems)
@integer_option(
    "--seed",
    low=0,
    help="Random seed. In simulated mode, the same seed reproduces the same run. [default: random; printed]",
)
@integer_option(
    "--seeds",
    help="Number of runs, with consecutive seeds starting at --seed. "
    "Without --until-failure, they use only random faults. "
    f"[default: 1; with --until-failure {UNTIL_FAILURE_SEEDS}]",
)
@duration_option(
    "--for",
    help="Run consecutive seeds for this much wall-clock time, then finish the runs in progress. "
    "Without --until-failure, they use only random faults. Excludes --seeds.",
)
@click.option(
    "--until-failure",
    is_flag=True,
    help="Search until a run is invalid or crashes, and explain it. In simulated mode, the search adds "
    "targeted strategies, such as crash points and walks, to random faults.",
)
@click.option("--junit", type=OUTPUT_FILE, help="Write the results to this file as JUnit XML.")
@jobs_option()
@shrinking
@run_options
@runs_dir
@isolation
@verbosity_options
@json_option
def command(
    system: str,
    seed: int | None,
    seeds: int | None,
    until_failure: bool,
    junit: Path | None,
    shrink_seconds: float,
    requested: RunOptions,
    runs_dir: Path,
    **reserved_words: int | None,
) -> Output:
    """Run a workload against SYSTEM while injecting faults, and check the history.

    SYSTEM is a name (see `splitbrain list systems`), a Python file or package, or module:attribute. To test a running
    cluster, pass a compose file or a cluster file (.toml). With --mode simulated, the services of a compose file are
    started in the simulator.
    """
    # `for` is a Python keyword, so it cannot be a parameter. The value is in nanoseconds.
    time_limit = reserved_words["for"]
    if seeds and time_limit:
        raise UsageError("--seeds and --for are mutually exclusive: pass only one")
    if _is_campaign_file(system):
        raise UsageError(f"{system} is a campaign file: use `splitbrain campaign {shell.quote(system)}`")
    if not seeds and not time_limit:
        seeds = UNTIL_FAILURE_SEEDS if until_failure else 1

    seed_note = " (chosen at random)" if seed is None else ""
    # Only a series collects coverage and writes JUnit XML, so these options make a series of one seed.
    if seeds == 1 and not until_failure and not requested.coverage and junit is None:
        with loading_modules():  # A single run always has a report. Loaded here, it costs no garbage collections.
            resolve("splitbrain.reports.html.run_page:render")
        test = _load_test(requested, system, seed)
        result = run_one(
            test, runs_dir, seed_note, requested.budget, requested.pcap, requested.keep_data, shrink_seconds
        )
        return result.exit_code, lambda: result_document(result)

    with loading_modules():  # A series needs the code of campaigns and the search. Forked workers inherit it.
        from .run_series import run_series
        from .series import Series

    test = _load_test(requested, system, seed)
    series = Series(test.system, runs_dir, seeds, until_failure, time_limit)
    return run_series(test, requested, series, seed_note, shrink_seconds, junit)


def run_one(
    test: Test, runs: Path, seed_note: str, budget: Budget, pcap: bool, keep_data: bool, shrink_seconds: float = 0.0
) -> RunResult:
    """Run a test, save it, and print the result."""
    label = f"{catalogue.declared_name(test.system)}, seed {test.seed}{seed_note}"
    announce(f"running {label}")
    where = run_path(runs, CAMPAIGN, test)
    return run_and_show(
        test, where, label, budget=budget, pcap=pcap, keep_data=keep_data, shrink_seconds=shrink_seconds, latest_in=runs
    )


def _load_test(requested: RunOptions, system: str, seed: int | None) -> Test:
    """Build the test, and print any notes about how it will run."""
    test = requested.test(system, random_seed() if seed is None else seed)
    if catalogue.is_simulated_compose_file(test.system, test.mode):
        _announce_services(test)
    elif note := runtime_kind_for(test).machine_note():
        announce(f"note: {note}")
    return test


def _is_campaign_file(name: str) -> bool:
    if not name.lower().endswith(".toml"):
        return False
    return is_campaign_file(name)


def _announce_services(test: Test) -> None:
    """Print each service's program and the ignored Compose keys, which may also explain a failed start."""
    application = catalogue.system(test.system, test.mode, test.workload, test.options)
    for limit in application.fault_model.note.split("; "):
        announce(f"note: {limit}")
