"""Infers which responses are status tokens rather than values, and the operation kinds that responses reveal."""

import re
from functools import cached_property
from itertools import chain
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...field_mapping import ALL, ECHO, UnsupportedChoice, field_option, option_token
from ...history import History
from ..jepsen.kafka_steps import are_kafka_steps
from ..mapping.responses import Answers
from ..vocabulary import (
    COMPARING,
    COUNTER_OPS,
    LONGEST_WORD,
    MUTATING_OPS,
    READ_OPS,
    WRITE_OPS,
    is_blank,
    known_meaning,
    words,
)
from .counts import counts_in_answers
from .deletes import ask_about_deletes
from .draft import UNUSED_ARGUMENT, MappingBuilder
from .hints import types
from .kinds import rename_by_answers, rename_by_company
from .read_responses import meanings_for_read
from .response_index import FEW, TESTING, ResponseIndex, known_text
from .write_responses import meanings_for_change

_SPECIAL: Final = frozenset((None, 0, 1, -1, ()))
"""Non-string responses that may be status tokens. 0 and 1 also match false and true."""

_SPELLED: Final = UnsupportedChoice("written values inside other text", "record only the value that each read returned")

_OPTIONS_OF_SET: Final = words("nx xx get ex px exat pxat keepttl ifeq")
_OPTION: Final = UnsupportedChoice(
    "an option of the command", "record only the value, under a name such as SETNX or GETSET"
)


def infer_answers(draft: MappingBuilder, history: History) -> None:
    """Decide the meanings of a history's responses. Raises `HistoryError` if the written values are missing."""
    if draft.is_for_own_model:
        from .own_operations import infer_own_answers  # known formats need none of its rules

        infer_own_answers(draft, history)
        return
    if are_kafka_steps(history.columns):
        draft.names = {f: draft.options.get(("f", f), f) for f in sorted(history.columns.functions)}
        return
    # Conditional writes have already been renamed, so their recorded names must be added.
    has_conditions = bool(draft.having("ifabsent", "ifmatch", "expected"))
    draft.name({*history.columns.functions, *(draft.names if has_conditions else ())})
    responses = Answers(history, draft.reading())
    names_only_fields = all(flag in ("fields", "none") for flag, _ in draft.options)
    if (names_only_fields and responses.are_all_written()) or (not draft.options and responses.are_all_tags()):
        return
    index = ResponseIndex(draft, history)
    if draft.is_set:
        _decide_set_responses(index)
        return
    rename_by_company(index)
    _require_inputs(index)
    _ask_about_options(index)
    for step in (*WHOLE_OPERATION_RULES, rename_by_answers, _decide_words, *INPUT_RULES):
        for f in index.said:
            step(index, f)
    ask_about_deletes(index)


def _decide_set_responses(survey: ResponseIndex) -> None:
    """Booleans say whether a set changed. If a change always returns true, that may only report its success."""
    for f, responses in survey.said.items():
        is_change = survey.names[f] in ("add", "remove")
        scalars = [value for value in responses if type(value) in (bool, int, str)]
        for value in sorted(scalars, key=repr):
            known = None if value in survey.inputs(f) else known_text(value)
            meanings = ["value"]
            if type(value) is str and value.lower() in ("true", "false"):
                meanings = [value.lower()]
            elif known:
                meanings = [{"absent": "false", "ok": "ok" if is_change else "true"}.get(known, known)]
            elif is_change and responses - {None} == {True}:
                meanings = ["value", "ok"]
            survey.decide(f, option_token(value), meanings)


def _require_inputs(survey: ResponseIndex) -> None:
    draft = survey.draft
    has_only_tags = bool(draft.having("tag")) and survey.read <= {None}
    writes = [] if draft.is_given("input") or has_only_tags else survey.named(WRITE_OPS)
    is_lost = writes and not any(any(survey.of(f, survey.columns.input, ok=False)) for f in writes)
    if is_lost and all(known_meaning(each) for f in writes for each in survey.said[f]):
        why = "every write writes null: specify the value field, as in --fields input=NAME"
        unused = ", ".join(draft.having("none"))
        raise HistoryError(f"{why} (unmapped fields: {unused})" if unused else why)


