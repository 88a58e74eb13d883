"""Copies and fingerprints of the memory of nodes and monitors."""

import copyreg
import pickle
from hashlib import blake2b
from types import BuiltinFunctionType, FunctionType
from typing import Any, Final

import cloudpickle  # type: ignore[import-untyped]

from splitbrain.errors import UsageError
from splitbrain.systems.node import Message

_SCALARS: Final = frozenset((int, float, bool, type(None), str, bytes))


def pickled(value: object, owner: str) -> bytes:
    """The bytes from which `pickle.loads` makes copies. Raises UsageError if the value cannot be copied."""
    try:
        try:
            return pickle.dumps(value, 5)
        except pickle.PicklingError, AttributeError:
            return bytes(cloudpickle.dumps(value))  # slower, but copies a defaultdict(lambda: 0)
    except Exception as error:
        raise UsageError(f"the state of {owner} cannot be copied ({error}): keep only plain data in it") from error


def fingerprint(value: object, *, ordered: bool = True) -> bytes:
    """A hash that is equal for equal data.

    True differs from 1, and one list in two places differs from two equal lists. The order of a dict counts if
    `ordered`, because a node may act on it. The order of sets and of attributes does not count.
    """
    seen: dict[int, tuple[int, object]] = {}

    def text(value: Any) -> str:
        kind = type(value)
        if kind in _SCALARS or isinstance(value, Message | type | BuiltinFunctionType):
            return repr(value)
        if kind is tuple:
            return f"({','.join(map(text, value))})"
        if kind is frozenset:
            return f"<{','.join(sorted(map(text, value)))}>"

        if id(value) in seen:
            return f"@{seen[id(value)][0]}"
        seen[id(value)] = (len(seen), value)  # The reference keeps the id from being used again.
        if kind is list:
            return f"[{','.join(map(text, value))}]"
        if kind is set:
            return f"set<{','.join(sorted(map(text, value)))}>"
        if kind is dict:
            items = value.items() if ordered else sorted(value.items(), key=lambda item: repr(item[0]))
            return f"{{{','.join([f'{text(key)}:{text(item)}' for key, item in items])}}}"
        if kind is FunctionType:
            cells = [cell.cell_contents for cell in value.__closure__ or ()]
            return f"{value.__qualname__}:{value.__code__.co_firstlineno}{text((cells, value.__defaults__))}"

        # Any other object is described by its pickle protocol, whose last items are optional.
        reducer = copyreg.dispatch_table.get(kind)  # Some types, such as compiled patterns, have only this.
        reduced: list[Any] = [*(reducer(value) if reducer else value.__reduce_ex__(2)), None, None, None]
        arguments, state, elements, pairs = reduced[1:5]
        if type(state) is dict:
            state = ",".join([f"{name}={text(state[name])}" for name in sorted(state)])
        else:
            state = text(state)
        return f"{kind.__qualname__}{text((*arguments, *(elements or ()), *(pairs or ())))}({state})"

    return blake2b(text(value).encode(), digest_size=16).digest()
