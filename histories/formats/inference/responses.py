"""Decides which responses are status words (*tokens*) rather than data.

    write 5 → 5          echoes its input (the token `ECHO`), and means `ok`
    write 6 → timeout    means `info`: the outcome is unknown
    read → nil           means `null`
    read → 5             means `value`: it stays as it is

`index.responses[f]` has the distinct responses to the recorded operation name `f`, and `index.names[f]` is the models'
name for it. `index.decide(f, token, meanings)` applies the user's meaning or the first one, and records the others as
alternatives. The token `ALL` stands for all responses to `f`. With `anywhere=False`, the user's option counts only if
it names the operation, as in `--answers read:nil=null`.
"""

import re
from collections.abc import Sequence
from functools import cached_property
from itertools import chain
from typing import Any, Final

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...field_mapping import ALL, ECHO, Ambiguity, UnsupportedChoice, field_option, option_token
from ...history import History
from ..vocabulary import (
    COMPARING,
    COUNTER_OPS,
    MAX_TOKEN_CHARS,
    MUTATING_OPS,
    READ_OPS,
    REFUSABLE,
    WRITE_OPS,
    is_blank,
    known_meaning,
    words,
)
from .alternatives import states_failure, with_alternatives
from .builder import UNUSED_ARGUMENT, MappingBuilder
from .counts import counts_in_responses
from .deletes import ask_about_deletes
from .hints import types
from .kinds import rename_by_context, rename_by_responses
from .read_responses import meanings_for_read
from .response_index import MAX_STATUS_TOKENS, TESTING_OPS, ResponseIndex, known_text_meaning
from .unwritten_reads import ask_about_unwritten_reads
from .write_responses import has_inverted_codes, meanings_for_update, possible_error_codes

_SPECIAL: Final = frozenset((None, 0, 1, -1, ()))
"""Non-string responses that may be status tokens. 0 and 1 also match false and true."""

_EMBEDDED_VALUES: Final = UnsupportedChoice(
    "written values inside other text", "record only the value that each read returned"
)

_REDIS_SET_OPTIONS: Final = words("nx xx get ex px exat pxat keepttl ifeq")
_OPTION: Final = UnsupportedChoice(
    "an option of the command", "record only the value, under a name such as SETNX or GETSET"
)


def interpret_responses(builder: MappingBuilder, history: History) -> None:
    """Apply all rules. Raises `HistoryError` if the written values are missing."""
    index = ResponseIndex(builder, history)
    if builder.is_set:
        _decide_set_responses(index)
        return

    # Resolve names such as `pop`, and validate the inputs.
    rename_by_context(index)
    _require_inputs(index)
    _require_pairs(index)
    _ask_about_options(index)

    # Explain responses in bulk where possible, and then decide the remaining ones individually.
    for step in (*WHOLE_OPERATION_RULES, rename_by_responses, _decide_tokens, *INPUT_RULES):
        for f in index.responses:
            step(index, f)
    ask_about_deletes(index)
    ask_about_unwritten_reads(index)


def _decide_set_responses(index: ResponseIndex) -> None:
    """Booleans say whether a set changed. If a change always returns true, that may only report its success."""
    for f, responses in index.responses.items():
        is_change = index.names[f] in ("add", "remove")
        scalars = [value for value in responses if type(value) in (bool, int, str)]
        for value in sorted(scalars, key=repr):
            known = None if value in index.inputs(f) else known_text_meaning(value)
            meanings = ["value"]
            if type(value) is str and value.lower() in ("true", "false"):
                meanings = [value.lower()]
            elif known:
                meanings = [{"absent": "false", "ok": "ok" if is_change else "true"}.get(known, known)]
            elif is_change and responses - {None} == {True}:
                meanings = ["value", "ok"]
            _decide_response(index, f, value, meanings, anywhere=True)


