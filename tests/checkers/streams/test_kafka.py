"""Histories of Jepsen's Kafka workload: a correct broker passes, and each anomaly is named."""

import json
from pathlib import Path
from random import Random

import pytest

import splitbrain
from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import HistoryError


def send(offset, message, log="a", by=0):
    return by, "send", f'[[:send "{log}" {message}]]', "ok", f'[[:send "{log}" [{offset} {message}]]]'


def poll(*pairs, log="a", by=1):
    return by, "poll", "[[:poll]]", "ok", f'[[:poll {{"{log}" {json.dumps(pairs)}}}]]' if pairs else "[[:poll {}]]"


def assign(*logs, by=1, f="assign"):
    return by, f, json.dumps(logs), "ok", json.dumps(logs)


SENT = (send(0, 7), send(1, 8), send(2, 9))
ALL = poll((0, 7), (1, 8), (2, 9), by=2)
UNRECORDED = (2, "poll", "[[:poll]], :poll-ms 1000", "ok", "[[:poll]], :poll-ms 1000")


@pytest.fixture
def verdict_of(tmp_path: Path):
    def judge(*operations) -> Verdict:
        lines = [
            f"{{:process {by}, :type :{kind}, :f :{f}, :value {value}}}\n"
            for by, f, asked, outcome, answer in operations
            for kind, value in (("invoke", asked), (outcome, answer))
        ]
        (tmp_path / "log.edn").write_text("".join(lines))
        return splitbrain.check(tmp_path / "log.edn")

    return judge


def unanswered(f, value, outcome, by=3):
    return by, f, value, outcome, value


@pytest.mark.parametrize(
    "operations",
    [
        (*SENT, assign("a"), poll((0, 7)), poll(), poll((1, 8), (2, 9))),
        (send(3, 7), send(10, 8), poll((3, 7)), poll((10, 8))),
        (*SENT, ALL, assign("a"), poll((1, 8), (2, 9))),
        (*SENT, assign("a"), poll((0, 7), (1, 8), (2, 9)), assign("a"), poll((0, 7))),
        (*SENT, ALL, assign("a"), poll((0, 7)), assign("b"), assign("a"), poll((2, 9))),
        (*SENT, ALL, assign("a", f="subscribe"), poll((2, 9)), poll((1, 8))),
        (*SENT, ALL, poll((0, 7)), unanswered("poll", "[[:poll]]", "fail", by=1), poll((2, 9))),
        (unanswered("send", '[[:send "a" 6]]', "info"), poll((0, 6))),
        (send(0, 7), poll((0, 7)), send(1, 8)),
        (send(0, 7), assign("a"), poll((0, 7)), send(1, 8), poll(), UNRECORDED),
        (send(0, 7), poll((0, 7)), *(unanswered("crash", "nil", "info", by) for by in range(10, 40))),
        (
            send(0, 7),
            (1, "txn", '[[:poll] [:send "b" 1]]', "ok", '[[:poll {"a" [[0 7]]}] [:send "b" [0 1]]]'),
            poll((0, 1), log="b", by=2),
        ),
    ],
)
def test_a_correct_log_is_valid(verdict_of, operations) -> None:
    verdict = verdict_of(*operations)
    assert (verdict.checker, verdict.validity) == ("kafka", Validity.VALID), verdict.reason


