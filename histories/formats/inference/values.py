"""Infers which fields hold the inputs and responses of operations."""

from typing import Any

from ..field_names import IGNORABLE_FIELDS, LISTS, OFFICIAL, head
from ..mapping.cells import PARTS
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS, WRITE_OPS, known_meaning
from .hints import elements, is_taken, types
from .preview import FilePreview
from .sample import FEW, Field, Sample


def fencing_token(sample: Sample) -> None:
    """`acquire fence=7`."""
    if "acquire" in sample.present:
        sample.give("fence", sample.free("fence")[:1])


def versions(sample: Sample) -> None:
    """`put request.version=3` and `get response.version=4`, as the model `versioned` has them."""
    if sample.free("versionfound") and any(field.inputs({"put"}) for field in sample.free("version")):
        for meaning in ("version", "versionfound"):
            sample.give(meaning, sample.free(meaning)[:1])


def named_values(sample: Sample) -> None:
    """`arg=5`, `value=5` and `result=5`. Several fields have one meaning if they never disagree."""
    for meaning in ("output", "value", "input"):
        fields = [field for field in sample.free(meaning) if not field.is_thing or None in field.asked]
        fields = [field for field in fields if meaning != "input" or _is_input(sample, field)]
        if not fields:
            continue
        agreeing = _agreeing(sample, fields, answered=meaning != "input")
        rivals = [] if fields[0].stem in OFFICIAL else [field.name for field in fields if field.name not in agreeing]
        choices = ["+".join((*sample.builder.having(meaning), name)) for name in ("+".join(agreeing), *rivals)]
        sample.builder.choose(f"which field is the {meaning}", [{meaning: choice} for choice in choices])


def _agreeing(sample: Sample, fields: list[Field], *, answered: bool) -> list[str]:
    """The first field, and the later ones that never contradict it."""
    names: list[str] = []
    for field in fields:
        rows = zip(field.of(None, answered=answered), sample.field(*names).of(None, answered=answered), strict=True)
        if all(own is None or other is None or own == other for own, other in rows):
            names.append(field.name)
    return names


def _is_input(sample: Sample, field: Field) -> bool:
    """Return whether a field named like an input is a whole input, not a part of one or a request counter."""
    simple = sample.present - PARTS.keys()
    is_everywhere = None not in field.asked and tuple not in types(field.asked)
    are_ids = len(field.inputs()) == len(sample.kinds) and bool(field.of(READ_OPS))
    is_counter = is_everywhere and (are_ids or sample.having("output", "value") or sample.builder.invocations)
    is_counter = is_counter and {*field.of(READ_OPS)} != {0} and field.stem in ("req", "request", "step", "by")
    is_other = field.stem == "step" and simple.isdisjoint(COUNTER_OPS | {"add"})
    is_other |= field.inputs() == {()}
    return not is_counter and not is_other and bool(field.inputs(simple) or not field.suggests("new", "amount"))


def responses_in_inputs(sample: Sample) -> None:
    """`read arg=5`: a field named like an input also holds the responses, if no other field does."""
    builder = sample.builder
    inputs = sample.having("input")
    if sample.read() or builder.having("output") or builder.is_given("output"):
        return

    swaps = {value for value in inputs.answers({"cas"}) if type(value) is bool}
    grants = {value for value in inputs.answers({"acquire"}) if known_meaning(value) or is_taken(value)}
    read_values = inputs.answers(READ_OPS) - (inputs.inputs(READ_OPS) if builder.invocations else set())
    responses = read_values | grants | swaps
    are_argument_lists = tuple in types(responses) and inputs.stem in LISTS
    if not responses or _is_placeholder(sample, inputs, responses) or are_argument_lists:
        return

    kinds = READ_OPS | ({"acquire", "cas"} if swaps else {"acquire"})
    response_fields = [name for name in builder.having("input") if sample.field(name).answers(kinds)]
    builder.fields["input"] = tuple(name for name in builder.having("input") if name not in response_fields)
    builder.give("output" if builder.having("input") else "value", *response_fields)


