"""The words beside a verdict are true, and are those of the file: in the terminal, on the page and in JSON."""

import json
import re
from html import unescape
from random import Random

import pytest
from report_data import runs_in

import splitbrain
from splitbrain.reports.counterexample.explain import MAX_ROWS, explanations


@pytest.fixture
def check_outputs(tmp_path, cli):
    """A function that gives the three outputs for the text of an invalid history."""

    def check(text, *options):
        path, page = tmp_path / "history", tmp_path / "page.html"
        path.write_text(text)
        terminal = cli("check", path, "--report", page, *options, expect=1).stdout
        data = json.dumps(json.loads(cli("check", path, "--json", *options).stdout), ensure_ascii=False)
        shown = re.sub(r"(?s)<(style|script).*?</\1>|<[^>]*>", " ", page.read_text())
        return terminal, unescape(shown), data

    return check


def log(*steps):
    """Jepsen's history.txt for operations in a row: each has a process, a function and a value."""
    return "".join(
        f"{process}\t:{kind}\t:{f}\t{'nil' if value is None or (f, kind) == ('read', 'invoke') else value}\n"
        for process, f, value in steps
        for kind in ("invoke", "ok")
    )


def stale(clients=(0, 0, 1), times=range(1, 7), names=("client", "op", "start", "end")):
    """Two writes, and then a read of the first value."""
    rows = zip(clients, ("write", "write", "read"), times[::2], times[1::2], strict=True)
    records = [dict(zip(names, row, strict=True), value=value) for row, value in zip(rows, (1, 2, 1), strict=True)]
    return "".join(json.dumps(each) + "\n" for each in records)


def jepsen(times):
    lines = [line.split("\t") for line in log((0, "write", 1), (0, "write", 2), (1, "read", 1)).splitlines()]
    return "".join(
        f"{{:process {process}, :type {kind}, :f {f}, :value {value}, :time {time}}}\n"
        for (process, kind, f, value), time in zip(lines, times, strict=True)
    )


@pytest.mark.parametrize(
    ("clients", "writer", "reader"),
    [
        (("oslo", "oslo", "lima"), "client oslo", "client lima"),
        (("worker-2", "worker-2", "<b>"), "worker-2", "client <b>"),
        ((7, 7, "a"), "process 7", "client a"),
    ],
)
def test_clients_have_the_names_of_the_file(check_outputs, tmp_path, clients, writer, reader):
    texts = check_outputs(stale(clients))
    (data,) = runs_in((tmp_path / "page.html").read_text())
    assert {node.name: node.kind for node in data.trace.nodes} == {writer: "client", reader: "client"}
    for text in texts:
        assert f"{reader} read 1 at time 6, expected 2 (already acknowledged: write of 2 by {writer} at" in text
        assert not re.search(r"(?i)process [018]\b", text)


@pytest.mark.usefixtures("verbose")
def test_a_client_keeps_its_number_after_an_unknown_outcome(check_outputs):
    rows = [("write", 1, None, 1, 2), ("write", 2, None, 3, None), ("read", None, None, 5, 6)]
    fields = ("op", "in", "out", "call", "return")
    texts = check_outputs(
        "".join(json.dumps({"client": 3, **dict(zip(fields, row, strict=True))}) + "\n" for row in rows)
    )
    for text in texts:
        assert "process 3 read null" in text
        assert "process 4" not in text
        assert "all hold" not in text
    assert json.loads(texts[-1])["clients"] == {"4": 3}


@pytest.mark.parametrize(
    ("text", "moment"),
    [
        (stale(times=range(0, 60, 10)), "time 50"),
        (stale(times=[0.5, 1.0, 1.25, 1.5, 2.0, 2.125]), "time 2.125"),
        (stale(times=range(1_700_000_000_001, 1_700_000_000_007)), "time 1700000000006"),
        (stale(times=[1_700_000_000 + n / 10 for n in range(1, 7)]), "time 1700000000.6"),
        (stale(times=range(11, 17), names=("client", "op", "start_ms", "end_ms")), "time 16"),
        (stale(times=[f"2025-03-01T23:59:0{n}.25+05:30" for n in range(6)]), "23:59:05.250"),
        (jepsen(range(1, 7)), "time 6"),
        (jepsen(range(3_000_000, 9_000_000, 1_000_000)), "0.008 s"),
        (log((0, "write", 1), (0, "write", 2), (1, "read", 1)), "event 6"),
    ],
    ids=lambda each: each if len(each) < 20 else "",
)
def test_times_match_the_file(check_outputs, text, moment):
    for output in check_outputs(text):
        assert f"read 1 at {moment}," in output
        assert moment.endswith(" s") or not re.search(r"\d\.\d{3,} s\b|\d ns\b", output)