def _require_inputs(index: ResponseIndex) -> None:
    """Raise `HistoryError` if no write has a value, which suggests that the input field was not found."""
    builder = index.builder
    has_only_tags = bool(builder.fields_for("tag")) and index.read_responses <= {None}
    writes = [] if builder.is_user_specified("input") or has_only_tags else index.names_of(WRITE_OPS)
    all_inputs_null = writes and not any(any(index.cells_of(f, index.columns.input, ok=False)) for f in writes)
    if all_inputs_null and all(known_meaning(response) for f in writes for response in index.responses[f]):
        why = f"every write writes null: specify the value field, as in {spelled('fields', 'input=NAME')}"
        unused = ", ".join(builder.fields_for("none"))
        raise HistoryError(f"{why} (unmapped fields: {unused})" if unused else why)


def _require_pairs(index: ResponseIndex) -> None:
    """Reject a malformed compare-and-set. A known format's reader checks neither renamed ones nor compare-exchange."""
    for f in index.names_of(COMPARING):
        if malformed := [repr(value) for value in index.inputs(f) if type(value) is not tuple or len(value) != 2]:
            raise HistoryError(f"the input of {f} is {min(malformed)}: it must be the list [expected, new]")


def _ask_about_options(index: ResponseIndex) -> None:
    """`SET ["b", "GET"]` may write `b` with an option of Redis, unless a read finds a whole list."""
    builder = index.builder
    meaning = "input" if builder.fields_for("input") else "value"
    if index.has_lists or builder.is_jepsen or builder.is_user_specified(meaning):
        return
    for f in index.names_of({"write", "put"}):
        second_arguments = (
            argument[1] for argument in index.inputs(f) if type(argument) is tuple and len(argument) > 1
        )
        options = {
            argument
            for argument in second_arguments
            if type(argument) is str and argument.lower() in _REDIS_SET_OPTIONS
        }
        if options:
            choices = {"a part of the value": field_option(meaning, *builder.fields_for(meaning))}
            builder.ask(f"what `{min(options)}` in the input of {f} is", choices, _OPTION)


def _echoes(index: ResponseIndex, f: str) -> None:
    """`write 5 → 5` echoes its input. A counter may also return a total that equals its input."""
    kind = index.names[f]
    responses = index.responses[f]
    may_echo = kind in MUTATING_OPS - {"exchange", "fetch-add"}
    if not may_echo or types(responses - {None}) <= {bool} or all(map(is_blank, responses)):
        return
    pairs = index.pairs(f)
    non_echoes = {response for argument, response in pairs if argument != response}
    has_echo = any(argument == response and not is_blank(argument) for argument, response in pairs)
    if not has_echo:
        return
    if kind != "cas" and not all(type(response) is bool or known_text_meaning(response) for response in non_echoes):
        return
    if kind == "put" and None in responses:  # As in Java, a put may return the previous value, or null.
        index.rename(f, kind, "exchange")
    if index.decide(f, ECHO, ["value", "ok"] if index.updates_counter(f) else ["ok"]) == "ok":
        index.responses[f] = non_echoes | (responses & {None})


def _changed_comparison(index: ResponseIndex, f: str) -> None:
    """`cas [1, 2]`, completed as `cas [1, 3]`, may have applied either pair."""
    pairs = {response for response in index.responses[f] if type(response) is tuple and len(response) == 2}
    has_only_pairs = pairs and index.responses[f] - pairs <= {True, None}
    if index.names[f] == "cas" and has_only_pairs and index.builder.fields_for("type") and not index.has_lists:
        index.decide(f, ALL, ["ok", "input"], anywhere=False)


def _other_spelling(index: ResponseIndex, f: str) -> None:
    """`read → "5"`, where 5 was written. Clients get texts or bytes from many servers, and record them as they are."""
    unexplained = _unexplained_responses(index, f)
    encoded = {text for text in unexplained if not index.is_written(text) and index.decoded(text) != text}
    if encoded:
        recurs = sum(index.values[cell] in encoded for cell in index.cells_of(f, index.columns.output)) > 1
        # A single such response may be a bug in the system, and so may a counter's texts among numbers.
        is_surely_encoded = recurs or index.has_counter or "b'" in str(encoded)
        is_surely_encoded &= not (index.has_counter and int in types(index.responses[f] - {0}))
        is_surely_encoded &= not index.builder.is_jepsen  # Jepsen's checkers distinguish "5" from 5.
        if index.decide(f, ALL, ["decoded"] if is_surely_encoded else ["value", "decoded"]) == "decoded":
            index.responses[f] = {*map(index.decoded, index.responses[f])}
            return
    elif any(_mentions_written(index, text) for text in unexplained):
        index.decide(f, ALL, ["value"], unsupported=_EMBEDDED_VALUES)
        return
    texts = [text for text in unexplained if type(text) is str and not known_text_meaning(text)]
    if not index.has_counter and len(texts) > MAX_STATUS_TOKENS:  # they may be the messages of errors
        index.decide(f, ALL, ["value"] if any(map(index.is_written, texts)) else ["value", "info"])


