"""`Recorder`, a proxy that logs calls (call_log.py), translates them (translation.py) and checks the history."""

import operator
import os
import warnings
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from types import MethodType
from typing import Any, Final, NoReturn

from splitbrain.checkers.checker import Budget, budget_of
from splitbrain.checkers.input_validation import IGNORED_OPERATION
from splitbrain.checkers.models import Model
from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.reports.formatting.text import printable
from splitbrain.support.encoding import for_stdout
from splitbrain.support.units import Duration

from ..checking.files.check import chosen_model, operation_names
from .attributes import has_attribute, optional_attribute
from .call_log import CallLog
from .guards import may_return_guard
from .locks import with_standard_handovers
from .saving import model_argument
from .shaking import Shaker
from .snapshots import Snapshot
from .specification import STANDARD_QUEUES, Specification
from .translation import Translation
from .verification import Verification
from .waits import settle, stuck_stacks, stuck_summary

__unittest = True  # leaves this module out of the tracebacks of unittest


@dataclass(slots=True, eq=False)
class Block:
    """The operation of a `record` block. Assign its `result` before the block ends."""

    result: object = ...


_ENCLOSING_BLOCKS: Final = ContextVar[tuple[Block, ...]]("enclosing_blocks", default=())


class Recorder:
    """Wraps an object, and records the method calls of threads and asyncio tasks: `Recorder(Cache(), keyed=True)`.

    `verify(model=None, budget=None, runs_dir="runs", allow_open=False)` asserts that the calls are linearizable, and
    that none is stuck or raised an unexpected exception. `with record(name, *args) as call` records any other
    operation. No lock is held during a call.

    Args:
        target: The object under test. It is optional if you only use `record`.
        keyed: Whether each call's first argument is a key. Keys are checked independently.
        f: The model's operation for each unusual method name, as in `{"save": "write"}`. None ignores a method.
        missing: The exceptions or results that mean a missing key or an empty queue, such as `KeyError` or `-1`.
        failed: The exceptions or results that mean that an update had no effect, such as `queue.Full` or `False`.
        unknown: The exceptions or results after which an update may still take effect, such as `TimeoutError`.
        initial: The initial value, a list of elements, or a dictionary with one of those per key. None means empty.
        evicts: Whether keys may disappear at any time, as in a cache with a size limit.
        as_text: Whether the object may return a stored number as text, as Redis does with `decode_responses`.
        shake: Whether to pause threads briefly at random points inside and between their calls, so that races occur.
    """

    def __init__(
        self,
        target: object = None,
        *,
        keyed: bool = False,
        f: Mapping[str, str | None] | None = None,
        missing: object = (),
        failed: object = (),
        unknown: object = (),
        initial: object = ...,
        evicts: bool | None = None,
        as_text: bool | None = None,
        shake: bool = True,
    ) -> None:
        self.__target: Any = target
        self.__open_blocks: set[Block] = set()
        names = operation_names(f)
        self.__log = CallLog(target, Shaker(shake), cache(partial(may_return_guard, target, names, keyed)))
        contents = _initial_contents(initial, keyed, self.__log.snapshots.take)
        self.__specification = Specification(
            keyed, names, _as_tuple(missing), _as_tuple(failed), _as_tuple(unknown), contents, evicts, as_text
        )
        # Guessing which `verify` is meant could skip the check. These attributes hide the recorder's own methods.
        for name in ("verify", "record"):
            if callable(optional_attribute(target, name)):
                method = self.__getattr__(name) if name in names else partial(_reject_ambiguous, name)
                super().__setattr__(name, method)

    def verify(
        self,
        model: Model | str | None = None,
        budget: Budget | Duration | None = None,
        *,
        runs_dir: str | os.PathLike[str] = "runs",
        allow_open: bool = False,
    ) -> History:
        """Assert that the calls so far are linearizable, and return their history.

        Raises AssertionError for a violation or an inconclusive check, and saves the history in `runs_dir`. Raises
        UsageError if a call has no meaning in the model. `model` and `budget` are as in `splitbrain.check`. A call
        that has not returned fails the check, unless the model explains its wait or `allow_open` is true.
        """
        __tracebackhide__ = True
        if model is None:
            model = STANDARD_QUEUES.get(type(self.__target))
        try:
            specification = replace(self.__specification, model=chosen_model(model))
            translate, limits = partial(self.__translate, specification), budget_of(budget)
            translation, stuck = (
                (translate(), []) if allow_open else settle(translate, self.__log, self.__target, limits)
            )
            stuck_report = [stuck_summary(stuck), *stuck_stacks(stuck, self.__log)] if stuck else []
            used = translation.specification.model
            option = used.name if used and used is not specification.model else model_argument(model)
            verification = Verification(self.__target, translation, option, limits)
        except UsageError as error:
            raise error.with_traceback(None) from None  # Drops Splitbrain's frames.
        if lines := verification.failure(Path(runs_dir), stuck_report):
            raise AssertionError(for_stdout("\n".join(map(printable, "\n".join(lines).split("\n")))))
        for warning in verification.warnings():
            warnings.warn(warning, stacklevel=2)
        return verification.history

    @contextmanager
    def record(self, name: str, /, *args: object, **kwargs: object) -> Iterator[Block]:
        """Record a block as one call of `name`. Calls to this recorder inside the block are part of that operation."""
        log, block = self.__log, Block()
        if self.__is_in_block() or self.__ignores(name):
            yield block
            return
        call = log.start(log.caller(), name, None, args, kwargs)
        enclosing = _ENCLOSING_BLOCKS.get()
        _ENCLOSING_BLOCKS.set((*enclosing, block))
        self.__open_blocks.add(block)
        try:
            with log.running(call, is_block=True):
                yield block
        finally:
            self.__open_blocks.remove(block)  # A task that was started inside the block may outlive it.
            _ENCLOSING_BLOCKS.set(enclosing)
        if block.result is ...:
            log.ended(call)
        else:
            log.returned(call, block.result)

    def __getattr__(self, name: str) -> Any:
        if name.startswith(("_Recorder__", "__")):
            raise AttributeError(name)
        attribute = getattr(self.__target, name)
        is_method = callable(attribute) and not isinstance(attribute, type)
        return partial(self.__invoke, name, attribute) if is_method else attribute

    def __setattr__(self, name: str, value: object) -> None:
        if name.startswith("_Recorder__"):
            super().__setattr__(name, value)
        else:
            setattr(self.__target, name, value)

    def __getitem__(self, key: object) -> Any:
        return self.__apply("get", operator.getitem, key)

    def __setitem__(self, key: object, value: object) -> None:
        self.__apply("put", operator.setitem, key, value)

    def __delitem__(self, key: object) -> None:
        self.__apply("delete", operator.delitem, key)

    def __contains__(self, key: object) -> bool:
        return bool(self.__apply("contains", operator.contains, key))

    def __len__(self) -> int:
        return int(self.__apply("len", len))

    def __iter__(self) -> Iterator[Any]:
        yield from self.__target

    def __enter__(self) -> Any:
        with self.__lock_operation("acquire"):
            return self.__proxied(self.__target.__enter__())

    def __exit__(self, *exception: object) -> Any:
        with self.__lock_operation("release"):
            return self.__target.__exit__(*exception)

    async def __aenter__(self) -> Any:
        with self.__lock_operation("acquire"):
            return self.__proxied(await self.__target.__aenter__())

    async def __aexit__(self, *exception: object) -> Any:
        with self.__lock_operation("release"):
            return await self.__target.__aexit__(*exception)

    def __bool__(self) -> bool:
        return self.__target is None or bool(self.__target)

    def __repr__(self) -> str:
        return f"<Recorder of {type(self.__target).__name__}>"

    def __translate(self, specification: Specification) -> Translation:
        translation = Translation(self.__log.events(), specification, self.__log.snapshots)
        return with_standard_handovers(translation, self.__target)

    def __apply(self, name: str, function: Callable[..., object], *args: object) -> Any:
        return self.__invoke(name, MethodType(function, self.__target), *args)

    def __invoke(self, name: str, method: Callable[..., object], /, *args: object, **kwargs: object) -> Any:
        if self.__is_in_block():
            result = method(*args, **kwargs)
        elif self.__ignores(name):
            result = self.__log.run_unrecorded(name, partial(method, *args, **kwargs))
        else:
            result = self.__log.invoke(name, method, args, kwargs)
        return self.__proxied(result)

    def __proxied(self, result: object) -> object:
        return self if result is self.__target else result  # Chained calls are recorded too.

    def __lock_operation(self, name: str) -> AbstractContextManager[object]:
        """Record one end of a `with` statement if the object is a lock. Other objects are only opened and closed."""
        target = self.__target
        if not has_attribute(target, "__enter__") and not has_attribute(target, "__aenter__"):
            raise UsageError(f"{self!r} wraps no context manager: omit `with`, or use `with recorder.record(name)`")
        declared = self.__specification.names.values()
        has_lock_methods = all(has_attribute(target, f) or f in declared for f in ("acquire", "release"))
        is_lock = has_lock_methods and not self.__specification.keyed
        return Recorder.record(self, name) if is_lock else nullcontext()

    def __is_in_block(self) -> bool:
        return not self.__open_blocks.isdisjoint(_ENCLOSING_BLOCKS.get())

    def __ignores(self, name: str) -> bool:
        return self.__specification.names.get(name) == IGNORED_OPERATION


def _initial_contents(
    initial: object, keyed: bool, take: Callable[[object], Snapshot]
) -> tuple[tuple[Snapshot | None, Snapshot], ...] | None:
    if initial is ...:
        return None
    if keyed and isinstance(initial, Mapping):
        return tuple((take(key), take(value)) for key, value in initial.items())
    return () if initial is None else ((None, take(initial)),)


def _as_tuple(declared: object) -> tuple[object, ...]:
    return tuple(declared) if isinstance(declared, tuple | list | set) else (declared,)


def _reject_ambiguous(name: str, /, *_args: object, **_kwargs: object) -> NoReturn:
    raise UsageError(
        f"both the recorder and its object have {name}(): call Recorder.{name}(recorder, …) for the recorder's, and "
        f"pass f={{{name!r}: {name!r}}} to Recorder for the object's"
    )
