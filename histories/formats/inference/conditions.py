"""Finds the fields of conditional writes, as in object stores such as S3.

    put body=a if_none_match=* etag=t1      writes only if the key is missing
    put body=b if_match=t1     etag=t2      writes only if the object is still at t1

This gives `--fields ifabsent=if_none_match,ifmatch=if_match,tag=etag`. A *tag* identifies a version of an object. A
field is a condition only if its name says so.

`sample.free("ifmatch")` lists the unassigned fields named like that role, and `sample.field_for("ifmatch")` is the
assigned one. `choose_fields` applies its first choice and records the others as alternatives; "" means no field.
"""

from typing import Any, Final

from ...field_mapping import option_token
from ..field_names import TAGS
from ..mapping.conditions import PUTS, is_set, tag_of
from ..rows.table import values_at
from ..vocabulary import CONDITIONAL, READ_OPS, known_meaning, stems
from .sample import Field, Sample

_UPDATES: Final = PUTS | CONDITIONAL | {"delete"}

_PER_OBJECT_TAGS: Final = ("etag", "generation", "versionid", "modrevision", "resourceversion")
"""Names that always denote a per-object version. A `revision` may instead count the changes of a whole store."""


def infer_conditions(sample: Sample) -> None:
    """`put if_match=t1`: assign the meanings `ifabsent`, `ifmatch` and `tag`."""
    # `versionfound` is assigned for the `versioned` model, which checks the versions of puts itself.
    if not sample.builder.fields_for("versionfound") and not sample.present_kinds.isdisjoint(_UPDATES):
        for rule in RULES:
            rule(sample)


def _flag_for_a_missing_key(sample: Sample) -> None:
    """`put if_none_match=*`, or `nx=true`, writes only if the key is missing."""
    candidates = [field for field in sample.free() if field.suggests("ifabsent")]
    for field in candidates:
        values = {str(tag_of(cell)).lower() for cell in field.inputs(PUTS | {"create"}) if is_set(cell)}
        is_flag = len(values) == 1 and values <= {"*", "true", "1", "yes", "nx"}
        if is_flag and not any(map(is_set, field.inputs({"delete"}))):
            sample.assign("ifabsent", [field])


def _expected_tag(sample: Sample) -> None:
    """`put if_match=t1`. If no field has tags and `t1` was written, it may also be the expected value of a cas."""
    builder = sample.builder
    fields = [field for field in sample.free("ifmatch") if field.inputs(_UPDATES) and not field.inputs(READ_OPS)]
    for field in fields[:1]:
        may_be_values = (
            field.inputs(PUTS) & sample.written() and not _named_tags(sample) and not builder.fields_for("tag")
        )
        meanings = ["expected", "ifmatch"] if may_be_values and "cas" not in sample.present_kinds else ["ifmatch"]
        builder.choose_fields(f"what `{field.name}` is", [{meaning: field.name} for meaning in meanings])


def _tags_that_conditions_name(sample: Sample) -> None:
    """`etag=t1`, and later `if_match=t1`. If the tag field's name is not recognized, ask about it."""
    if not sample.builder.fields_for("ifmatch"):
        return
    named = _named_tags(sample)
    expected_tags = _tags_in(sample.field_for("ifmatch").inputs())
    candidates = [field for field in named or sample.free() if expected_tags & _tags_in(field.responses())]
    if not named:
        candidates += filter(_updates_return_tags, map(sample.field, sample.builder.fields_for("output")))
    choices = _tag_choices(candidates or named, are_named=bool(named))
    sample.builder.choose_fields("which field holds the tags", [{"tag": name} for name in choices])


def _updates_return_tags(field: Field) -> bool:
    """Return whether updates, but not reads, return values in the field other than known statuses, 0 and 1."""
    tags = (
        response for response in field.responses(_UPDATES) if response not in (0, 1) and not known_meaning(response)
    )
    return any(tags) and not field.responses(READ_OPS)


