"""Checks the histories passed to `splitbrain check`, and prints the results.

`splitbrain check a.edn logs/` makes one `_Check` per history file, or one for several files that form a single history.
Each check has its own exit code, and the command returns the most severe one. Bad input ends only its own check.

A check yields its result in *stages*, each more detailed than the last: the verdict, the counterexample, and the weaker
guarantees that still hold. Stages are computed on demand, so the verdict can be printed before the slow ones.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from fnmatch import fnmatch
from functools import partial
from itertools import islice
from typing import NamedTuple
lazy from traceback import extract_tb

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.models import NAMES, Model
from splitbrain.checkers.models.operation_names import parse_names
from splitbrain.errors import ContractError, HistoryError, RunDirectoryError, SplitbrainError, UsageError
from splitbrain.histories.field_mapping import require_effect
from splitbrain.histories.history import History
from splitbrain.histories.initial import parse as parse_initial
from splitbrain.reports.formatting.text import printable
from splitbrain.support.garbage_collection import rare_collections
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.memory_limit import OUT_OF_MEMORY, memory_reserve
from splitbrain.support.option_lists import assignments
from splitbrain.support.threads import native_threads

from ..checking.files.check_history import CheckOptions, CheckResult, check_history, unknown_result
from ..checking.files.checker_choice import level_named, model_named
from ..exit_codes import BAD_INPUT, INVALID, NOT_A_PASS, exit_code_for, worst
from ..storage.own_files import HTML_REPORT, require_replaceable
from .check_output import choices, details, field_mapping_lines, headline, report_page, to_json, write_report
from .check_timer import CheckTimer
from .command_state import current_state
from .commands import preserve_failure_exit
from .histories import (
    checked_separately_warning,
    have_one_client_each,
    histories,
    per_client_files,
    skipped_files_warning,
)
from .output import echo
from .terminal import show
from .verbosity import verbosity
lazy from ..checking.files.joined_files import check_joined, compare_joined_and_separate, groups_among, name_of
lazy from ..definition import catalogue
lazy from ..definition.workload import Workload


@rare_collections()
@native_threads()
def check_paths(
    paths: Sequence[str],
    budget: Budget | None = None,
    *,
    models: Sequence[str] = (),
    level: str | None = None,
    initial: str | None = None,
    renames: Sequence[str] = (),
    workload: str | None = None,
    format: str | None = None,
    fields: Sequence[str] = (),
    answers: Sequence[str] = (),
    engine: str | None = None,
    join: bool | None = None,
    as_json: bool = False,
    report: str | None = None,
) -> int:
    """Check each history, print its result, and return the exit code. The options are described in check.py."""
    # 1. Validate and parse the options.
    if report is not None and len(paths) > 1 and not join:
        raise UsageError(f"--report requires a single history, but got {len(paths)}")
    require_replaceable(report, HTML_REPORT)
    if level is not None and workload:
        raise UsageError("--level and --workload are mutually exclusive: pass only one")

    by_pattern = [_parse_model(text) for text in models]
    chosen_level = None if level is None else level_named(level)
    names = parse_names(renames)
    if initial is not None:
        parse_initial(initial)  # Report an invalid value once, not once per file.

    chosen_workload = None if workload is None else _workload(workload)
    budget = budget or Budget()

    # 2. Find the histories, as (display name, path) pairs.
    files, exit_codes = _find_histories(paths)
    if report is not None and len(files) > 1 and not join:
        raise UsageError(f"--report requires a single history, but {paths[0]} contains {len(files)}")

    # 3. Check each history. Collect the options, such as `--f put=write`, that matched nothing in it.
    preserve_failure_exit(lambda: INVALID in exit_codes)
    unused_options: list[set[tuple[str, str]]] = []
    needs_only_verdict = verbosity() == "quiet" and not as_json and report is None

    def options_for(name: str) -> CheckOptions:
        is_shared = len(files) > 1 and not join
        return CheckOptions(
            _model_for(name, by_pattern),
            chosen_workload,
            format,
            engine,
            names,
            ",".join(fields),
            ",".join(answers),
            is_shared,
            initial,
            level=chosen_level,
        )

    try:
        checks = _checks(files, paths, join, options_for, budget, exit_codes)
        for name, arguments, results in checks:
            exit_codes.append(NOT_A_PASS)  # This check's code, until a verdict replaces it.
            timer = CheckTimer(budget)
            try:
                options = options_for(name)
                command = _rerun_command(arguments, options, models, level, workload)
                # Under a memory limit, `memory_reserve` raises MemoryError early enough to report it.
                with memory_reserve(), _reporting_model_errors(options.own_model):
                    stages = timer.results(results(), partial(unknown_result, History(), options, budget, name))
                    if needs_only_verdict and len(checks) == 1:
                        stages = islice(stages, 1)
                    for checked in _print_stages(stages, timer, as_json, command, alone=len(checks) == 1):
                        exit_codes[-1] = exit_code_for(checked.grade)
            except MemoryError:
                code = _report_bad_input(name, HistoryError(OUT_OF_MEMORY))
                exit_codes[-1] = code if exit_codes[-1] == NOT_A_PASS else exit_codes[-1]  # A printed verdict stands.
                continue
            except SplitbrainError as error:
                exit_codes.append(_report_bad_input(name, error))  # A violation still takes precedence.
                continue

            unused_options.append({*checked.field_mapping.unused} if checked.field_mapping else set())
            # After the last history, raise an error for any option that matched nothing in all of them.
            if len(unused_options) == len(checks):
                require_effect(sorted(set.intersection(*unused_options)), options.read_options)
            if report is not None and not _try_write_report(timer.output(report_page, checked), report):
                exit_codes.append(BAD_INPUT)
            if checked.stage.interrupted:
                break
    except KeyboardInterrupt:
        if set(exit_codes) <= {NOT_A_PASS}:  # No conclusive result yet. An empty list must not become exit code 0.
            raise
        current_state().print_error("interrupted; the verdicts that were printed are final")
    return worst(exit_codes)


class _Check(NamedTuple):
    """One history to check. `arguments` name it on the command line."""

    name: str
    arguments: Sequence[str]
    results: Callable[[], Iterator[CheckResult]]


def _checks(
    named_files: Sequence[tuple[str, str]],
    paths: Sequence[str],
    join: bool | None,
    options_for: Callable[[str], CheckOptions],
    budget: Budget,
    codes: list[int],
) -> list[_Check]:
    """Return one check per file, or one per group of files that form, or may form, a single history.

    Append `NOT_A_PASS` to `codes` if single-client files are checked separately.
    """
    checks = [
        (file, _Check(name, [name], partial(check_history, file, options_for(name), budget, name)))
        for name, file in named_files
    ]
    # The distinct paths, in order.
    files = [*dict(checks)]
    if len(files) < 2 or join is False:
        return [check for _, check in checks]
    if join:
        return [_Check(files[0], [*paths, "--join"], partial(check_joined, files, options_for(files[0]), budget))]
    # Without --join or --no-join, compare both interpretations. If their verdicts differ, the user must choose.
    ambiguous = []
    compared = set()
    ambiguous_files = set()
    for group in groups_among(files, options_for(files[0]), budget):
        compared.update(group)
        options = options_for(group[0])
        with _reporting_model_errors(options.own_model):
            ambiguity = compare_joined_and_separate(group, options, budget)
        if ambiguity is None:
            note = "may be parts of one history: --join checks them together, with the same verdict"
            echo(printable(f"splitbrain: {name_of(group)} {note}"), err=True)
        else:
            ambiguous_files.update(group)
            # This check only yields the result that was just computed.
            ambiguous.append(_Check(group[0], paths if len(group) == len(files) else group, [ambiguity].__iter__))

    # Other files may still be named like parts of one history, such as `client-1.log`.
    if client_files := per_client_files([file for file in files if file not in compared]):
        echo(printable(f"splitbrain: {checked_separately_warning(client_files)}"), err=True)
        if have_one_client_each(client_files):
            codes.append(NOT_A_PASS)
    return [*ambiguous, *(check for file, check in checks if file not in ambiguous_files)]


@contextmanager
def _reporting_model_errors(model: Model | None) -> Iterator[None]:
    """Convert an exception in the user's model to ContractError, so that it is not reported as an internal error."""
    try:
        yield
    except SplitbrainError, MemoryError:
        raise
    except Exception as error:
        # The model is at fault if the traceback passes through the file that defines its `step`.
        file = getattr(getattr(model and model.step, "__code__", None), "co_filename", None)
        lines = [frame.lineno for frame in extract_tb(error.__traceback__) if frame.filename == file]
        if not lines:
            raise
        raise ContractError(f"the model raised {type(error).__name__}: {error} ({file}:{lines[-1]})") from error


