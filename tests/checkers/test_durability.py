"""The checker of `stale_reads`, against a search over all orders in which a replica may apply the writes."""

from collections import Counter
from itertools import combinations, permutations
from random import Random

from msgspec.structs import replace
from samples.handmade import build

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.durability import durable_writes
from splitbrain.histories.event import NemesisEvent
from splitbrain.support.units import SECOND

HEAL = [NemesisEvent(what="heal", time=SECOND)]
WRITE = (0, "write", 1, None, "ok", 0, 1)
SETTLED = 31_000


def validity(*steps, nemesis=HEAL):
    return durable_writes.check(build(steps, nemesis=nemesis), Budget()).validity


def possible_values(writes, read_begins, read_ends):
    """A write is (value, outcome, start, stop). A replica applies some of them, and in the end all acknowledged."""
    available = [each for each in writes if each[1] != "fail" and each[2] < read_ends]
    acknowledged = {each for each in writes if each[1] == "ok"}
    for size in range(len(available) + 1):
        for order in permutations(available, size):
            is_reordered = any(late[1] == "ok" and late[3] <= early[2] for early, late in combinations(order, 2))
            if read_begins < SETTLED or (acknowledged <= {*order} and not is_reordered):
                yield order[-1][0] if order else None


def test_random_histories_agree_with_brute_force():
    random, seen = Random(1), Counter()
    for _ in range(2000):
        writes = [
            (random.randint(1, 4), random.choice(("ok", "ok", "info", "fail")), start, start + random.randint(1, 6))
            for start in random.sample(range(12), random.randint(1, 4))
        ]
        values = [None, *(each[0] for each in writes)]
        reads = [(random.choice(values), start, start + 2) for start in (random.randrange(20), SETTLED)]
        steps = [("write", value, None, *rest) for value, *rest in writes]
        steps += [("read", None, value, "ok", *times) for value, *times in reads]
        steps.sort(key=lambda step: step[4])
        expected = "valid" if any(each[1] == "ok" for each in writes) else "unknown"
        if any(value not in possible_values(writes, *times) for value, *times in reads):
            expected = "invalid"
        assert validity(*((process, *step) for process, step in enumerate(steps))) == expected, steps
        seen[expected] += 1
    assert min(seen[each] for each in ("valid", "invalid", "unknown")) > 100


def test_a_read_counts_only_long_after_the_faults_and_the_write():
    def empty_read(start):
        return 1, "read", None, None, "ok", start, start + 1

    assert validity(WRITE, empty_read(SETTLED)) == "invalid"
    assert validity(WRITE, empty_read(SETTLED - 1)) == "unknown"
    assert validity(WRITE, empty_read(SETTLED), nemesis=()) == "unknown"
    assert validity((0, "write", 1, None, "ok", 5000, 5001), empty_read(SETTLED)) == "unknown"


def test_a_failed_final_read_does_not_pass_until_it_is_repeated():
    failed = (1, "read", None, None, "fail", SETTLED, SETTLED + 1)
    assert validity(WRITE, failed) == "unknown"
    assert validity(WRITE, failed, (1, "read", None, 1, "ok", SETTLED + 2, SETTLED + 3)) == "valid"


def test_a_final_read_at_one_server_does_not_make_up_for_a_failed_one_at_another():
    failed = (1, "read", None, None, "fail", SETTLED, SETTLED + 1)
    history = build([WRITE, failed, (2, "read", None, 1, "ok", SETTLED + 2, SETTLED + 3)], nemesis=HEAL)
    at_own_servers = history.with_operations(replace(each, node=f"c{each.process}") for each in history)
    assert durable_writes.check(history, Budget()).validity == "valid"
    verdict = durable_writes.check(at_own_servers, Budget())
    assert verdict.validity == "unknown"
    assert "1 of 2 final reads failed" in verdict.reason


def test_an_empty_string_is_a_missing_key_for_get():
    steps = (0, "put", "1", None, "ok", 0, 1), (1, "get", None, "", "ok", 2, 3)
    assert validity(*steps, (1, "get", None, "1", "ok", SETTLED, SETTLED + 1)) == "valid"
    assert validity(*steps, (1, "get", None, "", "ok", SETTLED, SETTLED + 1)) == "invalid"


def test_a_liveness_write_right_after_a_final_read_does_not_excuse_it():
    found = (1, "read", None, 1, "ok", SETTLED, SETTLED + 1)
    missing = (2, "read", None, None, "ok", SETTLED, SETTLED + 2)
    assert validity(WRITE, found, missing, (2, "write", 2, None, "ok", SETTLED + 2, SETTLED + 3)) == "invalid"
