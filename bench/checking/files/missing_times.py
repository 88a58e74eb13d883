"""Loads a file without times for a level that needs only the order of each client's operations."""

from array import array
from collections.abc import Callable

from msgspec.structs import asdict, replace

from splitbrain.checkers.consistency.levels import LINEARIZABLE
from splitbrain.checkers.transactions import are_transactions
from splitbrain.checkers.transactions.levels import respects_time
from splitbrain.errors import HistoryError, NoTimesError
from splitbrain.histories.columns import NO_TIME
from splitbrain.histories.field_mapping import Options, field_option
from splitbrain.histories.history import History
from splitbrain.support.advice import spelled

from .options import CheckOptions


def load_for_level(load: Callable[[Options], History], options: CheckOptions) -> History:
    """Call `load` with the user's options. Raises NoTimesError, with a level that works, if theirs needs times."""
    try:
        return load(options.read_options)
    except NoTimesError as error:
        no_times = error
    in_line_order = {**options.read_options, **field_option("call")}  # No field holds the invocation time.
    if options.level not in (None, LINEARIZABLE) and not respects_time(options.level):
        return _without_times(load(in_line_order))
    try:
        level = _strongest_level(load(in_line_order))
    except HistoryError:  # No level would help.
        level = ""
    advice = level and f"; if the file lacks one of them, pass {spelled('level', level)}, which needs no times"
    raise NoTimesError(no_times.reason + advice, no_times.path)


def _strongest_level(history: History) -> str:
    """Return the strongest level that the history can satisfy without times, or "" if there is none."""
    if are_transactions(history):
        return "serializable" if history.labels.anonymous else "strong-session-serializable"
    return "" if history.labels.anonymous else "sequential"


def _without_times(history: History) -> History:
    """Give all events the same time, so that no checker takes line order for real time."""
    columns, mapping, reread = history.columns, history.reading, history.reread
    completed = array("q", (time if time == NO_TIME else 0 for time in columns.completed))
    columns = replace(columns, invoked=array("q", [0]) * len(columns), completed=completed)
    if mapping is not None:  # `Read as` must not show `call=`, with which a user declares that line order is real time.
        mapping = replace(
            mapping, fields={meaning: names for meaning, names in mapping.fields.items() if meaning != "call"}
        )
    untimed = History.from_columns(columns, (), history.warnings, coarse=True, initial=history.initial)
    untimed = untimed.with_labels(replace(history.labels, times="none"))
    untimed = untimed.with_source(**asdict(history.source) | {"reading": mapping})
    return untimed if reread is None else untimed.with_reader(lambda more: _without_times(reread(more)))