def _is_placeholder(sample: Sample, inputs: Field, responses: set[Any]) -> bool:
    """Return whether all reads have the same unwritten string as input, and a free field has better responses."""
    is_one_word = types(responses) == {str} and len(responses) == 1 and not responses & inputs.inputs(WRITE_OPS)
    others = (field.answers(READ_OPS) for field in sample.free())
    return is_one_word and any(values > responses or tuple in types(values) for values in others)


def guess_responses_in_inputs(preview: FilePreview) -> bool:
    """Mirrors `responses_in_inputs`: in `read in=5`, 5 may be the response. A bank's reads may list accounts."""
    if preview.format != "paired" or not preview.read_inputs:
        return False
    are_accounts = "transfer" in preview.kinds and all(len(inputs) == 1 for inputs in preview.read_inputs.values())
    return not (are_accounts and any(preview.columns.output[row] for row in preview.rows_of(preview.read_inputs)))


def cas_responses(sample: Sample) -> None:
    """`cas old=1 new=2 value=true`: `value` holds the response, since it holds neither input of the cas."""
    builder = sample.builder
    held = sample.having("expected").inputs() | sample.having("new").inputs() | sample.having("value").inputs(WRITE_OPS)
    lacks_responses = sample.having("new") and not sample.having("output", "swapped").answers({"cas"})
    if builder.invocations:
        return
    for name in builder.having("value"):
        values = set() if name in builder.having("expected", "new") else sample.field(name).answers({"cas"})
        are_words = lacks_responses and len(values) <= FEW and types(values) == {str} and values.isdisjoint(held)
        if values and (values <= {False, True} or are_words):
            builder.give("swapped", name)


def unnamed_inputs(sample: Sample) -> None:
    """`write blob=5`, with no other input. A field is dropped if another has a strict superset of its signs."""
    lacking = {kind for kind in WRITE_OPS & sample.present if not sample.having("input", "value").inputs({kind})}
    if not lacking:
        return
    fields = [*sample.free(), *map(sample.field, sample.builder.having("new"))]
    signs_by_field = {field: _signs_of_input(sample, field, lacking) for field in fields}

    choices = []
    for field, signs in signs_by_field.items():
        if not signs or any(signs < other_signs for other_signs in signs_by_field.values()):
            continue
        has_responses_too = not sample.read() and (field.answers(READ_OPS) or field.answers({"cas"}) & {0, 1})
        meaning = "value" if has_responses_too else "input"
        choices.append({meaning: "+".join((*sample.builder.having(meaning), field.name))})
    sample.builder.choose("which field holds the written values", choices)


def _signs_of_input(sample: Sample, field: Field, writes: set[str]) -> set[str]:
    """Return the signs that the field holds these writes' inputs, or an empty set if it cannot."""
    cells = field.of(writes)
    is_own = field.is_only_of(MUTATING_OPS)
    read = elements(sample.read())
    is_varied = len({*field.asked}) > 1 or field.is_thing or len(cells) == 1
    if None in cells or not is_varied or field.stem in IGNORABLE_FIELDS | {"level"}:
        return set()

    response_fields = [sample.having("output", "value")] if read else sample.free()
    responses = [{*map(str, elements(f.answers(READ_OPS)))} for f in response_fields if not f.is_circumstance]
    are_read = any(texts and 2 * len(texts - {*map(str, cells)}) <= len(texts) for texts in responses)
    is_named = field.suggests("id", "index") or head(field.name) != field.stem
    signs = {
        "filled": True,
        "no id": is_own or not (is_named or len(field.inputs()) == len(sample.kinds) > 3),
        "empty elsewhere": not read and sample.is_late(field),
        "read": read & {*cells},
        "unique and read": are_read and len({*cells}) == len(cells) > 2,
    }
    return {sign for sign in signs if signs[sign]} if is_own or {*cells} >= read else set()
