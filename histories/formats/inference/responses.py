"""Infers the meaning of each distinct answer that is no value, and the kinds of operations that answers show."""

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
"""Answers other than texts that may be words. The numbers also stand for false and true."""

_SPELLED: Final = UnsupportedChoice("written values inside other text", "record only the value that each read returned")

_OPTIONS_OF_SET: Final = words("nx xx get ex px exat pxat keepttl ifeq")
_OPTION: Final = UnsupportedChoice(
    "an option of the command", "record only the value, under a name such as SETNX or GETSET"
)


def infer_answers(draft: MappingBuilder, history: History) -> None:
    """Decide the words in the answers of a history. Raises `HistoryError` if inputs are missing."""
    if draft.is_for_own_model:
        from .own_operations import infer_own_answers  # known formats need none of its rules

        infer_own_answers(draft, history)
        return
    if are_kafka_steps(history.columns):
        draft.names = {f: draft.options.get(("f", f), f) for f in sorted(history.columns.functions)}
        return
    has_conditions = bool(draft.having("ifabsent", "ifmatch", "expected"))  # then some writes have other names now
    draft.name({*history.columns.functions, *(draft.names if has_conditions else ())})
    answers = Answers(history, draft.reading())
    names_only_fields = all(flag in ("fields", "none") for flag, _ in draft.options)
    if (names_only_fields and answers.are_all_written()) or (not draft.options and answers.are_all_tags()):
        return
    survey = ResponseIndex(draft, history)
    if draft.is_set:
        _decide_set_responses(survey)
        return
    rename_by_company(survey)
    _require_inputs(survey)
    _ask_about_options(survey)
    for step in (*WHOLE_OPERATION_RULES, rename_by_answers, _decide_words, *INPUT_RULES):
        for f in survey.said:
            step(survey, f)
    ask_about_deletes(survey)


def _decide_set_responses(survey: ResponseIndex) -> None:
    """Booleans say whether a set changed. If a change always returns true, that may only report its success."""
    for f, said in survey.said.items():
        is_change = survey.names[f] in ("add", "remove")
        for value in sorted((each for each in said if type(each) in (bool, int, str)), key=repr):
            known = None if value in survey.inputs(f) else known_text(value)
            meanings = ["value"]
            if type(value) is str and value.lower() in ("true", "false"):
                meanings = [value.lower()]
            elif known:
                meanings = [{"absent": "false", "ok": "ok" if is_change else "true"}.get(known, known)]
            elif is_change and said - {None} == {True}:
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
    """`write 5 → 5` repeats its input. A counter may also answer a sum that is equal to its input."""
    kind, said = survey.names[f], survey.said[f]
    if (
        kind not in MUTATING_OPS - {"exchange", "fetch-add"}
        or types(said - {None}) <= {bool}
        or all(map(is_blank, said))
    ):
        return
    pairs = survey.pairs(f)
    others = {answer for given, answer in pairs if given != answer}
    repeats = any(given == answer and not is_blank(given) for given, answer in pairs)
    if not repeats or (kind != "cas" and not all(type(each) is bool or known_text(each) for each in others)):
        return
    if survey.decide(f, ECHO, ["value", "ok"] if survey.is_sum(f) else ["ok"]) == "ok":
        survey.said[f] = others | (said & {None})


def _other_spelling(survey: ResponseIndex, f: str) -> None:
    """`read → "5"`, where 5 was written. Clients get texts or bytes from many servers, and record them as they are."""
    found = _strange_answers(survey, f)
    spelled = {each for each in found if not survey.is_written(each) and survey.decoded(each) != each}
    if spelled:
        recurs = sum(survey.values[each] in spelled for each in survey.of(f, survey.columns.output)) > 1
        is_clear = recurs or survey.counts or "b'" in str(spelled)  # a single answer may be a fault of the system
        is_clear &= not survey.draft.is_jepsen  # whose checkers take "5" for another value than 5
        if survey.decide(f, ALL, ["decoded"] if is_clear else ["value", "decoded"]) == "decoded":
            survey.said[f] = {*map(survey.decoded, survey.said[f])}
            return
    elif any(_mentions_written(survey, each) for each in found):
        survey.decide(f, ALL, ["value"], doubt=_SPELLED)
        return
    texts = [each for each in found if type(each) is str and not known_text(each)]
    if not survey.counts and len(texts) > FEW:  # they may be the messages of errors
        survey.decide(f, ALL, ["value"] if any(map(survey.is_written, texts)) else ["value", "info"])


