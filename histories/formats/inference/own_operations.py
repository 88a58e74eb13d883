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


def infer_own_answers(draft: MappingBuilder, history: History) -> None:
    """Leave responses unchanged unless the user maps them, and ask about responses such as `timeout`."""
    draft.name(history.columns.functions)
    responses = Answers(history, draft.reading())
    lost: list[tuple[str, str]] = []
    for f in draft.names:
        outputs = responses.distinct(responses.of(f, responses.columns.output))
        if all(flag != "answers" for flag, _ in draft.options):
            outputs = {*filter(is_lost, outputs - responses.written)}
        scalars = {option_token(value): value for value in outputs if type(value) is not tuple}
        for token, value in sorted({ALL: None, **scalars}.items()):
            if user_meaning := draft.given_meaning(f, token):
                draft.answers.setdefault(f, {})[token] = user_meaning
            elif type(value) is str and value not in responses.written and not value.isdecimal() and is_lost(value):
                lost.append(("answers", f"{option_token(f)}:{token}"))
    if lost:
        subject = f"what `{lost[0][1]}` means"
        choices = {"a response": dict.fromkeys(lost, "value"), "outcome unknown": dict.fromkeys(lost, "info")}
        draft.questions[subject] = Ambiguity(subject, choices, only_excuses=True)


def _users(sample: Sample, field: Field) -> set[str]:
    """The names of the operations that have a value in the field."""
    rows = zip(sample.functions, field.asked, field.answered, strict=True)
    return {f for f, in_invocation, in_completion in rows if (in_invocation, in_completion) != (None, None)}


def _named_parts(sample: Sample) -> None:
    """`swap expected=1 new=2` has the input `[1, 2]`, and `pay from=a to=b amount=5` has `["a", "b", 5]`."""
    for meanings in (PARTS["transfer"], PARTS["cas"]):
        if all(sample.free(each) for each in meanings):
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
    draft = sample.draft
    value = sample.having("value")
    if draft.having("key") or draft.is_given("key") or draft.is_given("value"):
        return
    if value.is_thing and value.suggests("key") and None not in value.asked and sample.having("input").inputs():
        draft.choose(f"what `{value.name}` is", [{"key": value.name, "value": ""}, {"value": value.name}])


def _flag_as_answer(sample: Sample) -> None:
    """`contains in=3 found=true` has its response in the flag."""
    draft = sample.draft
    flag = sample.having("found")
    operations = _users(sample, flag)
    if not flag or draft.is_given("found") or operations & _users(sample, sample.having("output")):
        return
    as_output = {"found": "", "output": "+".join((*draft.having("output"), flag.name))}
    may_have_outputs = operations & _users(sample, sample.having("value"))
    draft.choose(f"what `{flag.name}` is", [as_output, {"found": flag.name}] if may_have_outputs else [as_output])


def _outcome_as_answer(sample: Sample) -> None:
    """`push success=false` or `push status=full` may be the response, if `push` has no other."""
    draft = sample.draft
    outcome = sample.having("outcome")
    without_output = _users(sample, outcome) - _users(sample, sample.having("output"))
    if not without_output or draft.is_given("outcome") or draft.is_given("output"):
        return
    as_output = {"output": "+".join((*draft.having("output"), outcome.name)), "outcome": ""}
    is_informative = bool in types(outcome.answers()) or {*map(known_meaning, outcome.answers())} - {"ok", "info"}
    if is_informative or not draft.having("output"):
        draft.choose(f"what `{outcome.name}` is", [{"outcome": outcome.name}, as_output])


def _other_fields(sample: Sample) -> None:
    """`withdraw qty=5` may be an input or an output. So may `ttl` in `lease in=a ttl=30`, if a role is free."""
    draft = sample.draft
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
            "irrelevant" if each == "none" else f"the {each}": field_option(each, *draft.having(each), field.name)
            for each in meanings
        }
        draft.ask(f"what `{field.name}` is", choices, unsupported)
        sample.give(meanings[0], [field])


def _open_meanings(sample: Sample, operations: set[str]) -> Sequence[str]:
    """Return the meanings for which these operations have no field yet. A `value` covers the input or the output."""
    lacking = [
        meaning for meaning in ("output", "input") if operations.isdisjoint(_users(sample, sample.having(meaning)))
    ]
    if operations & _users(sample, sample.having("value")):
        lacking = lacking if len(lacking) == 2 and not sample.draft.invocations else []
    elif len(lacking) == 2:
        lacking = ["value"]
    return [meaning for meaning in lacking if not sample.draft.is_given(meaning)]


RULES: Final = (
    _named_parts,
    _named_values,
    _outcomes_and_identities,
    _thing_as_key,
    _flag_as_answer,
    _outcome_as_answer,
    _other_fields,
)
"""All rules apply, in this order. Each takes fields that are still free."""
