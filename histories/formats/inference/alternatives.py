"""Records the alternative to each guess that could decide a verdict, whichever rule made the guess.

    guess                              example                         alternative
    splits keys                        db=east key=x, db=west key=x    `db` is irrelevant
    overrides an explicit status       status=ok last_error=timeout    `last_error` is irrelevant
    removes an acknowledgement         write → 0                       the write succeeded
    makes an error a definite failure  write error=aborted             the outcome is unknown

These functions examine the results of the rules, so a rule cannot forget its alternative. A result needs none only if
the user or the file states it, as in `key=x` or `status=rejected`.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import Any, Final, NamedTuple

from ...field_mapping import Ambiguity, field_option, option_token
from ..error_texts import is_lost
from ..field_names import TABLES, candidate_meanings, stem
from ..vocabulary import (
    READ_ONLY_OPS,
    READ_OPS,
    REDIS_HASH_COMMANDS,
    REFUSABLE,
    is_blank,
    known_meaning,
    parts_of,
    stems,
)
from .builder import MappingBuilder
from .errors import is_unspecific
from .hints import is_negative, means_lock_held
lazy from ..mapping.cells import Cells

_OVERRIDES: Final = {"info": {"ok"}, "fail": {"ok", "info"}, "false": {"ok", "info"}, "absent": {"info"}}
"""The statuses that each meaning contradicts, and prevails over in `Cells.ending_meanings`."""


def with_alternatives(meanings: Sequence[str], token: Any, kind: str, *, may_acknowledge: bool) -> list[str]:
    """Complete the meanings that a rule gave to a status or a response of an operation of this kind.

    `may_acknowledge` says that the token may belong to a successful operation, judging by where it occurs.
    """
    default = meanings[0]
    alternatives = []
    is_guessed_failure = default == "fail" and kind not in READ_ONLY_OPS and not _states_rejection(token, kind)
    may_be_queued = default == "ok" and str(token).partition(" ")[0] == "202"  # Accepted
    if is_guessed_failure or may_be_queued or (default == "false" and is_lost(token)):
        alternatives.append("info")
    lacks_success = default in ("fail", "info") and {"ok", "null", "value"}.isdisjoint(meanings)
    if lacks_success and (may_acknowledge or _begins_with_success(token)):
        alternatives.append("ok")
    return [*dict.fromkeys((*meanings, *alternatives))]


def states_failure(token: Any) -> bool:
    """Whether the token itself says that something went wrong. A response of null, false or 0 does not."""
    if type(token) is int and token < 0:
        return True
    is_known = type(token) is not bool and known_meaning(token) in ("fail", "info", "absent")
    return is_known or is_lost(token) or is_negative(token) or means_lock_held(token)


def _states_rejection(token: Any, kind: str) -> bool:
    """Whether the token says that the operation had no effect. Many recorders write `failed` after a timeout too."""
    text = str(token).lower()
    if token == "fail":  # Jepsen's word
        return True
    if kind in REFUSABLE and (text in ("false", "0", "no", "n") or means_lock_held(token)):
        return True
    # An aborted transaction had no effect, but an aborted request may have arrived.
    is_aborted_request = "abort" in text and kind != "txn" and not re.search("transaction|txn", text)
    is_about_one_attempt = re.search("retry|attempt", text) and kind != "txn"
    is_vague = (
        is_aborted_request or is_about_one_attempt or is_lost(token) or any(map(is_unspecific, stems(str(token))))
    )
    return known_meaning(token) in ("fail", "absent") and not is_vague


def _begins_with_success(token: Any) -> bool:
    """`ok after timeout` mentions a failure, but may report a success. `response timeout` does not."""
    words = parts_of(token) if type(token) is str else []
    return bool(words) and re.fullmatch(r"ok|succe\w+|\w+ed", words[0]) is not None and known_meaning(words[0]) == "ok"


def ask_about_split_keys(builder: MappingBuilder) -> None:
    """Offer to ignore each guessed part of the key. A `db` may be a replica, and a `run` may reuse earlier data."""
    fields = builder.fields_for("key")
    guessed = [field for field in fields if not _states_key(builder, field)]
    if not guessed or builder.is_user_specified("key"):
        return
    choices = {"the key" if len(fields) == 1 else "a part of the key": field_option("key", *fields)}
    for count in range(1, len(guessed) + 1):
        for ignored in combinations(guessed, count):
            label = "irrelevant" if count == len(guessed) else f"{_listed(ignored)} irrelevant"
            remaining = [field for field in fields if field not in ignored]
            choices[label] = {**field_option("key", *remaining), **field_option("none", *ignored)}
    subject = f"whether {_listed(guessed)} a part of the key"
    # Two tables never share a row, so their different contents are no split brain.
    are_tables = all(stem(field) in TABLES for field in guessed)
    builder.ambiguities[subject] = Ambiguity(subject, choices, only_excuses=are_tables)


def _states_key(builder: MappingBuilder, field: str) -> bool:
    """Whether the field is named like a key, or is the key's place in a request: an argument, a URL or a hash field."""
    is_in_request = stem(field).isdecimal() or field in builder.fields_for("f")
    are_hashes = all(stems(f)[0] in REDIS_HASH_COMMANDS for f in builder.names)
    return "key" in candidate_meanings(field) or is_in_request or (are_hashes and stem(field) in ("hash", "field"))


