"""`splitbrain shrink` reruns a saved failure, searches for a smaller test with the same failure, and saves that run.

An `Investigation` performs the reruns, and collects any different failures that they show. A result's `found_by` names
its failed checks, and `was_stopped` means Ctrl-C.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

import click

from splitbrain.checkers.checker import Budget
from splitbrain.errors import UsageError
from splitbrain.histories.store import load, save
from splitbrain.reports.counterexample.explain import explain
from splitbrain.reports.formatting.labels import verdict_name
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.checked_run import shrinkage
from splitbrain.reports.terminal.line import Line
from splitbrain.support import output_file
from splitbrain.support.units import SECOND

from ..checking.stages import check_in_stages
from ..definition import catalogue
from ..definition.choices import with_choices
from ..definition.test import Test
from ..exit_codes import INVALID, exit_code_for
from ..investigation import Investigation, NotSaved
from ..pipeline.run import RunResult
from ..pipeline.run_writer import results_of
from ..regression.regression_test import regression_test_source
from ..regression.stored_test import run_stored
from ..runner.progress import Progress
from ..runner.replay_command import replay_command
from ..runtimes.provenance import release_mismatch
from ..runtimes.registry import runtime_kind_for
from ..secondary_failures import secondary_failure_lines
from ..setup.setup import setup_of
from ..shrinking.checkpoint import save_original
from ..shrinking.history import smallest
from ..shrinking.shrinker import renumbered, size_of
from ..shrinking.stored_run import StoredRunShrinker
from ..storage.own_files import REGRESSION_TEST, require_replaceable
from ..storage.run_directory import HISTORY, link_latest, read_record, run_path
from .commands import preserve_failure_exit
from .common_options import budget, runs_dir
from .help import Command
from .jobs import jobs, jobs_option
from .json_output import Output, json_option, path_of, result_document
from .recorded_runs import (
    load_stored_test,
    needs_controls,
    require_recorded_architecture,
    rerun_saved,
    use_recorded_isolation,
)
from .run_argument import choose_run
from .run_output import brief, run_and_show, shrink_hint
from .terminal import Reporter, announce, display_path, reporter, show
from .verbosity import verbosity_options

# The folder in the runs directory.
CAMPAIGN = "shrunk"


@click.command(
    cls=Command,
    examples=(
        "splitbrain shrink",
        "splitbrain shrink --emit-test test_stale_read.py",
    ),
)
@click.argument("recorded", metavar="[RUN]", required=False)
@click.option(
    "--emit-test",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Write a pytest regression test that fails until the bug is fixed.",
)
@jobs_option()
@budget
@runs_dir
@verbosity_options
@json_option
def command(recorded: str | None, emit_test: Path | None, runs_dir: Path, budget: Budget) -> Output:
    """Shrink RUN to fewer faults and operations while preserving its failure.

    RUN is a run directory, a run id or a prefix of one, a campaign, or `latest`. The default is the latest failure.
    The shrunk run is saved in its own directory. Ctrl-C saves the progress so far, and the next `shrink` continues
    from it. A run in real or remote mode cannot be reproduced, so its history is reduced to a counterexample instead.
    """
    path = choose_run(recorded, runs_dir)
    stored = load_stored_test(path)
    require_recorded_architecture(stored, path)
    test = stored.test
    use_recorded_isolation(path)
    require_replaceable(emit_test, REGRESSION_TEST)
    if not runtime_kind_for(test).is_deterministic:
        if emit_test is not None:
            raise UsageError(f"--emit-test: {display_path(path)} was not simulated, so a test cannot reproduce it")
        return _shrink_history(path, test, runs_dir, budget)

    # 1. Reproduce the failure, and search for smaller runs. `shrinker.smallest` is the best one so far.
    with reporter(f"{catalogue.declared_name(test.system)}, seed {test.seed}") as progress:
        investigation = Investigation(progress=progress)
        unshrunk = run_stored(
            with_choices(test),
            run_first=partial(rerun_saved, path=path, time_budget=investigation.time_budget, progress=progress),
            has_controls=needs_controls(read_record(path), is_changed=setup_of(test).provenance() != stored.provenance),
            runs_dir=runs_dir,
        ).result
        if unshrunk.record.unconfirmed_failure and not unshrunk.found_by:
            raise UsageError(f"{display_path(path)} has only an unconfirmed failure: {unshrunk.record.sentence}")
        if not unshrunk.found_by and not unshrunk.was_stopped:
            raise _not_reproduced(path, unshrunk, stored.provenance.release)
        preserve_failure_exit(lambda: unshrunk.found_by)
        if unshrunk.was_stopped:
            raise KeyboardInterrupt
        on_result = _size_announcer(progress)
        on_result(unshrunk)
        shrinker = StoredRunShrinker(unshrunk, path, investigation)
        outcome = shrinker.search(jobs(), on_result)
        if outcome.result is not None and emit_test is not None and not outcome.interrupted:
            # Close the gaps in the fault ids for the emitted test, if the failure survives that.
            shrinker.smallest = renumbered(outcome.result, investigation)

    if shrinker.smallest.test.seed != test.seed:
        announce(f"note: shrinking changed the seed from {test.seed} to {shrinker.smallest.test.seed}")

    # 2. Save the smallest run. After Ctrl-C, skip the rerun for its trace, and keep the original if nothing was gained.
    target = run_path(runs_dir, CAMPAIGN, shrinker.smallest.test)
    if outcome.interrupted and size_of(shrinker.smallest) == size_of(unshrunk):
        result = replace(unshrunk, directory=path)
    elif outcome.interrupted or shrinker.smallest.interrupted:
        result = _save_without_rerun(shrinker, target)
    else:
        result = _rerun_and_save(shrinker, investigation, target, budget, minimal=outcome.minimal)

    # If RUN was itself shrunk, its checkpoint has the test that first found the failure.
    original = shrinker.checkpoint.original or unshrunk.test
    if result.directory is not None and result.directory != path:
        save_original(original, result.directory)
    link_latest(runs_dir, result.directory)

    # 3. Print the summary, and write the regression test.
    for other in investigation.other_failures(unshrunk, result.directory):
        show(secondary_failure_lines(other.record.sentence, other.record.command, other.record.doubts))
    show([Line(""), Line(_size_summary(unshrunk, result, outcome.runs), "strong")])
    if outcome.interrupted:
        show([shrink_hint(test, result.directory or path, is_begun=True)])
    if emit_test is not None:
        _write(emit_test, regression_test_source(result, emit_test.parent, original))
        show([Line(f"Test: {display_path(emit_test)}", "dim")])
    search = {"attempts": outcome.runs, "finished": not outcome.interrupted}
    more = {"recorded": display_path(path), **search, "emitted": path_of(emit_test)}
    return result.exit_code, lambda: {**result_document(result), **more}


def _not_reproduced(path: Path, rerun: RunResult, recorded_by: str) -> UsageError:
    recorded = read_record(path)
    if recorded and exit_code_for(recorded.grade) == INVALID and (mismatch := release_mismatch(recorded_by)):
        return UsageError(
            f"{display_path(path)} did not fail again; {mismatch}: use `{replay_command(path)}` to search around it"
        )
    return UsageError(f"{display_path(path)} does not fail with this code: it is {verdict_name(rerun.record.grade)}")


def _size_announcer(progress: Reporter) -> Callable[[RunResult], None]:
    """Return a callback that announces each new size while a run of external servers is shrunk."""
    announced: set[str] = set()

    def on_result(result: RunResult) -> None:
        if runtime_kind_for(result.test).is_expensive and (size := _progress(result)) not in announced:
            announced.add(size)
            with progress.silent():
                announce(size)

    return on_result


def _rerun_and_save(
    shrinker: StoredRunShrinker, investigation: Investigation, directory: Path, budget: Budget, *, minimal: bool
) -> RunResult:
    """Rerun the smallest run to record its logs and trace, and print it."""
    recording = shrinker.recording(directory, minimal=minimal)
    label = "rerunning the shrunk run (Ctrl-C keeps it)"
    test = shrinker.smallest.test
    rerun = partial(run_and_show, test, directory, label, budget=budget, recording=recording, announces_failure=False)
    saved = investigation.save(shrinker.smallest, rerun)
    if isinstance(saved, NotSaved):
        show([Line("The rerun had a different result. The shrunk run that failed:")])
        return _save_without_rerun(shrinker, directory)
    return saved


def _save_without_rerun(shrinker: StoredRunShrinker, directory: Path) -> RunResult:
    """Save and print the smallest run without rerunning it."""
    result = shrinker.store(directory)
    show(brief(results_of(result.record, result.history, result.verdicts), None, (), result.directory))
    return result


def _shrink_history(path: Path, test: Test, runs: Path, budget: Budget) -> Output:
    """Reduce a real-time run's history to a counterexample, and save and print it."""
    history = load(path / HISTORY)
    workload = setup_of(test).workload
    with reporter(f"shrinking the history of {test.system}") as progress:
        progress(Progress("judging", 0, len(history)))
        *_, checked = check_in_stages(history, workload.checkers, budget, requested=True)

    small = smallest(checked.verdicts)
    if small is None:
        reasons = "; ".join(verdict.reason for verdict in checked.verdicts)
        raise UsageError(f"{display_path(path)}: the history has no small counterexample: {reasons}")
    target = runs / CAMPAIGN / f"{path.resolve().name}.jsonl"
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise UsageError(f"{target.parent}: cannot be written: {error.strerror}") from None
    save(small, target)
    show([Line(line) for verdict in checked.verdicts for line in explain(verdict, history)])
    text = f"Reduced the history from {len(history):,} to {len(small):,} operations. Only simulated runs are rerun."
    show([Line(""), Line(text, "strong", verdict=True), Line(f"History: {display_path(target)}", "dim")])
    files = {"recorded": display_path(path), "history": display_path(target)}
    grade = {"grade": "invalid", "verdict": "invalid"}
    return INVALID, lambda: {"kind": "history", **grade, "operations": len(small), **files}


def _progress(result: RunResult) -> str:
    """The size of the smallest run so far."""
    operations = pluralize(len(result.history), "operation")
    faults = pluralize(result.record.faults_begun, "fault")
    if result.plan.steps:
        length = f"a walk of {pluralize(len(result.plan.steps), 'step')}"
    else:
        length = f"{result.test.time / SECOND:.1f} s of simulated time"
    return f"it fails with {operations} and {faults} in {length}"


def _size_summary(before: RunResult, after: RunResult, runs: int) -> str:
    """Summarize the size reduction and the number of shrink attempts."""
    small = size_of(after)
    recorded = size_of(before)
    return f"{'Not shrunk' if small >= recorded else shrinkage(small, recorded)}, after {pluralize(runs, 'run')}"


def _write(file: Path, text: str) -> None:
    try:
        output_file.write(file, [text.encode()])
    except OSError as error:
        raise UsageError(f"{file}: cannot be written: {error.strerror}") from None
