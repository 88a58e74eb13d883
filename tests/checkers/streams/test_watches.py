"""The checker of change streams, on cases and against a search through all possible logs."""

from collections import Counter
from collections.abc import Sequence
from itertools import combinations, permutations
from pathlib import Path
from random import Random
from typing import Any

import pytest
from samples.handmade import Step, build
from samples.sequences import in_sequence, op

from splitbrain import Budget, check
from splitbrain.checkers.streams.watches import watches
from splitbrain.checkers.verdict import Validity, Verdict

A, GONE, B = (2, "x", 10), (5, "x", None), (6, "x", 20)
WRITES = [("put", 10, 2), ("delete", None, 5), ("put", 20, 6)]


def verdict_of(*steps: tuple[Any, ...]) -> Verdict:
    """Operations one after the other: f, input, output, and the outcome unless it is ok."""
    timed: list[Any] = [
        (n, step[0], step[1], step[2], (*step, "ok")[3], 2 * n, 2 * n + 1) for n, step in enumerate(steps)
    ]
    return watches().check(build(timed), Budget())


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ([("watch", 1, (A, GONE)), ("follow", 6, ()), ("follow", 6, (B,)), ("drain", 7, ())], "3 changes were"),
        ([("watch", 5, (B,))], "missed change: process 3 was never told that x was deleted at revision 5"),
        ([("compact", 5, None), ("watch", 5, (B,))], "missed change"),
        ([("drain", 6, ())], "missed change"),
        ([("watch", 1, (A, A))], "repeated or reordered"),
        ([("watch", 3, (A, GONE))], "repeated or reordered"),
        ([("put", 30, None, "fail"), ("watch", 7, ((7, "x", 30),))], "change never made"),
        ([("delete", None, None, "info"), ("watch", 7, ((7, "x", None),))], "1 change was"),
        ([("delete", None, None, "info"), ("watch", 7, ((7, "x", None), (8, "x", None)))], "change never made"),
        ([("watch", 6, (B, (7, "x", 20)))], "change applied twice"),
        ([("put", 30, 6)], "revision used twice"),
        ([("put", 30, 3)], "non-monotonic revision"),
        ([("compact", 5, None), ("watch", 5, 6)], "false compaction"),
        ([("compact", 5, None, "info"), ("watch", 2, 5), ("follow", 5, (GONE, B))], "2 changes were"),
        ([("watch", 1, (A,))], "2 acknowledged writes were not read back"),
        ([("put", 30, None, "info"), ("watch", 7, ((7, "x", 30),)), ("drain", 7, ())], "missed change"),
        ([("put", None, None, "info"), ("watch", 7, ((7, "x", None),))], "null was put"),
        ([("put", 20, None, "fail"), ("watch", 6, (B,))], "1 change was"),
        ([("watch", 1, ())], "no change was delivered"),
        ([("watch", 1, (A,)), ("drain", 3, None, "fail")], "process 4 could not read"),
        ([("watch", 1, "what")], "operation 3 (watch) does not match the format in"),
    ],
)
def test_watch_histories_get_the_expected_reason(steps: Sequence[tuple[Any, ...]], reason: str) -> None:
    assert verdict_of(*WRITES, *steps).reason.startswith(reason)


@pytest.mark.parametrize(("watched", "validity"), [("x", "valid"), (None, "valid"), ("y", "invalid")])
def test_a_stream_delivers_only_its_key(watched: str | None, validity: str) -> None:
    history = in_sequence(op("put", 10, 2), op("watch", 1, (A,), key=watched))
    assert watches().check(history, Budget()).validity == validity


def has_matching_log(puts: Sequence[Step], reads: Sequence[Any]) -> bool:
    """Whether some assignment of revisions to puts gives all the answers."""
    for revisions in permutations([1, 2, 3, 4, 0, 0, 0], len(puts)):
        if any(put[4] == "ok" and put[3] != revision for revision, put in zip(revisions, puts, strict=True)):
            continue
        log: list[Any] = sorted(pair for pair in zip(revisions, puts, strict=True) if pair[0])
        timely = not any(b[4] == "ok" and b[6] < a[5] for (_, a), (_, b) in combinations(log, 2))
        if timely and all(
            [(at, "x", put[2] if put[5] < read[6] else -1) for at, put in log if at >= read[2]][: len(read[3])]
            == list(read[3])
            for read in reads
        ):
            return True
    return False


def test_watch_verdicts_agree_with_brute_force(share: float) -> None:
    outcomes: Counter[bool] = Counter()
    for seed in range(round(3000 * share)):
        random = Random(seed)
        puts: list[Step] = []
        for n in range(3):
            begin, ok = 2 * random.randint(n, n + 3), random.random() < 0.6
            puts.append((n, "put", n, n + 1 if ok else None, "ok" if ok else "info", begin, begin + 3))
        reads: list[Step] = []
        for n in (3, 4):
            start = random.randint(1, 3)
            rows = [(at, "x", at - 1) for at in range(start, 4) if random.random() < 0.85]
            if random.random() < 0.15:
                rows.insert(random.randint(0, len(rows)), (random.randint(1, 4), "x", random.randint(0, 2)))
            reads.append((n, "watch", start, tuple(rows), "ok", 0, 2 * random.randint(3, 9) + 1))
        expected = has_matching_log(puts, reads)
        history = build(sorted([*puts, *reads], key=lambda step: step[5]))
        assert (watches().check(history, Budget()).validity is not Validity.INVALID) == expected, seed
        outcomes[expected] += 1
    assert min(outcomes[True], outcomes[False]) > outcomes.total() / 5


@pytest.mark.parametrize(
    ("log", "reason"),
    [
        ("0 1 2", "6 changes were"),
        ("1 2", "missed change: process 4 never received the write of 0"),
        ("0 2", "streams differ"),
        ("0 1 1 2", "received 1 twice"),
        ("2 0 1", "received 2 before the older 0"),
        ("0 1 2 9", "change never made"),
        ("0 1", "process 4 had not received the last writes"),
    ],
)
def test_a_history_of_jepsen_is_recognized(tmp_path: Path, log: str, reason: str) -> None:
    steps = [("write", str(n), "info" if n == 1 else "ok", str(n)) for n in range(3)]
    steps += [(f, "nil", "ok", f"{{:revision 4, :log [{it}]}}") for f, it in (("watch", "0 1 2"), ("final-watch", log))]
    path = tmp_path / "history.edn"
    path.write_text(
        "".join(
            f"{{:type :{kind}, :f :{f}, :value {value}, :process {process}}}\n"
            for process, (f, given, outcome, answer) in enumerate(steps)
            for kind, value in (("invoke", given), (outcome, answer))
        )
    )
    assert reason in check(path).reason
