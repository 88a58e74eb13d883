"""Finds the results that a model ignores although they may reveal the state, such as `put(key, value) → 7`."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from splitbrain.histories.operation import Value

from .arguments import history_key
from .call_log import Call, Return
from .snapshots import Snapshot
from .translation import RETURNING_VALUES, Translation, call_of

UNCHECKED_DELETE: Final = "invalidate"
"""The name in `f` for a delete whose result does not say whether the key existed."""


def unchecked_methods(translation: Translation) -> set[str]:
    """Return the helper methods, and the updates that return more than an acknowledgement and are not in `f`."""
    helpers = {call.name for call in translation.helper_results}
    if translation.specification.own_model:
        return helpers
    ignored, results = set[str](), defaultdict[str, dict[Call, Snapshot]](dict)
    for call, end in translation.returns.items():
        operation = translation.operations[call]
        if end.result and operation.outcome == "ok" and operation.f not in RETURNING_VALUES:
            results[call.name][call] = end.result
            if operation.output is None or operation.f in ("acquire", "release"):
                ignored.add(call.name)
    undeclared = ignored - translation.specification.names.keys()
    return helpers | {each for each in undeclared if not _are_acknowledgements(translation, each, results[each])}


def name_that_ignores(translation: Translation, method: str) -> str | None:
    """Return the entry of `f` with which the user can leave a method's results unchecked."""
    f = translation.names.get(method)
    return UNCHECKED_DELETE if f == "delete" else f


def _are_acknowledgements(translation: Translation, method: str, results: dict[Call, Snapshot]) -> bool:
    """Return whether the results are all the same, repeat an argument, or number the updates."""
    types = {type(result.source) for result in results.values()}
    if translation.names[method] == "acquire" or method in translation.false_updates:
        return len(types) == 1  # Each holder may get its own token, and guesses.py tries the meanings of False.
    is_constant = len({repr(result.value) for result in results.values()}) == 1
    is_echo = all(result.value in (each.value for each in call.args) for call, result in results.items())
    events = [event for event in translation.events if call_of(event) in results]
    return is_constant or is_echo or (types == {int} and _are_versions(translation, events, results))


def _are_versions(translation: Translation, events: Sequence[Call | Return], results: dict[Call, Snapshot]) -> bool:
    """Return whether each call got its own number, and a greater one than all earlier calls on its key."""
    numbers = {call: result.value for call, result in results.items() if isinstance(result.value, int)}
    keys = {call: history_key(translation.arguments[call].key) for call in results}
    greatest: dict[Value, int] = {}
    for event in events:
        if isinstance(event, Return):
            key, number = keys[event.call], numbers[event.call]
            greatest[key] = max(number, greatest.get(key, number))
        elif keys[event] in greatest and numbers[event] <= greatest[keys[event]]:
            return False
    return len({(keys[call], numbers[call]) for call in results}) == len(results)
