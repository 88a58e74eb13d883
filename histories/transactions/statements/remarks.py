"""Detects failure messages in a statement log's free-text fields, such as `msg` and `level`.

A recorder may log `msg="took 3 ms"` for most statements, and `msg="gave up"` for one, without any error field. Treating
that one as a success could give a wrong verdict. So `Remarks` first learns which texts accompany successes, and
`possible_failure` then picks out suspicious ones among the rest.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Final

from ...formats.error_texts import is_lost
from ...formats.field_names import CONTEXT_FIELDS, IGNORABLE_FIELDS, candidate_meanings, stem
from ...formats.mapping.cells import failure_in
from ...formats.parsers.lines import Record
from ...formats.vocabulary import REFUSED, is_blank, known_meaning, rollback_scope
from .statement import BEGIN, COMMIT, Statement

MAX_CATEGORIES: Final = 8
"""A field with more different values than this measures or numbers something, and holds no outcomes or tables."""


class Remarks:
    """The texts of one field. A text that also occurs on a definite success does not count as a failure.

    Texts are compared by their *form*, in which each number is 0, so `took 3 ms` and `took 12 ms` are the same.
    """

    def __init__(self, field: str, statements: Sequence[Statement], has_succeeded: Callable[[Record], bool]) -> None:
        self.field = field
        responses = [(statement.kind, statement.response) for statement in statements if statement.response]
        self.success_forms = {
            self._form(record) for kind, record in responses if kind == BEGIN or has_succeeded(record)
        }

        forms_by_kind: dict[str, Counter[str]] = defaultdict(Counter)
        for kind, record in responses:
            forms_by_kind[kind][self._form(record)] += 1
        all_forms = sum(forms_by_kind.values(), Counter())
        commit_forms = forms_by_kind[COMMIT]
        if len(all_forms) == 1:  # A text on every statement distinguishes nothing. The form "" means no text.
            self.success_forms |= all_forms.keys()
        elif self.success_forms - {""} or "" not in all_forms:
            # Successes have texts too, so a text on most statements of one kind is taken for a success message.
            majority_forms = (
                form
                for counts in forms_by_kind.values()
                for form, count in counts.items()
                if 2 * count > counts.total()
            )
            self.success_forms.update(form for form in majority_forms if not reports_failure(form))

        # An unknown text may be a status only if the field has few forms, and its name suggests a message or nothing.
        is_message = candidate_meanings(field).keys() <= {"remark"} or "remark" in candidate_meanings(field)
        is_message = is_message and stem(field) not in IGNORABLE_FIELDS | CONTEXT_FIELDS
        has_few_forms = len(self.success_forms) <= MAX_CATEGORIES or 1 < len(commit_forms) <= MAX_CATEGORIES
        self.may_hold_statuses = is_message and has_few_forms
        """Whether an unrecognized text may be a status."""

    def possible_failure(self, record: Record) -> str | None:
        """The text of a record, if it may report a failure."""
        text = record.get(self.field)
        if not isinstance(text, str) or is_blank(text):
            return None
        if self._form(record) in self.success_forms and not rollback_scope(text):  # A known engine error always counts.
            return None
        return text if reports_failure(text) or (self.may_hold_statuses and known_meaning(text) != "ok") else None

    def _form(self, record: Record) -> str:
        return _without_numbers(text) if isinstance(text := record.get(self.field), str) else ""


def reports_failure(text: object) -> bool:
    """Whether the value is a text with a known word for a failure."""
    return isinstance(text, str) and _text_reports_failure(text)


@lru_cache(4096)
def _text_reports_failure(text: str) -> bool:
    return bool(rollback_scope(text) or re.search(REFUSED, text) or failure_in(text) or is_lost(text))


@lru_cache(4096)
def _without_numbers(text: str) -> str:
    return re.sub(r"\d+", "0", text)
