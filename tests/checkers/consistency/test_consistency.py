"""Levels below linearizability as the verdict on single operations."""

import random
from collections import Counter
from itertools import permutations

import pytest

from splitbrain import History, UsageError, check
from splitbrain.bench.cli.main import run

pytestmark = pytest.mark.usefixtures("weaker_checkers")

LEVELS = "linearizable sequential causal session read-your-writes monotonic-reads monotonic-writes writes-follow-reads"


def records(text):
    """`0wx1 1rx-`: process 0 writes 1 to x, then process 1 reads nothing. After `?` there is no answer."""
    return [
        {"client": int(word[0]), "op": {"r": "read", "w": "write"}[word[1]], "key": word[2]}
        | {"in" if word[1] == "w" else "out": None if word[3] == "-" else int(word[3])}
        | {"call": 10 * n, "return": None if word.endswith("?") else 10 * n + 5}
        for n, word in enumerate(text.split())
    ]


@pytest.mark.parametrize(
    ("text", "verdicts"),
    [
        ("0wx1 1rx1", "vvvvvvvv"),
        ("0wx1 0wx2 1rx1", "ivvvvvvv"),
        ("0wx1 0rx-", "iiiiivvv"),
        ("0wx1 1rx1 1rx-", "iiiivivv"),
        ("0wx1 0wx2 1rx2 1rx1", "iiiiviiv"),
        ("0wx1 0wx2 0rx1", "iiiiiviv"),
        ("0wx1 0wy1 1ry1 1rx-", "iiiivviv"),
        ("0wx1 1rx1 1wy1 2ry1 2rx-", "iiiivvvi"),
        ("0wx1 1wy1 0ry- 1rx-", "iivvvvvv"),
        ("0wx1 1wx2 0rx2 1rx1", "iiviivvv"),
        ("0rx1 0wy1 1ry1 1wx1", "iiiivvvi"),
        ("0wx1 1rx7", "iiiiiiii"),
        ("0wx1 0wx2 0wx1 1rx2 1rx1", "ivvvvvvv"),
        ("0wx1 0wx1 0wx2 1rx2 1rx1", "iiiiviiv"),
    ],
)
def test_textbook_histories(text, verdicts):
    history = History.from_records(records(text))
    found = [check(history, level=level) for level in LEVELS.split()]
    assert "".join(each.validity.value[0] for each in found) == verdicts
    assert all(each.explain() for each in found if each.validity == "invalid")


def test_the_counterexample_is_the_causal_chain():
    lines = check(records("0wx1 0ry- 0wy1 2wz1 1ry1 1rx-"), level="causal").explain().splitlines()
    assert lines[0].startswith('read() → nil by process 1 on key "x" causally follows write(1) by process 0')
    assert [line.split("process ")[1][0] for line in lines[-4:]] == [*"0011"]
    assert lines[-1].startswith("> T4")


def is_sequential(words):
    certain = [n for n, word in enumerate(words) if not word.endswith("?")]
    for order in permutations(range(len(words))):
        held, last, done = {}, {}, set()
        for n in order:
            process, f, key, value = words[n][:4]
            if last.get(process, -1) > n or (f == "r" and held.get(key, "-") != value):
                break
            held[key], last[process] = value, n
            done.add(n)
        if done.issuperset(certain):
            return True
    return False


def is_causal(words):
    """The bad patterns, on a transitive closure."""
    every = range(len(words))
    source = {
        r: w for r in every for w in every if words[r][1] + words[w][1] == "rw" and words[r][2:4] == words[w][2:4]
    }
    before = {(a, b) for a in every for b in every if a < b and words[a][0] == words[b][0]}
    before |= {(w, r) for r, w in source.items()}
    for middle in every:
        before |= {(a, b) for a in every for b in every if (a, middle) in before and (middle, b) in before}
    return not any((n, n) in before for n in every) and not any(
        words[r][1] + words[w][1] == "rw" and words[r][2] == words[w][2] and (w, r) in before
        for r in every
        for w in every
        if r not in source or (source[r], w) in before
    )


def random_words(draw):
    plan = [(str(draw.randrange(3)), draw.choice("rw"), draw.choice("xxy")) for _ in range(draw.randint(3, 6))]
    written = {key: [str(n) for n, each in enumerate(plan, 1) if each[1:] == ("w", key)] for key in "xy"}
    words = [
        p + f + k + (str(n) if f == "w" else draw.choice(["-", *written[k]])) for n, (p, f, k) in enumerate(plan, 1)
    ]
    is_last = [all(word[0] != later[0] for later in words[n + 1 :]) for n, word in enumerate(words)]
    return [
        word + "?" * (word[1] == "w" and last and draw.random() < 0.4)
        for word, last in zip(words, is_last, strict=True)
    ]


def test_verdicts_match_the_definitions(share):
    seen = Counter()
    for seed in range(3_000 if share == 1 else 100):
        words = random_words(random.Random(seed))
        if all(word[1] == "w" for word in words):
            continue
        history = History.from_records(records(" ".join(words)))
        found = {level: check(history, "register", level=level) for level in LEVELS.split()[1:]}
        right = is_sequential(words), is_causal(words)
        assert (bool(found["sequential"]), bool(found["causal"])) == right, words
        assert all(found.values()) or not right[0], words
        assert all(found[level] for level in LEVELS.split()[2:]) or not found["session"], words
        seen[right] += 1
    assert seen[True, True] > 10 < seen[False, False]


def test_initial_values_and_compare_and_set():
    rows = [{"client": 0, "op": "cas", "in": [0, 1], "out": True}, {"client": 1, "op": "read", "out": 0}]
    rows = [row | {"call": 2 * n, "return": 2 * n + 1} for n, row in enumerate(rows)]
    assert check(rows, "cas-register:0", level="causal")
    assert check([*rows, rows[1] | {"client": 0, "call": 8, "return": 9}], "cas-register:0", level="causal").evidence


def test_levels_that_do_not_fit_are_refused():
    queue = [{"client": 0, "op": "enqueue", "in": 1, "call": 0, "return": 1}]
    with pytest.raises(UsageError, match="try level='sequential'"):
        check(queue, level="causal")
    with pytest.raises(UsageError, match="is for single reads and writes"):
        check([queue[0] | {"op": "txn", "in": [["w", 1, 1]], "out": [["w", 1, 1]]}], level="sequential")
    with pytest.raises(UsageError, match="monotonic-reads"):
        check(queue, level="monotonic")


def test_levels_can_be_checked_from_the_command_line(tmp_path):
    path = tmp_path / "h.csv"
    path.write_text("client,op,value,start,end\n0,write,1,0,1\n1,read,9,2,3\n")
    arguments = ["check", str(path), "--level", "causal", "--report", str(tmp_path / "page.html")]
    assert [run([*arguments, *more]) for more in ([], ["--json"], ["--initial", "9"])] == [1, 1, 0]
