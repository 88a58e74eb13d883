"""Search, links, times and commands in the page of a checked history, however long it is and wherever it is opened."""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import msgspec
import pytest
from report_viewer import Viewer, report_viewer
from samples.handmade import MS, Step, build, record
from samples.traced_run import GET, PUT, READ, page_of, traced_run

from splitbrain import check, linearizable
from splitbrain.bench.cli import main
from splitbrain.histories.history import History
from splitbrain.reports.html.run_page import render, render_check
from splitbrain.reports.trace.external import context

pytestmark = pytest.mark.slow

PHONE = {"width": 390, "height": 664}
EPOCH = 1_700_000_000_123_456_789
RUN_ID = "775977654a18"
EVENTS = """async () => {
  const run = await modules["run.js"].loadRun(document.querySelector(".run-data").textContent);
  return run.events.map(({id, time, kind, operation, place, label}) => [id, time, kind, operation, place, label]);
}"""
IS_ON_SCREEN = """row => {
  const {x, y, width, height} = row.getBoundingClientRect();
  return row.contains(document.elementFromPoint(x + Math.min(width, innerWidth) / 2, y + height / 2));
}"""


@pytest.fixture(scope="module")
def viewer(browser: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Viewer]:
    with report_viewer(browser, tmp_path_factory.mktemp("pages")) as opened:
        yield opened


def checked_page(history: History) -> str:
    verdict = check(history, "register")
    grade = "valid" if verdict else "invalid"
    return render_check("h", history, [verdict], (grade, verdict.reason), checkers=[linearizable("register")])


@cache
def page_of_writes(length: int, *, is_valid: bool) -> str:
    """Operation n writes `vn.` at 2n ms. The last one is a read instead."""
    steps: list[Step] = [(n % 5, "write", f"v{n}.", None, "ok", 2 * n, 2 * n + 1) for n in range(length - 1)]
    value = f"v{length - (2 if is_valid else 3)}."
    return checked_page(build([*steps, (0, "read", None, value, "ok", 2 * length, 2 * length + 1)]))


