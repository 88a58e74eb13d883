"""Python data into values and back."""

import enum

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.errors import HistoryError
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_json, to_value

ATOMS = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text()
VALUES: st.SearchStrategy[Value] = st.recursive(
    ATOMS, lambda inner: st.lists(inner, max_size=3).map(tuple), max_leaves=8
)


class Colour(enum.IntEnum):
    RED = 1


@pytest.mark.slow
@given(VALUES)
def test_round_trip(value: Value) -> None:
    assert to_value(to_json(value)) == value
    assert to_value(value) == value


def test_to_json_converts_tuples_to_lists() -> None:
    assert to_json((1, (2, ()))) == [1, [2, []]]


class Kind(enum.Enum):
    READ = "read"


def test_values_of_other_libraries_become_plain() -> None:
    import numpy as np

    for raw, value in (
        (np.int64(3), 3),
        (np.bool_(True), True),
        (np.float32(0.5), 0.5),
        (np.str_("a"), "a"),
        (np.array([[1, 2], [3, 4]]), ((1, 2), (3, 4))),
        ([np.int8(1), Kind.READ], (1, "read")),
    ):
        assert repr(to_value(raw)) == repr(value)
    with pytest.raises(HistoryError, match="a value is of type datetime"):
        to_value(np.datetime64("2024-01-01T00:00:00", "s"))


def test_subclasses_become_plain() -> None:
    assert type(to_value(Colour.RED)) is int
    assert type(to_value(type("Name", (str,), {})("a"))) is str
