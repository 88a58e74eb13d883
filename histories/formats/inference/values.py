"""Finds the fields that hold the inputs and responses of operations.

    write arg=5, read result=5      --fields input=arg,output=result    (`named_values`)
    write arg=5, read arg=5         --fields value=arg                  (`responses_in_inputs`)
    write blob=5, read result=5     --fields input=blob,output=result   (`unnamed_inputs`)

`fields.py` runs these rules on the *free* (unassigned) fields. `field.inputs(kinds)` and `field.responses(kinds)` are a
field's distinct values in invocations and in completions. `choose_fields` applies its first choice, and records the
others as alternatives. `a+b` means whichever field is filled. `builder.invocations` is set only for event logs.
"""

from typing import Any

from ..field_names import ARGUMENT_LISTS, IGNORABLE_FIELDS, STANDARD_NAMES, base_name
from ..mapping.cells import PARTS
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS, WRITE_OPS, known_meaning
from .hints import elements, means_lock_held, types
from .sample import MAX_OUTCOME_TOKENS, Field, Sample


def fencing_token(sample: Sample) -> None:
    """`acquire fence=7`."""
    if "acquire" in sample.present_kinds:
        sample.assign("fence", sample.free("fence")[:1])


def versions(sample: Sample) -> None:
    """`put request.version=3` and `get response.version=4`, as the model `versioned` has them."""
    if sample.free("versionfound") and any(field.inputs({"put"}) for field in sample.free("version")):
        for meaning in ("version", "versionfound"):
            sample.assign(meaning, sample.free(meaning)[:1])


def named_values(sample: Sample) -> None:
    """`arg=5`, `value=5` and `result=5`. Several fields have one meaning if they never disagree."""
    for meaning in ("output", "value", "input"):
        fields = [
            # An ambiguous name such as `item` may be the key if every operation has it.
            field
            for field in sample.free(meaning)
            if not field.has_ambiguous_name or None in field.in_invocations
        ]
        fields = [field for field in fields if meaning != "input" or _is_input(sample, field)]
        if not fields:
            continue
        agreeing = _agreeing(sample, fields, completions=meaning != "input")
        rivals = (
            [] if fields[0].stem in STANDARD_NAMES else [field.name for field in fields if field.name not in agreeing]
        )
        choices = ["+".join((*sample.builder.fields_for(meaning), name)) for name in ("+".join(agreeing), *rivals)]
        sample.builder.choose_fields(f"which field is the {meaning}", [{meaning: choice} for choice in choices])


def _agreeing(sample: Sample, fields: list[Field], *, completions: bool) -> list[str]:
    """The first field, and the later ones that never contradict it."""
    names: list[str] = []
    for field in fields:
        rows = zip(
            field.values_for(None, completions=completions),
            sample.field(*names).values_for(None, completions=completions),
            strict=True,
        )
        if all(own is None or other is None or own == other for own, other in rows):
            names.append(field.name)
    return names


def _is_input(sample: Sample, field: Field) -> bool:
    """Return whether a field named like an input is a whole input, not a part of one or a request counter."""
    simple = sample.present_kinds - PARTS.keys()  # all but compare-and-sets and transfers
    # Reads need no input, so `req=1`, `req=2`, … on reads too numbers the requests. A constant 0 is a placeholder.
    is_everywhere = None not in field.in_invocations and tuple not in types(field.in_invocations)
    are_ids = len(field.inputs()) == len(sample.kinds) and bool(field.values_for(READ_OPS))
    is_serial = is_everywhere and (are_ids or sample.field_for("output", "value") or sample.builder.invocations)
    is_serial = is_serial and {*field.values_for(READ_OPS)} != {0} and field.stem in ("req", "request", "step", "by")
    is_unrelated = field.stem == "step" and simple.isdisjoint(COUNTER_OPS | {"add"})  # Only a counter has a step.
    is_unrelated |= field.inputs() == {()}
    return not is_serial and not is_unrelated and bool(field.inputs(simple) or not field.suggests("new", "amount"))


