"""`splitbrain versions`"""

import re
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from itertools import product
from pathlib import Path

import click
from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import ContractError, UsageError
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.model.failure import failed_checks
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.terminal.line import Line
from splitbrain.systems.database import programs_of

from ..campaign.grouping.versions import VersionTally, comparisons
from ..definition.test import Test
from ..exit_codes import INVALID, NOT_A_PASS, VALID
from ..pipeline.run import Recording, run
from ..regression.needs import unmet_stored_need
from ..regression.stored_test import run_stored
from ..regression.variations import FIRST_SEED, variation
from ..runner.preparation import plan_of, resolve
from ..runner.replay_command import command as command_of
from ..runner.replay_command import replay_command
from ..runtimes.adapters.programs import find, versions
from ..runtimes.registry import runtime_kind_for
from ..storage.run_directory import read_checkers, read_plan, read_record, read_recorded, run_path
from .common_options import budget, runs_dir
from .help import Command
from .option_types import integer_option
from .recorded_runs import require_recorded_architecture
from .run_argument import choose_run
from .terminal import display_path, show

# The folder in the runs directory.
CAMPAIGN = "versions"


@click.command(
    cls=Command,
    examples=("splitbrain versions --binary 3.5=/opt/etcd-3.5/etcd --binary 3.6=/opt/etcd-3.6/etcd",),
)
@click.argument("recorded", metavar="[RUN]", default="latest")
@click.option(
    "--binary",
    "binaries",
    multiple=True,
    required=True,
    metavar="[LABEL=]PATH",
    help="A version to try, as in 3.5=/opt/etcd-3.5/etcd; repeatable.",
)
@click.option("--program", metavar="NAME", help="Which program to replace, if a server has several.")
@integer_option("--runs", default=20, help="Number of runs per version.")
@budget
@runs_dir
def command(
    recorded: str, binaries: Sequence[str], program: str | None, runs: int, runs_dir: Path, budget: Budget
) -> int:
    """Rerun a failed database RUN with each version, and report how often each fails the same check.

    RUN is a run directory, a run id, a campaign, or `latest` (the default). Runs alternate between the versions. A
    simulated run is varied, as in its regression test. Ctrl-C prints the counts so far.
    """
    path = choose_run(recorded, runs_dir)
    stored = read_recorded(path)
    require_recorded_architecture(stored, path)
    tests = _tests(stored.test, binaries, program)
    failed = _failed_record(path)
    checks = failed_checks(failed, read_checkers(path, "invalid"))
    needs = failed.tested.needs if failed.tested else ()
    plan = read_plan(path)
    tallies = [VersionTally(label) for label in tests]
    with suppress(KeyboardInterrupt):
        for attempt, tally in product(range(1, runs + 1), tallies):
            test = tests[tally.label]
            recorded_plan = plan
            if attempt > 1 and runtime_kind_for(test).is_deterministic:  # The same run again would show nothing new.
                test = variation(test if test.requests else replace(test, plan=plan_of(test)), FIRST_SEED + attempt)
                recorded_plan = None
            directory = run_path(runs_dir, CAMPAIGN, test)
            recording = Recording(recorded_plan, replay_command(directory) if test.plan else command_of(test))
            run_first = partial(run, directory=directory, budget=budget, recording=recording)
            try:
                assessment = run_stored(test, run_first=run_first, runs_dir=runs_dir)
            except ContractError as error:
                # A version that fails its first start ends the command. Later failures to start are only counted.
                if attempt == 1:
                    raise ContractError(f"{tally.label}: {error}") from None
                tally.others["did not start"] += 1
                continue
            result = assessment.result
            record = result.record
            tally.tested += record.tested or RunCounts()
            tally.add(
                "valid" if assessment.status == "passed" else record.grade, result.found_by, checks, result.directory
            )
            click.echo(
                printable(
                    f"{tally.label}, run {attempt} of {runs}: {verdict_name(record.grade)}, {record.sentence:.110}"
                ),
                err=True,
            )
            if result.was_stopped:
                break
    show(
        [
            Line(f"Runs that failed the check {' or '.join(checks)}:"),
            *(Line(f"  {tally}", "strong") for tally in tallies),
            *map(Line, comparisons(tallies)),
            *(Line(f"A failed run of {each.label}: {display_path(each.example)}") for each in tallies if each.example),
        ]
    )
    # `found` counts the runs that reproduced the failure.
    if any(tally.found for tally in tallies):
        return INVALID
    problems = {tally.label: unmet_stored_need(needs, tally.tested, tally.tested) for tally in tallies}
    unmet = [f"{label} was not tested, because {problem}." for label, problem in problems.items() if problem]
    show([Line(text, "unsure") for text in unmet])
    return VALID if all(tally.passed == runs for tally in tallies) and not unmet else NOT_A_PASS


def _tests(test: Test, binaries: Sequence[str], name: str | None) -> dict[str, Test]:
    """Return one test per binary, by a label that includes the program's reported version."""
    database = resolve(test)[0].database
    if (
        database is None
        or not runtime_kind_for(test).capabilities(test).is_local
        or not (programs := programs_of(database))
    ):
        raise UsageError(
            f"{test.system} has no real servers that Splitbrain starts on this machine: use `splitbrain replay`"
        )
    if test.upgrade:
        raise UsageError("the run already uses two versions: use `splitbrain run` with a different --upgrade OLD:NEW")

    name = name or next((each for each in programs if each == test.system), next(iter(programs)))
    if name not in programs:
        raise UsageError(f"--program: {test.system} has no program {name!r}: choose from {', '.join(programs)}")
    tests = {}
    for binary in binaries:
        user_label, _, choice = binary.rpartition("=")
        path = Path(find({name: programs[name]}, {name: choice})[name])
        # Take the system's other programs from the same folder, so that their versions match.
        siblings = {other: str(path.with_name(other)) for other in programs if path.with_name(other).is_file()}
        label = _label(user_label, versions({name: programs[name]}, {name: str(path)}).get(name, "")) or choice
        if label in tests:
            raise UsageError(f"two versions are called {label}: name them, as in --binary patched={choice}")
        tests[label] = replace(
            test, binaries=tuple(sorted({**dict(test.binaries), **siblings, name: str(path)}.items()))
        )
    return tests


def _label(user_label: str, reported: str) -> str:
    """For the reported version 3.5.9, the label `3.5` becomes `3.5.9`, and `patched` becomes `patched (3.5.9)`."""
    match = re.search(r"\d+(\.\d+)+", reported)
    if match is None:
        return user_label
    return match[0] if match[0].startswith(user_label) else f"{user_label} ({match[0]})"


def _failed_record(path: Path) -> RunRecord:
    record = read_record(path)
    if record is None or record.grade not in ("invalid", "crashed"):
        grade = "has no result" if record is None else f"is {verdict_name(record.grade)}"
        raise UsageError(f"{path}: the run {grade}, so there is no failure to reproduce: choose a run that failed")
    return record
