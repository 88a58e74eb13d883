"""Checks `key in store` and the results of deletes, which the bundled models of a store lack.

The keys of a linearizable store form a linearizable set, so the calls are translated a second time, without values:

    put("a", 7)             add "a"
    get("a") → 7            contains "a" → true
    delete("a") → True      remove "a" → true
"""

from collections.abc import Set
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.formats.vocabulary import words
from splitbrain.histories.operation import Value

from .arguments import history_key
from .call_log import Call
from .snapshots import Snapshot
from .translation import NONE_ELEMENT, TranslatedCall, Translation

UNCHECKED_DELETE: Final = "invalidate"
"""The name in `f` for a delete whose result does not say whether the key existed."""

_STORE_OPERATIONS: Final = words("read write create delete exchange pop")


class PresenceTranslation(Translation):
    """The calls to a keyed store, as operations on the set of its keys."""

    def _names(self, methods: Set[str]) -> dict[str, str]:
        return super()._names(methods) | {"contains": "read"}  # Its only argument is the key.

    def _notes(self) -> list[str]:
        return [*super()._notes(), "the keys are shown as a set: a write adds its key, and a delete removes it"]

    def _initial(self) -> Value:
        return tuple(_element(key) for key, _ in self.specification.initial or ()) or None

    def _translated(self, call: Call) -> TranslatedCall:
        original = self._operation(call)
        operation = TranslatedCall("add", None, _element(self.arguments[call].key), original.outcome)
        if original.input is not None:
            return operation
        existed = self._existed(call, original) if original.outcome == "ok" else None
        if existed is False and self.specification.evicts:
            return replace(operation, f="remove")
        return replace(operation, f="contains" if original.f == "read" else "remove", output=existed)

    def _existed(self, call: Call, operation: TranslatedCall) -> bool | None:
        result = self.returns[call].result
        if result and (call.name == "contains" or _is_checked_delete(self, call.name)):
            return bool(result.value)
        return None if operation.f == "delete" else operation.output is not None


def needs_presence_check(translation: Translation) -> bool:
    """Return whether some results state that a key exists, in a store where that is the same as having a value."""
    specification = translation.specification
    if not specification.keyed or specification.own_model or not {*translation.names.values()} <= _STORE_OPERATIONS:
        return False
    if any(key is None or snapshot.value is None for key, snapshot in translation.inputs()):
        return False
    has_contains = any(isinstance(event, Call) and event.name == "contains" for event in translation.log)
    return has_contains or any(_is_checked_delete(translation, method) for method in translation.names)


def _is_checked_delete(translation: Translation, method: str) -> bool:
    is_delete = (
        translation.names[method] == "delete" and translation.specification.names.get(method) != UNCHECKED_DELETE
    )
    return is_delete and translation.returns_booleans(method)


def _element(key: Snapshot | None) -> Value:
    element = history_key(key)
    return NONE_ELEMENT if element is None else element