def responses_in_inputs(sample: Sample) -> None:
    """`read arg=5`: a field named like an input also holds the responses, if no other field does."""
    builder = sample.builder
    inputs = sample.field_for("input")
    if sample.read() or builder.fields_for("output") or builder.is_user_specified("output"):
        return

    cas_results = {value for value in inputs.responses({"cas"}) if type(value) is bool}
    lock_results = {value for value in inputs.responses({"acquire"}) if known_meaning(value) or means_lock_held(value)}
    read_values = inputs.responses(READ_OPS) - (inputs.inputs(READ_OPS) if builder.invocations else set())
    responses = read_values | lock_results | cas_results
    are_argument_lists = tuple in types(responses) and inputs.stem in ARGUMENT_LISTS
    if not responses or _is_placeholder(sample, inputs, responses) or are_argument_lists:
        return

    # Reassign the input fields that have responses. If no input field remains, they hold both.
    kinds = READ_OPS | ({"acquire", "cas"} if cas_results else {"acquire"})
    response_fields = [name for name in builder.fields_for("input") if sample.field(name).responses(kinds)]
    builder.fields["input"] = tuple(name for name in builder.fields_for("input") if name not in response_fields)
    builder.assign("output" if builder.fields_for("input") else "value", *response_fields)


def _is_placeholder(sample: Sample, inputs: Field, responses: set[Any]) -> bool:
    """Return whether all reads have the same unwritten string as input, and a free field has better responses."""
    is_one_word = types(responses) == {str} and len(responses) == 1 and not responses & inputs.inputs(WRITE_OPS)
    others = (field.responses(READ_OPS) for field in sample.free())
    return is_one_word and any(values > responses or tuple in types(values) for values in others)


def cas_responses(sample: Sample) -> None:
    """`cas old=1 new=2 value=true`: `value` holds the response, since it holds neither input of the cas."""
    builder = sample.builder
    register_values = (
        sample.field_for("expected").inputs()
        | sample.field_for("new").inputs()
        | sample.field_for("value").inputs(WRITE_OPS)
    )
    lacks_responses = sample.field_for("new") and not sample.field_for("output", "swapped").responses({"cas"})
    if builder.invocations:
        return
    for name in builder.fields_for("value"):
        values = set() if name in builder.fields_for("expected", "new") else sample.field(name).responses({"cas"})
        are_words = (
            lacks_responses
            and len(values) <= MAX_OUTCOME_TOKENS
            and types(values) == {str}
            and values.isdisjoint(register_values)
        )
        if values and (values <= {False, True} or are_words):
            builder.assign("swapped", name)


def unnamed_inputs(sample: Sample) -> None:
    """`write blob=5`, with no other input. A field is dropped if another has a strict superset of its signs."""
    kinds_without_input = {
        kind for kind in WRITE_OPS & sample.present_kinds if not sample.field_for("input", "value").inputs({kind})
    }
    if not kinds_without_input:
        return
    fields = [*sample.free(), *map(sample.field, sample.builder.fields_for("new"))]
    signs_by_field = {field: _signs_of_input(sample, field, kinds_without_input) for field in fields}

    choices = []
    for field, signs in signs_by_field.items():
        if not signs or any(signs < other_signs for other_signs in signs_by_field.values()):
            continue
        has_responses_too = not sample.read() and (field.responses(READ_OPS) or field.responses({"cas"}) & {0, 1})
        meaning = "value" if has_responses_too else "input"
        choices.append({meaning: "+".join((*sample.builder.fields_for(meaning), field.name))})
    sample.builder.choose_fields("which field holds the written values", choices)


def _signs_of_input(sample: Sample, field: Field, write_kinds: set[str]) -> set[str]:
    """Return the *signs*, or named pieces of evidence, that the field holds the inputs of these kinds of writes.

    The set is empty if the field cannot hold them. The names only serve to compare the sets of two fields.
    """
    cells = field.values_for(write_kinds)
    only_updates_have_it = field.is_exclusive_to(MUTATING_OPS)
    read = elements(sample.read())
    is_varied = len({*field.in_invocations}) > 1 or field.has_ambiguous_name or len(cells) == 1
    if None in cells or not is_varied or field.stem in IGNORABLE_FIELDS | {"level"}:
        return set()

    response_fields = [sample.field_for("output", "value")] if read else sample.free()
    responses = [{*map(str, elements(f.responses(READ_OPS)))} for f in response_fields if not f.is_context]
    # In some response field, at least half of the values that reads return occur in this field.
    are_read = any(texts and 2 * len(texts - {*map(str, cells)}) <= len(texts) for texts in responses)
    is_named_like_id = field.suggests("id", "index") or base_name(field.name) != field.stem  # as in `trace_id`
    signs = {
        "filled": True,  # keeps the set non-empty for a field without other signs
        "no id": only_updates_have_it or not (is_named_like_id or len(field.inputs()) == len(sample.kinds) > 3),
        "empty elsewhere": not read and sample.is_late(field),
        "read": read & {*cells},
        "unique and read": are_read and len({*cells}) == len(cells) > 2,
    }
    return {sign for sign in signs if signs[sign]} if only_updates_have_it or {*cells} >= read else set()
