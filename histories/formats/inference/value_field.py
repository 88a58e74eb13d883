"""The rules for a field such as `value` in records of whole operations: it may hold more than inputs."""

from typing import Any, Final

from ..mapping.cells import PARTS
from ..vocabulary import COUNTER_OPS, MUTATING_OPS, READ_OPS, WRITE_OPS, known_meaning
from .hints import is_negative, types
from .rules import Choices, first
from .sample import Sample


def infer_value_field(sample: Sample) -> None:
    """`write value=OK`: decide whether the field holds the responses to updates, or also keys."""
    if not sample.builder.having("value") or sample.builder.invocations or sample.builder.is_given("value"):
        return
    field = _ValueField(sample)
    sample.builder.choose(f"what `{field.name}` is", first(RULES, field) or [])


class _ValueField:
    """The `value` field. `inputs` is the field named like an input, if any. `as_value` and `as_output` are choices."""

    def __init__(self, sample: Sample) -> None:
        self.sample = sample
        self.values = sample.having("value")
        self.inputs = sample.having("input")
        self.name, self.said = self.values.name, self.values.inputs(MUTATING_OPS)
        self.writes_have_inputs = all(self.inputs.inputs({kind}) for kind in sample.present & WRITE_OPS)
        self.as_it_is = {"value": self.name}
        self.as_answer = {"output": "+".join((*sample.builder.having("output"), self.name)), "value": ""}

    def holds_answers(self) -> Choices:
        """Map the field as the output. If reads return its values and not the values of `inputs`, offer both."""
        read = self.sample.read()
        is_read = read & self.values.inputs(WRITE_OPS) and read.isdisjoint(self.inputs.inputs(WRITE_OPS))
        return [self.as_answer, {"value": self.name, "input": ""}] if is_read and self.inputs else [self.as_answer]

    def may_confirm(self) -> bool:
        """Return whether the field's values for updates are never read, and their inputs can be in another field."""
        are_elsewhere = self.writes_have_inputs or ("ok" in map(known_meaning, self.said) and self.sample.free())
        return bool(self.said and self.said.isdisjoint(self.sample.read()) and are_elsewhere)


def _is_word(value: Any) -> bool:
    return type(value) is bool or (type(value) is str and bool(known_meaning(value) or is_negative(value)))


def _known_confirmations(field: _ValueField) -> Choices:
    """`write value=OK data=5`: updates have only status tokens in the field."""
    return field.holds_answers() if all(map(_is_word, field.said)) and field.may_confirm() else None


def _texts_where_no_input_is_needed(field: _ValueField) -> Choices:
    """`inc value=roger`: counters and locks take no strings, except for the name of a lock."""
    present, values = field.sample.present, field.values
    if not present <= COUNTER_OPS | READ_OPS | {"acquire", "release"} or types(values.of({"acquire"})) == {str}:
        return None
    has_flags = "acquire" in present and int not in types(values.inputs({"release"}))  # else numbers name locks
    texts = field.said - {0, 1} if has_flags else field.said
    are_words = all(type(text) is str and not text.lstrip("-").isdecimal() for text in texts)
    return field.holds_answers() if are_words and field.may_confirm() else None


def _inputs_have_their_own_field(field: _ValueField) -> Choices:
    """`write arg=5 value=4`: all inputs are in `arg`, and no other field has responses."""
    sample = field.sample
    has_parts = PARTS.keys().isdisjoint(sample.present) or field.inputs.inputs(PARTS)
    has_all_inputs = field.inputs and field.writes_have_inputs and has_parts
    return field.holds_answers() if has_all_inputs and not sample.builder.having("output") else None


def _amounts_or_sums(field: _ValueField) -> Choices:
    """`inc value=1`, `inc value=2`: numbers up to the count of increments may be amounts or sums."""
    sample, values = field.sample, field.said
    are_small = types(values) == {int} and values != {1} and max(map(abs, values)) <= len(field.values.of(COUNTER_OPS))
    is_open = sample.present <= COUNTER_OPS | READ_OPS and not sample.having("output").answers(COUNTER_OPS)
    return [field.as_it_is, field.as_answer] if are_small and is_open else None


def _pairs_of_key_and_value(field: _ValueField) -> Choices:
    """`read value=["x", 5]`, where no field is the key, may be a key with its value."""
    sample, name = field.sample, field.name
    if field.inputs or sample.builder.having("key") or name not in sample.table.raw:
        return None
    are_pairs = all(type(pair) is tuple and len(pair) == 2 for pair in field.values.inputs())
    are_keyed = are_pairs and any(type(key) is str or value is None for key, value in field.values.inputs(READ_OPS))
    return [field.as_it_is, {"key": f"{name}.0", "value": f"{name}.1"}] if are_keyed else None


RULES: Final = (
    _known_confirmations,
    _texts_where_no_input_is_needed,
    _inputs_have_their_own_field,
    _amounts_or_sums,
    _pairs_of_key_and_value,
)
