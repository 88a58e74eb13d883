"""Session guarantees and causal consistency with deletes and repeated values, against their definitions."""

import random
from collections import Counter
from itertools import permutations, product
from typing import NamedTuple

import pytest

from splitbrain import Budget, History, cas_register, check
from splitbrain.checkers.consistency.sessions import sessions

pytestmark = pytest.mark.usefixtures("weaker_checkers")

RYW, MR, MW, WFR = "read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"
PREMISES = {RYW: {MW, WFR}, MR: {MW, WFR}, MW: {RYW, MR}, WFR: {RYW, MR}}
INITIAL = -1


class Step(NamedTuple):
    client: int
    f: str
    value: int | None = None
    key: str = "x"
    is_answered: bool = True


def steps_of(text):
    """`0w1 0d 1r-`: client 0 writes 1 and deletes it, and client 1 reads nothing. After `?` there is no answer."""
    names = {"r": "read", "w": "write", "d": "delete"}
    return [
        Step(int(word[0]), names[word[1]], int(word[2]) if word[2:3].isdigit() else None, "x", "?" not in word)
        for word in text.split()
    ]


def history_of(steps):
    return History.from_records(
        {"client": step.client, "op": step.f, "key": step.key, "out" if step.f == "read" else "in": step.value}
        | {"call": 10 * n, "return": 10 * n + 5 if step.is_answered else None}
        for n, step in enumerate(steps)
    )


def read_maps(steps):
    """Each way to say for all steps which version they read or wrote. A version is the place of its write."""

    def versions(place, step):
        if step.f != "read":
            return [place]
        writes = [n for n, each in enumerate(steps) if each.f != "read" and each[2:4] == step[2:4]]
        return writes + [INITIAL] * (step.value is None)

    return product(*(versions(place, step) for place, step in enumerate(steps)))


def satisfiable_guarantees(steps):
    """The sets of guarantees that some read map and some order of the versions keep, on one key (Terry et al.)."""
    writes = [place for place, step in enumerate(steps) if step.f != "read"]
    pairs = [(a, b) for b in range(len(steps)) for a in range(b) if steps[a].client == steps[b].client]
    kept = set()
    for version, order in product(read_maps(steps), permutations(writes)):
        age, broken = [(INITIAL, *order).index(each) for each in version], set()
        for a, b in pairs:
            after_read = steps[a].f == "read"
            if steps[b].f == "read" and age[b] < age[a]:
                broken.add(MR if after_read else RYW)
            elif steps[b].f != "read" and age[b] <= age[a] and (steps[b].is_answered or version.count(b) > 1):
                broken.add(WFR if after_read else MW)
        kept.add(frozenset(PREMISES.keys() - broken))
    return kept


def is_causal(steps):
    """Whether some read map has none of the bad patterns of Bouajjani et al., on a transitive closure."""
    every = range(len(steps))
    reads = [n for n in every if steps[n].f == "read"]
    for version in read_maps(steps):
        before = {(a, b) for b in every for a in range(b) if steps[a].client == steps[b].client}
        before |= {(version[read], read) for read in reads} | {(INITIAL, n) for n in every}
        for middle in every:
            before |= {(a, b) for a in every for b in every if (a, middle) in before and (middle, b) in before}
        rivals = [(read, n) for read in reads for n in every if n not in reads and steps[n].key == steps[read].key]
        is_stale = any({(version[read], n), (n, read)} <= before for read, n in rivals)
        if not is_stale and not any((n, n) in before for n in every):
            return True
    return False


def random_steps(draw, keys):
    plan = [
        Step(draw.randrange(2 + (len(keys) == 1)), f, draw.randint(1, 2) if f == "write" else None, draw.choice(keys))
        for f in draw.choices(["read", "write", "delete"], [5, 3, 2], k=draw.randint(3, 7))
    ]
    steps = []
    for place, step in enumerate(plan):
        if step.f == "read":
            step = step._replace(value=draw.choice([None, *(each.value for each in plan if each.key == step.key)]))
        elif all(later.client != step.client for later in plan[place + 1 :]):
            step = step._replace(is_answered=draw.random() < 0.7)
        steps.append(step)
    return steps


