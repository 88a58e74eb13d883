"""Every interaction of the run report, on a trace whose events are known."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import msgspec
import pytest
from report_viewer import LAPTOP, Viewer, report_viewer
from samples.handmade import MS, record
from samples.traced_run import (
    DROP,
    GET,
    KEY_EVENTS,
    MARKUP,
    PARTITION,
    PUT,
    READ,
    STALE,
    TICKS,
    WRITE,
    WRITTEN,
    page_of,
    traced_run,
)

from splitbrain.reports.events.schema import CONTEXT, FinalState, KeyEventReason, Node, Ownership, Window
from splitbrain.reports.html.viewer.redaction import redacted

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def blank_viewer(browser: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Viewer]:
    with report_viewer(browser, tmp_path_factory.mktemp("pages")) as viewer:
        yield viewer


@pytest.fixture
def viewer(blank_viewer: Viewer) -> Viewer:
    blank_viewer.open(page_of(traced_run()))
    return blank_viewer


def value(viewer: Viewer, node: str, path: str) -> str:
    return str(viewer.find(f"[data-node={node}] [data-path='{path}'] .value").inner_text())


def drag(viewer: Viewer, start: tuple[float, float], end: tuple[float, float]) -> None:
    mouse = viewer.page.mouse
    mouse.move(*start)
    mouse.down()
    mouse.move(*end)
    mouse.up()


def test_viewer_opens_on_the_key_events_at_the_responding_handler(viewer: Viewer) -> None:
    assert (viewer.rows, viewer.selected) == (KEY_EVENTS, GET)
    assert viewer.texts("h1 :is(ins, del)") == ["1", f'"{MARKUP}"']
    assert viewer.texts(".listing b") == ["Store.on_get"]


def test_keys_step_through_rows_and_along_a_node(viewer: Viewer) -> None:
    keys = ["ArrowUp", "ArrowUp", "Home", "ArrowUp", "ArrowDown", "End", "PageUp", "PageDown", "Home", "v"]
    expected = [READ, WRITTEN, PARTITION, PARTITION, WRITE, STALE, PARTITION, STALE, PARTITION, STALE]
    assert [viewer.press(key) for key in keys] == expected
    viewer.select(GET)
    assert [viewer.press("Shift+ArrowUp"), viewer.press("Shift+ArrowDown")] == [TICKS[-1], GET]


def test_a_receipt_and_its_send_lead_to_each_other(viewer: Viewer) -> None:
    viewer.find(".conclusions button").click()
    assert [viewer.selected, viewer.press("ArrowLeft"), viewer.press("ArrowRight")] == [DROP, PUT, DROP]
    viewer.root.get_by_title("Go to the cause").click()
    assert viewer.selected == PUT
    viewer.find(".details button", "more").click()
    assert 'pend"' in viewer.find(".details").inner_text()
    viewer.root.get_by_title("Go to the receipt").click()
    assert viewer.selected == DROP


def test_gaps_expand_and_only_visible_rows_are_drawn(viewer: Viewer) -> None:
    viewer.root.get_by_title("Show 200 hidden events").click()
    assert viewer.rows[:10] == list(range(10))
    assert len(viewer.rows) < 50
    viewer.find(".event-table").evaluate("table => table.scrollTop = 100 * 24")
    viewer.select(105)
    assert viewer.rows == sorted(viewer.rows)
    viewer.press("Escape")
    assert viewer.rows == sorted([*KEY_EVENTS, 105])
    viewer.press("e")
    assert viewer.press("ArrowUp") == 104


def test_search_covers_hidden_events_their_state_and_their_functions(viewer: Viewer) -> None:
    viewer.page.keyboard.type("/TICKS=200")
    assert viewer.rows == [viewer.press("Enter")] == [TICKS[-1]]
    for search, rows in (("on_put", [PUT]), ("copy -dropped", [PUT]), ("pend", [PUT, DROP]), ("[(", [])):
        viewer.find("input").fill(search)
        assert viewer.rows == rows
    viewer.find(".placeholder button").click()
    assert set(KEY_EVENTS) <= set(viewer.rows)


def test_filters_by_node_type_and_level(viewer: Viewer) -> None:
    viewer.find("[aria-label=Node]").select_option("s1")
    assert viewer.rows == [PARTITION, PUT, DROP]
    viewer.find("[aria-label=Type]").select_option("Copy")
    assert viewer.rows == [DROP]
    viewer.find(".clear").click()
    assert viewer.rows == KEY_EVENTS
    viewer.find("[data-level=all]").click()
    assert viewer.rows[-4:] == [TICKS[-1], READ, GET, STALE]


def test_the_url_restores_the_view(viewer: Viewer) -> None:
    viewer.find("input").fill("copy")
    viewer.select(PUT)
    viewer.tab("State")
    viewer.page.reload()
    viewer.wait()
    assert (viewer.rows, viewer.selected) == ([PUT, DROP], PUT)
    assert viewer.texts("[role=tab][aria-selected=true]") == ["Trace", "State"]
    viewer.open(page_of(traced_run()), "#run=x&tab=x&event=x&panel=x&level=x&range=x&log=9")
    assert viewer.selected == GET


def test_the_source_marks_executed_lines_and_lists_their_events(viewer: Viewer) -> None:
    viewer.select(PUT)
    assert viewer.texts(".executed .line-number") == ["11", "13"]
    viewer.tab("State")
    viewer.find(".location", "store.py:13").click()
    assert viewer.texts(".target .note") == ["Copy → s2"]
    viewer.find(".details button", "on_put").click()
    assert viewer.texts(".target .line-number") == ["10"]
    viewer.find("[aria-label=Function]").select_option(label="Store.on_tick")
    assert viewer.texts(".executed") == []
    viewer.find(".line button", "200×").click()
    assert viewer.rows[:3] == list(TICKS[:3])


def test_the_state_of_each_node_follows_the_selection(viewer: Viewer) -> None:
    viewer.tab("State")
    assert value(viewer, "s2", "memory.ticks") == "200"
    assert viewer.texts(".watch span") == ["s1 1", "s2 unset"]
    viewer.find(".twist[aria-label=s1]").click()
    assert viewer.texts("[data-node=s1] .value") == ["{x: 1}", "0", "{7}", '{log: ["genesis", "journaled"]}']
    viewer.find(".twist[aria-label='memory.data']").click()
    viewer.find("[data-path='memory.data.x'] [title='Go to the last change']").click()
    assert viewer.selected == PUT
    assert "data.x unset → 1" in viewer.texts(".details .change")
    viewer.press("ArrowUp")
    assert value(viewer, "s1", "memory.data") == "{}"


def test_a_field_has_a_history(viewer: Viewer) -> None:
    viewer.tab("State")
    viewer.find(".field button", "ticks").click()
    assert viewer.texts(".version.current .change") == ["ticks 199 → 200"]
    viewer.find(".version", "189 → 190").click()
    assert viewer.selected == TICKS[189]
    assert viewer.texts(".watch span") == ["s1 0", "s2 190"]
    viewer.find(".panel button", "Earlier changes").click()
    assert viewer.selected < TICKS[170]


def test_the_cluster_panel_has_the_faults_roles_and_logs_of_the_moment(viewer: Viewer) -> None:
    viewer.select(READ)
    viewer.tab("Cluster")
    assert viewer.texts(".panel .tag") == ["leader"]
    assert viewer.texts(".entry") == [f"5.0partition {MARKUP}", "20.0stored x", f"100.0{MARKUP}"]
    viewer.find(".entry button", "20.0").click()
    assert viewer.selected == PUT


def test_the_overview_selects_and_zooms(viewer: Viewer) -> None:
    viewer.find(".interval", "write x").click()
    assert viewer.selected == WRITTEN
    viewer.find(".interval.fault").click()
    assert viewer.selected == PARTITION
    area = viewer.find(".time-area").bounding_box()
    drag(viewer, *((area["x"] + area["width"] * time / 200, area["y"] + 5) for time in (15, 25)))
    assert viewer.rows == [PUT, DROP]
    viewer.root.get_by_title("Zoom out").click()
    assert viewer.rows == [PUT, DROP, WRITTEN]
    viewer.find(".time-area").dblclick(position={"x": 1, "y": 5})
    assert viewer.rows == KEY_EVENTS
    viewer.root.get_by_title("Zoom in").click()
    assert viewer.rows == KEY_EVENTS[:5]
    viewer.root.get_by_title("Show the whole run").click()
    viewer.find(".time-area").dispatch_event("wheel", {"ctrlKey": True, "deltaY": -200, "clientX": 1440})
    assert viewer.rows == KEY_EVENTS[5:]
    viewer.find("button", "Hide overview").click()
    assert viewer.find(".overview").count() == 0


def test_all_tabs_share_one_selection(viewer: Viewer) -> None:
    viewer.tab("Linearization")
    viewer.find(".operation.placed").click()
    viewer.tab("History")
    assert "write x = 1" in viewer.find("tr.selected").inner_text()
    viewer.page.keyboard.press("ArrowDown")
    viewer.tab("Counterexample")
    viewer.find("tr.selected").dblclick()
    assert viewer.selected == STALE
    viewer.tab("Logs")
    assert "served x" in viewer.find("tr.nearest").inner_text()
    viewer.find("tr", "stored x").click()
    viewer.find(".selection button").click()
    assert viewer.selected == PUT
    viewer.tab("Metrics")
    viewer.find(".plot").first.click()
    plot, cursor = (viewer.find(selector).first.bounding_box() for selector in (".plot", ".plots .cursor"))
    assert cursor["x"] == pytest.approx(plot["x"] + plot["width"] / 2, abs=5)
    viewer.tab("Faults")
    viewer.find("td button", "partition").click()
    assert viewer.selected == PARTITION


def test_logs_are_filtered_by_text_and_node(viewer: Viewer) -> None:
    viewer.tab("Logs")
    viewer.page.keyboard.type("/ED x")
    assert viewer.texts("td:last-child") == ["stored x", "served x"]
    viewer.find("[aria-label=Node]").select_option("s2")
    assert viewer.texts("td:last-child") == ["served x"]


def test_the_switch_changes_the_trace_and_the_copied_command(blank_viewer: Viewer) -> None:
    original = traced_run()
    small = replace(traced_run(events=original.trace.events[READ:]), record=record(command="replay smallest"))
    blank_viewer.open(page_of(original, small), name="runs/7/report.html")
    for run, rows in ((small, [READ, GET, STALE]), (original, KEY_EVENTS)):
        blank_viewer.find(".copy").click()
        assert blank_viewer.page.evaluate("navigator.clipboard.readText()") == run.record.command
        assert blank_viewer.rows == rows
        blank_viewer.find("[data-switch=original]").click()
        blank_viewer.wait()
    blank_viewer.page.reload()
    blank_viewer.wait()
    assert blank_viewer.rows == KEY_EVENTS


def test_groups_of_lanes_expand_and_two_owners_of_a_key_are_both_shown(blank_viewer: Viewer) -> None:
    nodes = tuple(Node(f"s{number + 1}", "server", f"g{number // 3}") for number in range(15))
    owners = (Ownership("x", "g0", 0, 120 * MS), Ownership("x", "g1", 100 * MS, 200 * MS))
    blank_viewer.open(page_of(traced_run(nodes=nodes, ownership=owners)))
    assert blank_viewer.texts(".lane-group b") == ["×2", *["×3"] * 5]
    blank_viewer.root.get_by_title("Expand g0").click()
    assert blank_viewer.texts(".lane-group b")[1:5] == ["s1", "s2", "s3", "×3"]
    assert blank_viewer.texts(".interval.owner") == ["g0", "g1"]
    assert blank_viewer.find(".intervals:has(.owner)").count() == 2


def test_a_liveness_failure_opens_on_the_state_of_the_server_that_was_asked(blank_viewer: Viewer) -> None:
    blank_viewer.open(page_of(replace(traced_run(final_states=(FinalState("s2", True, ("retry",)),)), verdicts=[])))
    assert value(blank_viewer, "s2", "memory.ticks") == "200"
    assert "retry" in blank_viewer.find(".pending").inner_text()


def test_related_events_are_hidden_at_first(blank_viewer: Viewer) -> None:
    events = list(traced_run().trace.events)
    events[100] = msgspec.structs.replace(events[100], key=KeyEventReason("test", CONTEXT))
    blank_viewer.open(page_of(traced_run(events=tuple(events))))
    assert blank_viewer.rows == KEY_EVENTS
    blank_viewer.find("[data-level=related]").click()
    assert blank_viewer.rows == sorted([*KEY_EVENTS, 100])


def test_a_window_is_stated_and_starts_from_its_snapshot(blank_viewer: Viewer) -> None:
    events = traced_run().trace.events
    window = Window(200, STALE, {"s2": {"memory": {".ticks": 195, ".term": 9}}})
    blank_viewer.open(page_of(traced_run(events=(events[0], *events[200:]), windows=(window,))), "#panel=state")
    assert "11 of 208 events" in blank_viewer.find(".notice").inner_text()  # With the two of the write.
    assert blank_viewer.texts(".field .value") == ["200", "9"]
    blank_viewer.press("Home")
    assert blank_viewer.texts(".field") == []


def test_a_laptop_has_room_for_twenty_rows_of_source(blank_viewer: Viewer) -> None:
    blank_viewer.open(page_of(traced_run()), size=LAPTOP)
    panel, line = (blank_viewer.find(selector).first.bounding_box() for selector in (".panel", ".line-number"))
    assert 20 * line["height"] <= panel["height"] <= LAPTOP["height"] - panel["y"]


def test_a_shrunk_run_states_its_own_seed(blank_viewer: Viewer) -> None:
    runs = (replace(traced_run(), record=record(facts=(("system", "raft"), ("seed", seed)))) for seed in "80")
    blank_viewer.open(page_of(*runs))
    assert "seed 0 (originally 8)" in blank_viewer.find(".byline").inner_text()


@pytest.mark.parametrize("height", [768, 900])
def test_the_inspector_is_resized_by_dragging(height: int, viewer: Viewer) -> None:
    viewer.page.set_viewport_size({"width": 1440, "height": height})
    box = viewer.find(".inspector").bounding_box()
    drag(viewer, (box["x"], box["y"] + 20), (640, box["y"] + 20))
    assert viewer.find(".inspector").bounding_box()["width"] == 800


def test_markup_stays_text(viewer: Viewer) -> None:
    for selector in ("h1", ".overview", ".event-rows", ".details"):
        assert MARKUP in viewer.find(selector).text_content()
    assert viewer.find(".listing").text_content().count(MARKUP) == 3
    viewer.tab("State")
    assert MARKUP in value(viewer, "s2", "memory.motto")
    for title in ("Counterexample", "Linearization", "History", "Logs"):
        viewer.tab(title)
        assert MARKUP in viewer.find(".tab").text_content()
    assert viewer.page.locator("img").count() == 0


def test_a_redacted_report_keeps_its_events(blank_viewer: Viewer) -> None:
    blank_viewer.open(page_of(traced_run(), redact=redacted))
    assert (blank_viewer.rows, blank_viewer.press("ArrowLeft")) == (KEY_EVENTS, GET)
    assert blank_viewer.texts(".panels [role=tab]") == ["Cluster"]


@pytest.mark.long
def test_both_widths_and_colour_schemes(viewer: Viewer) -> None:
    viewer.assert_every_tab_fits()
    for media, scheme, is_dark in (("screen", "dark", True), ("print", "dark", False), ("screen", "light", False)):
        viewer.page.emulate_media(media=media, color_scheme=scheme)
        red = viewer.page.evaluate("parseInt(getComputedStyle(document.documentElement).backgroundColor.slice(4))")
        assert (red < 128) == is_dark