def page_of_file(folder: Path, times: Sequence[Any]) -> str:
    """Check a file in which a stale read follows two writes. Its six events have these times, unless they are None."""
    operations = [("write", 1), ("write", 2), ("read", 1)]
    events = [{"process": 0, "type": kind, "f": f, "value": v} for f, v in operations for kind in ("invoke", "ok")]
    lines = [event if time is None else event | {"time": time} for event, time in zip(events, times, strict=True)]
    (folder / "h.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    assert main.run(["check", str(folder / "h.jsonl"), "--report", str(folder / "h.html")]) == 1
    return (folder / "h.html").read_text()


def search(viewer: Viewer, tab: str, text: str) -> None:
    viewer.tab(tab)
    viewer.find("input").fill(text)


def requests(viewer: Viewer) -> list[str]:
    return viewer.texts(".records td:nth-child(4)")


@pytest.mark.parametrize("length", [900, 5_000, pytest.param(100_000, marks=pytest.mark.long)])
def test_a_search_finds_an_early_value_and_moves_the_zoom_to_it(length: int, viewer: Viewer) -> None:
    viewer.open(page_of_writes(length, is_valid=False))
    assert viewer.find(".interval[title*='v7.']").count() == 0
    search(viewer, "History", "v7.")
    assert requests(viewer) == ['write x = "v7."']
    assert viewer.find(".interval[title*='v7.']").count() == 1
    search(viewer, "Trace", "v300.")
    assert viewer.rows == [600, 601]
    assert viewer.find(".interval[title*='v300.']").count() == 1
    assert viewer.find(".notice").count() == 0
    viewer.find("[data-level=all]").click()
    assert {599, 600, 601, 602} <= set(viewer.rows)


def test_matches_outside_of_the_zoom_are_listed_too(viewer: Viewer) -> None:
    viewer.open(page_of_writes(900, is_valid=False))
    search(viewer, "History", "99.")
    assert requests(viewer) == [f'write x = "v{n}."' for n in range(99, 899, 100)]
    viewer.find("tr", "v199.").dblclick()
    assert viewer.selected == 399
    assert viewer.find(".interval.selected[title*='v199.']").count() == 1


@pytest.mark.parametrize("zoom", [(5, 15), (12, 15), (15, 25)])
def test_selecting_an_operation_that_is_partly_visible_keeps_the_zoom(zoom: tuple[int, int], viewer: Viewer) -> None:
    history = build([(0, "write", 1, None, "ok", 0, 1), (0, "write", "a  b", None, "ok", 10, 20)])
    link = f"range={zoom[0] * MS}_{zoom[1] * MS}"
    viewer.open(render(record(), history, []), f"#tab=history&{link}")
    viewer.find("tbody tr").click()
    assert 'write x = "a  b"' in viewer.find("tr.selected").inner_text()
    assert viewer.page.evaluate("location.hash").endswith(link)


def test_a_time_matches_only_as_a_whole(viewer: Viewer) -> None:
    viewer.open(page_of_writes(900, is_valid=False))
    search(viewer, "History", "1000.0")
    assert requests(viewer) == ['write x = "v500."']
    viewer.find("input").fill("1000")
    assert viewer.texts(".records .placeholder") == ["No operation matches. "]


def test_a_filter_moves_the_zoom_if_nothing_in_it_passes(viewer: Viewer) -> None:
    viewer.open(page_of(traced_run()), f"#range={150 * MS}_{160 * MS}")
    viewer.find("[aria-label=Type]").select_option("invoke")
    assert viewer.find(".event-row[data-kind=invoke]").count() == 1


def test_a_long_table_draws_only_the_rows_near_the_scroll_position(viewer: Viewer) -> None:
    viewer.open(page_of_writes(5_000, is_valid=True), "#tab=history")
    widths = "all => all.map(each => each.offsetWidth)"
    before = viewer.find("th").evaluate_all(widths)
    for position, value in ((2_500 * 24, "v2510."), (5_000 * 24, "v4997."), (0, "v3.")):
        viewer.find(".records").evaluate("(pane, top) => { pane.scrollTop = top; }", position)
        assert viewer.find("tr", value).evaluate(IS_ON_SCREEN)
        assert len(requests(viewer)) <= 200
        assert viewer.find("th").evaluate_all(widths) == before
    assert viewer.find(".interval").count() < 100


@pytest.mark.parametrize("limit", [100_000, 1_000], ids=["whole", "cut"])
def test_a_bar_of_a_valid_history_opens_its_own_event(limit: int, viewer: Viewer, monkeypatch: Any) -> None:
    monkeypatch.setattr("splitbrain.reports.html.viewer.data.MAX_OPERATIONS", limit)
    viewer.open(page_of_writes.__wrapped__(5_000, is_valid=True), "#tab=linearization")
    viewer.find(".operation", "v4990.").first.dblclick()
    assert viewer.texts("[aria-selected=true] .summary b") == ['write x = "v4990.": ok']
    viewer.page.keyboard.press("ArrowLeft")
    assert viewer.texts("[aria-selected=true] .summary b") == ['write x = "v4990."']
    viewer.tab("History")
    assert viewer.find("tr.selected", "v4990.").evaluate(IS_ON_SCREEN)


def test_a_cut_history_keeps_the_surroundings_of_a_key_that_ends_early(viewer: Viewer, monkeypatch: Any) -> None:
    monkeypatch.setattr("splitbrain.reports.html.viewer.data.MAX_OPERATIONS", 500)
    calls = [("write", "early" if n == 2_000 else "x", f"v{n}.") for n in range(4_000)] + [("read", "x", "v3999.")]
    records = [
        {"client": 0, "op": f, "key": key, "value": value, "start": 2 * n, "end": 2 * n + 1}
        for n, (f, key, value) in enumerate(calls)
    ]
    viewer.open(checked_page(History.from_records(records)))
    search(viewer, "History", "v2050.")
    assert requests(viewer) == ['write x = "v2050."']
    viewer.find("input").fill("v2051.")
    assert viewer.texts(".placeholder") == ["No operation in this report matches, but it omits some operations. "]
    search(viewer, "Trace", "v2051.")
    assert "No event in this report matches, but it omits some events." in viewer.find(".placeholder").inner_text()


@pytest.mark.long
def test_a_page_holds_100_000_operations_around_the_failure(viewer: Viewer) -> None:
    viewer.open(page_of_writes(100_100, is_valid=False))
    search(viewer, "History", "v100.")
    assert "100,000 of 100,100 operations" in viewer.find(".notice").inner_text()
    assert requests(viewer) == ['write x = "v100."']
    viewer.find("input").fill("v99.")
    assert "it omits some operations" in viewer.find(".placeholder").inner_text()


def test_derived_events_equal_the_recorded_ones(viewer: Viewer, monkeypatch: Any) -> None:
    """Many events are simultaneous, and some operations fail, time out or never end."""
    steps: list[Step] = [
        (n, "write", n, None, ("ok", "fail", "info")[n % 3], n // 2, None if n % 30 == 2 else n // 2 + 1 + n % 4)
        for n in range(300)
    ]
    viewer.open(checked_page(build(steps)))
    recorded = viewer.page.evaluate(EVENTS)
    monkeypatch.setattr(context, "WINDOW_EVENTS", 11)
    viewer.open(checked_page(build(steps)))
    assert viewer.page.evaluate(EVENTS) == recorded


def test_the_trace_of_a_run_has_the_operations_outside_of_its_windows(viewer: Viewer) -> None:
    viewer.open(page_of(traced_run(events=traced_run().trace.events[READ:])))
    viewer.find("input").fill("write x")
    assert viewer.texts(".summary b") == ["write x = 1", "write x = 1: ok"]
    viewer.find(".event-row").first.click()
    assert "#" not in viewer.find(".event-title").inner_text()


@pytest.mark.parametrize(("link", "name"), [("event=50", "event #50"), ("operation=9", "operation 9")])
def test_a_link_to_something_omitted_says_so(link: str, name: str, viewer: Viewer) -> None:
    viewer.open(page_of(traced_run(events=traced_run().trace.events[READ:])), f"#{link}", PHONE)
    assert viewer.texts("[role=status]") == [f"The report does not include {name}."]
    assert viewer.find("[role=status]").evaluate(IS_ON_SCREEN)
    viewer.select(GET)
    assert viewer.texts("[role=status]") == []


@pytest.mark.parametrize("link", [f"event={PUT}", f"event={GET}", "event=100&level=all", "tab=logs&log=1"])
def test_a_link_shows_its_row_in_a_small_window(link: str, viewer: Viewer) -> None:
    viewer.open(page_of(traced_run()), f"#{link}", PHONE)
    assert viewer.find(":is(.event-row[aria-selected=true], tr.selected)").evaluate(IS_ON_SCREEN)


def test_a_link_to_an_event_opens_the_trace_of_a_checked_history(viewer: Viewer) -> None:
    viewer.open(page_of_writes(5_000, is_valid=False), "#event=15", PHONE)
    assert viewer.selected == 15
    assert viewer.find(".event-row[aria-selected=true]").evaluate(IS_ON_SCREEN)
    viewer.tab("Counterexample")
    viewer.page.reload()
    viewer.wait()
    assert viewer.texts("[role=tab][aria-selected=true]") == ["Counterexample"]


@pytest.mark.parametrize(
    ("times", "shown"),
    [
        ([EPOCH + 10 * n for n in range(6)], None),
        ([EPOCH + 10**7 * n + n for n in range(6)], None),
        ([1_700_000_000.25 + n for n in range(6)], None),
        ([-5, -4, -3, 2, 3, 4], None),
        (
            [f"2024-05-01T12:30:01.00000001{n}+02:00" for n in range(1, 7)],
            [f"12:30:01.00000001{n}" for n in range(1, 7)],
        ),
    ],
    ids=["nanoseconds apart", "milliseconds apart", "seconds", "negative", "dates"],
)
def test_times_are_shown_exactly(times: list[Any], shown: list[str] | None, viewer: Viewer, tmp_path: Path) -> None:
    expected = shown or list(map(str, times))
    viewer.open(page_of_file(tmp_path, times), "#tab=trace&level=all")
    assert viewer.texts(".event-row .time") == expected
    assert viewer.texts(".track-name") == ["process 0"]
    assert min(viewer.find(".interval").evaluate_all("bars => bars.map(bar => bar.offsetWidth)")) > 100
    viewer.tab("History")
    assert viewer.texts("td:nth-child(-n+2)") == expected


def test_the_plots_of_epoch_times_share_the_axis_of_the_overview(viewer: Viewer, tmp_path: Path) -> None:
    viewer.open(page_of_file(tmp_path, [EPOCH + 10**7 * n for n in range(6)]), "#tab=metrics")
    ring, bar = (viewer.root.locator(name).last.bounding_box() for name in (".plot .ring", ".interval.culprit"))
    assert ring["x"] + ring["width"] / 2 == pytest.approx(bar["x"], abs=2)


def test_short_operations_of_a_long_run_have_a_length(viewer: Viewer) -> None:
    history = build([(0, "write", 1, None, "ok", 0, 1), (0, "write", 2, None, "ok", 100, 101)])
    brief = [msgspec.structs.replace(operation, completed=operation.invoked + 40) for operation in history]
    viewer.open(checked_page(History(brief)), "#tab=history")
    assert viewer.texts("td:nth-child(2)") == ["0.000040 ms", "100.000040 ms"]


@pytest.mark.parametrize("times", [[None] * 6, range(6)], ids=["none", "sequence numbers"])
def test_a_history_without_times_has_no_durations(times: Sequence[int | None], viewer: Viewer, tmp_path: Path) -> None:
    viewer.open(page_of_file(tmp_path, times), "#tab=trace")
    assert "Cause" in viewer.find(".details").inner_text()
    for tab in viewer.texts("> .tabs [role=tab]"):
        viewer.tab(tab)
        assert not re.search(r"\d (ms|µs|ns|s)\b", viewer.root.inner_text()), tab


@pytest.mark.parametrize(
    ("name", "run"),
    [
        (f"runs/default/{RUN_ID}/report.html", f"runs/default/{RUN_ID}"),
        (f"moved/{RUN_ID}/report.html", f"/.*/moved/{RUN_ID}"),
        ("runs/latest/report.html", "/.*/runs/latest"),
        ("Downloads/report.html", None),
        (f"runs/default/{RUN_ID}/bug 100%.html", None),
    ],
    ids=["in place", "moved", "latest", "copied", "renamed"],
)
def test_commands_name_only_the_directory_that_has_the_page(name: str, run: str | None, viewer: Viewer) -> None:
    original = replace(traced_run(), record=record(command="splitbrain run raft"))
    small = replace(
        traced_run(can_stop=True), record=record(command=f"splitbrain replay runs/default/{RUN_ID}/smallest")
    )
    viewer.open(page_of(original, small), name=name)
    commands = viewer.texts(".command code")
    assert len(commands) == (2 if run else 0)
    assert all(re.fullmatch(rf"splitbrain replay (--stop-at \S+ )?(/.*/)?{run}/smallest", each) for each in commands)
    viewer.find("[data-switch=original]").click()
    viewer.wait()
    assert viewer.texts(".command code") == ["splitbrain run raft"]


@pytest.mark.parametrize(("folder", "count"), [(RUN_ID, 1), ("Downloads", 0)])
def test_only_a_page_in_its_run_directory_offers_to_shrink(folder: str, count: int, viewer: Viewer) -> None:
    html = render(record(command="splitbrain run raft"), build([]), [], run_id=RUN_ID)
    viewer.open(html, "#tab=summary", name=f"{folder}/report.html")
    commands = [text for text in viewer.texts(".command code") if "shrink" in text]
    assert [text.endswith(f"/{RUN_ID}") for text in commands] == [True] * count
