"""The sentences and arrows of a story agree with the recorded messages, which are read without the story's code."""

import json
import re
from pathlib import Path

import pytest
from failing_runs import EVERY_SYSTEM, failing_run
from oracles.story_reader import untruths
from seed_search import seeds
from stored_plans import stored

from splitbrain import Test, run
from splitbrain.bench.allowance import Allowance
from splitbrain.bench.driving.preparation import prepare
from splitbrain.bench.exploring.exploration import Strategy, explore
from splitbrain.bench.exploring.problem import Problem
from splitbrain.bench.exploring.traces import as_test
from splitbrain.bench.inquiry.rerun import observed
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.run import RunResult
from splitbrain.bench.shrinking.smallest import keep_smallest
from splitbrain.reports.story.repeated_changes import repeats
from splitbrain.reports.story.trace import Trace


def assert_true(result: RunResult) -> None:
    story, directory = result.record.story, result.directory
    assert story is not None
    assert directory is not None
    lines = [json.loads(line) for line in (directory / "messages.jsonl").read_text().splitlines()]
    messages = {(each["kind"], each["src"], each["dst"], each["time"]) for each in lines}
    received = {(each["dst"], each["type"], each["src"], each["time"]) for each in lines if each["kind"] == "deliver"}
    servers = json.loads((directory / "servers.json").read_text())
    times = [(each["src"], each["dst"], each["sent"], each["time"]) for each in lines if each["kind"] == "deliver"]
    assert not untruths(story.sentences, result.history, times)
    for sentence in story.sentences:
        if at := re.match(rf"(c\d+) .*? at ({'|'.join(servers['names'])})\b", sentence.text):
            assert sentence.operation is not None, sentence.text
            operation = result.history.operations[sentence.operation]
            assert operation.node == at[1]
            assert ("deliver", at[2], at[1], operation.completed) in messages, sentence.text
            assert servers["asked"][str(operation.index)] == at[2]
        if gets := re.match(r"(\w+)(?: \(.*?\))? gets (?:the same )?([A-Z]\w+)(?: \(.*?\))? from (\w+)", sentence.text):
            assert (*gets.groups(), sentence.time) in received, sentence.text
        if arrives := re.search(r"still on its way: it arrives at ([\d.]+) s", sentence.text):
            assert float(arrives[1]) >= round(sentence.time / 1e9, 3), sentence.text
        if at and (reached := re.search(r"after it has reached (.*)", sentence.text)):
            during = (each for each in received if operation.invoked <= each[3] <= (operation.completed or 0))
            assert set(re.split(", | and ", reached[1])) <= {dst for dst, _, src, _ in during if src == at[2]}
        if lacks := re.search(r"answers (\[.*\]), without (\d+)", sentence.text):
            assert lacks[2] not in re.findall(r"\d+", lacks[1]), sentence.text
        if has := re.search(r'it has received (?:.*? = )?(\d+|".*?")', sentence.text):
            fields = (each["fields"] for each in lines if each["kind"] == "deliver" and each["dst"] == sentence.node)
            contents = (json.dumps([it for name, it in each.items() if name != "number"]) for each in fields)
            assert any(re.search(rf"(?<!\d){has[1].strip(chr(34))}(?!\d)", each) for each in contents), sentence.text
        if lost := re.fullmatch(r"(\w+) from (\w+) to (\w+) is lost", sentence.text):
            assert ("drop", lost[2], lost[3], sentence.time) in messages, sentence.text
        if "No server sends" in sentence.text:
            assert len(servers["names"]) > 1, sentence.text
        for mark in sentence.marks:
            if mark.sender:
                assert ("drop" if mark.kind == "lost" else "deliver", mark.sender, mark.node, mark.time) in messages
    assert story.events
    orders = [each.order for each in story.sentences[:-1] if each.position is not None]
    assert orders == sorted(orders)
    for event in story.events:
        line = lines[event.position]
        assert (line["kind"], line["dst"], line["time"]) == (event.kind, event.node, event.time)


