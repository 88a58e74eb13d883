"""Asks whether a rejection is a claim about the object's state, which the model can check.

    acquire → busy          the lock was held
    incr → NOT_FOUND        the key was missing

By default these are failures, which a model allows in any state. It would then not notice a lock that is never granted.
With the meaning `false`, they are results. A correct system is valid either way, unless its rejections can be spurious.
"""

from collections.abc import Iterator
from typing import Final

from ...field_mapping import Ambiguity, UnsupportedChoice, option_token
from ..vocabulary import CONDITIONAL, LOCK_HELD_TOKENS, MUTATING_OPS, NEED_A_KEY, known_meaning, normalize_name, words
from .builder import MappingBuilder

_NO_LOCK: Final = LOCK_HELD_TOKENS | words("false no null nil 0")
"""Responses to a client that fails to acquire a lock or does not hold it."""
_UNCHECKABLE: Final = UnsupportedChoice(
    "whether the key existed", "no bundled model checks that: record the operation as a create or a cas", only_adds=True
)


def ask_about_rejections(builder: MappingBuilder) -> None:
    """Add one question for all such rejections, except those whose meaning the user has declared."""
    rejections = [each for each in _rejections(builder) if not builder.user_meaning(each[0], each[1])]
    if not rejections:
        return
    as_failures, as_results, doubt = {}, {}, None
    for f, token, meaning, is_checkable in rejections:
        key = "answers", f"{option_token(f)}:{token}"
        as_failures[key] = meaning
        if not is_checkable:
            doubt = _UNCHECKABLE
            continue
        as_results[key] = "false"
        if token in builder.outcomes.get(f, ()):  # Such an outcome becomes the response `false`.
            as_results["answers", f"{option_token(f)}:false"] = "false"
    choices = {"possible in any state": as_failures} | ({"a report of the state": as_results} if as_results else {})
    subject = "what " + " and ".join(f"`{f} → {token}`" for f, token, _, _ in rejections) + " says"
    builder.ambiguities[subject] = Ambiguity(subject, choices, doubt, only_adds=True)


def _rejections(builder: MappingBuilder) -> Iterator[tuple[str, str, str, bool]]:
    """Yield the operation, token and meaning of each rejection, and whether a model can check it."""
    for f, meanings in (*builder.outcomes.items(), *builder.responses.items()):
        kind = builder.names.get(f)
        if kind not in MUTATING_OPS - {"exchange", "compare-exchange"}:
            continue
        for token, meaning in meanings.items():
            name = normalize_name(token)[0]
            says_missing = known_meaning(token.strip('"')) == "absent"
            # A conditional write or a delete that reports a missing key has a result, which the model checks.
            has_result = kind in CONDITIONAL | {"delete"} or f in builder.ambiguous_names
            is_unchecked = meaning == "fail" or (meaning in ("null", "absent") and not has_result)
            if kind in ("acquire", "release"):
                if meaning == "fail" and name in _NO_LOCK:
                    yield f, token, meaning, True
            elif is_unchecked and (says_missing or name in ("notstored", "exists")):
                yield f, token, meaning, kind in NEED_A_KEY | {"cas"} and name != "exists"
