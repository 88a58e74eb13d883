"""Saves the history and report of a failed check, because a rerun is unlikely to hit the same race."""

import os
import shlex
from pathlib import Path
from typing import cast

from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.models.catalogue import MODELS
from splitbrain.errors import SplitbrainError
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.operation import Value
from splitbrain.histories.store import save
from splitbrain.reports.html.run_page import render_check
from splitbrain.support import output_file

from ..checking.files.check_history import CheckResult
from ..definition.paths import display_path
from ..storage.file_names import HISTORY, REPORT
from ..storage.recordings import create_recording
from ..storage.run_directory import wrap_os_errors


def save_failure(
    history: History, checked: CheckResult, model: str, runs: Path, doubt: str = "", values: History | None = None
) -> list[str]:
    """Return the commands that open the saved files. An error is returned too, so that it cannot hide the failure.

    `doubt` makes the verdict inconclusive. If `history` has only a store's keys, `values` is saved beside it.
    """
    # The variable reads "tests/test_cache.py::test_get[1] (call)".
    test = os.environ.get("PYTEST_CURRENT_TEST", "").partition("::")[2].rpartition(" ")[0]
    try:
        with wrap_os_errors(runs):
            directory = create_recording(runs, test)
            save(history.with_source(unresolved=doubt), directory / HISTORY)
            if values is not None:
                save(values, directory / "values.jsonl")
            page = _page(directory.name, checked, doubt)
            output_file.write(directory / REPORT, [page.encode(errors="backslashreplace")])
    except SplitbrainError as error:
        return [f"note: saving failed: {error}"]
    path = shlex.quote(display_path(directory))
    option = f" --model {shlex.quote(model)}" if model else ""
    inspect = f"Inspect:    splitbrain show {path}"
    # Only the recorder can settle a doubt.
    return [inspect] if doubt else [inspect, f"Recheck:    splitbrain check {path}{option}"]


def model_argument(model: Model | str | None) -> str:
    """Return the value of `--model` that selects this model, or a placeholder if it is not a global variable."""
    if not isinstance(model, Model):
        return model or ""
    if model.is_own:
        variables = getattr(model.step, "__globals__", {})
        names = [name for name, value in variables.items() if value is model]
        file = variables.get("__file__")
        return f"{display_path(Path(file))}:{names[0]}" if file and names else "FILE.py:NAME"
    if model.name in MODELS and model.initial != by_name(model.name).initial:  # as in `register(0)`
        return f"{model.name}:{as_json(cast(Value, model.initial))}"
    return model.name


def _page(name: str, checked: CheckResult, doubt: str) -> str:
    choice = checked.choice
    facts = [("model", choice.model.name)] if choice.model else []
    return render_check(
        name,
        checked.history,
        checked.verdicts,
        ("vacuous", doubt) if doubt else checked.grade_and_reason,
        facts,
        warnings=checked.notes,
        checkers=choice.checkers,
        adapted=choice.history,
    )