def _ask_about_options(survey: ResponseIndex) -> None:
    """`SET ["b", "GET"]` may write `b` with an option of Redis, unless a read finds a whole list."""
    draft = survey.draft
    meaning = "input" if draft.having("input") else "value"
    if survey.has_lists or draft.is_jepsen or draft.is_given(meaning):
        return
    for f in survey.named({"write", "put"}):
        seconds = (each[1] for each in survey.inputs(f) if type(each) is tuple and len(each) > 1)
        if options := {each for each in seconds if type(each) is str and each.lower() in _OPTIONS_OF_SET}:
            choices = {"a part of the value": field_option(meaning, *draft.having(meaning))}
            draft.ask(f"what `{min(options)}` in the input of {f} is", choices, _OPTION)


def _echoes(survey: ResponseIndex, f: str) -> None:
    """`write 5 → 5` echoes its input. A counter may also return a total that equals its input."""
    kind = survey.names[f]
    responses = survey.said[f]
    may_echo = kind in MUTATING_OPS - {"exchange", "fetch-add"}
    if not may_echo or types(responses - {None}) <= {bool} or all(map(is_blank, responses)):
        return
    pairs = survey.pairs(f)
    others = {response for argument, response in pairs if argument != response}
    has_echo = any(argument == response and not is_blank(argument) for argument, response in pairs)
    if not has_echo or (kind != "cas" and not all(type(each) is bool or known_text(each) for each in others)):
        return
    if survey.decide(f, ECHO, ["value", "ok"] if survey.is_sum(f) else ["ok"]) == "ok":
        survey.said[f] = others | (responses & {None})


def _other_spelling(survey: ResponseIndex, f: str) -> None:
    """`read → "5"`, where 5 was written. Clients get texts or bytes from many servers, and record them as they are."""
    unexplained = _strange_answers(survey, f)
    encoded = {each for each in unexplained if not survey.is_written(each) and survey.decoded(each) != each}
    if encoded:
        recurs = sum(survey.values[each] in encoded for each in survey.of(f, survey.columns.output)) > 1
        is_clear = recurs or survey.counts or "b'" in str(encoded)  # A single such response may be a bug in the system.
        is_clear &= not survey.draft.is_jepsen  # Jepsen's checkers distinguish "5" from 5.
        if survey.decide(f, ALL, ["decoded"] if is_clear else ["value", "decoded"]) == "decoded":
            survey.said[f] = {*map(survey.decoded, survey.said[f])}
            return
    elif any(_mentions_written(survey, each) for each in unexplained):
        survey.decide(f, ALL, ["value"], doubt=_SPELLED)
        return
    texts = [each for each in unexplained if type(each) is str and not known_text(each)]
    if not survey.counts and len(texts) > FEW:  # they may be the messages of errors
        survey.decide(f, ALL, ["value"] if any(map(survey.is_written, texts)) else ["value", "info"])


def _strange_answers(survey: ResponseIndex, f: str) -> list[Any]:
    """Return up to 50 responses to `f`, if no read returns a written value or a counter returns non-integers."""
    returns_values = survey.names[f] in READ_OPS or survey.is_sum(f)
    if not returns_values or not survey.kinds & MUTATING_OPS or "transfer" in survey.kinds:
        return []
    if survey.counts:
        are_plain = types(survey.said[f] - {None}) <= {int}
    else:
        lists = (each for each in survey.read if type(each) is tuple and survey.kinds & {"add", "drain"})
        are_plain = not all(map(survey.written.isdisjoint, chain([survey.read], lists)))
    return [] if are_plain else sorted(filter(None, survey.said[f]), key=repr)[:50]


