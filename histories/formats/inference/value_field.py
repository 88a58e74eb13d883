"""The rules for a field such as `value` in records of whole operations: it may hold more than inputs.

By default, it has the inputs of updates and the responses of reads. The first rule that applies returns choices, which
map meanings to fields ("" for none). The first choice is applied, and the others form an ambiguity.
"""

from typing import Any, Final

from ..mapping.cells import PARTS
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS, WRITE_OPS, known_meaning
from .hints import is_negative, types
from .rules import Choices, first_result
from .sample import Sample


def infer_value_field(sample: Sample) -> None:
    """`write value=OK`: decide whether the field holds the responses to updates, or also keys."""
    if (
        not sample.builder.fields_for("value")
        or sample.builder.invocations  # an event log
        or sample.builder.is_user_specified("value")
    ):
        return
    field = _ValueField(sample)
    sample.builder.choose_fields(f"what `{field.name}` is", first_result(RULES, field) or [])


class _ValueField:
    """The `value` field. `inputs` is the field named like an input, if any. `as_value` and `as_output` are choices."""

    def __init__(self, sample: Sample) -> None:
        self.sample = sample
        self.values = sample.field_for("value")
        self.inputs = sample.field_for("input")
        self.name, self.update_values = self.values.name, self.values.inputs(MUTATING_OPS)
        self.writes_have_inputs = all(self.inputs.inputs({kind}) for kind in sample.present_kinds & WRITE_OPS)
        self.as_value = {"value": self.name}
        self.as_output = {"output": "+".join((*sample.builder.fields_for("output"), self.name)), "value": ""}

    def output_choices(self) -> Choices:
        """Map the field as the output. If reads return its values and not the values of `inputs`, offer both."""
        read = self.sample.read()
        is_read = read & self.values.inputs(WRITE_OPS) and read.isdisjoint(self.inputs.inputs(WRITE_OPS))
        return [self.as_output, {"value": self.name, "input": ""}] if is_read and self.inputs else [self.as_output]

    def may_confirm(self) -> bool:
        """Return whether the field's values for updates are never read, and their inputs can be in another field."""
        are_elsewhere = self.writes_have_inputs or (
            "ok" in map(known_meaning, self.update_values) and self.sample.free()
        )
        return bool(self.update_values and self.update_values.isdisjoint(self.sample.read()) and are_elsewhere)


def _is_status(value: Any) -> bool:
    return type(value) is bool or (type(value) is str and bool(known_meaning(value) or is_negative(value)))


def _known_confirmations(field: _ValueField) -> Choices:
    """`write value=OK data=5`: updates have only status tokens in the field."""
    return field.output_choices() if all(map(_is_status, field.update_values)) and field.may_confirm() else None


def _texts_where_no_input_is_needed(field: _ValueField) -> Choices:
    """`inc value=roger`: counters and locks take no strings, except for the name of a lock."""
    present, values = field.sample.present_kinds, field.values
    if not present <= COUNTER_OPS | READ_OPS | {"acquire", "release"} or types(values.values_for({"acquire"})) == {str}:
        return None
    has_flags = "acquire" in present and int not in types(values.inputs({"release"}))  # else numbers name locks
    texts = field.update_values - {0, 1} if has_flags else field.update_values
    are_words = all(type(text) is str and not text.lstrip("-").isdecimal() for text in texts)
    return field.output_choices() if are_words and field.may_confirm() else None


def _inputs_have_their_own_field(field: _ValueField) -> Choices:
    """`write arg=5 value=4`: all inputs are in `arg`, and no other field has responses."""
    sample = field.sample
    # A cas or a transfer (`PARTS`) must have its input there too.
    has_parts = PARTS.keys().isdisjoint(sample.present_kinds) or field.inputs.inputs(PARTS)
    has_all_inputs = field.inputs and field.writes_have_inputs and has_parts
    return field.output_choices() if has_all_inputs and not sample.builder.fields_for("output") else None


def _amounts_or_sums(field: _ValueField) -> Choices:
    """`inc value=1`, `inc value=2`: numbers up to the count of increments may be amounts or sums."""
    sample, values = field.sample, field.update_values
    are_small = (
        types(values) == {int} and values != {1} and max(map(abs, values)) <= len(field.values.values_for(COUNTER_OPS))
    )
    is_open = sample.present_kinds <= COUNTER_OPS | READ_OPS and not sample.field_for("output").responses(COUNTER_OPS)
    return [field.as_value, field.as_output] if are_small and is_open else None


def _pairs_of_key_and_value(field: _ValueField) -> Choices:
    """`read value=["x", 5]`, where no field is the key, may be a key with its value."""
    sample, name = field.sample, field.name
    if field.inputs or sample.builder.fields_for("key") or name not in sample.table.raw:
        return None
    are_pairs = all(type(pair) is tuple and len(pair) == 2 for pair in field.values.inputs())
    are_keyed = are_pairs and any(type(key) is str or value is None for key, value in field.values.inputs(READ_OPS))
    if not are_keyed:
        return None
    as_pairs = {"key": f"{name}.0", "value": f"{name}.1"}
    return [as_pairs, field.as_value] if _are_likely_keyed(field) else [field.as_value, as_pairs]


def _are_likely_keyed(field: _ValueField) -> bool:
    """Whether a read finds a written key empty, as in `["x", null]`, or keys repeat and all pairs read were written."""
    written = field.values.inputs(WRITE_OPS)
    keys = {key for key, _ in written}
    if unwritten := field.values.inputs(READ_OPS) - written:
        return any(key in keys and not value for key, value in unwritten)
    return 1 < len(keys) < len(written) and None not in field.values.values_for(READ_OPS)


RULES: Final = (
    _known_confirmations,
    _texts_where_no_input_is_needed,
    _inputs_have_their_own_field,
    _amounts_or_sums,
    _pairs_of_key_and_value,
)