def _strange_answers(survey: ResponseIndex, f: str) -> list[Any]:
    """Some answers of the operation, if no read answers a written value, or if a counter answers no numbers."""
    is_answering = survey.names[f] in READ_OPS or survey.is_sum(f)
    if not is_answering or not survey.kinds & MUTATING_OPS or "transfer" in survey.kinds:
        return []
    if survey.counts:
        are_plain = types(survey.said[f] - {None}) <= {int}
    else:
        lists = (each for each in survey.read if type(each) is tuple and survey.kinds & {"add", "drain"})
        are_plain = not all(map(survey.written.isdisjoint, chain([survey.read], lists)))
    return [] if are_plain else sorted(filter(None, survey.said[f]), key=repr)[:50]


def _mentions_written(survey: ResponseIndex, answer: Any) -> bool:
    """Whether a text that is no known word has a written value in it, as `n=4` and `4;9` have."""
    if type(answer) is not str or known_text(answer) or "append" in survey.kinds or survey.is_written(answer):
        return False
    pieces = re.findall(r"[^\s,;:=|/@#\'\"()\[\]{}<>]+", answer[:1000])
    return any(survey.is_written(survey.decoded(each)) for each in pieces)


def _length_after_append(survey: ResponseIndex, f: str) -> None:
    """`append "ab" → 0` answers a number, which cannot be the new text."""
    if survey.names[f] == "append" and types(survey.said[f]) & {int, str} == {int} and not survey.are_numbers:
        survey.decide(f, ALL, ["ok"], anywhere=False)


def _text_before_append(survey: ResponseIndex, f: str) -> None:
    """`append "c" → "ab"` answers the old text, as in one of MIT's labs. A few such answers may also be faults."""
    if survey.names[f] != "append" or types(survey.inputs(f)) != {str}:
        return
    answered = survey.pairs(f) if any(map(survey.is_written, survey.said[f])) else []
    pairs = [(given, said) for given, said in answered if type(said) is str and survey.is_written(said)]
    old = sum(not said.endswith(given) for given, said in pairs)
    if 2 * old >= len(pairs) > 0 or survey.draft.given_meaning(f, ALL, anywhere=False) == "previous":
        meanings = ["previous"] if old > FEW else ["previous", "value"]
        if survey.decide(f, ALL, meanings, anywhere=False) == "previous":
            survey.said[f] -= {"", *(said for _, said in pairs)}


WHOLE_OPERATION_RULES: Final = (counts_in_answers, _echoes, _other_spelling, _length_after_append, _text_before_append)
"""Rules about all answers of one operation."""


def _decide_words(survey: ResponseIndex, f: str) -> None:
    """Decide each answer that may be a word. A value that was written is never one."""
    answers, draft = _AnswersOf(survey, f), survey.draft
    meanings_for = meanings_for_read if answers.is_read else meanings_for_change
    for value in sorted(set[Any]().union(*(rule(answers) for rule in WORD_RULES)), key=repr):
        if survey.names[f] in TESTING and type(value) is bool:
            continue
        is_written = value not in answers.strange
        is_value = is_written or (value is not None and value == survey.initial)
        # An option without the name of an operation, such as `done=ok`, may be meant for another use of the word.
        is_for_changes = is_written or draft.options.get(("answers", option_token(value))) == "ok"
        is_for_outcomes = any(option_token(value) in each for each in draft.outcomes.values())
        anywhere = not is_for_outcomes and not (answers.is_read and is_for_changes)
        survey.decide(
            f, option_token(value), ["value"] if is_value else meanings_for(survey, f, value), anywhere=anywhere
        )


