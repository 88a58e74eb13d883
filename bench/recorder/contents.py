"""Checks the results that describe an object's contents, such as `key in store` or `qsize()`, which its model lacks.

The keys of a linearizable store form a linearizable set, and the length of a queue a linearizable counter. So the
calls are translated a second time, without values:

    put("a", 7)             add "a"                     put(job)        grow 1
    get("a") → 7            contains "a" → true         get() → job     grow -1
    delete("a") → True      remove "a" → true           qsize() → 0     len → 0
"""

from collections.abc import Iterator, Mapping, Set
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.checkers.models.model import ANY, Model, Step
from splitbrain.histories.formats.vocabulary import words
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .arguments import history_key
from .attributes import capacity_of
from .call_log import Call
from .exceptions import FULL
from .snapshots import Snapshot
from .translation import NONE_ELEMENT, TranslatedCall, Translation, history_of
from .unchecked_results import UNCHECKED_DELETE, unchecked_methods

_SIZES: Final = {"len": "len", "qsize": "len", "size": "len", "empty": "empty", "is_empty": "empty"}
_GROWTH: Final = {"enqueue": 1, "push": 1, "acquire": 1, "dequeue": -1, "pop": -1, "release": -1}
_PLAIN_STORE: Final = words("read write create delete exchange pop")
_KEYS_NOTE: Final = "the keys are shown as a set: a write adds its key, and a delete removes it"


class Contents(Struct, frozen=True):
    """A history that checks the results of `methods`.

    Without a `model`, it is the history of a set, and a violation is certain. Otherwise a correct object may cause
    one, because a `qsize` may be approximate, or a counter may remove a key at 0.
    """

    history: History
    methods: Set[str]
    model: Model | None = None


def contents_of(translation: Translation, target: object, *, has_default: bool) -> Iterator[Contents]:
    """Yield the histories to check. With `has_default`, a read does not show whether its key exists."""
    specification, operations = translation.specification, {*translation.names.values()}
    if specification.own_model:
        return
    if operations & words("enqueue dequeue push acquire"):
        limit = specification.permits if "acquire" in operations else capacity_of(target)
        yield from _lengths(translation, limit)
    elif "add" in operations and not translation.has_sums:
        yield from _elements_of_set(translation)
    else:
        yield from _keys_of_store(translation, has_default)


def _lengths(translation: Translation, limit: int) -> Iterator[Contents]:
    """Count the elements of a queue or a stack, or the holders of a lock.

    An insert may return the new length. With a `limit`, it succeeds only below that, and raises Full only at it.
    """
    specification = translation.specification
    inserts = {method for method, f in translation.names.items() if f in ("enqueue", "push")}
    counting = inserts & unchecked_methods(translation)
    bounded = inserts - specification.names.keys() if limit > 0 and not specification.keyed else set()
    helpers = _helpers(translation, {**_SIZES, "full": "full", "locked": "full"}, of_keys=False)
    if not (methods := counting | bounded | _methods(translation, helpers)):
        return

    def step(length: int, operation: Operation) -> tuple[Step, ...]:
        if isinstance(operation.input, int):
            length += operation.input
        results = {"grow": ANY, "len": length, "empty": length == 0, "full": 0 < limit <= length}
        return () if bounded and length > limit else ((results[operation.f], length),)

    updates = {call: _growth(operation) for call, operation in translation.operations.items()}
    for call, end in translation.returns.items():
        if call.name in counting and end.result:
            updates[call] = replace(updates[call], f="len", output=end.result.value)
        elif call.name in bounded and end.error and issubclass(end.error, FULL):
            updates[call] = TranslatedCall("full", None, None, output=True)
    model = Model("length", {"grow", "len", "empty", "full"}, len(_initial_elements(translation)), step)
    yield Contents(history_of(translation.log, updates | helpers), methods, model)


def _growth(operation: TranslatedCall) -> TranslatedCall:
    amount = _GROWTH.get(operation.f, 0)
    if operation.f == "drain" and isinstance(operation.output, tuple):
        amount = -len(operation.output)
    elif operation.f in ("dequeue", "pop") and operation.outcome == "ok" and operation.output is None:
        amount = 0
    return TranslatedCall("grow", operation.key, amount, operation.outcome)


def _elements_of_set(translation: Translation) -> Iterator[Contents]:
    if helpers := _helpers(translation, _SIZES, of_keys=False):
        updates = {call: each for call, each in translation.operations.items() if each.f in ("add", "remove")}
        model = _set_model(_initial_elements(translation), evicts=False)
        yield Contents(history_of(translation.log, updates | helpers), _methods(translation, helpers), model)


