"""The page is one file, equal to the byte for equal runs, and nothing in it can be more than text."""

import html
import re
from html.parser import HTMLParser

import pytest
from report_data import all_text, runs_in
from samples.handmade import MS, Step, build, invalid_verdict, record

from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting.text import label
from splitbrain.reports.html.run_page import render, render_check
from splitbrain.reports.model.server_record import LogLine, RoleSpan, ServerRecord

STEPS: list[Step] = [
    (0, "write", 4, None, "ok", 0, 10),
    (1, "write", 7, None, "ok", 20, 30),
    (2, "read", None, 4, "ok", 40, 50),
    (0, "cas", (7, 8), False, "ok", 60, 70),
    (1, "write", 9, None, "info", 60, 90),
    (2, "write", 5, None, "fail", 60, 70),
]
NEMESIS = [
    NemesisEvent(what="start", time=20 * MS, unit=0, fault="partition", targets=("s1", "s2"), detail="{s1} / {s2}"),
    NemesisEvent(what="stop", time=60 * MS, unit=0, fault="partition", targets=("s1", "s2")),
    NemesisEvent(what="heal", time=150 * MS),
]


def page(steps: list[Step] = STEPS, error: str | None = None, **changed: object) -> str:
    history = build(steps, nemesis=NEMESIS, error=error)
    return render(record(**changed), history, [invalid_verdict(history, "stale read", [0, 1, 2])])