def _rerun_command(
    arguments: Sequence[str], options: CheckOptions, models: Sequence[str], level: str | None, workload: str | None
) -> list[str]:
    """Return the command line that repeats this check. Options that resolve an ambiguity are appended later."""
    repeatable = [("model", each) for each in models] + [("f", assignments(options.names))]
    others = {
        "level": level,
        "workload": workload,
        "initial": options.initial,
        "format": options.format,
        "fields": options.fields,
        "answers": options.responses,
    }
    words = (word for flag, value in (*repeatable, *others.items()) if value for word in (f"--{flag}", value))
    return ["splitbrain", "check", *arguments, *words]


def _print_stages(
    stages: Iterator[CheckResult], timer: CheckTimer, as_json: bool, command: Sequence[str], *, alone: bool
) -> Iterator[CheckResult]:
    """Print the results as the check progresses. Details are printed only if this history is checked `alone`.

    Each printed result is yielded, and the caller records its exit code. Yielding while Ctrl-C is deferred keeps that
    code consistent with the printed verdict.
    """
    first = next(stages)
    if exit_code_for(first.grade) == INVALID:
        yield first  # A violation counts even if describing it fails.
    if as_json:
        checked = [first, *stages][-1]
        current_state().print_json(timer.output(to_json, checked))
        yield checked
    elif alone:
        with INTERRUPTS.deferred():
            show([headline(first), *choices(first, command)])
            yield first
        checked = [first, *stages][-1]
        if verbosity() != "quiet":
            show(timer.output(partial(details, first=first), checked))
        yield checked
    else:
        checked = next(stages, first)  # One line needs only the anomaly's name, so skip the later stages.
        with INTERRUPTS.deferred():
            show([headline(checked), *choices(checked, command), *field_mapping_lines(checked, briefly=True)])
            yield checked


