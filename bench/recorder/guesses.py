"""Lists the other meanings that the calls may have. If one of them changes the verdict, the check is inconclusive.

For example, a read raises KeyError, and the user has not said what that means. It is taken for a missing key. If the
history is then invalid, it is checked again with an unknown outcome for that read, and the user is asked if it passes.
"""

from collections.abc import Iterator, Mapping
from typing import Final, Literal

from msgspec import Struct

from splitbrain.checkers.models import by_name

from . import locks
from .attributes import has_attribute
from .translation import Translation
from .unchecked_results import UNCHECKED_DELETE, name_that_ignores

_CACHE_LIMITS: Final = ("maxsize", "max_size", "capacity", "size_limit", "ttl")
_RETURNING_PREVIOUS: Final = {"inc": "fetch-add", "add": "fetch-add", "cas": "compare-exchange"}
_SIMILAR_MODELS: Final = {
    "stack": ("queue", "priority-queue", "priority-queue:max"),
    "rmw-register": ("rmw-register:0",),
}
"""For an inferred model, the others that have the same methods."""


class Guess(Struct, frozen=True):
    """An undeclared meaning. `others` has the arguments of `Specification.extended` that select each alternative.

    The user is asked the `question` about a violation if an alternative passes, and about a pass if none does.
    """

    question: str
    others: tuple[Mapping[str, object], ...]
    disputes: Literal["valid", "invalid"] = "invalid"


def guesses_in(translation: Translation, target: object, inferred_model: str) -> Iterator[Guess]:
    """Yield the guesses, with the likeliest causes of a violation first."""
    specification = translation.specification
    if specification.evicts is None and any(has_attribute(target, limit) for limit in _CACHE_LIMITS):
        question = "the missing keys may have been evicted: pass evicts=True or evicts=False to Recorder"
        yield Guess(question, ({"evicts": True},))
    yield from _about_exceptions(translation)
    if specification.own_model:
        return
    yield from _about_results(translation)
    if shared := locks.handover_model(translation):
        question = f"a caller released a lock that it did not hold: if that is allowed, call verify({shared.name!r})"
        yield Guess(question, ({"model": shared},))
    if similar := _SIMILAR_MODELS.get(inferred_model):
        calls = " or ".join(f"verify({name!r})" for name in (inferred_model, *similar))
        models = tuple({"model": by_name(name)} for name in similar)
        yield Guess(f"the verdict depends on the model: call {calls}", models)


def about_unchecked_results(translation: Translation, method: str) -> Guess:
    """Dispute a pass that ignored the results of a method, unless they fit as the previous values of a key."""
    advice = f"pass f={{{method!r}: {name_that_ignores(translation, method)!r}}} to Recorder to ignore them"
    exchange = {"write": "exchange", "delete": "pop"}.get(translation.names.get(method, ""))
    if not exchange:
        return Guess(f"the results of {method}() were not checked: {advice}", (), "valid")
    question = f"the results of {method}() differ, but are not the previous values: fix the object, or {advice}"
    return Guess(question, ({"names": {method: exchange}, "model": None},), "valid")


def _about_exceptions(translation: Translation) -> Iterator[Guess]:
    if not (assumed := translation.assumed_errors):
        return
    options = ", ".join(sorted({f"{meaning}={error.__name__}" for error, meaning in assumed}))
    names = " and ".join(sorted({error.__name__ for error, _ in assumed}))
    yield Guess(
        f"the verdict depends on the meaning of {names}: pass {options} to Recorder, or unknown= if such a call may "
        "have had any effect",
        ({"unknown": tuple(error for error, _ in assumed)},),
    )


def _about_results(translation: Translation) -> Iterator[Guess]:
    specification, declared = translation.specification, translation.specification.names
    for method in sorted(translation.false_updates):
        question = (
            f"the verdict depends on what False from {method}() means: pass failed=False (no effect) or unknown=False "
            f"(possible effect) to Recorder, or f={{{method!r}: {translation.names[method]!r}}} if it took effect"
        )
        yield Guess(question, ({"unknown": (False,)},))
        if method not in declared:
            yield Guess(question, ({"failed": (False,)},), disputes="valid")

    if methods := " and ".join(f"{method}()" for method in sorted(translation.ambiguous_reads)):
        yield Guess(
            f"{methods} returned a value that was stored, but that also means a missing value, and neither meaning "
            "fits: fix the object, or never store that value",
            ({"placeholder": "missing"}, {"placeholder": "stored"}),
            disputes="valid",
        )

    has_text = any(isinstance(value, str | tuple) for results in translation.results.values() for value in results)
    if specification.as_text is None and has_text:
        question = "a result is a written value in another type: fix the object, or pass as_text=True to Recorder"
        yield Guess(question, ({"as_text": True},))

    variants = {
        method: _RETURNING_PREVIOUS[f]
        for method, f in translation.names.items()
        if f in _RETURNING_PREVIOUS and bool not in map(type, translation.results[method])
    }
    if variants.keys() - declared.keys():
        question = f"updates may return the previous value: pass f={variants} to Recorder, and name no model"
        yield Guess(question, ({"names": variants, "model": None},))

    for method, f in translation.names.items():
        is_constant = [*map(type, translation.results[method])] != [bool, bool]
        if f == "delete" and method not in declared and translation.returns_booleans(method) and is_constant:
            yield Guess(
                f"the result of {method}() may not mean that the key existed: pass f={{{method!r}: 'delete'}} to "
                f"Recorder if it does, or f={{{method!r}: {UNCHECKED_DELETE!r}}} to ignore it",
                ({"names": {method: UNCHECKED_DELETE}},),
            )