class Structure(HTMLParser):
    """Collects what a browser would act on: elements, attributes, and the text of each script."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.elements: list[str] = []
        self.attributes: list[tuple[str, str | None]] = []
        self.scripts: list[str] = []
        self.words: list[str] = []
        self.feed(text)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append(tag)
        self.attributes += attrs

    def handle_data(self, data: str) -> None:
        if self.elements and self.elements[-1] in ("script", "style"):
            if self.attributes[-1] != ("type", "text/plain") or not re.fullmatch("[A-Za-z0-9+/=]+", data):
                self.scripts.append(data)
        else:
            self.words.append(data)


def test_equal_runs_give_equal_bytes() -> None:
    assert page() == page()


def test_the_page_is_machine_independent() -> None:
    text = all_text(page())
    for trace in (__file__.rsplit("/", 4)[0], "/home/", "/tmp/"):
        assert trace not in text


def test_the_page_fetches_no_resources() -> None:
    structure = Structure(page())
    fetching = [value for name, value in structure.attributes if name in ("src", "href", "action", "data", "srcset")]
    assert set(fetching) == {"data:,"}
    assert any(value and value.startswith("default-src 'none'; ") for _, value in structure.attributes)
    assert "url(" not in page()
    assert "@import" not in page()


def test_the_text_is_readable_without_scripts() -> None:
    words = " ".join(" ".join(Structure(page()).words).split())
    for expected in (
        "x is not linearizable",
        "primary_backup",
        "process 2 read x = 4 at 0.050 s (already acknowledged: write of 7 by process 1 at 0.030 s)",
        "Faults during or between these operations: partition {s1} / {s2} (0.020–0.060 s).",
        "splitbrain replay runs/7",
        "s1 and s2 are primaries",
        "3 operations were not answered in time",
        "fault 2 (pause) had no effect",
        "12 messages dropped",
        "one node, not two",
        "never began",
        "5f0c",
    ):
        assert expected in words


def test_the_table_lists_only_the_first_of_many_faults() -> None:
    effects = tuple(Effect(unit=unit, family="kill") for unit in range(1200))
    words = " ".join(" ".join(Structure(page(effects=effects)).words).split())
    assert "199 kill" in words
    assert "200 kill" not in words
    assert "… and 1,000 more faults, which the overview shows." in words


HOSTILE = [
    "<script>alert(1)</script>",
    "</script><img src=x onerror=alert(1)>",
    "<!--<script>",
    "\u2028\u2029",
    "\"'><b>",
    "{{ 7 * 7 }}{% raw %}",
    "]]>",
    "\ud800",
    "\x1b[31m\x00",
]


@pytest.mark.parametrize("hostile", HOSTILE)
def test_hostile_values_stay_text(hostile: str) -> None:
    value = hostile if hostile != "\ud800" else "lone surrogate"
    steps: list[Step] = [
        (0, "write", value, None, "ok", 0, 10),
        (1, "write", 7, None, "ok", 20, 30),
        (2, "read", None, value, "ok", 40, 50),
        (1, f"write{value}", value, None, "info", 60, 90),
    ]
    said = f"about {hostile}"
    texts = {"sentence": said, "facts": ((said, said),), "command": said, "warnings": (said,), "event_log": said}
    text = page(steps, error=value, **texts)
    text.encode()
    ordinary, with_hostile = Structure(page(STEPS[:3])), Structure(text)
    assert set(with_hostile.elements) == set(ordinary.elements)
    assert {name for name, _ in with_hostile.attributes} <= {name for name, _ in ordinary.attributes} | {"class"}
    assert with_hostile.scripts == ordinary.scripts, "what is run is the same, whatever the values"
    assert text.count("</script>") == page(STEPS[:3]).count("</script>")


def test_large_integers_keep_every_digit() -> None:
    large = 2**63 - 25
    text = page([(0, "write", large, None, "ok", 0, 10), *STEPS[1:]])
    assert f"write {large}" in text


def test_long_values_are_shortened() -> None:
    text = page([(0, "write", "v" * 100_000, None, "ok", 0, 10), *STEPS[1:]])
    assert "(100,002 characters)" in text
    assert "v" * 300 not in all_text(text)


def test_the_headline_has_the_anomaly_and_the_response() -> None:
    assert re.search(r'(?s)<h1>Stale read on x\s*</h1>.*?"description">[^<]* read x = 4', page())


def test_a_paused_server_is_stopped_in_its_lane() -> None:
    pause = NemesisEvent(what="start", time=35 * MS, unit=1, fault="pause", targets=("n1",))
    (data,) = runs_in(render(record(), build(STEPS, nemesis=[NEMESIS[0], pause]), []))
    assert [fault.name for fault in data.faults] == ["partition", "pause"]
    assert [(role.name, role.nodes, role.start) for role in data.roles] == [("stopped", ("n1",), 35 * MS)]


def test_a_long_history_keeps_earlier_writes_that_may_still_take_effect(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("splitbrain.reports.html.viewer.data.MAX_OPERATIONS", 1_000)
    writes: list[Step] = [(1, "write", n, None, "ok", 2 * n, 2 * n + 1) for n in range(1, 3100)]
    history = build([(0, "write", 0, None, "info", 0, 1), *writes, (1, "read", None, 3098, "ok", 7000, 7001)])
    (data,) = runs_in(render(record(), history, [invalid_verdict(history, "stale read", [3098, 3099, 3100])]))
    assert [operation.index for operation in data.operations] == [0, *range(2101, 3101)]
    assert data.omitted_spans == [(2 * MS, 4200 * MS)]


def test_the_page_has_the_command_that_shrinks_the_run() -> None:
    assert "splitbrain shrink runs/7</code>" in render(record(), build(STEPS), [], run_id="7ef4")
    text = render(record(command="splitbrain run raft"), build(STEPS), [], run_id="7ef4")
    assert "splitbrain shrink 7ef4</code>" in text


def test_bars_of_operations_have_labels() -> None:
    history = build(STEPS, nemesis=NEMESIS)
    text = render(record(), history, [invalid_verdict(history, "stale read", [0, 1, 2])])
    labels = re.findall(r'<text class="(?:on \w+|beside)"[^>]*>([^<]*)', text)
    assert sorted(map(html.unescape, labels)) == sorted(label(each) for each in history.operations[:3])


def test_a_valid_run_has_no_counterexample() -> None:
    history = build(STEPS[:1])
    text = render(
        record(grade="valid", sentence="fine", effects=(), findings=(), warnings=()),
        history,
        [Verdict("linearizable", Validity.VALID, "1 key")],
    )
    assert 'data-tab="counterexample"' not in text


def test_a_run_without_operations_has_no_timeline() -> None:
    text = render(record(grade="vacuous"), History(), [])
    assert "<svg" not in text


def test_an_imported_history_gets_a_page() -> None:
    history = build(STEPS, nemesis=NEMESIS)
    text = render_check(
        "history.jsonl", history, [invalid_verdict(history, "stale read", [0, 1, 2])], ("invalid", "stale")
    )
    assert "history.jsonl" in text
    assert "{s1} / {s2}" in text
    assert "<title>inconclusive" in render_check("h", build([]), [], ("vacuous", "it is empty"))


def test_the_servers_of_a_database_are_shown_with_their_roles_and_logs() -> None:
    history = build(STEPS, nemesis=NEMESIS)
    roles = (RoleSpan("n1", "leader", 0, 32 * MS), RoleSpan("n2", "leader", 35 * MS, 45 * MS))
    logs = (LogLine("n2", 35 * MS, "<b>elected"),)
    servers = ServerRecord(names=("n1", "n2"), asked={0: "n1", 1: "n1", 2: "n2"}, roles=roles, logs=logs)
    (data,) = runs_in(render(record(), history, [invalid_verdict(history, "stale read", [0, 1, 2])], servers))
    assert [role.nodes for role in data.roles if role.name == "leader"] == [("n1",), ("n2",)]
    assert [role.nodes for role in data.roles if role.name == "unknown"] == [("n1",), ("n2",), ("n2",)]
    assert [operation.server for operation in data.operations[:3]] == ["n1", "n1", "n2"]
    assert data.logs == list(logs)
