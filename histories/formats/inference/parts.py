"""Infers the fields of a compare-and-set or a transfer, whose input has several *parts*.

`PARTS` lists them: `expected` and `new`, or `source`, `target` and `amount`. Fields are matched by name first
(`NAME_RULES`), and the rest by their values (`ORDER_RULES`). This runs twice, before and after the field of written
values is inferred, and only the last attempt may fail.
"""

from itertools import permutations
from typing import Final

from splitbrain.support.advice import spelled

from ..field_names import fields_suggesting
from ..mapping.cells import PARTS
from ..rows.table import values_at
from ..vocabulary import READ_OPS, WRITE_OPS
from .hints import types
from .sample import Sample

type Choices = list[dict[str, str]]


def parts_before_other_inputs(sample: Sample) -> None:
    """`cas compare=1 value=2`. The parts are taken before a field of writes, such as `val`, becomes a rival."""
    _infer_parts(sample, is_last=False)


def parts_after_other_inputs(sample: Sample) -> None:
    """`cas pair=[1, 2]`, or a part in the field of written values. Raises `HistoryError` if there are no inputs."""
    _infer_parts(sample, is_last=True)


def _infer_parts(sample: Sample, *, is_last: bool) -> None:
    builder = sample.builder
    for kind in sorted(PARTS.keys() & sample.present_kinds):
        if _take_list(sample, kind, is_last=is_last) or all(map(builder.fields_for, PARTS[kind])):
            continue
        candidates = _Candidates(sample, kind)
        for meaning in candidates.missing_parts():
            fitting = (fields_suggesting(meaning, rule(candidates, meaning)) for rule in NAME_RULES)
            builder.assign(meaning, *next(filter(None, fitting), [])[:1])
        choices = candidates.assignments()
        for narrowed in ORDER_RULES:
            choices = narrowed(candidates, choices)
        builder.choose_fields(f"which field of a {kind} is which", choices)
        if not choices and is_last:
            option = ",".join(f"{meaning}=NAME" for meaning in PARTS[kind])
            advice = f"pass {spelled('fields', option)}"
            why = f"the input of {kind} must be the list [{', '.join(PARTS[kind])}], or fields: {advice}"
            raise sample.table.error_at(sample.layout.invocation_rows[sample.kind_rows[kind][0]], why)


def _take_list(sample: Sample, kind: str, *, is_last: bool) -> bool:
    """Return whether a field has all parts as a list. The last attempt maps it as the input, regardless of its name."""

    def has_lists(field: str) -> bool:
        # Use the raw cells of the invocations, because maps also become tuples when they are converted to values.
        cells = values_at(sample.table.raw.get(field) or sample.table.column(field), sample.rows[0])
        return any(isinstance(cell, list | tuple) for cell, own in zip(cells, sample.kinds, strict=True) if own == kind)

    inputs = sample.builder.fields_for("input", "value")
    field = next(filter(has_lists, (*inputs, *sample.builder.free(sample.leaves))), None)
    if field is not None and field not in inputs and is_last:
        has_outputs_too = not sample.read() and sample.field(field).responses(READ_OPS)
        sample.builder.assign("value" if has_outputs_too else "input", field)
    return field is not None


class _Candidates:
    """The fields that may be parts. `values` maps each to its values for this kind, and `own` lists the best fits."""

    def __init__(self, sample: Sample, kind: str) -> None:
        self.sample = sample
        self.kind = kind
        self.inputs = sample.builder.fields_for("input", "value")
        inner = [name for name in sample.table.raw if name.rpartition(".")[0] in self.inputs]  # such as `args.old`
        names = (*sample.builder.free(sample.leaves), *inner, *self.inputs)
        values_by_field = {name: sample.field(name).inputs({kind}) for name in names}
        self.values = {name: values for name, values in values_by_field.items() if tuple not in types(values)}
        self.own = [*filter(self._is_own, self.values)]

    def _is_own(self, name: str) -> bool:
        """Whether this operation has values in the field, and others have none or their input."""
        field = self.sample.field(name)
        if not self.values[name] or (self.kind == "transfer" and None in field.values_for({self.kind})):
            return False
        return name in self.inputs or (field.is_exclusive_to({self.kind}) and bool not in types(self.values[name]))

    def missing_parts(self) -> list[str]:
        """The parts that have no field yet."""
        return [meaning for meaning in PARTS[self.kind] if not self.sample.builder.fields_for(meaning)]

    def assignments(self) -> Choices:
        """Return all assignments of the missing parts to the first four remaining fields, in file order."""
        lacking = self.missing_parts()
        taken = self.sample.builder.fields_for(*PARTS[self.kind])
        rest = [name for name in self.own if name not in taken][:4]
        return [dict(zip(lacking, fields, strict=True)) for fields in permutations(rest, len(lacking))]


def _own_field(candidates: _Candidates, meaning: str) -> list[str]:
    """`old` and `new`, which only compare-and-sets have."""
    return candidates.own


def _shared_field(candidates: _Candidates, meaning: str) -> list[str]:
    """`from` of a transfer, where reads have something in it too."""
    filled = [name for name, values in candidates.values.items() if values]
    return [name for name in filled if len({*candidates.sample.field(name).in_invocations}) > 1]


def _empty_field(candidates: _Candidates, meaning: str) -> list[str]:
    """`expected`, which is always null because each cas expects a missing key."""
    return [name for name, values in candidates.values.items() if not values and meaning == "expected"]


NAME_RULES: Final = (_own_field, _shared_field, _empty_field)
"""Each rule lists fields to search for a part's name. The first list with a match decides."""


def _amount_is_a_number(candidates: _Candidates, choices: Choices) -> Choices:
    """Of `alice`, `bob` and 5, only 5 can be the amount."""
    return [
        choice for choice in choices if "amount" not in choice or types(candidates.values[choice["amount"]]) == {int}
    ]


def _cas_expects_written_values(candidates: _Candidates, choices: Choices) -> Choices:
    """After `write 1`, a cas with 2 and 1 expects 1 and writes 2."""
    if candidates.kind != "cas" or len(candidates.missing_parts()) != 2:
        return choices
    written = candidates.sample.field(*candidates.inputs).inputs(WRITE_OPS)
    values = candidates.values
    expecting_written = [choice for choice in choices if values[choice["expected"]] & written]
    return [choice for choice in expecting_written if not values[choice["new"]] & written] or choices


ORDER_RULES: Final = (_amount_is_a_number, _cas_expects_written_values)
"""Each rule filters the assignments of fields with unrecognized names. The remaining ones form an ambiguity."""
