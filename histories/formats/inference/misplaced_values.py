"""Searches for the fields that hold the values, if no read returns a written value under the mapping so far.

    put stored=5 loaded=0, get stored=0 loaded=5         --fields input=stored,output=loaded
    write data=["", "x", 5], read data=[5, "", ""]       --fields key=data.1,input=data.2,output=data.0

The candidates are ignored fields and list elements. A match may be a coincidence, so it is only offered as a choice.
"""

from itertools import product
from typing import Final

from ...field_mapping import MISREAD_VALUES, Ambiguity, Options, field_option
from ..mapping.responses import without_option_tag
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, WRITE_OPS
from .hints import elements, types
from .sample import Field, Sample
from .unwritten_reads import MIN_WRITES, UNWRITTEN_READS, VALUE_READS, has_stated_outputs

_MAX_POSITIONS: Final = 6
"""A longer list is data, and not a record with a fixed position for each part."""


def ask_about_misplaced_values(sample: Sample) -> None:
    """`put value=5 loaded=0`, `get value=0 loaded=5`: offer the pair of fields in which the most values match."""
    builder = sample.builder
    inputs = sample.field_for("input", "value")
    outputs = sample.field_for("output", "value")
    written = inputs.inputs(WRITE_OPS)
    read = outputs.responses(VALUE_READS)
    if has_stated_outputs(builder) or sample.present_kinds & (COUNTER_OPS | {"add", "append", "put-if", "transfer"}):
        return
    if not written or not read or written & read or _has_versions(written | read):
        return

    ignored = [sample.field(name) for name in builder.fields_for("none") if ("none", name) not in builder.options]
    other_inputs = [field for field in ignored if field.is_exclusive_to(MUTATING_OPS)]
    # In `put ["x", "int", 5]` and `get → ["int", 5]`, the inputs so far are only type tags.
    parts_read = elements(read)
    are_tags = any(len(field.inputs(WRITE_OPS) & parts_read) > len(written) for field in other_inputs)
    if not are_tags and (len(written) < MIN_WRITES or written & parts_read):
        return

    input_parts = _positions(sample, inputs) if types(written) == {tuple} else []
    other_outputs = [field for field in ignored if field.is_exclusive_to(VALUE_READS, completions=True)]
    keys = [] if builder.fields_for("key") else [part for part in input_parts if _is_key(part)]
    pairs = product(
        [inputs, *other_inputs, *(part for part in input_parts if part not in keys[:1])],
        [outputs, *other_outputs, *_positions(sample, outputs)],
    )
    new_inputs, new_outputs = max(pairs, key=lambda pair: _count_matches(*pair))
    if (new_inputs, new_outputs) == (inputs, outputs):
        return

    if inputs.stem.isdecimal() and builder.fields_for("key"):  # With a stated input, no list is searched for the key.
        keys = [sample.field_for("key")]
    meaning = "output" if builder.fields_for("output") else "value"
    choices = {
        "the store is faulty": field_option(meaning, *builder.fields_for(meaning)),
        f"`{new_inputs.name}` is read as `{new_outputs.name}`": _options(keys[:1], new_inputs, new_outputs),
    }
    builder.ambiguities[UNWRITTEN_READS] = Ambiguity(UNWRITTEN_READS, choices, MISREAD_VALUES, only_excuses=True)


def _has_versions(values: set[object]) -> bool:
    """Whether all values are [value, version]. A get then returns the version after the one in the put."""
    return all(type(value) is tuple and len(value) == 2 and type(value[1]) is int for value in values)


def _positions(sample: Sample, field: Field) -> list[Field]:
    """Return a field for each position in the field's lists, such as `data.0`."""
    lists = [value for value in field.inputs() | field.responses() if type(value) is tuple]
    if not lists or dict in sample.table.types.get(field.name, {dict}):
        return []
    length = max(map(len, lists))
    return [sample.field(f"{field.name}.{index}") for index in range(length)] if length <= _MAX_POSITIONS else []


def _is_key(part: Field) -> bool:
    """Whether every invocation has a value here, and reads share some with writes."""
    return None not in part.in_invocations and bool(part.inputs(WRITE_OPS) & part.inputs(VALUE_READS))


def _count_matches(inputs: Field, outputs: Field) -> int:
    """Count the distinct values that were written and read, ignoring tags as in `some:5`. A minority counts as 0."""
    written = {*map(str, inputs.inputs(WRITE_OPS))}
    read = {without_option_tag(str(value)) for value in outputs.responses(VALUE_READS)}
    matches = len(written & read)
    return matches if len(written) >= MIN_WRITES and 2 * matches >= len(read) else 0


def _options(keys: list[Field], inputs: Field, outputs: Field) -> Options:
    options = {**field_option("input", inputs.name), **field_option("output", outputs.name)}
    return {**field_option("key", keys[0].name), **options} if keys else options