def test_transactions_without_times_get_none(check_outputs):
    for text in check_outputs("w(1,1,0,0)\nw(2,1,0,0)\nr(1,1,1,1)\nr(2,0,1,1)\n"):
        assert not re.search(r"\d\.\d{3,} s\b|\d ns\b", text)


@pytest.mark.parametrize(
    ("steps", "words"),
    [
        ([(0, "write", 6), (0, "read", None), (1, "write", 6)], "read-your-writes violated"),
        ([(1, "write", 5), (2, "write", 5), (0, "write", 6), (0, "read", 5)], "read-your-writes violated if"),
        ([(0, "write", 5), (0, "write", 6), (0, "read", 5), (1, "write", 5)], "read-your-writes violated if"),
        ([(0, "write", 5), (1, "read", 5), (0, "write", 6), (0, "read", 7)], "no violation found, but only 1 of 2"),
    ],
)
def test_a_missed_own_write_is_never_reported_as_all_guarantees_holding(check_outputs, steps, words):
    terminal, page, data = check_outputs(log(*steps))
    for text in terminal, page:
        assert f"session guarantees: {words}" in text
    assert (json.loads(data)["beyond"]["guarantees"]["read-your-writes"] != "held") == words.startswith("read-your")
    assert not re.search(r"all hold|key (nil|null|None)", terminal + page + data)


@pytest.mark.usefixtures("verbose")
def test_a_value_that_is_found_again_is_not_lost_though_it_is_written_later(check_outputs):
    steps = [(0, "write", 1), (0, "write", 2), (1, "read", None), (1, "read", 2), (0, "write", 1), (0, "write", 2)]
    for text in check_outputs(log(*steps)):
        assert "stale read" in text
        assert "lost write:" not in text.lower()


def history_with_stale_read(kind, random):
    """Operations in a row, of which one read misses the last change. The next read finds it."""
    size = random.choice((6, 60, 400))
    wrong = random.choice((1, random.randrange(1, size), size - 1))
    states, rows = [{"register": None, "counter": 0, "set": [], "text": ""}[kind]], []
    for number in range(size):
        value = {"register": number % 3, "counter": 1 + number % 4, "set": number, "text": f"{number};"}[kind]
        states.append(value if kind == "register" else states[-1] + ([value] if kind == "set" else value))
        rows.append(({"register": "write", "text": "append"}.get(kind, "add"), value, None))
        if number == wrong:
            culprit = len(rows)
            rows += [("read", None, states[-2]), ("read", None, states[-1])]
    operations = [
        splitbrain.Operation(
            index=n, process=n % 3, f=f, input=given, output=found, outcome="ok", call=2 * n, return_=2 * n + 1
        )
        for n, (f, given, found) in enumerate(rows)
    ]
    return splitbrain.History(operations), culprit


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["register", "counter", "set", "text"])
def test_a_counterexample_shows_its_culprit_and_calls_no_reappearing_value_lost(kind):
    random = Random(kind)
    for _ in range(8):
        history, culprit = history_with_stale_read(kind, random)
        (words,) = explanations(splitbrain.check(history), history)
        assert [row.index for row in words.rows if row.culprit] == [culprit]
        assert "lost" not in words.anomaly
        assert not words.later


def test_a_long_counterexample_includes_its_culprit():
    history, _ = history_with_stale_read("counter", Random(0))
    evidence = splitbrain.Evidence(None, history.operations, "value out of bounds", 3)
    (words,) = explanations(splitbrain.Verdict("mine", "invalid", "", evidence=(evidence,)), history)
    assert [row.index for row in words.rows if row.culprit] == [3]
    assert f"{len(history) - MAX_ROWS} later operations are not shown." in words.lines()


@pytest.mark.parametrize(
    ("model", "answer", "shown"), [("counter-bounds", 3, "read +3 "), ("set-full", "[3]", r"read +\[3\]")]
)
def test_a_checker_without_a_counterexample_shows_the_operations_that_it_names(check_outputs, model, answer, shown):
    terminal, _, data = check_outputs(log((0, "add", 3), (0, "add", 4), (1, "read", answer)), "--model", model)
    for text in terminal, data:
        assert re.search(f"operation 2 +process 1 +{shown}.*events 5–6", text)