def samples(count, keys):
    for seed in range(count):
        steps = random_steps(random.Random(seed), keys)
        if 0 < sum(step.f != "read" for step in steps) < min(len(steps), 6):
            yield steps


@pytest.mark.sample
def test_session_guarantees_match_the_definition(share):
    seen = Counter()
    for steps in samples(600 if share == 1 else 100, "x"):
        kept, history = satisfiable_guarantees(steps), history_of(steps)
        for level, premises in PREMISES.items():
            grade = check(history, "register", level=level).grade
            seen[grade] += 1
            if any({level, *premises} <= each for each in kept):
                assert grade != "invalid", (level, steps)
            if any(len(each) == 4 for each in kept):
                assert grade == "valid", (level, steps)
            has_premises = any(premises <= each for each in kept)
            if has_premises and not any({level, *premises} <= each for each in kept):
                assert grade != "valid", (level, steps)
        assert bool(check(history, "register", level="session")) == any(len(each) == 4 for each in kept), steps
    assert seen["invalid"] > 10
    assert seen["unknown"] < seen.total() / 20


def test_causal_consistency_matches_the_definition(share):
    seen = Counter()
    for steps in samples(800 if share == 1 else 150, "xy"):
        grade = check(history_of(steps), "register", level="causal").grade
        assert grade == ("valid" if is_causal(steps) else "invalid"), steps
        seen[grade] += 1
    assert min(seen["valid"], seen["invalid"]) > 10


@pytest.mark.parametrize(
    ("text", "level", "grade"),
    [
        ("0w1 0d 0r1", RYW, "invalid"),
        ("0w1 0d 0r-", RYW, "valid"),
        ("0d 0w1 0r-", RYW, "invalid"),
        ("0w1 0r- 0d", RYW, "invalid"),
        ("0w1 0r- 1d", RYW, "valid"),
        ("0w1 0d 1r1 1r- 1r1", MR, "invalid"),
        ("0r5 0w5", WFR, "invalid"),
        ("0r5 0w5", MW, "valid"),
        ("0w1 1r1 1w2? 1r-", MR, "unknown"),
        ("0w1 1r1 1w2? 1r1", MR, "valid"),
        ("0w1 0w2? 0r-", "sequential", "unknown"),
    ],
)
def test_ambiguous_reads_get_the_expected_verdict(text, level, grade):
    assert check(history_of(steps_of(text)), "register", level=level).grade == grade


def test_the_counterexample_has_a_case_for_each_source():
    lines = check(history_of(steps_of("0d 0w1 0r-")), level=RYW).explain().splitlines()
    assert "matches 2 versions, and each one leads to a violation" in lines[0]
    assert lines[1].startswith("If it observed the value of write(nil) by process 0")
    assert lines[2].startswith("If it observed the initial value: read-your-writes does not hold")


def test_a_refused_compare_and_set_is_a_read():
    rows = [{"op": "write", "in": 1}, {"op": "cas", "in": [1, 2], "out": False}]
    rows = [row | {"client": 0, "call": 2 * n, "return": 2 * n + 1} for n, row in enumerate(rows)]
    assert check(rows, "cas-register", level=RYW).grade == "invalid"
    assert check([rows[0], rows[1] | {"client": 1}], "cas-register", level=RYW)


@pytest.mark.parametrize("level", [*PREMISES, "session", "causal", "sequential"])
@pytest.mark.parametrize("client", [{}, {"client": "a"}], ids=["none", "some"])
def test_operations_without_clients_do_not_pass(level, client):
    write = {"op": "write", "key": "x", "value": 1, "start": 1, "end": 5} | client
    verdict = check([write, {"op": "read", "key": "x", "value": None, "start": 11, "end": 15}], level=level)
    assert verdict.grade == "unknown"
    assert "fields='client=NAME'" in verdict.reason


@pytest.mark.parametrize("text", ["0w1 0r1 0r7", "0w1 0r1 0w2 0w2 1r2 1r1", "0r5 0w5"])
def test_the_checker_of_workloads_checks_every_read(text):
    assert sessions(cas_register()).check(history_of(steps_of(text)), Budget()).grade == "invalid"