def _listed(fields: Sequence[str]) -> str:
    return " and ".join(f"`{field}`" for field in fields) + (" is" if len(fields) == 1 else " are")


class _Source(NamedTuple):
    """Fields that say how operations ended, with one token for each operation."""

    role: str
    fields: tuple[str, ...]
    tokens: Sequence[Any]


def ask_about_overridden_statuses(builder: MappingBuilder, cells: Cells) -> None:
    """Offer to ignore a field that overrides an explicit outcome. It may describe one attempt, or the server.

    So may a status under an unknown name, such as `health=timeout`, which overrides the operation's recorded end.
    A status inside a write's input, such as `input.status=pending`, may be stored data.
    """
    unnamed = [field for field in cells.fields("outcome") if not candidate_meanings(field).keys() & {"outcome", "type"}]
    overriding: set[tuple[str, tuple[str, ...]]] = {("outcome", (field,)) for field in unnamed}
    for role in ("outcome", "error", "unknown", "remark"):
        overriding |= {(role, (field,)) for field in cells.fields(role) if _is_inside_written_value(cells, field)}
    sources = [*_sources(cells)]
    for f, *tokens in {*zip(cells.f, *(source.tokens for source in sources), strict=True)}:
        overriding.update(_overriding_sources(builder, f, sources, tokens))

    for role, fields in sorted(overriding):
        if role == "type" or builder.is_user_specified(role):  # An event's type is its most explicit status.
            continue
        ignored = {**field_option("none", *fields)}
        if remaining := [field for field in builder.fields_for(role) if field not in fields]:
            ignored |= field_option(role, *remaining)
        choices = {"it does": field_option(role, *builder.fields_for(role)), "irrelevant": ignored}
        builder.ask(f"whether `{'+'.join(fields)}` decides the outcome", choices)


def _is_inside_written_value(cells: Cells, field: str) -> bool:
    """Whether the field is nested in one named like an input or a value, and no read has it."""
    *outer, _ = field.split(".")
    meanings = {meaning for name in outer for meaning in candidate_meanings(name)}
    wraps_record = any(name.startswith(f"{'.'.join(outer)}.") for name in cells.fields("f"))
    if meanings.isdisjoint(("input", "value")) or "output" in meanings or wraps_record:
        return False
    tokens = zip(cells.kinds, cells.in_completions(field), strict=True)
    return all(token is None for kind, token in tokens if kind in READ_OPS)


def _sources(cells: Cells) -> Iterator[_Source]:
    """Yield the columns of statuses, errors and remarks, then the timeout flag, and then the responses."""
    separate_fields = {role: iter(cells.fields(role)) for role in ("outcome", "remark")}  # one column for each
    for role, tokens in cells.endings():
        fields = [next(separate_fields[role])] if role in separate_fields else cells.fields(role)
        yield _Source(role, tuple(fields), tokens)
    if cells.fields("unknown"):
        flags = ["info" if flag and not is_blank(flag) else None for flag in cells.at_completion("unknown")]
        yield _Source("unknown", tuple(cells.fields("unknown")), flags)
    if cells.fields("unknown", "error") and not cells.fields("outcome"):
        yield _Source("output", (), ["ok" if has_response else None for has_response in _have_responses(cells)])


def _have_responses(cells: Cells) -> Iterator[bool]:
    """Yield whether each operation has a response that may show a success, as in `write → OK` or `read → 5`.

    The wording of a text is not examined, because the sample of a large file does not have every text.
    """
    for kind, output, result in zip(cells.kinds, cells.outputs(), cells.at_completion("output"), strict=True):
        if kind in READ_OPS:
            yield bool(output) and output != -1 and type(output) is not tuple and not is_blank(output)
        else:
            yield result is True or (type(result) is str and not is_blank(result))


def _overriding_sources(
    builder: MappingBuilder, f: str, sources: Sequence[_Source], tokens: Sequence[Any]
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the role and the fields of each source that prevails over an explicit status of this operation."""
    meanings = builder.outcomes.get(f, {})
    rows = [
        (source, token, token if source.role in ("unknown", "output") else meanings.get(option_token(token)))
        for source, token in zip(sources, tokens, strict=True)
        if token is not None
    ]
    stated = {meaning for source, token, meaning in rows if _is_explicit(source.role, token, meaning)}
    for source, _, meaning in rows:
        overridden = {"ok", "fail"} if source.role == "unknown" else _OVERRIDES.get(meaning or "", set())
        if overridden & stated:
            yield source.role, source.fields


def _is_explicit(role: str, token: Any, meaning: str | None) -> bool:
    """Whether the token states an outcome. `type=return` and `status=error` leave that to other fields."""
    if role == "type":
        return token in ("ok", "fail", "info")
    if role not in ("outcome", "output"):
        return False
    return meaning == "ok" or ((known_meaning(token) == meaning or is_lost(token)) and not is_unspecific(token))