def _unexplained_responses(index: ResponseIndex, f: str) -> list[Any]:
    """Return up to 50 responses to `f`, if no read returns a written value or a counter returns non-integers."""
    returns_values = index.names[f] in READ_OPS or index.updates_counter(f)
    if not returns_values or not index.kinds & MUTATING_OPS or "transfer" in index.kinds:
        return []
    if index.has_counter:
        are_explained = types(index.responses[f] - {None}) <= {int}
    else:
        lists = (
            response for response in index.read_responses if type(response) is tuple and index.kinds & {"add", "drain"}
        )
        are_explained = not all(map(index.written.isdisjoint, chain([index.read_responses], lists)))
    return [] if are_explained else sorted(filter(None, index.responses[f]), key=repr)[:50]


def _mentions_written(index: ResponseIndex, response: Any) -> bool:
    """Return whether an unrecognized string contains a written value, as `n=4` and `4;9` do."""
    if (
        type(response) is not str
        or known_text_meaning(response)
        or "append" in index.kinds
        or index.is_written(response)
    ):
        return False
    pieces = re.findall(r"[^\s,;:=|/@#\'\"()\[\]{}<>]+", response[:1000])
    return any(index.is_written(index.decoded(piece)) for piece in pieces)


def _length_after_append(index: ResponseIndex, f: str) -> None:
    """`append "ab" → 0` returns a number, which cannot be the new text."""
    if index.names[f] == "append" and types(index.responses[f]) & {int, str} == {int} and not index.are_numbers:
        index.decide(f, ALL, ["ok"], anywhere=False)


def _text_before_append(index: ResponseIndex, f: str) -> None:
    """`append "c" → "ab"` returns the old text, as in one of MIT's labs. A few such responses may also be bugs."""
    if index.names[f] != "append" or types(index.inputs(f)) != {str}:
        return
    candidates = index.pairs(f) if any(map(index.is_written, index.responses[f])) else []
    pairs = [
        (suffix, response) for suffix, response in candidates if type(response) is str and index.is_written(response)
    ]
    old_text_count = sum(not response.endswith(suffix) for suffix, response in pairs)
    if 2 * old_text_count >= len(pairs) > 0 or index.builder.user_meaning(f, ALL, anywhere=False) == "previous":
        # With more than a few such responses, assume a convention, and do not offer to check them as new texts.
        meanings = ["previous"] if old_text_count > MAX_STATUS_TOKENS else ["previous", "value"]
        if index.decide(f, ALL, meanings, anywhere=False) == "previous":
            index.responses[f] -= {"", *(response for _, response in pairs)}


WHOLE_OPERATION_RULES: Final = (
    counts_in_responses,
    _echoes,
    _changed_comparison,
    _other_spelling,
    _length_after_append,
    _text_before_append,
)
"""Rules that consider all responses of one operation together."""


