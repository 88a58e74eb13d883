"""Finds the input and output fields of a file that is checked with a custom ("own") model.

For example, `op=deposit arg=5 result=12` gives `--fields input=arg,output=result`. Only the model knows what `deposit`
does, so these rules never interpret an operation's name or change a value.

The rules assign meanings to *free* (unassigned) fields. `value` is a field that may hold both inputs and outputs, and
`none` is an ignored one. `choose_fields` applies its first choice, and records the others as an ambiguity. In a choice,
"" means no field, and `a+b` means whichever is filled.
"""

from collections.abc import Sequence
from typing import Final

from ...field_mapping import ALL, Ambiguity, UnsupportedChoice, field_option, option_token
from ...history import History
from ..error_texts import is_lost
from ..field_names import IGNORABLE_FIELDS
from ..mapping.cells import PARTS
from ..mapping.responses import ResponseViews
from ..vocabulary import known_meaning, words
from .builder import MappingBuilder
from .hints import types
from .identities import infer_identities
from .outcome_fields import infer_outcome_fields
from .qualifiers import is_metadata
from .retries import ask_about_retries
from .sample import Field, Sample
from .unknown_fields import account_for_the_rest

_ARGUMENTS: Final = words("ttl size len length revision etag")
"""Fields that bundled models ignore, but a custom model may need."""
_EXTRA_FIELD: Final = UnsupportedChoice(
    "an argument or a response",
    "record all arguments in one field and the whole response in another, as lists or objects",
)


def infer_own_fields(sample: Sample) -> None:
    """Give every field a meaning, or `none`."""
    for rule in RULES:
        rule(sample)
    account_for_the_rest(sample)


def infer_own_responses(builder: MappingBuilder, history: History) -> None:
    """Leave responses unchanged unless the user maps them, and ask about responses such as `timeout`."""
    builder.assign_kinds(history.columns.functions)
    responses = ResponseViews(history, builder.build())
    timeouts: list[tuple[str, str]] = []  # such as ("answers", "deposit:timeout")
    for f in builder.names:
        outputs = responses.distinct(responses.cells_of(f, responses.columns.output))
        if all(flag != "answers" for flag, _ in builder.options):  # Without `--answers`, only timeouts matter.
            outputs = {*filter(is_lost, outputs - responses.written)}
        scalars = {option_token(value): value for value in outputs if type(value) is not tuple}
        for token, value in sorted({ALL: None, **scalars}.items()):  # `ALL` is the wildcard `<all>`.
            if user_meaning := builder.user_meaning(f, token):
                builder.responses.setdefault(f, {})[token] = user_meaning
            elif type(value) is str and value not in responses.written and not value.isdecimal() and is_lost(value):
                timeouts.append(("answers", f"{option_token(f)}:{token}"))
    if timeouts:
        subject = f"what `{timeouts[0][1]}` means"
        choices = {"a response": dict.fromkeys(timeouts, "value"), "outcome unknown": dict.fromkeys(timeouts, "info")}
        # An unknown outcome can only remove violations (`only_excuses`), so a valid verdict needs no second check.
        builder.ambiguities[subject] = Ambiguity(subject, choices, only_excuses=True)


def _operations_with(sample: Sample, field: Field) -> set[str]:
    """The names of the operations that have a value in the field."""
    rows = zip(sample.functions, field.in_invocations, field.in_completions, strict=True)
    return {f for f, in_invocation, in_completion in rows if (in_invocation, in_completion) != (None, None)}


def _named_parts(sample: Sample) -> None:
    """`swap expected=1 new=2` has the input `[1, 2]`, and `pay from=a to=b amount=5` has `["a", "b", 5]`."""
    for meanings in (PARTS["transfer"], PARTS["cas"]):
        if all(sample.free(meaning) for meaning in meanings):
            for meaning in meanings:
                sample.assign(meaning, sample.free(meaning)[:1])


def _named_values(sample: Sample) -> None:
    """`arg=5 result=OK`. Several fields have one meaning if no operation uses two of them."""
    for meaning in ("output", "value", "input"):
        for field in sample.free(meaning):
            if _operations_with(sample, field).isdisjoint(_operations_with(sample, sample.field_for(meaning))):
                sample.assign(meaning, [field])


def _outcomes_and_identities(sample: Sample) -> None:
    """`worker=3 key=x status=timeout` mean what they mean for any model."""
    infer_outcome_fields(sample)
    infer_identities(sample)
    ask_about_retries(sample)


