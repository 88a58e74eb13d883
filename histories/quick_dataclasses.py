"""Frozen dataclasses for the modules that every check loads, without the import of `dataclasses`.

That import and the making of eight classes took a fifth of a small check. The classes here have general methods in
place of generated ones. They are dataclasses for everybody else (`dataclasses.replace`, `fields`, subclasses, msgspec),
because a real one with the same fields is made as soon as somebody asks.
"""

from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any

from msgspec import Struct
from msgspec.structs import asdict

__all__ = ["dataclass", "field", "replace"]


class _Field(Struct, frozen=True, kw_only=True):
    default_factory: Callable[[], object]
    compare: bool = True
    repr: bool = True


def _dataclass(*, frozen: bool, repr: bool = True) -> Callable[[type], type]:
    assert frozen, "other dataclasses are not supported"
    return lambda kind: _with_methods(kind, repr)


def _with_methods(kind: Any, shown: bool) -> Any:
    types = {name: hint for name, hint in kind.__annotations__.items() if "ClassVar" not in _name_of(hint)}
    given = {name: vars(kind)[name] for name in types if name in vars(kind)}
    special = {name: each for name, each in given.items() if isinstance(each, _Field)}
    compared = [name for name in types if name not in special or special[name].compare]
    for name in special:
        delattr(kind, name)

    @cache
    def real() -> Any:
        import dataclasses

        fields = {name: dataclasses.field(**asdict(each)) for name, each in special.items()}
        body = {**given, **fields, "__annotations__": types, "__module__": kind.__module__, "__doc__": kind.__doc__}
        return dataclasses.dataclass(frozen=True, repr=shown)(type(kind.__name__, (), body))

    def init(self: Any, /, *arguments: object, **named: object) -> None:
        values = dict(zip(types, arguments, strict=False), **named)
        whole = {**given, **values}
        if len(values) != len(arguments) + len(named) or whole.keys() != types.keys():
            real()(*arguments, **named)  # raises the usual TypeError
        whole.update((name, each.default_factory()) for name, each in special.items() if name not in values)
        vars(self).update((name, whole[name]) for name in types)
        if hasattr(kind, "__post_init__"):
            self.__post_init__()

    def key(self: object) -> tuple[object, ...]:
        return tuple([getattr(self, name) for name in compared])

    def refusing(verb: str, change: Callable[..., None]) -> Callable[..., None]:
        def method(self: object, name: str, *value: object) -> None:
            if type(self) is kind or name in types:
                from dataclasses import FrozenInstanceError

                raise FrozenInstanceError(f"cannot {verb} field {name!r}")
            change(self, name, *value)

        return method

    methods = {
        "__init__": init,
        "__eq__": lambda self, other: key(self) == key(other) if type(other) is type(self) else NotImplemented,
        "__hash__": lambda self: hash(key(self)),
        "__setattr__": refusing("assign to", object.__setattr__),
        "__delattr__": refusing("delete", object.__delattr__),
        "__replace__": _replace,
        "__match_args__": tuple(types),
        "__dataclass_fields__": _Later(lambda: real().__dataclass_fields__),
        "__dataclass_params__": _Later(lambda: real().__dataclass_params__),
        **({"__repr__": lambda self: real().__repr__(self)} if shown else {}),
    }
    for name, method in methods.items():
        if vars(kind).get(name) is None:
            setattr(kind, name, method)
    kind.__signature__ = _Later(lambda: import_module("inspect").signature(real()), only=kind)
    return kind


def _name_of(hint: object) -> str:
    """A text as it is, and the outermost name of any other annotation."""
    return hint if isinstance(hint, str) else str(getattr(getattr(hint, "__origin__", None), "_name", ""))


class _Later:
    """An attribute of a class that is found when it is asked for. Subclasses of the class `only` have None instead."""

    def __init__(self, find: Callable[[], object], only: type | None = None) -> None:
        self._find = find
        self._only = only

    def __get__(self, instance: object, kind: type) -> object:
        return self._find() if self._only in (None, kind) else None


def _replace(old: Any, /, **changes: object) -> Any:
    if type(vars(type(old)).get("__dataclass_fields__")) is not _Later:  # a subclass may have more fields
        import dataclasses

        return dataclasses.replace(old, **changes)
    return type(old)(**{**{name: getattr(old, name) for name in old.__match_args__}, **changes})


if TYPE_CHECKING:
    from dataclasses import dataclass, field, replace
else:
    dataclass, field, replace = _dataclass, _Field, _replace