def _decide_tokens(index: ResponseIndex, f: str) -> None:
    """Decide the meaning of each response that may be a status token. By default, a written value is not one."""
    responses = _OperationResponses(index, f)
    builder = index.builder
    meanings_for = meanings_for_read if responses.is_read else meanings_for_update
    possible_tokens = set[Any]().union(*(rule(responses) for rule in TOKEN_RULES))
    for value in sorted(possible_tokens, key=repr):
        if index.names[f] in TESTING_OPS and type(value) is bool:  # The model checks a condition's result.
            continue
        is_written = value not in responses.unexplained
        is_value = is_written or (value is not None and value == index.initial)
        # An option without the name of an operation, such as `done=ok`, may be meant for another use of the word.
        may_be_for_updates = is_written or builder.options.get(("answers", option_token(value))) == "ok"
        is_also_status = any(option_token(value) in tokens for tokens in builder.outcomes.values())
        anywhere = not is_also_status and not (responses.is_read and may_be_for_updates)
        if not anywhere and ("answers", option_token(value)) in builder.options:
            builder.needs_operation[option_token(value)] = f
        _decide_response(index, f, value, ["value"] if is_value else meanings_for(index, f, value), anywhere=anywhere)


def _decide_response(index: ResponseIndex, f: str, value: Any, meanings: Sequence[str], *, anywhere: bool) -> None:
    """Apply the first of a rule's meanings, and ask about the others and about any that the rule left out."""
    kind = index.names[f]
    if type(value) is int and value == 0 and meanings[0] in ("fail", "info", "false"):
        _ask_about_exit_codes(index, f, meanings[0])
    # For an operation that can be refused, false and null are the usual refusals.
    can_be_refused = kind in REFUSABLE | {"enqueue"}
    may_acknowledge = kind in MUTATING_OPS and not can_be_refused and not states_failure(value)
    if has_inverted_codes(index, f):
        meanings = [*meanings, "ok" if meanings[0] == "info" else "info"]
    meanings = with_alternatives(meanings, value, kind, may_acknowledge=may_acknowledge)
    index.decide(f, option_token(value), meanings, anywhere=anywhere)


def _ask_about_exit_codes(index: ResponseIndex, f: str, failure: str) -> None:
    """`write → 0` was given the meaning `failure`. As exit codes, 0 is a success and 1 is the failure."""
    builder = index.builder
    writes_return_zero = any(0 in index.responses[write] for write in index.names_of({"write", "put"}))
    if not (1 in index.responses[f] or writes_return_zero) or any(builder.user_meaning(f, code) for code in "01"):
        return
    zero, one = (("answers", f"{option_token(f)}:{code}") for code in "01")
    is_result = failure == "false"
    exit_codes = {zero: "true" if is_result else "ok", one: "info" if writes_return_zero else failure}
    subject = f"whether {f} returns exit codes"
    choices = {"0 is a failure": {zero: failure}, "0 is a success": exit_codes}
    # A valid history confirms the default if the model checks both results, or if the lock's holders release it.
    is_released = any(index.responses[release] - {0} for release in index.names_of({"release"}))
    is_confirmed = is_released or (is_result and not writes_return_zero)
    builder.ambiguities[subject] = Ambiguity(subject, choices, only_excuses=is_confirmed)


class _OperationResponses:
    """The distinct responses of one operation. `unexplained` excludes written values if the operation is a read."""

    def __init__(self, index: ResponseIndex, f: str) -> None:
        self.index = index
        self.f = f
        self.values = index.responses[f]
        # Exchanges return the old value, so their responses are interpreted like those of reads.
        self.is_read = index.names[f] not in MUTATING_OPS - {"exchange", "compare-exchange"}
        self.unexplained = self.values - index.written if self.is_read and self.values - {None} else self.values

    @cached_property
    def texts(self) -> set[str]:
        """The unexplained strings. After `append "abc"`, any text that starts with `abc` counts as explained."""
        texts = {value for value in self.unexplained if type(value) is str}
        if "append" not in self.index.kinds or not texts:
            return texts
        # Only the first three characters are compared. Shorter pieces are handled after the loop.
        prefixes = {text[:3] for text in texts} - {""}
        for piece in self.index.written:
            if not prefixes:  # Usually, the first few pieces explain all prefixes.
                break
            if type(piece) is str and len(piece) >= 3:
                prefixes.discard(piece[:3])
        if not prefixes:
            return texts & {""}
        written = self.index.written
        prefixes = {text for text in prefixes if text[:1] not in written and text[:2] not in written}
        return {text for text in texts if not text or text[:3] in prefixes}


def _known_texts(responses: _OperationResponses) -> set[Any]:
    """`timeout` and `nil` may be tokens, however many other strings there are."""
    return {*filter(known_text_meaning, responses.texts)}


