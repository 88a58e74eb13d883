"""Records the use of a *guard*: a context manager that `acquire` returns, and whose exit releases the lock."""

from collections.abc import Callable, Mapping
from functools import partial
from inspect import signature
from typing import Any

from .attributes import optional_attribute
from .specification import standard_name
lazy from .call_log import Call, CallLog


def may_return_guard(target: object, names: Mapping[str, str], keyed: bool, method: str) -> bool:
    """Return whether the method acquires a lock. A pool's `release` takes the result back, so that gets no proxy."""
    if standard_name(names.get(method, method)) != "acquire":
        return False
    release = optional_attribute(target, next((name for name, f in names.items() if f == "release"), "release"))
    try:
        if callable(release):
            signature(release).bind(*["key"] if keyed else [])
    except TypeError, ValueError:
        return False
    return True


def is_guard(result: object) -> bool:
    """An object with other methods may be a pooled connection, and one with a flag may report a failed acquire."""
    members = {*dir(type(result))}
    if members.isdisjoint({"__exit__", "__aexit__"}) or "__bool__" in members:
        return False
    attributes = getattr(result, "__dict__", {})
    flags = {name for name, value in attributes.items() if isinstance(value, bool)}
    return all(name.startswith("_") or name == "release" for name in members | flags)


class Guard:
    """A proxy for a guard. The lock may be taken by `acquire` or by `__enter__`, so the operation spans both."""

    def __init__(self, guard: Any, acquire: Call, log: CallLog) -> None:
        self.__guard = guard
        self.__acquire = acquire
        self.__log = log
        self.__was_entered = False
        self.__unreleased = [acquire]

    def __enter__(self) -> Any:
        call = self.__entering()
        with self.__log.running(call):
            value = self.__guard.__enter__()
        return self.__entered(call, value)

    async def __aenter__(self) -> Any:
        call = self.__entering()
        return self.__entered(call, await self.__log.awaited(call, self.__guard.__aenter__))

    def __exit__(self, *exception: object) -> Any:
        return self.__release(self.__guard.__exit__, *exception)

    async def __aexit__(self, *exception: object) -> Any:
        return await self.__release(self.__guard.__aexit__, *exception)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_Guard__"):
            raise AttributeError(name)
        attribute = getattr(self.__guard, name)
        return partial(self.__release, attribute) if name == "release" else attribute

    def __entering(self) -> Call:
        if self.__was_entered:
            return self.__log.start_implied(self.__acquire.name, self.__acquire)
        self.__was_entered, self.__unreleased = True, []
        self.__log.reopen(self.__acquire)
        return self.__acquire

    def __entered(self, call: Call, value: object) -> object:
        self.__log.returned(call, value)
        self.__unreleased.append(call)
        return self if value is self.__guard else value

    def __release(self, method: Callable[..., object], /, *args: object, **kwargs: object) -> Any:
        if not self.__unreleased:  # The block has already called `release`.
            return method(*args, **kwargs)
        call = self.__log.start_implied("release", self.__unreleased.pop())
        return self.__log.run(call, partial(method, *args, **kwargs))