@pytest.mark.parametrize("name", EVERY_SYSTEM)
def test_the_story_of_each_system_is_true(name: str, tmp_path: Path) -> None:
    assert_true(failing_run(name, tmp_path / "run"))


@pytest.mark.slow
def test_a_redirected_request_is_told_at_the_server_that_answered(tmp_path: Path) -> None:
    result = run(stored("stale read"), tmp_path / "run", trials=False)
    assert_true(result)
    assert result.record.story is not None
    text = "\n".join(result.record.story.lines())
    assert "c0's compare-and-set 17 → 19 on y ends: s1 (leader) acknowledges it" in text
    assert "answers 19: it has received y = 21, but has not applied it" in text


@pytest.mark.parametrize(
    ("name", "told"),
    [
        ("sent twice", "answers [[0, 1], [1, 1]]."),
        ("own offsets", "ends: s2 answers 0."),
        ("forgotten commit", "c0's transaction (append 4 to k1, append 5 to k2) is carried out"),
        ("write skew", "c0 runs T2 (read k2, append 3 to k0)"),
        ("small table", '. s1 gets Request (append "13 " on x) from c0'),
        ("forgotten replies", "is carried out again, since c0 had no answer and sent it again"),
        ("exactly_once/two-writes", "s1 is killed, and its disk loses the latest writes of reply/c0"),
        ("lost broadcast", "reads at s1"),
        ("skipped configuration", "to (number 2, …) and sends Ask"),
    ],
)
@pytest.mark.slow
def test_the_story_of_the_smallest_run_is_true(name: str, told: str, tmp_path: Path) -> None:
    result = run(stored(name), tmp_path / "run", trials=False)
    smallest, _ = keep_smallest(result, tmp_path / "run", Investigation(Allowance(100)))
    assert smallest is not None
    assert smallest.record.story is not None
    assert_true(smallest)
    assert told in "\n".join(smallest.record.story.lines())
    assert {*re.findall(r'"(s\d)"', smallest.record.sentence)} <= {f"s{n + 1}" for n in range(smallest.test.servers)}


@pytest.mark.slow
def test_the_result_of_a_quorum_is_not_credited_to_its_last_server(tmp_path: Path) -> None:
    problem = Problem(Test(system="quorum_register:system", seed=0, clients=2, keys=1), kinds=["read", "write"])
    failed = explore(problem, Strategy(breadth=False, walks=500)).failed
    assert failed is not None
    result = run(as_test(failed), tmp_path / "run")
    assert_true(result)
    assert result.record.story is not None
    reads = [each.text for each in result.record.story.sentences if " reads " in each.text]
    assert len(reads) == 2
    for text in reads:
        assert re.fullmatch(r"c\d reads x, gets Got.* from s\d and .*s\d, and has the result: \w+", text)


def repeated(test: Test) -> list[str]:
    prepared = prepare(test, None, pcap=False, keep_data=False)
    world, _ = observed(prepared, None, lambda: None)
    trace = Trace(world.steps, tuple(prepared.deployment.servers))
    return [each.text for each in repeats(trace, run(test).history.operations, trace.steps[-1])]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "workload", "bug"),
    [
        ("exactly_once", "kv", "no-table"),
        ("primary_backup", "kv", "no-dedup"),
        pytest.param("transactions_raft", "transactions", "repeats-transactions", marks=pytest.mark.long),
    ],
)
def test_repeats_are_found_only_where_requests_are_not_deduplicated(name: str, workload: str, bug: str) -> None:
    def is_repeated(test: Test) -> bool:
        return any("is carried out again" in text for text in repeated(test))

    test = next(filter(is_repeated, seeds(name, workload=workload, bug=bug)))
    assert repeated(Test(system=name, workload=workload, seed=test.seed)) == []


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "operations"), [pytest.param(0, 40, marks=pytest.mark.long), (1, 8)])
def test_locks_and_the_writes_of_others_are_no_repeats_of_a_swap(seed: int, operations: int) -> None:
    assert repeated(Test(system="transactions", seed=seed, operations=operations)) == []