def _few_unknown_texts(responses: _OperationResponses) -> set[Any]:
    """`vacant` may be a token. Long strings, or many different ones, are values."""
    unknown = {text for text in responses.texts if len(text) <= MAX_TOKEN_CHARS and known_text_meaning(text) is None}
    return unknown if len(unknown) <= MAX_STATUS_TOKENS else set()


def _special_values(responses: _OperationResponses) -> set[Any]:
    """Null, `[]`, booleans, 0, 1 and -1 may be tokens."""
    return (
        set()
        if _SPECIAL.isdisjoint(responses.unexplained)
        else {value for value in responses.unexplained if value in _SPECIAL}
    )


def _named_by_the_user(responses: _OperationResponses) -> set[Any]:
    """`--answers 99=null` can make any scalar response a token."""
    user_tokens = {key.rpartition(":")[2] for flag, key in responses.index.builder.options if flag == "answers"}
    if not user_tokens:
        return set()
    return {value for value in responses.values if type(value) is not tuple and option_token(value) in user_tokens}


def _error_numbers(responses: _OperationResponses) -> set[Any]:
    """`acquire → 16` or `write → 110`, where others return 0."""
    index = responses.index
    return responses.values if index.has_codes(responses.f) else possible_error_codes(index, responses.f)


TOKEN_RULES: Final = (_known_texts, _few_unknown_texts, _special_values, _named_by_the_user, _error_numbers)
"""Each rule returns the responses that may be status tokens. All others are values."""


def _input_for_nothing(index: ResponseIndex, f: str) -> None:
    """`cas [nil, 1]` expects an empty register, and `inc nil` has no amount."""
    kind = index.names[f]
    if kind not in COUNTER_OPS | COMPARING:
        return
    null_tokens = {
        token for meanings in index.builder.responses.values() for token in meanings if meanings[token] == "null"
    }
    inputs = index.inputs(f) if kind in COUNTER_OPS else {argument[0] for argument in index.inputs(f)}
    unwritten_texts = [value for value in inputs if type(value) is str and value not in index.written]
    for value in sorted(unwritten_texts):
        is_nothing = is_blank(value) or value in index.placeholders | null_tokens
        if is_nothing and value != index.initial and (kind in COUNTER_OPS or value not in index.responses[f]):
            may_be_value = kind == "cas" and value not in index.read_responses and _is_only_rejected(index, f, value)
            index.decide(f, option_token(value), ["null", "value"] if may_be_value else ["null"])


def _is_only_rejected(index: ResponseIndex, f: str, expected: str) -> bool:
    """Return whether every cas from this text returned false, so that none shows it to match an empty register."""
    return {response for argument, response in index.pairs(f) if argument[0] == expected} == {False}


def _unused_arguments(index: ResponseIndex, f: str) -> None:
    """`get in=a` and `get in=b` may ask for different things. The model has no use for the input."""
    builder, columns = index.builder, index.columns
    takes_no_input = index.names[f] in ("read", "get", "dequeue", "pop", "delete") and "transfer" not in index.kinds
    if (
        not takes_no_input
        or not builder.fields_for("input")
        or builder.is_user_specified("input")
        or builder.format != "records"
    ):
        return
    if all(map(is_blank, index.inputs(f))):
        return
    value_ids = [index.cells_of(f, column) for column in (columns.input, columns.key, columns.output)]
    rows = zip(*(map(index.values.__getitem__, ids) for ids in value_ids), strict=True)
    arguments = {
        argument
        for argument, *key_and_output in rows
        if not is_blank(argument) and type(argument) is not tuple and argument not in key_and_output
    }
    if len(arguments) > 1 or (index.names[f] == "delete" and any(arguments - index.placeholders)):
        choices = {"irrelevant": field_option("input", *builder.fields_for("input"))}
        builder.ask(f"what the input of {f} is", choices, UNUSED_ARGUMENT)


INPUT_RULES: Final = (_input_for_nothing, _unused_arguments)
"""Rules about inputs. They use the token meanings that were inferred from responses."""
