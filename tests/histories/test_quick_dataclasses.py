"""The quick dataclasses behave as those of the standard library, and are such for its functions."""

import copy
import dataclasses
import inspect
import pickle
from collections.abc import Callable
from typing import Any, ClassVar

import msgspec
import pytest

from splitbrain import Budget, Validity, Verdict
from splitbrain.histories import quick_dataclasses


def made_by(module: Any) -> Any:
    @module.dataclass(frozen=True)
    class Point:
        x: int
        y: int = 2
        seen: list[int] = module.field(default_factory=list, compare=False, repr=False)
        origin: ClassVar[int] = 0
        unit: "ClassVar[str]" = "m"

        def __post_init__(self) -> None:
            vars(self)["x"] = int(self.x)

    return Point


def with_z(point: Any) -> Any:
    return dataclasses.make_dataclass("Raised", [("z", int, 9)], bases=(point,), frozen=True)


USES: dict[str, Callable[[Any], object]] = {
    "in order": lambda point: [*vars(point("1", 5, [3])).items()],
    "by name": lambda point: [*vars(point(y=5, x=1)).items()],
    "fresh defaults": lambda point: point(1).seen is point(1).seen,
    "too few": lambda point: point(y=1),
    "too many": lambda point: point(1, 2, [], 4),
    "twice": lambda point: point(1, x=1),
    "unknown": lambda point: point(1, origin=1),
    "equality": lambda point: (point(1, 2, [3]) == point(1), point(1) == point(2), point(1) == (1, 2)),
    "hash": lambda point: hash(point(1, 2, [3])),
    "repr": lambda point: repr(point(1)),
    "assign": lambda point: setattr(point(1), "other", 3),
    "delete": lambda point: delattr(point(1), "x"),
    "class": lambda point: (point.y, hasattr(point, "x"), hasattr(point, "seen"), point.__match_args__),
    "signature": lambda point: (str(inspect.signature(point)), str(inspect.signature(with_z(point)))),
    "replace": lambda point: vars(dataclasses.replace(point(1, 2, [3]), x="4")),
    "asdict": lambda point: dataclasses.asdict(point(1)),
    "copy": lambda point: vars(copy.deepcopy(point(1, 2, [3]))),
    "subclass": lambda point: vars(quick_dataclasses.replace(with_z(point)(1, z=4), y=3)),
    "msgspec": lambda point: vars(msgspec.json.decode(msgspec.json.encode(point(1, 5)), type=point)),
}


@pytest.mark.parametrize("use", USES)
def test_each_use_has_the_result_that_a_real_dataclass_gives(use: str) -> None:
    def result(module: Any) -> object:
        try:
            return USES[use](made_by(module))
        except (TypeError, AttributeError) as error:
            return type(error), str(error).rpartition("Point")[2]

    assert result(quick_dataclasses) == result(dataclasses)


def test_public_classes_are_dataclasses_and_can_be_pickled() -> None:
    verdict = Verdict("mine", Validity.VALID, "all is well")
    assert pickle.loads(pickle.dumps(verdict)) == dataclasses.replace(verdict) == verdict
    assert quick_dataclasses.replace(Budget(5), bytes=None) == Budget(5.0, bytes=None)