def _tag_choices(fields: list[Field], are_named: bool) -> list[str]:
    """Return the choices for the tag field.

    Fields with recognized names are merged if no row fills more than one. For other fields, "no tag" is the first
    choice.
    """
    names = [field.name for field in fields]
    rows = zip(*(field.in_completions for field in fields), strict=True)
    if not are_named:
        return ["", *names]
    return ["+".join(names)] if all(sum(tag is not None for tag in row) <= 1 for row in rows) else names


def _zero_for_a_missing_key(sample: Sample) -> None:
    """`put expected_version=0`.

    In many stores, version 0 means a missing object. In others, it is the first version.
    """
    conditions = sample.field_for("ifmatch")
    if 0 not in _tags_in(conditions.inputs(PUTS | {"put-if"})) or sample.builder.fields_for("ifabsent"):
        return
    rows = zip(sample.kinds, sample.field_for("tag").in_completions, sample.proofs(), strict=True)
    # `proofs()` has the values that reads found. If one has tag 0, then 0 is a real version.
    found_value_at_zero = {proof is not None for kind, tag, proof in rows if kind in READ_OPS and tag_of(tag) == 0}
    if True in found_value_at_zero:
        choices = [""]
    elif found_value_at_zero == {False} or "generation" in conditions.stem:  # Google Cloud Storage's convention
        choices = [conditions.name]
    else:
        choices = [conditions.name, ""]
    sample.builder.choose_fields(
        f"whether 0 in `{conditions.name}` is a missing key", [{"ifabsent": f} for f in choices]
    )


def _condition_that_is_no_tag(sample: Sample) -> None:
    """`put expected_version=-1` is any version in ZooKeeper. Other stores write it for a missing object."""
    builder = sample.builder
    conditions = sample.field_for("ifmatch")
    observed_tags = {
        tag_of(tag) for tag, proof in zip(sample.field_for("tag").in_completions, sample.proofs(), strict=True) if proof
    }
    has_creates = builder.fields_for("ifabsent") or "create" in sample.present_kinds
    for token, tag in sorted((option_token(tag), tag) for tag in _tags_in(conditions.inputs(_UPDATES)) - observed_tags):
        is_negative = type(tag) is int and tag < 0
        if user_meaning := builder.user_meaning("ifmatch", token, anywhere=False):
            builder.conditions[token] = user_meaning
        elif is_negative or token.lower() == "any":
            builder.conditions[token] = "null"  # By default, the write has no condition.
            meanings = {"any version": "null"}
            meanings |= {"only if absent": "absent"} if is_negative and not has_creates else {}
            choices = {label: {("answers", f"ifmatch:{token}"): meaning} for label, meaning in meanings.items()}
            builder.ask(f"what {token} in `{conditions.name}` means", choices)


def _condition_of_reads(sample: Sample) -> None:
    """`get if_none_match=t1` requests the content only if the object's tag has changed."""
    fields = [field for field in sample.free("ifabsent") if field.inputs() and not field.inputs(_UPDATES)]
    if not sample.builder.fields_for("ifabsent"):
        sample.assign("ifabsent", fields[:1])


def _tags_without_expected_tags(sample: Sample) -> None:
    """`put etag=t1`, `get etag=t1`. Ask about the tags, unless the store has conditions and the name is unambiguous."""
    builder = sample.builder
    kinds = {"get" if "head" in stems(kind) else kind for kind in sample.present_kinds}
    if builder.fields_for("ifmatch", "tag") or not kinds <= {"put", "write", "create", "delete", "get", "read"}:
        return
    has_conditions = builder.fields_for("ifabsent") or "create" in kinds
    named = _named_tags(sample)
    if certain_fields := [field for field in named if field.stem in _PER_OBJECT_TAGS and has_conditions]:
        choices = _tag_choices(certain_fields, are_named=True)
    else:
        choices = _tag_choices([field for field in named if _reads_show_tags_of_writes(sample, field)], are_named=False)
    builder.choose_fields("which field holds the tags", [{"tag": name} for name in choices])


