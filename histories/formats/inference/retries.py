"""Detects records that may be retries of one request, and asks whether the store deduplicates them.

    client=1 seq=2 append a status=timeout
    client=1 seq=2 append a status=ok

By default, these are two operations, so `a` may be appended twice. With the alternative `--fields retry=client+seq`,
`mapping/retries.py` merges them, and a second `a` is a violation. The *scope* is the set of fields that identify a
request: the id alone, or the id with the client.
"""

from collections.abc import Hashable, Sequence
from functools import cached_property
from typing import Any, Final

from ...field_mapping import Options, field_option
from ..field_names import candidate_meanings, names_transaction
from ..mapping.retries import request_ids
from ..rows.table import values_at
from ..vocabulary import READ_ONLY_OPS, parts_of, words
from .qualifiers import is_metadata
from .sample import Sample

_NAME_PARTS: Final = words("request req rpc cmd command seq seqnum sequence serial idempotency idem dedup nonce")


def ask_about_retries(sample: Sample) -> None:
    """`append a seq=2`, twice by one client, may be one request. Under an unknown name, the outcomes must differ."""
    builder = sample.builder
    if builder.is_user_specified("retry") or "txn" in sample.present_kinds:
        return
    records = _Records(sample)
    free = [field.name for field in sample.free()]
    named_like_ids = [name for name in (*free, *builder.fields_for("id")) if _is_named_like_request_id(name)]
    unrecognized = [name for name in free if not candidate_meanings(name) and not names_transaction(name)]
    other_candidates = [name for name in unrecognized if not is_metadata(sample.field(name))]

    for field in dict.fromkeys((*named_like_ids, *other_candidates)):
        # In a short file, the counters of two clients may agree by chance. So the narrower scope comes first.
        per_client = tuple(dict.fromkeys((*builder.fields_for("client"), field)))
        scope_by_count: dict[int, tuple[str, ...]] = {}  # Scopes that find equally many retries are offered once.
        for scope in dict.fromkeys((per_client, (field,))):
            if retry_count := records.count_retries(scope, must_differ=field not in named_like_ids):
                scope_by_count.setdefault(retry_count, scope)
        if not scope_by_count:
            continue

        ignored = [field] if field in named_like_ids and field in free else []
        no_retries = {**field_option("retry"), **field_option("none", *ignored)}
        choices: dict[str, Options] = {"separate operations": no_retries}
        for _, scope in sorted(scope_by_count.items()):
            choices[f"one request for each {'+'.join(scope)}"] = field_option("retry", *scope)
        builder.ask(f"whether records with the same `{field}` are retries that the store applies once", choices)
        builder.assign("none", *ignored)
        return


def _is_named_like_request_id(field: str) -> bool:
    has_part = not _NAME_PARTS.isdisjoint(parts_of(field.rpartition(".")[2]))
    return has_part or not candidate_meanings(field).keys().isdisjoint(("id", "index"))


class _Records:
    """All operations of the table, since a single retry can change the verdict."""

    def __init__(self, sample: Sample) -> None:
        self._sample = sample
        self._table = sample.table
        self._layout = sample.layout

    def count_retries(self, fields: Sequence[str], *, must_differ: bool) -> int:
        """Count the operations that look like retries of an earlier id. Return 0 if different updates share an id.

        With `must_differ`, count only updates whose outcome differs from the first attempt's. Otherwise, count all
        repeated updates, and the reads whose outcome differs.
        """
        ids = values_at(request_ids(self._table, fields), self._layout.invocation_rows)
        first_by_id: dict[Hashable, int] = {}
        count = 0
        for kind, indices in self._sample.kind_rows.items():
            is_read = kind in READ_ONLY_OPS
            for index in indices:
                if ids[index] is None:
                    continue
                earlier = first_by_id.setdefault((ids[index], is_read), index)  # A read may reuse the id of a write.
                if earlier == index:
                    continue
                if not is_read and not self._is_same_request(earlier, index):
                    return 0
                ends_differently = self._endings[earlier] != self._endings[index]
                count += (ends_differently and not must_differ) if is_read else (ends_differently or not must_differ)
        self._table.require_all_duplicates(fields)  # Raises if the table is a sample that may lack some retries.
        return count

    def _is_same_request(self, one: int, other: int) -> bool:
        """Whether two operations have the same name, key and inputs. A missing `value` may be a lost response."""
        values = {self._values[one], self._values[other]} - {None}
        return self._requests[one] == self._requests[other] and len(values) < 2

    @cached_property
    def _requests(self) -> list[Any]:
        return self._cells(
            self._layout.invocation_rows, "f", "key", "input", "expected", "new", "source", "target", "amount"
        )

    @cached_property
    def _values(self) -> list[Any]:
        return self._cells(self._layout.invocation_rows, "value")

    @cached_property
    def _endings(self) -> list[Any]:
        """Each operation's status fields, and whether it never returned."""
        outcomes = self._cells(self._layout.completion_rows, "type", "outcome", "error", "unknown")
        return [(outcome, end is None) for outcome, end in zip(outcomes, self._layout.completed, strict=True)]

    def _cells(self, rows: Sequence[int | None], *meanings: str) -> list[Any]:
        return values_at(self._table.joined(self._sample.builder.fields_for(*meanings)), rows)
