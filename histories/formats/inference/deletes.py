"""Asks whether the answers of deletes tell if the key was there.

S3 answers 204 and many stores answer true whatever was there, so only a word for "not found" raises the question.
"""

from typing import Any, Final

from ...reading import ALL, word
from ..vocabulary import CONDITIONAL, READING, WRITING
from .survey import Survey, known_text

_OF_KEYS: Final = READING | WRITING | CONDITIONAL | {"cas", "append", "delete"}
"""The operations of stores in which a delete removes a whole key."""


def ask_about_deletes(survey: Survey) -> None:
    """`delete → 404`, false or 0 may have found nothing, and then the other deletes may have found a value."""
    if not survey.kinds <= _OF_KEYS:
        return
    draft = survey.draft
    for f in survey.named({"delete"}):
        survey.decide(f, ALL, ["value"], anywhere=False)
        endings = {said: meant for said, meant in draft.outcomes.get(f, {}).items() if meant == "absent"}
        answers = {word(each): "ok" for each in survey.said[f] if _says_absent(survey, f, each)}
        usual = {said: meant for said, meant in (endings | answers).items() if not draft.given_meaning(f, said)}
        if not usual:
            continue
        telling = dict.fromkeys((*usual, *["false"] * bool(endings)), "false")  # such an ending answers false
        choices = {
            "success, whether or not the key existed": usual,
            f"`{min(usual)}` found nothing": telling,
            "and the others found a value": telling | {ALL: "true"},
        }
        options = {
            label: {("answers", f"{word(f)}:{said}"): meant for said, meant in words.items()}
            for label, words in choices.items()
        }
        draft.ask(f"what the responses to {f} mean", options)


def _says_absent(survey: Survey, f: str, answer: Any) -> bool:
    """Whether this answer of a delete may say that there was no value. Go writes false and 0 for every operation."""
    others = survey.said[f] - {answer}
    if answer is None:  # beside the values that other deletes have removed
        return bool(others) and others <= survey.written
    if type(answer) is str:
        return known_text(answer) == "absent"
    is_placeholder = any(answer in survey.said[each] for each in survey.named(WRITING))
    return answer == 0 and (1 in others or (answer is False and not is_placeholder))
