"""The check of the facts that the hosts of course kits report."""

import json
from collections import Counter
from itertools import combinations, count
from random import Random

import pytest

from splitbrain.bench.runtimes.assertions.collector import Collector
from splitbrain.bench.runtimes.assertions.files import Chunk
from splitbrain.bench.runtimes.runtime import RuntimeRecord

SERVERS = ("n1", "n2", "n3")


def entry(index: int, command: str, group: int = 0) -> dict:
    return {"type": "entry", "group": group, "index": index, "command": command}


def leader(term: int, group: int = 0) -> dict:
    return {"type": "leader", "group": group, "term": term}


def line(fact: dict) -> bytes:
    return json.dumps({"splitbrain_fact": fact}, ensure_ascii=False).encode() + b"\n"


def check(*reports: tuple[str, dict]) -> RuntimeRecord:
    """The reports arrive at the times 0, 1, 2, … of the run."""
    collector = Collector(count(100).__next__)
    for server, fact in reports:
        collector.deliver_from(server)(Chunk("file", line(fact)))
    return collector.added_to(RuntimeRecord(effects=()), end=1000, origin=100)


def broken_by_any_pair(reports: list[tuple[str, dict]]) -> set[str]:
    broken = set()
    for (server, fact), (other_server, other) in combinations(reports, 2):
        if fact["type"] == "leader" and fact == other and server != other_server:
            broken.add("one-leader-per-term")
        if {field for field in fact if fact[field] != other.get(field)} == {"command"}:
            broken.add("log-agreement")
    return broken


def test_verdicts_match_a_comparison_of_all_pairs() -> None:
    """Lines arrive in two pieces, and some kills lose the second piece."""
    outcomes = Counter()
    for random in map(Random, range(400)):
        collector = Collector(count().__next__)
        reports = []
        for _ in range(random.randrange(16)):
            server, group, number = random.choice(SERVERS), random.randrange(2), random.randrange(3)
            fact = random.choice([leader(number, group), entry(number, random.choice(["", "nan", "é\n"]), group)])
            deliver, data = collector.deliver_from(server), line(fact)
            cut = random.randrange(len(data) - 1)
            is_killed = random.random() < 0.2
            deliver(Chunk("file", data[:cut], is_last=is_killed))
            if not is_killed:
                deliver(Chunk("file", data[cut:]))
                reports.append((server, fact))
        record = collector.added_to(RuntimeRecord(effects=()), end=1000)
        expected = broken_by_any_pair(reports)
        assert {finding.monitor for finding in record.findings} == expected
        assert collector.has_violation == bool(expected)
        outcomes[frozenset(expected)] += 1
    assert len(outcomes) == 4


def test_a_conflict_names_the_servers_the_index_and_both_commands() -> None:
    record = check(("n1", entry(7, "put x 1")), ("n2", entry(7, "put x 1")), ("n3", entry(7, "get y")))
    (finding,) = record.findings
    assert finding.sentence == "index 7 has two commands: `put x 1` on n1, then `get y` on n3"
    assert (finding.node, finding.time) == ("n3", 2)
    assert [(event.server, event.time) for event in finding.events] == [("n1", 0), ("n3", 2)]
    assert record.events == finding.events


def test_long_commands_are_shown_at_their_difference() -> None:
    padding = "x" * 5000
    (finding,) = check(("n1", entry(1, f"{padding}A{padding}")), ("n2", entry(1, f"{padding}B{padding}"))).findings
    assert "xAx" in finding.sentence
    assert "xBx" in finding.sentence
    assert len(finding.sentence) < 300


def test_an_entry_out_of_order_fails() -> None:
    (finding,) = check(("n2", {"type": "out-of-order", "group": 0, "index": 5, "previous": 3})).findings
    assert (finding.monitor, finding.sentence) == ("apply-order", "n2 applied index 5 after index 3; expected index 4")


def test_a_pass_counts_only_entries_from_several_servers_as_compared() -> None:
    shared = [("n1", entry(1, "a")), ("n2", entry(1, "a"))]
    record = check(*shared, *[("n1", entry(2, "b")), ("n1", leader(1))] * 2)
    assert record.remark == "1 of 2 log entries compared between servers, leaders checked in 1 term"
    assert [event.text for event in record.events] == ["became leader of term 1"]


def test_a_pass_names_the_logs_that_stayed_unread() -> None:
    unread = [(server, {"type": "unread-log", "reason": "a stub"}) for server in SERVERS]
    assert check(*unread, ("n2", entry(1, "a"))).remark.endswith("log check incomplete on n1 n3: a stub")


@pytest.mark.parametrize("fact", [{"type": "vote"}, {"type": "entry", "index": 1}, leader("1")])
def test_an_unreadable_fact_prevents_a_pass(fact: dict) -> None:
    assert check(("n1", fact)).inconclusive_reason.grade == "unknown"