def _find_histories(paths: Sequence[str]) -> tuple[list[tuple[str, str]], list[int]]:
    """Return the (name, file) pair of each history, and an exit code for each path that has none."""
    named_files: list[tuple[str, str]] = []
    codes: list[int] = []
    for path in paths:
        try:
            with memory_reserve():
                files = histories(path)
        except HistoryError as error:
            codes.append(_report_bad_input(path, error))
        else:
            named_files += files.files
            if files.others:
                echo(printable(f"splitbrain: {skipped_files_warning(files.others)}"), err=True)
    return named_files, codes


def _parse_model(text: str) -> tuple[str, Model | Checker]:
    """Parse `[PATTERN=]MODEL` into a path pattern and a model."""
    # If the text starts with a model's name, any "=" belongs to its initial value.
    kind = text.partition(":")[0]
    pattern, _, name = ("*", "", text) if kind in NAMES else text.partition("=")
    if not name:
        pattern, name = "*", text
    return pattern, model_named(name)


def _workload(name: str) -> Workload:
    return catalogue.workload(name if ":" in name else name.replace("-", "_"))


def _model_for(path: str, by_pattern: Sequence[tuple[str, Model | Checker]]) -> Model | Checker | None:
    return next((model for pattern, model in reversed(by_pattern) if fnmatch(path, pattern)), None)


def _try_write_report(page: str, report: str) -> bool:
    try:
        write_report(page, report)
    except RunDirectoryError as error:
        current_state().print_error(printable(str(error)))
        return False
    return True


def _report_bad_input(path: str, error: SplitbrainError) -> int:
    where = "" if isinstance(error, HistoryError) and error.path else f"{path}: "
    current_state().print_error(printable(f"{where}{error}"))
    return BAD_INPUT