class _AnswersOf:
    """The distinct answers of one operation. Those of a read are `strange` only if nobody wrote them."""

    def __init__(self, survey: ResponseIndex, f: str) -> None:
        self.survey, self.f, self.said = survey, f, survey.said[f]
        self.is_read = survey.names[f] not in MUTATING_OPS - {"exchange", "compare-exchange"}
        self.strange = self.said - survey.written if self.is_read and self.said - {None} else self.said

    @cached_property
    def texts(self) -> set[str]:
        """The strange texts, without those that begin like an appended piece."""
        texts = {each for each in self.strange if type(each) is str}
        if "append" not in self.survey.kinds or not texts:
            return texts
        unexplained = {each[:3] for each in texts} - {""}
        for piece in self.survey.written:
            if not unexplained:  # As a rule, the first pieces explain all beginnings.
                break
            if type(piece) is str and len(piece) >= 3:
                unexplained.discard(piece[:3])
        if not unexplained:
            return texts & {""}
        written = self.survey.written
        unexplained = {each for each in unexplained if each[:1] not in written and each[:2] not in written}
        return {each for each in texts if not each or each[:3] in unexplained}


def _known_texts(answers: _AnswersOf) -> set[Any]:
    """`timeout` and `nil` may be words, among any number of other texts."""
    return {*filter(known_text, answers.texts)}


def _few_unknown_texts(answers: _AnswersOf) -> set[Any]:
    """`vacant` may be a word. Many different texts are values, and so are long ones."""
    unknown = {each for each in answers.texts if len(each) <= LONGEST_WORD and known_text(each) is None}
    return unknown if len(unknown) <= FEW else set()


def _special_values(answers: _AnswersOf) -> set[Any]:
    """Null, `[]`, truths, 0, 1 and -1 may be words."""
    return set() if _SPECIAL.isdisjoint(answers.strange) else {each for each in answers.strange if each in _SPECIAL}


def _named_by_the_user(answers: _AnswersOf) -> set[Any]:
    """`--answers 99=null` makes a word of any answer."""
    given = {key.rpartition(":")[2] for flag, key in answers.survey.draft.options if flag == "answers"}
    return (
        {each for each in answers.said if type(each) is not tuple and option_token(each) in given} if given else set()
    )


def _error_numbers(answers: _AnswersOf) -> set[Any]:
    """`acquire → 16`, beside 0."""
    return answers.said if answers.survey.has_codes(answers.f) else set()


WORD_RULES: Final = (_known_texts, _few_unknown_texts, _special_values, _named_by_the_user, _error_numbers)
"""Each rule names answers that may be words. All other answers are values."""


def _input_for_nothing(survey: ResponseIndex, f: str) -> None:
    """`cas [nil, 1]` expects an empty register, and `inc nil` has no amount."""
    kind = survey.names[f]
    if kind not in COUNTER_OPS | COMPARING:
        return
    nothing = {said for meant in survey.draft.answers.values() for said in meant if meant[said] == "null"}
    inputs = survey.inputs(f) if kind in COUNTER_OPS else {each[0] for each in survey.inputs(f)}
    for value in sorted(each for each in inputs if type(each) is str and each not in survey.written):
        is_nothing = is_blank(value) or value in survey.placeholders | nothing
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
    rows = zip(
        *(map(survey.values.__getitem__, survey.of(f, it)) for it in (columns.input, columns.key, columns.output)),
        strict=True,
    )
    found = {
        given for given, *others in rows if not is_blank(given) and type(given) is not tuple and given not in others
    }
    if len(found) > 1 or (survey.names[f] == "delete" and any(found - survey.placeholders)):
        choices = {"irrelevant": field_option("input", *draft.having("input"))}
        draft.ask(f"what the input of {f} is", choices, UNUSED_ARGUMENT)


INPUT_RULES: Final = (_input_for_nothing, _unused_arguments)
"""Rules about inputs, which use the words that answers have shown."""