def _thing_as_key(sample: Sample) -> None:
    """`deposit item=a arg=5` already has an input, so an `item` in every record may be the key."""
    builder = sample.builder
    value = sample.field_for("value")
    if builder.fields_for("key") or builder.is_user_specified("key") or builder.is_user_specified("value"):
        return
    if (
        value.has_ambiguous_name
        and value.suggests("key")
        and None not in value.in_invocations
        and sample.field_for("input").inputs()
    ):
        builder.choose_fields(f"what `{value.name}` is", [{"key": value.name, "value": ""}, {"value": value.name}])


def _flag_as_response(sample: Sample) -> None:
    """`contains in=3 found=true` has its response in the flag."""
    builder = sample.builder
    flag = sample.field_for("found")
    operations = _operations_with(sample, flag)
    if (
        not flag
        or builder.is_user_specified("found")
        or operations & _operations_with(sample, sample.field_for("output"))
    ):
        return
    as_output = {"found": "", "output": "+".join((*builder.fields_for("output"), flag.name))}
    may_have_outputs = operations & _operations_with(sample, sample.field_for("value"))
    builder.choose_fields(
        f"what `{flag.name}` is", [as_output, {"found": flag.name}] if may_have_outputs else [as_output]
    )


def _outcome_as_response(sample: Sample) -> None:
    """`push success=false` or `push status=full` may be the response, if `push` has no other."""
    builder = sample.builder
    outcome = sample.field_for("outcome")
    without_output = _operations_with(sample, outcome) - _operations_with(sample, sample.field_for("output"))
    if not without_output or builder.is_user_specified("outcome") or builder.is_user_specified("output"):
        return
    as_output = {"output": "+".join((*builder.fields_for("output"), outcome.name)), "outcome": ""}
    is_informative = bool in types(outcome.responses()) or {*map(known_meaning, outcome.responses())} - {"ok", "info"}
    if is_informative or not builder.fields_for("output"):
        builder.choose_fields(f"what `{outcome.name}` is", [{"outcome": outcome.name}, as_output])


def _other_fields(sample: Sample) -> None:
    """`withdraw qty=5` may be an input or an output. So may `ttl` in `lease in=a ttl=30`, if a role is free."""
    builder = sample.builder
    for field in sample.free():
        operations = _operations_with(sample, field)
        all_operations_have_it = operations == {*sample.functions}
        is_irrelevant = (
            is_metadata(field)
            and (all_operations_have_it or field.stem in IGNORABLE_FIELDS)
            and field.stem not in _ARGUMENTS
        )
        if not operations or is_irrelevant:
            continue
        meanings = _open_meanings(sample, operations)
        is_argument = not all_operations_have_it or len(operations) == 1 or field.stem in _ARGUMENTS
        is_argument |= field.suggests("input", "output", "value")
        if not meanings and not is_argument:
            continue
        unsupported = None if meanings else _EXTRA_FIELD  # No role is left for a possible argument.
        # The first meaning is the default. A possible output that all operations have is ignored by default.
        meanings = ["none", *meanings] if all_operations_have_it and "output" in meanings else [*meanings, "none"]
        choices = {
            "irrelevant" if meaning == "none" else f"the {meaning}": field_option(
                meaning, *builder.fields_for(meaning), field.name
            )
            for meaning in meanings
        }
        builder.ask(f"what `{field.name}` is", choices, unsupported)
        sample.assign(meanings[0], [field])


def _open_meanings(sample: Sample, operations: set[str]) -> Sequence[str]:
    """Return the meanings for which these operations have no field yet. A `value` covers the input or the output."""
    lacking = [
        meaning
        for meaning in ("output", "input")
        if operations.isdisjoint(_operations_with(sample, sample.field_for(meaning)))
    ]
    if operations & _operations_with(sample, sample.field_for("value")):
        lacking = lacking if len(lacking) == 2 and not sample.builder.invocations else []
    elif len(lacking) == 2:
        lacking = ["value"]
    return [meaning for meaning in lacking if not sample.builder.is_user_specified(meaning)]


RULES: Final = (
    _named_parts,
    _named_values,
    _outcomes_and_identities,
    _thing_as_key,
    _flag_as_response,
    _outcome_as_response,
    _other_fields,
)
"""All rules apply, in this order. Each takes fields that are still free."""
