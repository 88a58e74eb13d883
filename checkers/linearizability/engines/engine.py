"""The interface of an engine, which decides whether the operations of one object are linearizable.

None of them is of outcome `fail`. An operation with `return_=None` may take effect at any time after its call, or
never. One of outcome `info` with a `return_` took effect by then, with any output. Calls may share a position, and so
may returns.
"""

from collections.abc import Callable, Sequence
from typing import TypeAlias

from msgspec import Struct

from ....histories.operation import Operation, Value
from ...models.model import Model
from ...verdict import Validity


class Conflict(Struct, frozen=True):
    """Why an object is not linearizable: the name of the anomaly, and a few of the operations that take part in it.

    `elements` are those that it is about, if the object holds elements, as a set does.
    """

    anomaly: str
    operations: tuple[Operation, ...]
    elements: tuple[Value, ...] = ()


class EngineResult(Struct, frozen=True):
    """An engine's answer for the operations of one object.

    `order` holds the indexes of the operations of a linearization when it is valid. `reason` says why it is unknown,
    and `reached`, where that is known, at the return of which operation the engine gave up. `work` counts the steps it
    took. `engine` names it, `choice` says why it was taken, `native` whether native code gave the answer. `conflict` is
    given by engines that know what went wrong.
    """

    validity: Validity
    order: Sequence[int] = ()
    reason: str = ""
    work: int = 0
    engine: str = ""
    choice: str = ""
    conflict: Conflict | None = None
    native: bool = False
    reached: int | None = None


Solution: TypeAlias = "tuple[Operation, ...] | Conflict"
"""A linearization, or why there is none."""


class InapplicableError(Exception):
    """An engine for one model does not apply to the operations of this object; its argument says why."""


Specialist: TypeAlias = Callable[[Model, Sequence[Operation]], Solution]
"""Decides the same in about linear time for one model, or raises InapplicableError.

In its operations no call position is a return position too.
"""
