"""The clients of the built-in databases keep keys apart, and never repair or reject damaged data."""

import json
import re
from itertools import product

import pytest
from response_mutations import mutations

from splitbrain.checkers.models.values import canonical
from splitbrain.histories.value import to_value
from splitbrain.systems.external.stored_data import decoded, elements_of, flag_of, key_name, only


def test_distinct_keys_have_distinct_plain_names() -> None:
    keys = ["".join(parts) for length in range(4) for parts in product("aA=41/. é", repeat=length)]
    names = {key_name(key) for key in keys}
    assert len(names) == len(keys)
    assert all(re.fullmatch(r"[a-z0-9_=-]+", name) for name in names)
    assert [key_name(key) for key in ("x", "k3")] == ["x", "k3"]


@pytest.mark.parametrize("value", [14, "7 f0", [1, 2]])
def test_damaged_text_is_neither_the_value_nor_a_missing_key(value: object) -> None:
    text = json.dumps(value)
    assert decoded(text) == decoded(text.encode()) == to_value(value)
    damaged = [each for _, each in mutations(text) if isinstance(each, str) and each != "[1, 2] "]
    for stored in (*damaged, "", "null", "14.0", "{}", "[{}]", b"\xff"):
        assert canonical(decoded(stored)) not in (None, canonical(to_value(value))), stored


def test_surplus_rows_and_damaged_elements_reach_the_history() -> None:
    assert [only(rows) for rows in ([], [7], [7, 7])] == [None, 7, (7, 7)]
    assert [canonical(flag_of(count)) for count in (0, 1, 2)] == [*map(canonical, (False, True, 2))]
    *numbers, damaged = elements_of(["x", "10", "9", "9"])
    assert (numbers, type(damaged)) == ([9, 9, 10], str)
