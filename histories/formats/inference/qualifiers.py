"""Detects leftover fields that are unsafe to ignore, because they may change what operations mean.

- A write condition: `write value=5 guard=4`, where no read has a `guard`.
- A transaction id: a client has `batch=a` on two operations in a row, and then `batch=b` on the next two.

`unknown_fields.py` calls `unsupported_meaning` before it ignores a field. Such a suspicion cannot be checked
automatically, so the result is advice for the user.
"""

import re
from collections import defaultdict
from itertools import groupby
from typing import Any, Final

from splitbrain.support.advice import advice_with

from ...field_mapping import UnsupportedChoice
from ..field_names import IGNORABLE_FIELDS, MACHINES, MAX_MEAN_TRANSACTION_SIZE, base_name, names_transaction
from ..vocabulary import MUTATING_OPS, known_meaning, words
from .rules import any_holds
from .sample import Field, Sample

CONDITION: Final = UnsupportedChoice(
    "a write condition",
    advice_with("map it to ifmatch or ifabsent with {}, or record such writes as a cas", "fields"),
    is_of_extra_field=True,
)
TRANSACTION: Final = UnsupportedChoice(
    "a transaction id", advice_with("name it with {}", "fields", "txn=FIELD"), is_of_extra_field=True
)

_ANNOTATIONS: Final = words("note notes comment comments remark remarks")
_CONDITION_WORDS: Final = r"(?i)(?<![a-z])(?:if|unless|only|when|[nx]x|cas|ttl)(?![a-z])|expect|expir|condition|match"
"""An annotation is not a write condition, unless it reads like one: `note="only if absent"`."""
_LOCKING: Final = words("acquire release")


def unsupported_meaning(sample: Sample, field: Field) -> UnsupportedChoice | None:
    """Return the unsupported meaning that the field may have, or None if it can safely be ignored."""
    suggested = field.meanings & {"outcome", "input", "value"}
    # If the user chose another field for the role that this name suggests, this one was passed over on purpose.
    if "txn" in sample.present_kinds or any(map(sample.builder.is_user_specified, suggested)):
        return None
    if _only_writes_have(sample, field):
        return CONDITION
    return TRANSACTION if _may_identify_transactions(sample, field) else None


def is_metadata(field: Field) -> bool:
    """Return whether the field's name identifies it as metadata. This breaks ties when its values are inconclusive."""
    is_named = (
        field.stem in IGNORABLE_FIELDS | MACHINES
        or base_name(field.name) in IGNORABLE_FIELDS
        or known_meaning(field.stem) == "fail"
    )
    return is_named or field.is_context or field.suggests("node", "client", "remark", "id", "index", "time")


def is_annotation(sample: Sample, field: Field) -> bool:
    """Return whether the field has notes, such as `remarks=checked`, and none of them is a written value."""
    notes = field.responses()
    is_prose = all(type(note) is str and not note.isdecimal() for note in notes)
    has_responses = bool(sample.field_for("output", "value"))
    return field.stem in _ANNOTATIONS and is_prose and has_responses and notes.isdisjoint(sample.written())


def _only_writes_have(sample: Sample, field: Field) -> bool:
    """Return whether some update has a value in the field, while other operations have none or a placeholder."""
    update_kinds = sample.present_kinds & MUTATING_OPS - _LOCKING
    # In an event log (`invocations`), a condition must be in the invocation.
    in_updates = field.inputs(update_kinds) | (set() if sample.builder.invocations else field.responses(update_kinds))
    in_others = field.inputs(sample.present_kinds - update_kinds)
    if not in_updates - in_others or field.name == "logged" or _is_request_id(field, update_kinds):
        return False
    if field.stem in _ANNOTATIONS and not any(re.search(_CONDITION_WORDS, str(value)) for value in in_updates):
        return False
    rows = zip(sample.field_for("key").values_for(update_kinds), field.values_for(update_kinds), strict=True)
    writes = [(key, value) for key, value in rows if value is not None]
    # Each write creates a new version, so a version that repeats on one key suggests an expected version.
    if field.suggests("version", "expected") and len({*writes}) < len(writes):
        return True
    if sample.present_kinds == update_kinds:  # The file has only updates, so the field's name must decide.
        return not is_metadata(field) and not update_kinds.isdisjoint(("write", "put", "insert"))
    return not in_others or (field.is_exclusive_to(update_kinds) and not is_metadata(field))


