"""Rules for the operations of a custom model. They never depend on an operation's name, or change a value."""

from collections.abc import Sequence
from typing import Final

from ...field_mapping import ALL, Ambiguity, UnsupportedChoice, field_option, option_token
from ...history import History
from ..error_texts import is_lost
from ..field_names import IGNORABLE_FIELDS
from ..mapping.cells import PARTS
from ..mapping.responses import Answers
from ..vocabulary import known_meaning, words
from .draft import MappingBuilder
from .hints import types
from .identities import infer_identities
from .outcome_fields import infer_outcome_fields
from .qualifiers import is_known
from .retries import ask_about_retries
from .sample import Field, Sample
from .unknown_fields import account_for_the_rest

_ARGUMENTS: Final = words("ttl size len length revision etag")
"""Fields that bundled models ignore, but a custom model may need."""
_FURTHER: Final = UnsupportedChoice(
    "an argument or a response",
    "record all arguments in one field and the whole response in another, as lists or objects",
)


def infer_own_fields(sample: Sample) -> None:
    """Give every field a meaning, or `none`."""
    for rule in RULES:
        rule(sample)
    account_for_the_rest(sample)


def infer_own_answers(builder: MappingBuilder, history: History) -> None:
    """Leave responses unchanged unless the user maps them, and ask about responses such as `timeout`."""
    builder.name(history.columns.functions)
    responses = Answers(history, builder.reading())
    lost: list[tuple[str, str]] = []
    for f in builder.names:
        outputs = responses.distinct(responses.of(f, responses.columns.output))
        if all(flag != "answers" for flag, _ in builder.options):
            outputs = {*filter(is_lost, outputs - responses.written)}
        scalars = {option_token(value): value for value in outputs if type(value) is not tuple}
        for token, value in sorted({ALL: None, **scalars}.items()):
            if user_meaning := builder.given_meaning(f, token):
                builder.answers.setdefault(f, {})[token] = user_meaning
            elif type(value) is str and value not in responses.written and not value.isdecimal() and is_lost(value):
                lost.append(("answers", f"{option_token(f)}:{token}"))
    if lost:
        subject = f"what `{lost[0][1]}` means"
        choices = {"a response": dict.fromkeys(lost, "value"), "outcome unknown": dict.fromkeys(lost, "info")}
        builder.questions[subject] = Ambiguity(subject, choices, only_excuses=True)


def _users(sample: Sample, field: Field) -> set[str]:
    """The names of the operations that have a value in the field."""
    rows = zip(sample.functions, field.asked, field.answered, strict=True)
    return {f for f, in_invocation, in_completion in rows if (in_invocation, in_completion) != (None, None)}


def _named_parts(sample: Sample) -> None:
    """`swap expected=1 new=2` has the input `[1, 2]`, and `pay from=a to=b amount=5` has `["a", "b", 5]`."""
    for meanings in (PARTS["transfer"], PARTS["cas"]):
        if all(sample.free(meaning) for meaning in meanings):
            for meaning in meanings:
                sample.give(meaning, sample.free(meaning)[:1])


def _named_values(sample: Sample) -> None:
    """`arg=5 result=OK`. Several fields have one meaning if no operation uses two of them."""
    for meaning in ("output", "value", "input"):
        for field in sample.free(meaning):
            if _users(sample, field).isdisjoint(_users(sample, sample.having(meaning))):
                sample.give(meaning, [field])


def _outcomes_and_identities(sample: Sample) -> None:
    """`worker=3 key=x status=timeout` mean what they mean for any model."""
    infer_outcome_fields(sample)
    infer_identities(sample)
    ask_about_retries(sample)


def _thing_as_key(sample: Sample) -> None:
    """`deposit item=a arg=5` already has an input, so an `item` in every record may be the key."""
    builder = sample.builder
    value = sample.having("value")
    if builder.having("key") or builder.is_given("key") or builder.is_given("value"):
        return
    if value.is_thing and value.suggests("key") and None not in value.asked and sample.having("input").inputs():
        builder.choose(f"what `{value.name}` is", [{"key": value.name, "value": ""}, {"value": value.name}])


def _flag_as_response(sample: Sample) -> None:
    """`contains in=3 found=true` has its response in the flag."""
    builder = sample.builder
    flag = sample.having("found")
    operations = _users(sample, flag)
    if not flag or builder.is_given("found") or operations & _users(sample, sample.having("output")):
        return
    as_output = {"found": "", "output": "+".join((*builder.having("output"), flag.name))}
    may_have_outputs = operations & _users(sample, sample.having("value"))
    builder.choose(f"what `{flag.name}` is", [as_output, {"found": flag.name}] if may_have_outputs else [as_output])


def _outcome_as_response(sample: Sample) -> None:
    """`push success=false` or `push status=full` may be the response, if `push` has no other."""
    builder = sample.builder
    outcome = sample.having("outcome")
    without_output = _users(sample, outcome) - _users(sample, sample.having("output"))
    if not without_output or builder.is_given("outcome") or builder.is_given("output"):
        return
    as_output = {"output": "+".join((*builder.having("output"), outcome.name)), "outcome": ""}
    is_informative = bool in types(outcome.answers()) or {*map(known_meaning, outcome.answers())} - {"ok", "info"}
    if is_informative or not builder.having("output"):
        builder.choose(f"what `{outcome.name}` is", [{"outcome": outcome.name}, as_output])


def _other_fields(sample: Sample) -> None:
    """`withdraw qty=5` may be an input or an output. So may `ttl` in `lease in=a ttl=30`, if a role is free."""
    builder = sample.builder
    for field in sample.free():
        operations = _users(sample, field)
        is_everywhere = operations == {*sample.functions}
        is_remark = (
            is_known(field) and (is_everywhere or field.stem in IGNORABLE_FIELDS) and field.stem not in _ARGUMENTS
        )
        if not operations or is_remark:
            continue
        meanings = _open_meanings(sample, operations)
        is_argument = not is_everywhere or len(operations) == 1 or field.stem in _ARGUMENTS
        is_argument |= field.suggests("input", "output", "value")
        if not meanings and not is_argument:
            continue
        unsupported = None if meanings else _FURTHER
        meanings = ["none", *meanings] if is_everywhere and "output" in meanings else [*meanings, "none"]
        choices = {
            "irrelevant" if meaning == "none" else f"the {meaning}": field_option(
                meaning, *builder.having(meaning), field.name
            )
            for meaning in meanings
        }
        builder.ask(f"what `{field.name}` is", choices, unsupported)
        sample.give(meanings[0], [field])


def _open_meanings(sample: Sample, operations: set[str]) -> Sequence[str]:
    """Return the meanings for which these operations have no field yet. A `value` covers the input or the output."""
    lacking = [
        meaning for meaning in ("output", "input") if operations.isdisjoint(_users(sample, sample.having(meaning)))
    ]
    if operations & _users(sample, sample.having("value")):
        lacking = lacking if len(lacking) == 2 and not sample.builder.invocations else []
    elif len(lacking) == 2:
        lacking = ["value"]
    return [meaning for meaning in lacking if not sample.builder.is_given(meaning)]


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