def _mentions_written(survey: ResponseIndex, response: Any) -> bool:
    """Return whether an unrecognized string contains a written value, as `n=4` and `4;9` do."""
    if type(response) is not str or known_text(response) or "append" in survey.kinds or survey.is_written(response):
        return False
    pieces = re.findall(r"[^\s,;:=|/@#\'\"()\[\]{}<>]+", response[:1000])
    return any(survey.is_written(survey.decoded(each)) for each in pieces)


def _length_after_append(survey: ResponseIndex, f: str) -> None:
    """`append "ab" → 0` returns a number, which cannot be the new text."""
    if survey.names[f] == "append" and types(survey.said[f]) & {int, str} == {int} and not survey.are_numbers:
        survey.decide(f, ALL, ["ok"], anywhere=False)


def _text_before_append(survey: ResponseIndex, f: str) -> None:
    """`append "c" → "ab"` returns the old text, as in one of MIT's labs. A few such responses may also be bugs."""
    if survey.names[f] != "append" or types(survey.inputs(f)) != {str}:
        return
    candidates = survey.pairs(f) if any(map(survey.is_written, survey.said[f])) else []
    pairs = [
        (suffix, response) for suffix, response in candidates if type(response) is str and survey.is_written(response)
    ]
    old_text_count = sum(not response.endswith(suffix) for suffix, response in pairs)
    if 2 * old_text_count >= len(pairs) > 0 or survey.draft.given_meaning(f, ALL, anywhere=False) == "previous":
        meanings = ["previous"] if old_text_count > FEW else ["previous", "value"]
        if survey.decide(f, ALL, meanings, anywhere=False) == "previous":
            survey.said[f] -= {"", *(response for _, response in pairs)}


WHOLE_OPERATION_RULES: Final = (counts_in_answers, _echoes, _other_spelling, _length_after_append, _text_before_append)
"""Rules that consider all responses of one operation together."""


def _decide_words(survey: ResponseIndex, f: str) -> None:
    """Decide the meaning of each response that may be a status token. By default, a written value is not one."""
    responses = _AnswersOf(survey, f)
    draft = survey.draft
    meanings_for = meanings_for_read if responses.is_read else meanings_for_change
    possible_tokens = set[Any]().union(*(rule(responses) for rule in WORD_RULES))
    for value in sorted(possible_tokens, key=repr):
        if survey.names[f] in TESTING and type(value) is bool:
            continue
        is_written = value not in responses.strange
        is_value = is_written or (value is not None and value == survey.initial)
        # An option without the name of an operation, such as `done=ok`, may be meant for another use of the word.
        is_for_changes = is_written or draft.options.get(("answers", option_token(value))) == "ok"
        is_for_outcomes = any(option_token(value) in each for each in draft.outcomes.values())
        anywhere = not is_for_outcomes and not (responses.is_read and is_for_changes)
        meanings = ["value"] if is_value else meanings_for(survey, f, value)
        survey.decide(f, option_token(value), meanings, anywhere=anywhere)


class _AnswersOf:
    """The distinct responses of one operation. `unexplained` excludes written values if the operation is a read."""

    def __init__(self, survey: ResponseIndex, f: str) -> None:
        self.survey = survey
        self.f = f
        self.said = survey.said[f]
        self.is_read = survey.names[f] not in MUTATING_OPS - {"exchange", "compare-exchange"}
        self.strange = self.said - survey.written if self.is_read and self.said - {None} else self.said

    @cached_property
    def texts(self) -> set[str]:
        """The strings in `unexplained`, except for any that start like an appended piece."""
        texts = {each for each in self.strange if type(each) is str}
        if "append" not in self.survey.kinds or not texts:
            return texts
        unexplained = {each[:3] for each in texts} - {""}
        for piece in self.survey.written:
            if not unexplained:  # Usually, the first few pieces explain all prefixes.
                break
            if type(piece) is str and len(piece) >= 3:
                unexplained.discard(piece[:3])
        if not unexplained:
            return texts & {""}
        written = self.survey.written
        unexplained = {each for each in unexplained if each[:1] not in written and each[:2] not in written}
        return {each for each in texts if not each or each[:3] in unexplained}


