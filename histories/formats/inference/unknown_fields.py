"""Decides what to do with the fields that no earlier rule recognized, judging by their values.

    write input=5 shard=a      read output=5 shard=a
    write input=6 shard=b      read output=6 shard=b

Each value is read in the *group* (the operations with one `shard`) that wrote it, so `shard` may be the key.
`MEANING_RULES` collect such possibilities. Unless one of `CERTAINTY_RULES` applies, the field is ignored (`none`), and
`--fields key=shard` is recorded as an alternative.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any, Final

from ...field_mapping import field_option
from ..field_names import (
    IGNORABLE_FIELDS,
    MAYBE_KEYS,
    STANDARD_NAMES,
    base_name,
    stem,
)
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS, known_meaning, parts_of
from .hints import elements, types
from .intervals import overlap
from .qualifiers import is_annotation, unsupported_meaning
from .response_index import TESTING_OPS
from .rules import first_result
from .sample import Field, Sample
from .unnamed_outcomes import is_surely_outcome, outcome_meanings
from .unnamed_values import fills_responses, lacks_responses, response_score, value_meanings

_LABELS: Final = {"none": "irrelevant", "swapped": "whether a cas swapped"}


def account_for_the_rest(sample: Sample) -> None:
    """`color=red`: give each remaining field a meaning or `none`, starting with the most likely response field."""
    for field in sorted(sample.free(), key=lambda field: response_score(sample, field), reverse=True):
        _account(sample, field)


def _account(sample: Sample, field: Field) -> None:
    """Assign the field its most likely meaning, and record the other possible ones as alternatives."""
    builder = sample.builder
    candidates = dict.fromkeys(meaning for rule in MEANING_RULES for meaning in rule(sample, field))
    possible = [meaning for meaning in candidates if not builder.is_user_specified(meaning)]
    meanings = first_result(CERTAINTY_RULES, sample, field, possible) or ["none", *possible]

    choices = {}
    for meaning in meanings:
        # The field is added to those that already have the meaning, except that it replaces the client.
        existing = [] if meaning in ("none", "client") else builder.fields_for(meaning)
        choices[_LABELS.get(meaning, f"the {meaning}")] = field_option(meaning, field.name, *existing)
    is_ignored = meanings[0] == "none"
    if is_ignored and _looks_like_nx(field) and not builder.is_user_specified("ifabsent"):
        choices["only if absent"] = field_option("ifabsent", field.name)
    builder.ask(f"what `{field.name}` is", choices, unsupported_meaning(sample, field) if is_ignored else None)

    is_node = meanings == ["none"] and sample.free("node")[:1] == [field] and not builder.fields_for("node")
    sample.assign("node" if is_node else meanings[0], [field])


def _looks_like_nx(field: Field) -> bool:
    """Whether the only value is Redis's `NX`, or the `*` of HTTP's `If-None-Match`."""
    return {str(value).lower() for value in field.inputs()} in ({"nx"}, {"*"})


def _is_ignorable(field: Field) -> bool:
    return field.stem in IGNORABLE_FIELDS or stem(field.name.partition(".")[0]) in ("debug", "context")


def _has_http_codes(field: Field) -> bool:
    return 200 in field.responses() and all(map(known_meaning, field.responses()))


def _may_be_a_swap_flag(sample: Sample, field: Field) -> Iterator[str]:
    """`cas cas_ok=true`: a boolean that is true for no other operation, regardless of its name."""
    has_responses = sample.builder.fields_for("swapped") or bool in types(sample.field_for("output").responses({"cas"}))
    values = field.responses({"cas"})
    is_flag = values <= {False, True} and (True in values or (values and "cas" in parts_of(field.name)))
    if (
        is_flag
        and not has_responses
        and not _is_ignorable(field)
        and not any(field.responses(sample.present_kinds - TESTING_OPS))
    ):
        yield "swapped"


def _may_hold_values(sample: Sample, field: Field) -> Iterator[str]:
    """`read saw=5`: see `unnamed_values.py`."""
    if not _is_ignorable(field) and not _has_http_codes(field) and not is_annotation(sample, field):
        yield from value_meanings(sample, field)


def _may_hold_outcomes(sample: Sample, field: Field) -> Iterator[str]:
    """`write how=meh`: see `unnamed_outcomes.py`. Known words count even under a name such as `meta`."""
    has_words = types(field.responses()) == {str} and {*map(known_meaning, field.responses())} & {"ok", "fail"}
    if not _is_ignorable(field) or _has_http_codes(field) or has_words:
        yield from outcome_meanings(sample, field)


def _may_identify(field: Field) -> bool:
    """Whether every operation has a name or a number in the field, and some share one."""
    cells = field.in_invocations
    values = {*field.in_invocations}
    # A file of up to three operations is too short to expect a repeated value.
    has_duplicates = len(values) > 1 and (len(values) < len(cells) or len(cells) <= 3)
    are_names = None not in values and not types(values) & {bool, float}
    return has_duplicates and are_names and not field.suggests("remark", "time") and not _is_ignorable(field)


def _may_be_the_client(sample: Sample, field: Field) -> Iterator[str]:
    """`acquire owner=a`: the operations of one value never overlap. It matters for locks, and for equal times."""
    if not _may_identify(field):
        return
    has_client = len({*sample.joined(sample.builder.fields_for("client"))}) > 1 or sample.builder.invocations
    is_needed = "release" in sample.present_kinds or not {*sample.invoked}.isdisjoint(sample.completed)
    if is_needed and not has_client and not overlap(field.in_invocations, sample.invoked, sample.completed):
        yield "client"


def _may_be_the_key(sample: Sample, field: Field) -> Iterator[str]:
    """`write shard=a`, `read shard=a`: values are read in the group in which they were written."""
    keys = sample.builder.fields_for("key")
    values = {*field.in_invocations}
    if not _may_identify(field) or field.is_context or {"transfer", "txn"} & sample.present_kinds:
        return
    are_statuses = all(type(value) is str and len(value) > 1 and known_meaning(value) for value in values)
    if are_statuses or sample.determines(keys, field.name):
        return

    same_group_reads, cross_group_reads = _count_value_flows(sample, field.in_invocations)
    is_phase = len([*groupby(field.in_invocations)]) == len(values)  # Each value has one unbroken run.
    are_numbers = int in types(values)

    # If there is a key already, splitting it needs positive evidence. Otherwise, few contradictions are enough.
    if any(stem(key) in STANDARD_NAMES or len(sample.field(key).inputs()) > 1 for key in keys):
        follows_from_client = sample.determines(sample.builder.fields_for("client"), field.name)
        has_evidence = same_group_reads > 1 or (same_group_reads and not are_numbers and not follows_from_client)
        fits = has_evidence and not cross_group_reads and not is_phase
    else:
        # A faulty system may mix up keys. The allowance is a tuning choice: a larger one offers more false keys.
        fits = cross_group_reads <= (0 if is_phase and are_numbers else 1 + same_group_reads // 4)
    if fits:
        yield "key"


def _may_fill_responses(sample: Sample, field: Field) -> Iterator[str]:
    """`read cached=5`, where other reads have their response in `value`."""
    if fills_responses(sample, field) and not is_annotation(sample, field):
        yield "output"


MEANING_RULES: Final = (
    _may_be_a_swap_flag,
    _may_hold_values,
    _may_hold_outcomes,
    _may_be_the_client,
    _may_be_the_key,
    _may_fill_responses,
)
"""Each rule adds meanings that the field may have."""


def _surely_outcome(sample: Sample, field: Field, possible: list[str]) -> list[str] | None:
    """`how=success` and `how=timeout`: all words are known."""
    return ["outcome"] if "outcome" in possible and is_surely_outcome(sample, field) else None


def _surely_key(sample: Sample, field: Field, possible: list[str]) -> list[str] | None:
    """`doc=a`: the name suggests a key, no value crosses its groups, and the client does not determine it."""
    is_named = base_name(field.name) in MAYBE_KEYS or field.stem.endswith("key")
    if "key" not in possible or "output" in possible or not is_named or sample.builder.fields_for("key"):
        return None
    follows_from_client = sample.determines(sample.builder.fields_for("client"), field.name)
    if follows_from_client:
        return None
    _, across_groups = _count_value_flows(sample, field.in_invocations)
    return None if across_groups else ["key"]


def _needed_for_responses(sample: Sample, field: Field, possible: list[str]) -> list[str] | None:
    """`read saw=5`, where reads have no other response. It is unambiguous if no other field fits nearly as well."""
    if possible[:1] != ["output"] or not lacks_responses(sample, field) or not field.responses(READ_OPS):
        return None
    fit = response_score(sample, field)  # from 0 to 4
    has_rival = any(response_score(sample, other) >= fit - 1 for other in sample.free() if other.name != field.name)
    if fit > 1 and not has_rival:
        return [meaning for meaning in possible if meaning in ("output", "value")]
    return [*possible, "none"]


CERTAINTY_RULES: Final = (_surely_outcome, _surely_key, _needed_for_responses)
"""Each rule narrows the possible meanings. If none applies, the field is ignored, and the meanings are offered."""


def _count_value_flows(sample: Sample, groups: Sequence[Any]) -> tuple[int, int]:
    """Return how many values were read in a group that wrote them, and how many in another group.

    `groups` has each operation's value in the candidate key field. A counter's value comes from another group if it
    exceeds the total that was added in its own.
    """
    writer_groups = defaultdict(set)
    added = Counter[Any]()
    inputs = zip(
        groups,
        sample.kinds,
        sample.field_for("input", "value").in_invocations,
        sample.field_for("new").in_invocations,
        strict=True,
    )
    for group, kind, argument, new in inputs:
        if kind not in MUTATING_OPS:
            continue
        added[group] += argument if type(argument) is int else 1
        for value in elements([argument, new]):
            writer_groups[value].add(group)

    responses = [*zip(groups, sample.proofs(), strict=True)]  # read values that prove success, else None
    if COUNTER_OPS & sample.present_kinds or ("add" in sample.present_kinds and tuple not in types(sample.read())):
        is_whole_history = len(sample.kinds) == len(sample.layout.invocation_rows)
        only_grows = is_whole_history and sample.present_kinds <= {"inc", "add", "read", "get"}
        if not only_grows:
            return 0, 0
        return 0, sum(type(total) is int and added[group] < total <= added.total() for group, total in responses)

    reads = {
        (group, value) for group, response in responses for value in elements([response]) if value in writer_groups
    }
    inside = sum(group in writer_groups[value] for group, value in reads)
    return inside, len(reads) - inside