def _keys_of_store(translation: Translation, has_default: bool) -> Iterator[Contents]:
    specification = translation.specification
    helpers = _helpers(translation, {**_SIZES, "keys": "keys"}, of_keys=True)
    lookups = {
        call: TranslatedCall("contains", None, _member(call.args[0]), output=bool(result.value))
        for call, result in translation.helper_results.items()
        if call.name == "contains" and len(call.args) == 1 and specification.keyed and result.value in (False, True)
    }
    deletes = {method for method in translation.names if _is_checked_delete(translation, method)}
    methods = deletes | _methods(translation, lookups)
    if not methods and not helpers:
        return

    stores_none = specification.placeholder or any(snapshot.value is None for _, snapshot in translation.inputs())
    reads_show_keys = not (has_default or stores_none or translation.has_sums)
    operations = {call: _effect_on_key(translation, call, reads_show_keys) for call in translation.arguments} | lookups
    if specification.evicts:  # A key that is missing stays missing until the next write, so a miss is a removal.
        misses = {call: each for call, each in operations.items() if each.output is False}
        operations |= {call: replace(each, f="remove", output=None) for call, each in misses.items()}

    initial = tuple(_member(key) for key, _ in specification.initial or () if key or not specification.keyed)
    if methods and specification.keyed and reads_show_keys and {*translation.names.values()} <= _PLAIN_STORE:
        yield Contents(history_of(translation.log, operations, [_KEYS_NOTE]).with_initial(initial or None), methods)
        methods = set()
    if methods or helpers:
        history = history_of(translation.log, operations | _with_members(translation, helpers), [_KEYS_NOTE])
        yield Contents(
            history, methods | _methods(translation, helpers), _set_model(initial, evicts=bool(specification.evicts))
        )


def _effect_on_key(translation: Translation, call: Call, reads_show_keys: bool) -> TranslatedCall:
    """Translate a call to a store. A `touch` may or may not add its key, as a read of a `defaultdict` does."""
    original = translation.operations[call]
    effect = TranslatedCall("add", None, _member(translation.arguments[call].key), original.outcome)
    if original.f == "cas" and original.output is False:
        return replace(effect, outcome="fail")
    if original.f == "compare-exchange" or (original.f == "read" and not reads_show_keys):
        return replace(effect, f="touch")
    if original.f != "read" and translation.names[call.name] not in ("delete", "pop"):
        return effect

    existed = None
    if original.outcome == "ok" and original.f != "delete" and reads_show_keys:
        existed = original.output is not None
    elif original.outcome == "ok" and _is_checked_delete(translation, call.name):
        result = translation.returns[call].result
        existed = bool(result.value) if result else None
    return replace(effect, f="contains" if original.f == "read" else "remove", output=existed)


def _set_model(initial: tuple[Value, ...], *, evicts: bool) -> Model:
    """Return a set that also has a length. If it `evicts`, it may lack members that no call has missed yet."""

    def step(members: frozenset[Value], operation: Operation) -> tuple[Step, ...]:
        member, output = operation.input, operation.output
        match operation.f:
            case "add":
                return ((ANY, members | {member}),)
            case "touch":
                return (ANY, members), (ANY, members | {member})
            case "remove" | "contains":
                remaining = members - {member} if operation.f == "remove" else members
                return ((ANY if output is None else member in members, remaining),)
        observed = {"len": len(members), "empty": not members, "keys": _in_order(members)}
        return ((ANY if evicts and _may_be_part(operation, members) else observed[operation.f], members),)

    functions = words("add touch remove contains len empty keys")
    return Model("contents", functions, frozenset(initial), step, beside=lambda operation: operation.output)


def _may_be_part(operation: Operation, members: Set[Value]) -> bool:
    """Return whether the result describes a subset of the members."""
    match operation.f, operation.output:
        case "keys", tuple(keys):
            return keys == _in_order(members & {*keys})
        case "len", int(length):
            return 0 <= length <= len(members)
    return operation.f == "empty" and operation.output is True


def _helpers(translation: Translation, names: Mapping[str, str], *, of_keys: bool) -> dict[Call, TranslatedCall]:
    """Translate the calls of helper methods without arguments. `names` has the operation of each method.

    In a keyed object, such a call describes the keys, and not the queue or set that each of them holds.
    """
    return {
        call: TranslatedCall(names[call.name], None, None, output=result.value)
        for call, result in translation.helper_results.items()
        if call.name in names and not call.args and not call.kwargs and translation.specification.keyed == of_keys
    }


def _with_members(translation: Translation, helpers: Mapping[Call, TranslatedCall]) -> dict[Call, TranslatedCall]:
    """Spell and order the results of `keys()` like the members of the set. Redis returns the key 1 as `b"1"`."""
    keys = filter(None, (arguments.key for arguments in translation.arguments.values()))
    members = {str(key.value): _member(key) for key in keys}
    return {
        call: replace(each, output=_in_order([members.get(str(key), key) for key in each.output]))
        if isinstance(each.output, tuple)
        else each
        for call, each in helpers.items()
    }


def _is_checked_delete(translation: Translation, method: str) -> bool:
    is_unchecked = translation.specification.names.get(method) == UNCHECKED_DELETE
    return translation.names[method] == "delete" and not is_unchecked and translation.returns_booleans(method)


def _initial_elements(translation: Translation) -> tuple[Value, ...]:
    values = (snapshot.value for _, snapshot in translation.specification.initial or ())
    return next((value for value in values if isinstance(value, tuple)), ())


def _methods(translation: Translation, helpers: Mapping[Call, TranslatedCall]) -> set[str]:
    """Return the methods of which every call was translated."""
    return {call.name for call in helpers} - {call.name for call in translation.helper_results if call not in helpers}


def _in_order(members: Set[Value] | list[Value]) -> tuple[Value, ...]:
    return tuple(sorted(members, key=repr))


def _member(key: Snapshot | None) -> Value:
    member = history_key(key)
    return NONE_ELEMENT if member is None else member