@pytest.mark.parametrize(
    ("anomaly", "operations"),
    [
        ("never sent", (*SENT, poll((0, 7), (1, 500), (2, 9)))),
        ("never sent", (*SENT, ALL, poll((0, 7), log="b"))),
        ("lost", (*SENT, ALL, poll((0, 7), (2, 9)))),
        ("lost", (*SENT, ALL, poll((0, 7)), poll((2, 9)))),
        ("lost", (*SENT, ALL, assign("a"), poll((0, 7)), assign("a", "b"), poll((2, 9)))),
        ("lost", (*SENT, poll((1, 8), (2, 9)))),
        ("out of order", (*SENT, ALL, poll((1, 8), (0, 7)))),
        ("out of order", (*SENT, ALL, poll((0, 7), (1, 8)), poll((1, 8)))),
        ("offset smaller than before", (send(1, 8), send(0, 7), poll((0, 7), (1, 8)))),
        ("another message at offset 0", (send(0, 7), send(0, 8, by=3), poll((0, 8)))),
        ("at two offsets", (send(0, 7), poll((0, 7), (1, 7)))),
        ("refused, yet visible", (unanswered("send", '[[:send "a" 6]]', "fail"), poll((0, 6)))),
        ("never shown", (*SENT, assign("a"), poll((0, 7)), poll(), poll())),
        (
            "polled before its commit",
            ((1, "txn", '[[:send "a" 1] [:poll]]', "ok", '[[:send "a" [0 1]] [:poll {"a" [[0 1]]}]]'),),
        ),
        ("malformed answer", (*SENT, ALL, (1, "poll", "[[:poll]]", "ok", '[[:poll {"a" [7 8]}]]'))),
        ("malformed answer", (*SENT, ALL, (0, "send", '[[:send "a" 1]]', "ok", '[[:send "a" [3 2]]]'))),
        ("malformed answer", (*SENT, ALL, (0, "send", '[[:send "a" 1]]', "ok", '[[:send "a" ["x" 1]]]'))),
    ],
)
def test_each_anomaly_is_named(verdict_of, anomaly: str, operations) -> None:
    verdict = verdict_of(*operations)
    assert verdict.validity is Validity.INVALID
    assert verdict.details["findings"][0]["anomaly"].partition(" in log ")[0] == anomaly
    assert verdict.reason.startswith(anomaly_name(anomaly))


@pytest.mark.parametrize(
    "operations",
    [
        (*SENT, poll(), poll()),
        (*SENT, UNRECORDED),
        (*SENT, assign("a"), poll((0, 7)), poll()),
        (*SENT, assign("a"), poll((0, 7)), unanswered("poll", "[[:poll]]", "info", by=1)),
        (*SENT, assign("a"), poll((0, 7)), poll(), poll(), UNRECORDED),
    ],
)
def test_messages_that_were_asked_for_and_not_received_do_not_pass(verdict_of, operations) -> None:
    assert verdict_of(*operations).validity is Validity.UNKNOWN


def test_other_operations_are_refused(verdict_of) -> None:
    with pytest.raises(HistoryError, match="truncate"):
        verdict_of(*SENT, ALL, (0, "truncate", "1", "ok", "1"))


def session(random: Random) -> list:
    """A correct broker with sparse offsets, and consumers that read all logs in the end."""
    logs = {"a": [], "b": []}
    places = {by: {} for by in range(3)}
    operations = []
    for message in range(40):
        by, log = random.randrange(3), random.choice("ab")
        if (draw := random.random()) < 0.4:
            logs[log].append((2 * message, message))
            operations.append(send(*logs[log][-1], log, by))
        elif draw < 0.6 or log not in places[by]:
            places[by] = {log: places[by].get(log, random.randint(0, len(logs[log])))}
            operations.append(assign(log, by=by))
        else:
            pairs = logs[log][places[by][log] :][: random.randrange(3)]
            places[by][log] += len(pairs)
            operations.append(poll(*pairs, log=log, by=by))
    return [*operations, assign("a", "b", by=9), *(poll(*pairs, log=log, by=9) for log, pairs in logs.items())]


@pytest.mark.parametrize("seed", range(20))
def test_a_random_session_is_valid_until_a_poll_drops_a_message(verdict_of, seed: int) -> None:
    *operations, last = session(Random(seed))
    assert verdict_of(*operations, last).validity is Validity.VALID
    pairs = json.loads(last[-1].partition('"b" ')[2].removesuffix("}]]"))
    assert len(pairs) >= 3
    assert verdict_of(*operations, poll(pairs[0], *pairs[2:], log="b", by=9)).validity is Validity.INVALID