def _is_request_id(field: Field, update_kinds: set[str]) -> bool:
    """Return whether the field is a unique id such as `request_id`. A repeated id may mark a deduplicated retry."""
    is_named = field.suggests("id") or field.stem in ("traceid", "spanid", "idempotencykey", "msgid", "messageid")
    ids = [value for value in field.values_for(update_kinds) if value is not None]
    return is_named and field.stem != "id" and len({*ids}) == len(ids)


def _may_identify_transactions(sample: Sample, field: Field) -> bool:
    """Whether each value of the field marks a few consecutive operations of a client."""
    if field.name == "process" and sample.builder.invocations == ("invoke",):
        return False  # In Jepsen's events, a client becomes a new process after each unknown outcome.
    runs = _Runs(sample, field)
    if max(runs.sizes, default=0) <= 1 or not sample.present_kinds.isdisjoint(_LOCKING):
        return False
    return any_holds(TRANSACTION_RULES, runs)


class _Runs:
    """Splits each client's operations into *runs*: consecutive operations with the same value in the field.

    If client 1 has the values a, a, b, then `owners` is [(1, a), (1, b)] and `sizes` is [2, 1]. `timed` has every
    operation's (client, value), in invocation order.
    """

    def __init__(self, sample: Sample, field: Field) -> None:
        self.sample = sample
        self.field = field
        rows = zip(
            sample.invoked, sample.joined(sample.builder.fields_for("client")), field.in_invocations, strict=True
        )
        self.timed = [(client, value) for _, client, value in sorted(rows, key=lambda row: row[0] or 0)]
        self.by_client: defaultdict[Any, list[Any]] = defaultdict(list)
        for client, value in self.timed:
            # Without a client, group by value, since transactions interleave.
            self.by_client[client or value].append(value)
        runs = [(c, value, len([*run])) for c, values in self.by_client.items() for value, run in groupby(values)]
        self.owners = [(client, value) for client, value, _ in runs if value not in (None, ())]
        self.sizes = [size for _, value, size in runs if value not in (None, ())]

    @property
    def are_short(self) -> bool:
        """Whether the field varies, no client returns to an earlier value, and the runs are short enough."""
        is_short = sum(self.sizes) <= MAX_MEAN_TRANSACTION_SIZE * len(self.sizes)
        return is_short and len({*self.owners}) == len(self.owners) and len({*self.field.in_invocations}) > 1

    @property
    def are_shared(self) -> bool:
        """Whether two clients have the same value."""
        return len({value for _, value in self.owners}) < len(self.owners)


def _named_like_transactions(runs: _Runs) -> bool:
    """`txn=1` on two operations of a client in a row."""
    return names_transaction(runs.field.name)


def _values_of_one_client_each(runs: _Runs) -> bool:
    """`batch=a` twice, then `batch=b` twice. Under a known name such as `trace`, a client needs several runs."""
    field = runs.field
    has_several = len(runs.owners) > len(dict(runs.owners))  # Some client has more than one run.
    may_describe_test = field.is_context or field.suggests("node", "remark", "time") or len(runs.by_client) == 1
    return (
        runs.are_short and not runs.are_shared and (not is_metadata(field) or (has_several and not may_describe_test))
    )


def _numbers_that_each_client_counts(runs: _Runs) -> bool:
    """`round=1` twice, then `round=2` twice, for each client at its own pace, unlike a phase of the whole test."""
    sample, field = runs.sample, runs.field
    if not runs.are_short or not runs.are_shared or is_metadata(field):
        return False
    # A phase has one unbroken run per value, across all clients.
    is_phase = len([*groupby(value for _, value in runs.timed)]) == len({*field.in_invocations})
    follows_from_key = sample.determines(sample.builder.fields_for("key"), field.name)
    return not is_phase and not follows_from_key and 2 * sum(size > 1 for size in runs.sizes) >= len(runs.sizes)


TRANSACTION_RULES: Final = (_named_like_transactions, _values_of_one_client_each, _numbers_that_each_client_counts)