def _reads_show_tags_of_writes(sample: Sample, field: Field) -> bool:
    """Return whether reads and writes both have tags.

    With a vague field name, half of the read tags must match writes.
    """
    rows = [
        *zip(
            sample.joined(sample.builder.fields_for("key")),
            map(tag_of, field.in_completions),
            sample.kinds,
            strict=True,
        )
    ]
    written_tags = {(key, tag) for key, tag, kind in rows if tag and kind in _UPDATES}
    read_tags = {(key, tag) for key, tag, kind in rows if tag and kind not in _UPDATES}
    if field.stem in _PER_OBJECT_TAGS:
        return bool(written_tags and read_tags)
    is_constant = len(field.responses()) == 1  # it may be the version of the recorder
    return 2 * len(read_tags & written_tags) >= len(read_tags) > 0 and not is_constant


def _flag_for_a_met_condition(sample: Sample) -> None:
    """`put if_match=t1 applied=false`."""
    if sample.builder.fields_for("ifabsent", "ifmatch") or not sample.present_kinds.isdisjoint(CONDITIONAL):
        sample.assign("swapped", [field for field in sample.free("swapped") if field.responses() <= {False, True}][:1])


def _head_is_a_get(sample: Sample) -> None:
    """`HeadObject etag=t1` is a get that does not return the content."""
    builder = sample.builder
    head_requests = [f for f in builder.names if builder.fields_for("tag") and "head" in stems(f)]
    for f in head_requests:
        builder.names[f] = builder.options.get(("f", f), "get")


def _only_empty_contents(sample: Sample) -> None:
    """`get body="" etag=t1`. If no other field has the contents of gets, the input field also holds the responses."""
    builder = sample.builder
    inputs = sample.field_for("input")
    if (
        not builder.fields_for("tag")
        or builder.fields_for("output", "value")
        or builder.invocations
        or builder.is_user_specified("input")
    ):
        return
    # Use the table's completion rows, because the sample has replaced "" with None.
    cells = values_at(sample.table.first_filled(builder.fields_for("input"), sample.leaves), sample.rows[1])
    is_empty = any(cell == "" and kind in READ_OPS for cell, kind in zip(cells, sample.kinds, strict=True))
    if is_empty and not any(field.responses(READ_OPS) & inputs.inputs(PUTS) for field in sample.free()):
        builder.assign("value", *builder.fields.pop("input"))


def _tagged_reads_and_writes(sample: Sample) -> None:
    """`write etag=t1` and `read etag=t1` are a put and a get of an object, since a register has no tags."""
    builder = sample.builder
    renames = {"read": "get", "write": "put"}
    if builder.fields_for("tag") and not builder.fields_for("ifmatch"):
        builder.names |= {
            f: builder.options.get(("f", f), renames[kind]) for f, kind in builder.names.items() if kind in renames
        }


RULES: Final = (
    _flag_for_a_missing_key,
    _expected_tag,
    _tags_that_conditions_name,
    _zero_for_a_missing_key,
    _condition_that_is_no_tag,
    _condition_of_reads,
    _tags_without_expected_tags,
    _flag_for_a_met_condition,
    _head_is_a_get,
    _only_empty_contents,
    _tagged_reads_and_writes,
)
"""All rules apply, in this order."""


def _named_tags(sample: Sample) -> list[Field]:
    """Return the fields named like tags, including those nested in a free map such as `headers`."""
    builder = sample.builder
    inner = [name for name in builder.free(sample.table.raw) if name.rpartition(".")[0] in builder.free(sample.leaves)]
    return [field for field in (*sample.free(), *map(sample.field, inner)) if field.stem in TAGS and field.responses()]


def _tags_in(cells: set[Any]) -> set[Any]:
    return {*map(tag_of, cells)} - {None}
