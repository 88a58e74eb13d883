"""Splits a call's arguments into the key, the inputs and the default result, however they were passed."""

import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from inspect import Parameter, Signature, signature
from typing import Final

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.histories.formats.vocabulary import COUNTER_OPS, READ_OPS, words
from splitbrain.histories.operation import Value

from .call_log import Call
from .snapshots import Snapshot, Snapshots
from .specification import INPUT_COUNTS, Specification, is_among

_WAITING: Final = words("timeout block blocking retry poll_interval")
_EXPIRY: Final = words("ttl expire expires expiry expiration ex px")
_AMOUNTS: Final = words("amount amt by count decrement delta diff inc incr increment n num number step v val value x")
_ANY_ARGUMENTS: Final = signature(lambda *_args, **_kwargs: None)
_NATIVE_ACQUIRES: Final = (type(threading.Lock()).acquire.__qualname__, type(threading.RLock()).acquire.__qualname__)
_ACQUIRE_ARGUMENTS: Final = signature(lambda blocking=True, timeout=-1: None)


class Arguments(Struct, frozen=True):
    """`default` is the result that stands for a missing value, as in `get(key, default)`."""

    key: Snapshot | None
    inputs: list[Snapshot]
    default: Snapshot | None = None
    guessed_amount: str = ""
    """The argument that was taken for a counter's amount only because of its position, if that matters."""


class _Argument(Struct, frozen=True):
    name: str  # "" for an element of `*args`
    snapshot: Snapshot
    is_default: bool = False
    is_extra_keyword: bool = False


class ArgumentReader:
    """Binds calls to the signatures of their methods."""

    def __init__(self, specification: Specification, snapshots: Snapshots) -> None:
        self._specification = specification
        self._snapshots = snapshots
        self._signatures: dict[object, Signature] = {}

    def read(self, call: Call, f: str) -> Arguments:
        """Raises UsageError if the arguments do not fit the operation `f`."""
        arguments = sorted(
            self._bind(call), key=lambda argument: argument.name != "key" or not self._specification.keyed
        )
        key = None
        if self._specification.keyed:
            if not arguments:
                raise UsageError(f"{call.name}() has no key: omit keyed=True, and model the whole object")
            key = arguments.pop(0).snapshot
        if self._specification.own_model:
            return Arguments(key, [*map(_with_keyword, arguments)])

        count = INPUT_COUNTS[f]
        candidates = [argument for argument in arguments if not argument.is_extra_keyword]
        inputs = _inputs(f, candidates)
        if len(inputs) < count and f not in COUNTER_OPS:
            advice = "omit keyed=True if the first one is not a key" if key else "use record() to state them"
            raise UsageError(f"{call.name}() has too few arguments for the operation {f}: {advice}")

        default = None
        for option in arguments:
            is_unnamed_default = key is not None and not option.name and call.name in ("get", "pop")
            if f in READ_OPS and (option.name == "default" or is_unnamed_default):
                default = option.snapshot
            elif not option.is_default and not any(option is each for each in inputs):
                self._require_harmless(call, f, option)
        guess = _guessed_amount(f, inputs[0], candidates) if inputs and call.method else ""
        return Arguments(key, [argument.snapshot for argument in inputs], default, guess)

    def _require_harmless(self, call: Call, f: str, option: _Argument) -> None:
        """An option such as `nx=True` changes the meaning of a call, so ignoring it could cause a false alarm."""
        if option.name in _WAITING:
            return
        advice = "state the operation with record(), or verify with your own model"
        if _is_expiry(option):
            if self._specification.evicts is not None:
                return
            if f in COUNTER_OPS:
                advice = f"pass evicts=False to Recorder if nothing expires during the test, {advice}"
            else:
                advice = "pass evicts=True to Recorder, or evicts=False if nothing expires during the test"
        elif not self._specification.keyed:
            advice = f"pass keyed=True to Recorder if the first argument is a key, {advice}"
        argument = option.name or repr(option.snapshot.value)
        raise UsageError(f"the argument {argument} of {call.name}() has no meaning in the model: {advice}")

    def _bind(self, call: Call) -> Iterator[_Argument]:
        """Yield the arguments in the signature's order, with defaults, but without options that only limit waiting."""
        try:
            bound = self._signature(call.method).bind(*call.args, **call.kwargs)
        except TypeError:  # A decorator may accept other arguments than it declares.
            bound = _ANY_ARGUMENTS.bind(*call.args, **call.kwargs)
        for name, parameter in bound.signature.parameters.items():
            if parameter.kind is Parameter.VAR_POSITIONAL:
                yield from (_Argument("", snapshot) for snapshot in bound.arguments.get(name, ()))
            elif parameter.kind is Parameter.VAR_KEYWORD:
                keywords = bound.arguments.get(name, {})
                for keyword in sorted(keywords.keys() - _WAITING):
                    yield _Argument(keyword, keywords[keyword], is_extra_keyword=keyword != "value")
            elif name not in _WAITING or parameter.default is Parameter.empty:
                snapshot = bound.arguments.get(name) or self._snapshots.take(parameter.default)
                yield _Argument(name, snapshot, is_default=is_among(snapshot.source, (parameter.default,)))

    def _signature(self, method: Callable[..., object] | None) -> Signature:
        if getattr(method, "__qualname__", "") in _NATIVE_ACQUIRES:
            return _ACQUIRE_ARGUMENTS
        with suppress(TypeError, ValueError):  # Some built-in methods have no signature.
            if method is not None and method not in self._signatures:
                self._signatures[method] = signature(method)
            return self._signatures.get(method, _ANY_ARGUMENTS)
        return _ANY_ARGUMENTS


def history_key(key: Snapshot | None) -> Value:
    """Convert a key so that keys are equal as in a dictionary: 1 is 1.0 and True, but `b"a"` is not `"a"`."""
    if key is None:
        return None
    source, value = key.source, key.value
    if isinstance(source, bytes):
        return repr(source)
    if isinstance(value, tuple):
        parts = source if isinstance(source, tuple) else value
        return tuple(map(history_key, map(Snapshot, parts, value, strict=False)))
    if isinstance(value, bool | float):
        return int(value) if value == int(value) else f"<float {value}>"
    return value


def _is_expiry(argument: _Argument) -> bool:
    """Match names such as `ttl`, `ttl_seconds` and `expires_in`."""
    return argument.name.partition("_")[0] in _EXPIRY


def _inputs(f: str, candidates: list[_Argument]) -> list[_Argument]:
    """Take the first arguments. An expiry is one only if the operation has no other, as in `set_ttl(key, ttl)`."""
    count = INPUT_COUNTS[f]
    inputs = [argument for argument in candidates if not _is_expiry(argument)][:count]
    are_plausible = len(inputs) == count and all(not each.is_default or each.name in _AMOUNTS for each in inputs)
    return inputs if are_plausible or f in COUNTER_OPS else candidates[:count]


def _guessed_amount(f: str, argument: _Argument, candidates: list[_Argument]) -> str:
    is_only_operand = len(candidates) == 1 and not argument.is_default and not _is_expiry(argument)
    if f not in COUNTER_OPS and (f != "add" or is_only_operand):
        return ""
    if argument.name in _AMOUNTS or argument.snapshot.value in (None, 1):  # Without an amount, it is 1 too.
        return ""
    return argument.name or repr(argument.snapshot.value)


def _with_keyword(argument: _Argument) -> Snapshot:
    """An element of `**kwargs` has no position, so it becomes a (name, value) pair."""
    pair = (argument.name, argument.snapshot.value)
    return Snapshot(pair, pair) if argument.is_extra_keyword else argument.snapshot
