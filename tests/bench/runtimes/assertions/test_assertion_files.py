"""The files of assertions: the lines of each SDK, and all that can happen to a file while a server writes it."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from splitbrain.bench.runtimes.assertions import collector, files
from splitbrain.bench.runtimes.assertions.collector import Collector
from splitbrain.bench.runtimes.assertions.files import OUTPUT_VARIABLE, AssertionFiles
from splitbrain.bench.runtimes.runtime import RuntimeRecord
from splitbrain.reports.model.assertions import Assertion, AssertionCoverage

END = 1000


class Server:
    """The files of one server, and a clock that the test sets."""

    def __init__(self, workspace: Path) -> None:
        self.now = 0
        self.collector = Collector(lambda: self.now)
        self.files = AssertionFiles("s1", workspace, self.collector.deliver_from("s1"))
        self.start()

    def start(self) -> None:
        self.path = Path(self.files.assign_file()[OUTPUT_VARIABLE])

    def write(self, text: str, mode: str = "a") -> None:
        with self.path.open(mode) as file:
            file.write(text)
        self.files.poll(0)

    def end(self) -> RuntimeRecord:
        self.files.end(0)
        return self.collector.added_to(RuntimeRecord(effects=()), END)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    made = Server(tmp_path)
    yield made
    made.end()
    assert not list(tmp_path.iterdir())


def line(kind: str = "always", message: str = "it holds", **fields: Any) -> str:
    return json.dumps({"antithesis_assert": {"assert_type": kind, "message": message, **fields}}) + "\n"


def unknown_reason(record: RuntimeRecord) -> str:
    assert record.inconclusive_reason is not None
    assert record.inconclusive_reason.grade == "unknown"
    return record.inconclusive_reason.sentence


@pytest.mark.parametrize(
    ("assert_type", "fields", "kind", "met", "broken"),
    [
        ("always", {"condition": True}, "always", True, False),
        ("always", {"condition": False}, "always", True, True),
        ("always", {"condition": False, "must_hit": False}, "always_or_unreachable", True, True),
        ("sometimes", {"condition": True}, "sometimes", True, False),
        ("sometimes", {"condition": False}, "sometimes", False, False),
        ("reachability", {"condition": True}, "reachable", True, False),
        ("reachability", {"condition": False}, "unreachable", True, True),
        ("reachability", {"condition": True, "must_hit": False}, "unreachable", True, True),
        # The Python SDK writes any value as the condition.
        ("always", {"condition": [1], "display_type": "Always"}, "always", True, False),
        ("always", {"condition": None, "display_type": "Always"}, "always", True, True),
        ("sometimes", {"condition": 0, "display_type": "Sometimes"}, "sometimes", False, False),
        # Entries of the catalogue have a condition too, which means nothing.
        ("always", {"condition": False, "hit": False, "must_hit": True}, "always", False, False),
        ("sometimes", {"condition": True, "hit": False}, "sometimes", False, False),
        ("sometimes", {"hit": False}, "sometimes", False, False),
        ("reachability", {"condition": False, "hit": False, "must_hit": True}, "reachable", False, False),
        ("reachability", {"condition": False, "hit": False, "must_hit": False}, "unreachable", False, False),
    ],
)
def test_each_assertion_type_is_parsed_and_evaluated(
    server: Server, assert_type: str, fields: dict[str, Any], kind: Any, met: bool, broken: bool
) -> None:
    server.write(line(assert_type, **fields))
    record = server.end()
    assert record.assertions == (Assertion(kind=kind, message="it holds", met=met),)
    assert (bool(record.findings), record.inconclusive_reason) == (broken, None)


def test_a_finding_is_the_first_false_result_with_its_location_and_details(server: Server) -> None:
    location = {"file": str(Path.cwd() / "src/log.rs"), "function": "append", "class": "", "begin_line": 7}
    for server.now, condition in ((1, True), (2, False), (3, False)):
        server.write(line(condition=condition, location=location, details={"at": server.now}))
    (finding,) = server.end().findings
    assert (finding.monitor, finding.node, finding.time, finding.location) == ("it holds", "s1", 2, "src/log.rs:7")
    assert finding.sentence == 'the assertion is false at src/log.rs:7 in append, with {"at": 2}'


def test_other_lines_are_events_except_for_those_of_the_sdk_itself(server: Server) -> None:
    server.write('{"antithesis_sdk": {"protocol_version": "1.1.0"}}\n\n{"antithesis_guidance": {"hit": true}}\n')
    server.write('{"antithesis_setup": {"status": "complete", "details": null}}\n')
    server.now = 5
    server.write('{"elected\\u001b[2J": {"term": NaN, "by": "\\ud800"}}\n')
    record = server.end()
    assert [(each.time, each.text) for each in record.events] == [
        (0, "setup complete"),
        (5, 'elected\\x1b[2J {"term": NaN, "by": "\\ud800"}'),
    ]
    assert record.inconclusive_reason is None


def test_a_line_may_come_in_pieces_or_share_its_end_with_another(server: Server) -> None:
    text = line(message="one", condition=False).strip() + line(message="two", condition=False) + "\n"
    for piece in text:
        server.write(piece)
    record = server.end()
    assert ([each.monitor for each in record.findings], record.inconclusive_reason) == (["one", "two"], None)


def test_a_line_truncated_by_a_kill_is_dropped_at_restart(server: Server) -> None:
    server.write(line(condition=False)[:30])
    first = server.path
    assert server.end() == RuntimeRecord(effects=())
    server.start()
    assert server.path != first
    server.write(line(condition=False).rstrip())
    record = server.end()
    assert (len(record.findings), record.inconclusive_reason) == (1, None)


@pytest.mark.parametrize("size", [0, 4096])
def test_a_file_that_ends_where_a_buffer_does_keeps_the_run_from_passing(server: Server, size: int) -> None:
    server.write((line(condition=True) * 100)[:size])
    assert "flush after each line" in unknown_reason(server.end())


def test_the_numbers_inf_and_nan_of_the_sdk_for_cpp_are_read(server: Server) -> None:
    details = '{"a":inf,"b":[-inf,nan,-nan],"an \\" inf":"nan"}'
    server.write(line(condition=False, details=0).replace("0", details))
    record = server.end()
    assert record.findings[0].sentence.endswith('{"a": Infinity, "b": [-Infinity, NaN, NaN], "an \\" inf": "nan"}')
    assert record.inconclusive_reason is None


def test_java_sdk_placeholders_are_not_source_locations(server: Server) -> None:
    server.write(line(condition=False, location={"file": "file", "function": "function", "begin_line": 0}))
    assert server.end().findings[0].sentence == "the assertion is false"


def test_hints_to_a_fuzzer_have_a_limit_of_their_own(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MAX_FILE_BYTES", 1000)
    monkeypatch.setattr(files, "MAX_GUIDANCE_BYTES", 10_000)
    hint = '{"antithesis_guidance": {"hit": true}}\n'
    server.write(hint * 200 + line(condition=False))
    record = server.end()
    assert (len(record.findings), record.inconclusive_reason) == (1, None)
    server.start()
    server.write(hint * 300)
    assert "fuzzer guidance" in unknown_reason(server.end())


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("the log has a gap\n", "it is not JSON"),
        ("[1]\n", "not a JSON object"),
        ("[" * 100_000 + "\n", "nested too deeply"),
        (line(condition="false"), "$.condition"),
        (line(condition="false", display_type="Always"), "$.condition"),
        (line(), "in “it holds”, `condition` must be true or false"),
        (line("reachability"), "`condition` must be true or false"),
        (line("unreachable", condition=False), "always, sometimes or reachability"),
        ('{"assert_type": "always", "message": "m", "condition": false}\n', "must be wrapped in"),
    ],
    ids=lambda value: value[:20],
)
def test_a_line_that_cannot_be_read_keeps_the_run_from_passing(server: Server, text: str, reason: str) -> None:
    server.write(text + line(message="later", condition=True))
    record = server.end()
    assert reason in unknown_reason(record)
    assert [each.message for each in record.assertions] == ["later"]


@pytest.mark.parametrize("message", ["short", "it HOLDS", "a much longer message"])
def test_a_second_process_that_truncates_the_file_is_read_and_noticed(server: Server, message: str) -> None:
    server.write(line(condition=True, details=10))
    server.write(line(message=message, condition=False, details=1), "w")
    record = server.end()
    assert [each.monitor for each in record.findings] == [message]
    assert "overwrote lines" in unknown_reason(record)


def test_a_child_may_have_a_file_beside_that_of_its_parent(server: Server) -> None:
    server.write(line(condition=True))
    Path(f"{server.path}.2").write_text(line(condition=False))
    record = server.end()
    assert (len(record.findings), record.inconclusive_reason) == (1, None)


def test_a_file_beyond_the_limit_is_emptied_and_keeps_the_run_from_passing(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(files, "MAX_FILE_BYTES", 1 << 20)
    for _ in range(3):
        server.write(line(condition=True, details="x" * 600_000))
    assert server.path.stat().st_size == 0
    assert "more than 1 MiB" in unknown_reason(server.end())


def test_lists_are_bounded_but_each_assertion_is_checked(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(collector, "MAX_ASSERTIONS", 2)
    monkeypatch.setattr(collector, "MAX_EVENTS", 4)
    for number in range(9):
        server.write(line(message=f"entry {number}", condition=number < 8) + f'{{"step": {number}}}\n')
    record = server.end()
    assert [each.monitor for each in record.findings] == ["entry 8"]
    assert [each.text for each in record.events] == ["step 0", "step 1", "step 7", "step 8"]
    assert (len(record.assertions), len(record.warnings)) == (2, 2)


def test_coverage_counts_all_runs_and_lists_unmet_assertions_first() -> None:
    shares = AssertionCoverage()
    for run in range(4):
        seen = [
            Assertion(kind="sometimes", message="often", met=run > 0),
            Assertion(kind="sometimes", message="never"),
            Assertion(kind="always", message="checked", met=True),
            Assertion(kind="always", message="unchecked"),
            Assertion(kind="always_or_unreachable", message="optional"),
            Assertion(kind="unreachable", message="avoided"),
        ]
        shares.add([Assertion(kind="reachable", message="rare", met=True)] if run == 0 else seen)
    assert [(each.message, each.words) for each in shares.listed()] == [
        ("never", "never met"),
        ("unchecked", "never reached"),
        ("rare", "1 of 4 runs (25%)"),
        ("often", "3 of 4 runs (75%)"),
        ("checked", "3 of 4 runs (75%)"),
    ]
