"""The alternatives that `check` offers for an ambiguous history, as data."""

from splitbrain import Budget, History
from splitbrain.bench.checking.files.check_history import CheckOptions, check_history


def alternatives(history: History) -> dict[str, str]:
    """The verdict for each command-line option that resolves the ambiguity. Requires an inconclusive history."""
    *_, checked = check_history(history, CheckOptions(None), Budget())
    assert checked.grade == "unknown"
    return {each.options: each.grade for each in checked.alternatives}
