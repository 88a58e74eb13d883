"""A valid verdict has its linearization, which is replayed here without the checker's models."""

import json
from dataclasses import replace
from itertools import combinations
from random import Random

import msgspec
import pytest

from splitbrain import History, check


def correct_store(random: Random, tick: int, distinct_values: int) -> list[dict]:
    """Operation n takes effect at time 10n. A large `tick` gives equal timestamps."""
    state, records = {}, []
    for n in range(3, 60):
        key, op = random.choice("ab"), random.choice(("read", "write"))
        if op == "write":
            state[key] = 1 + n % distinct_values
        start, end = (10 * n - random.randrange(24)) // tick, (10 * n + random.randrange(24)) // tick
        records.append({"client": n % 5, "op": op, "key": key, "value": state.get(key), "start": start, "end": end})
    return records


@pytest.mark.slow
@pytest.mark.parametrize("tick", [1, 30])
@pytest.mark.parametrize("distinct_values", [3, 100])
def test_the_order_respects_real_time_and_explains_every_read(tick, distinct_values):
    for seed in range(10):
        history = History.from_records(correct_store(Random(seed), tick, distinct_values))
        linearization = check(history).linearization
        assert sorted(index for order in linearization.values() for index in order) == [*range(len(history))]
        for key, order in linearization.items():
            operations = [history.operations[index] for index in order]
            assert all(earlier.invoked <= later.completed for earlier, later in combinations(operations, 2))
            value = None
            for operation in operations:
                assert operation.key == key
                if operation.f == "write":
                    value = operation.input
                else:
                    assert operation.output == value


@pytest.mark.parametrize(("read", "expected"), [(5, [{"key": "x", "order": [1, 0]}]), (6, None)])
def test_json_has_the_order_of_a_valid_history(cli, tmp_path, read, expected):
    path = tmp_path / "history.csv"
    path.write_text(f"client,op,key,value,start,end\n0,read,x,{read},1,9\n1,write,x,5,2,3\n")
    assert json.loads(cli("check", path, "--json").stdout)["linearization"] == expected


def test_the_order_is_copied_with_a_verdict_but_not_stored():
    verdict = check(correct_store(Random(0), 1, 3))
    copy = replace(verdict, judged=1)
    assert copy.linearization == verdict.linearization != {}
    assert msgspec.to_builtins(copy).keys() == {"checker", "validity", "reason", "evidence", "details", "judged"}
