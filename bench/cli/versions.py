"""`splitbrain versions`"""

import re
from collections.abc import Collection, Sequence
from functools import partial
from itertools import product
from pathlib import Path

import click
from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.model.failure import failed_checks
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.terminal.brief import command_line
from splitbrain.reports.terminal.line import Line
from splitbrain.systems.database import programs_of

from ..campaign.grouping.versions import VersionTally, comparisons
from ..checking.command_result import result_of
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test
from ..exit_codes import INVALID, NOT_A_PASS, VALID, worst
from ..pipeline.preparation import plan_of, stored_plan
from ..pipeline.run import Recording, run
from ..regression.needs import further_chances, unmet_need
from ..regression.stored_test import Assessment, run_controlled, run_stored
from ..regression.variations import FIRST_SEED, variation
from ..runner.replay_command import command as command_of
from ..runner.replay_command import replay_command
from ..runner.search_command import search_command
from ..runtimes.adapters.programs import find, versions
from ..runtimes.provenance import release_mismatch
from ..runtimes.registry import runtime_kind_for
from ..setup.setup import setup_of
from ..storage.run_directory import read_checkers, read_record, read_recorded, run_path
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
    plan = stored_plan(stored.test, path)
    tallies = [VersionTally(label) for label in tests]
    is_interrupted = False
    try:
        for attempt, tally in product(range(1, runs + 1), tallies):
            try:
                assessment = _run(tests[tally.label], attempt, plan, runs_dir, budget)
            except ContractError as error:
                # A version that fails its first start ends the command, unless that would lose a failure.
                if attempt == 1 and not any(each.has_failed for each in tallies):
                    raise ContractError(f"{tally.label}: {error}") from None
                tally.add_failed_start()
                click.echo(printable(f"{tally.label}, run {attempt} of {runs} did not start: {error}"), err=True)
                continue
            record = assessment.result.record
            # A shrunk test may be inconclusive by design. `_require_evidence` examines all of its runs together.
            is_passed = assessment.status == "passed" or (is_reduced(assessment.result.test) and permits_pass(record))
            tally.add(assessment.result, checks, is_passed=is_passed)
            verdict = f"{verdict_name(record.grade)}, {record.sentence:.110}"
            click.echo(printable(f"{tally.label}, run {attempt} of {runs}: {verdict}"), err=True)
            if assessment.result.was_stopped:
                raise KeyboardInterrupt
        for tally in tallies:
            _require_evidence(tally, checks, needs, runs_dir)
    except KeyboardInterrupt:
        is_interrupted = True
    show(
        [
            Line(f"Runs that failed the check {' or '.join(checks)}:"),
            *(Line(f"  {tally}", "strong") for tally in tallies),
            *map(Line, comparisons(tallies)),
            *(Line(f"A failed run of {each.label}: {display_path(each.example)}") for each in tallies if each.example),
        ]
    )
    result = result_of(each for number, tally in enumerate(tallies) for each in tally.outcomes(number))
    if result.exit_code == INVALID:
        return INVALID
    unmet = [f"{each.label} was not tested, because {each.unmet_need}." for each in tallies if each.unmet_need]
    show([Line(text, "unsure") for text in unmet])
    if mismatch := release_mismatch(stored.provenance.release):
        show([Line(f"INCONCLUSIVE  {mismatch}", "unsure", verdict=True)])
        show([command_line(f"Search {label}", search_command(test)) for label, test in tests.items()])
    return worst([result.exit_code, NOT_A_PASS if unmet or mismatch or is_interrupted else VALID])


def _run(test: Test, attempt: int, plan: Plan | None, runs_dir: Path, budget: Budget) -> Assessment:
    """Run a version with the recorded `plan`. A simulated run is varied after the first attempt."""
    if attempt > 1 and runtime_kind_for(test).is_deterministic:  # The same run again would show nothing new.
        test = variation(test if test.requests else replace(test, plan=plan_of(setup_of(test))), FIRST_SEED + attempt)
        plan = None
    directory = run_path(runs_dir, CAMPAIGN, test)
    recording = Recording(plan, replay_command(directory) if test.plan else command_of(test))
    run_first = partial(run, directory=directory, budget=budget, recording=recording)
    return run_stored(test, run_first=run_first, runs_dir=runs_dir)


def _require_evidence(tally: VersionTally, checks: Collection[str], needs: Sequence[str], runs_dir: Path) -> None:
    """Find out whether the runs of a version without failures have exercised what the failure needs."""
    if tally.has_failed or not tally.results:
        return
    results = tally.results.copy()
    run_further = partial(run_controlled, run_first=run, runs_dir=runs_dir)
    for result in further_chances(tally.results, run_further, needs):
        results.append(result)
        if not permits_pass(result.record):
            tally.add(result, checks, is_passed=False)
            return
    tally.unmet_need = unmet_need(results, needs)


def _tests(test: Test, binaries: Sequence[str], name: str | None) -> dict[str, Test]:
    """Return one test per binary, by a label that includes the program's reported version."""
    setup = setup_of(test)
    database = setup.system.database
    if database is None or not setup.kind.capabilities(test).is_local or not (programs := programs_of(database)):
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