def _known_texts(responses: _AnswersOf) -> set[Any]:
    """`timeout` and `nil` may be tokens, however many other strings there are."""
    return {*filter(known_text, responses.texts)}


def _few_unknown_texts(responses: _AnswersOf) -> set[Any]:
    """`vacant` may be a token. Long strings, or many different ones, are values."""
    unknown = {each for each in responses.texts if len(each) <= LONGEST_WORD and known_text(each) is None}
    return unknown if len(unknown) <= FEW else set()


def _special_values(responses: _AnswersOf) -> set[Any]:
    """Null, `[]`, booleans, 0, 1 and -1 may be tokens."""
    return set() if _SPECIAL.isdisjoint(responses.strange) else {each for each in responses.strange if each in _SPECIAL}


def _named_by_the_user(responses: _AnswersOf) -> set[Any]:
    """`--answers 99=null` can make any scalar response a token."""
    user_tokens = {key.rpartition(":")[2] for flag, key in responses.survey.draft.options if flag == "answers"}
    if not user_tokens:
        return set()
    return {value for value in responses.said if type(value) is not tuple and option_token(value) in user_tokens}


def _error_numbers(responses: _AnswersOf) -> set[Any]:
    """`acquire → 16`, where others return 0."""
    return responses.said if responses.survey.has_codes(responses.f) else set()


WORD_RULES: Final = (_known_texts, _few_unknown_texts, _special_values, _named_by_the_user, _error_numbers)
"""Each rule returns the responses that may be status tokens. All others are values."""


def _input_for_nothing(survey: ResponseIndex, f: str) -> None:
    """`cas [nil, 1]` expects an empty register, and `inc nil` has no amount."""
    kind = survey.names[f]
    if kind not in COUNTER_OPS | COMPARING:
        return
    null_tokens = {
        token for meanings in survey.draft.answers.values() for token in meanings if meanings[token] == "null"
    }
    inputs = survey.inputs(f) if kind in COUNTER_OPS else {each[0] for each in survey.inputs(f)}
    unwritten_texts = [value for value in inputs if type(value) is str and value not in survey.written]
    for value in sorted(unwritten_texts):
        is_nothing = is_blank(value) or value in survey.placeholders | null_tokens
        if is_nothing and value != survey.initial and (kind in COUNTER_OPS or value not in survey.said[f]):
            survey.decide(f, option_token(value), ["null"])


def _unused_arguments(survey: ResponseIndex, f: str) -> None:
    """`get in=a` and `get in=b` may ask for different things. The model has no use for the input."""
    draft, columns = survey.draft, survey.columns
    takes_none = survey.names[f] in ("read", "get", "dequeue", "pop", "delete") and "transfer" not in survey.kinds
    if not takes_none or not draft.having("input") or draft.is_given("input") or draft.format != "records":
        return
    if all(map(is_blank, survey.inputs(f))):
        return
    value_ids = [survey.of(f, column) for column in (columns.input, columns.key, columns.output)]
    rows = zip(*(map(survey.values.__getitem__, ids) for ids in value_ids), strict=True)
    arguments = {
        argument
        for argument, *others in rows
        if not is_blank(argument) and type(argument) is not tuple and argument not in others
    }
    if len(arguments) > 1 or (survey.names[f] == "delete" and any(arguments - survey.placeholders)):
        choices = {"irrelevant": field_option("input", *draft.having("input"))}
        draft.ask(f"what the input of {f} is", choices, UNUSED_ARGUMENT)


INPUT_RULES: Final = (_input_for_nothing, _unused_arguments)
"""Rules about inputs. They use the token meanings that were inferred from responses."""
