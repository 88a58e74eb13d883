"""Checks a file with each field that may identify its sessions, if the guessed one hardly ever repeats."""

from collections.abc import Callable
from contextlib import suppress

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.field_mapping import Options, command_line, field_option
from splitbrain.histories.formats.field_names import may_number_requests

from .ambiguous_input import Alternative
from .check_result import CheckResult


def client_alternatives(fields: tuple[str, ...], check_with: Callable[[Options], CheckResult]) -> list[Alternative]:
    """Return the verdict with each field as the client, or [] unless the first, guessed one makes the file valid."""
    alternatives: list[Alternative] = []
    for field in fields:
        option = field_option("client", field)
        with suppress(HistoryError, UsageError):  # For example, the field may not pair the events.
            result = check_with(option)
            question = result.sentence if result.alternatives else ""
            alternatives.append(Alternative(f"client `{field}`", result.grade, command_line(option), "", question))
        if not alternatives or alternatives[0].grade != "valid":
            return []
    return alternatives


def confirms_guess(field: str, alternatives: list[Alternative]) -> bool:
    """Return whether the guessed field is named like a client, and the file is valid with every other choice too."""
    return not may_number_requests(field) and all(each.grade == "valid" for each in alternatives)
