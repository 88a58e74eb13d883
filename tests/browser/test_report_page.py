"""The reports of real runs and of plain histories in a browser, and the parts that need no JavaScript."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from failing_runs import EVERY_SYSTEM, failing_run, kill_loses_a_write
from report_viewer import LAPTOP, NARROW, WIDE, Viewer, report_viewer
from samples.handmade import MS, Step, build, invalid_verdict, record

from splitbrain import check, linearizable, run
from splitbrain.bench.cli import main
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.events.state import state_after
from splitbrain.reports.html.run_page import render, render_check
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord
from splitbrain.reports.trace.storage import read_trace
from splitbrain.systems.stores.exchange import Exchange

pytestmark = pytest.mark.slow

RELEASED = Path(__file__).parents[1] / "released"
HOSTILE = "</script><img src=x onerror=\"document.title='broken in'\">"
STATES = """async ([nodes, id]) => {
  const run = await modules["run.js"].loadRun(document.querySelector(".run-data").textContent);
  return Object.fromEntries(nodes.map(node => [node, run.states.after(node, id)]));
}"""


@pytest.fixture(scope="module")
def viewer(browser: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Viewer]:
    with report_viewer(browser, tmp_path_factory.mktemp("pages")) as opened:
        yield opened


@pytest.fixture
def page(browser: Any) -> Iterator[Any]:
    """A tab without JavaScript."""
    with browser.new_page(viewport=WIDE, offline=True, java_script_enabled=False) as tab:
        yield tab


@pytest.mark.long_except("ping_pong", "primary_backup", "read_committed", "raft")
@pytest.mark.parametrize("name", EVERY_SYSTEM)
def test_the_page_of_each_system_rebuilds_the_recorded_state(name: str, viewer: Viewer, tmp_path: Path) -> None:
    viewer.open(failing_run(name, tmp_path / "run").report.read_text())
    trace = read_trace(tmp_path / "run")
    assert trace is not None
    assert viewer.press("v") == trace.failure
    assert not any(name.startswith("process") for name in viewer.texts(".track-name"))
    window = trace.windows[-1]
    for event in (window.last, (window.first + window.last) // 2):
        expected = state_after(trace, event)
        assert expected
        assert viewer.page.evaluate(STATES, [list(expected), event]) == expected
    viewer.tab("State")
    viewer.assert_every_tab_fits()


def test_a_passing_run_opens_on_its_summary(viewer: Viewer, tmp_path: Path) -> None:
    viewer.open(run("primary_backup", tmp_path / "run", operations=20, faults="none").report.read_text())
    assert viewer.texts("[role=tab][aria-selected=true]") == ["Summary"]
    viewer.assert_every_tab_fits()
    assert viewer.rows


def test_the_warm_up_is_shaded_until_the_zoom_leaves_it(viewer: Viewer) -> None:
    history = build([(0, "write", 1, None, "fail", 0, 10), (0, "write", 2, None, "ok", 900, 1000)])
    viewer.open(render(record(warmed_at=200 * MS, ended_at=1000 * MS), history, []))
    assert viewer.texts(".interval.warm-up") == ["warm-up"]
    shade, track = (viewer.page.locator(name).first.bounding_box() for name in (".warm-up-shade", ".intervals"))
    assert shade["width"] / track["width"] == pytest.approx(0.2, abs=0.01)
    viewer.page.locator(".interval.ok").click()
    viewer.page.get_by_title("Zoom in", exact=True).click()
    viewer.page.locator(".warm-up-shade").wait_for(state="detached")


def test_an_empty_history(viewer: Viewer) -> None:
    viewer.open(render_check("empty", History(), [], ("vacuous", "it is empty")))
    viewer.page.keyboard.type("/v")
    assert viewer.texts("[role=tab]") == ["Summary"]


@pytest.mark.parametrize("stored", ["0.1/runs/03-primary_backup-invalid", "0.6/runs/01-aimed-invalid"])
def test_a_run_of_an_earlier_release(stored: str, viewer: Viewer, tmp_path: Path) -> None:
    assert main.run(["check", str(RELEASED / stored), "--report", str(tmp_path / "page.html")]) == 1
    viewer.open((tmp_path / "page.html").read_text())
    viewer.assert_every_tab_fits()
    assert viewer.find(".event-row.failure").count() == 1


@pytest.mark.long
def test_a_long_history_with_hostile_values(viewer: Viewer) -> None:
    quiet = 100_000
    values = [*range(quiet), HOSTILE, "w" * 500]
    steps: list[Step] = [(n % 9, "write", value, None, "ok", 2 * n, 2 * n + 1) for n, value in enumerate(values)]
    history = build([*steps, (0, "read", None, HOSTILE, "ok", 2 * quiet + 5, 2 * quiet + 6)])
    html = render(record(), history, [invalid_verdict(history, "stale read", range(quiet, quiet + 3))])
    assert len(html.encode()) < 700_000
    viewer.open(html)
    viewer.assert_every_tab_fits()
    viewer.tab("History")
    assert "100,000 of 100,003 operations" in viewer.find(".notice").inner_text()
    assert viewer.find("tr.culprit.selected").count() == 1
    assert viewer.page.title() == "invalid: primary_backup"


@pytest.mark.parametrize("zoom", ["", f"&range={95 * MS}_{155 * MS}"], ids=["whole", "zoomed"])
@pytest.mark.parametrize("size", [LAPTOP, NARROW], ids=["laptop", "narrow"])
def test_plots_fit_the_window_and_share_the_axis_of_the_overview(size: Any, zoom: str, viewer: Viewer) -> None:
    """A pause lasts from 100 to 150 ms. A stale read of 10 ms is requested as it begins."""
    steps: list[Step] = [(0, "write", 4, None, "ok", 0, 1), (1, "write", 7, None, "ok", 20, 90)]
    pause = [NemesisEvent(what="start", time=100 * MS, fault="pause"), NemesisEvent(what="heal", time=150 * MS)]
    history = build([*steps, (2, "read", None, 4, "ok", 100, 110)], nemesis=pause)
    html = render(record(), history, [invalid_verdict(history, "stale read", range(3))])
    viewer.open(html, f"#tab=metrics{zoom}", size)

    def box(selector: str) -> Any:
        return viewer.root.locator(selector).last.evaluate("each => each.getBoundingClientRect().toJSON()")

    def middle(selector: str) -> tuple[float, float]:
        found = box(selector)
        return found["x"] + found["width"] / 2, found["y"] + found["height"] / 2

    start, stop = box(".interval.fault")["left"], box(".interval.fault")["right"]
    assert (stop - start) / box(".plot")["width"] == pytest.approx(50 / (60 if zoom else 200), abs=0.01)
    assert (box(".plot .shade")["left"], box(".plot .shade")["right"]) == pytest.approx((start, stop), abs=1.5)
    assert middle(".plot .ring") == pytest.approx((start, middle(".plot :text-is('10 ms')")[1]), abs=1.5)
    assert middle(".plot .points") == pytest.approx(middle(".plot .ring"), abs=1.5)
    assert middle(".plot .violation")[0] == pytest.approx(start + (stop - start) / 5, abs=1.5)
    combined = box(".combined .points")  # From the first write to the read.
    assert combined["width"] == pytest.approx(2 * (stop - start), abs=1.5)
    assert box(".plot")["right"] <= size["width"]
    assert viewer.texts("th") == ["Operation", "Outcome", "Count", "Max"]
    assert viewer.root.locator(".quantile").count() == 0


@pytest.mark.parametrize("has_groups", [True, False])
def test_twelve_servers_leave_the_faults_and_lane_names_readable(has_groups: bool, viewer: Viewer) -> None:
    groups = {f"g{group}s{number}": f"g{group}" for group in range(4) for number in range(3)}
    roles = tuple(RoleSpan(name, "leader" if name.endswith("s0") else "follower", 0, 100 * MS) for name in groups)
    servers = ServerRecord(names=tuple(groups), groups=groups if has_groups else {}, asked={}, roles=roles, logs=())
    kill = NemesisEvent(what="start", time=100 * MS, fault="kill", targets=tuple(groups))
    history = build([(n, "write", n, None, "ok", n, 9) for n in range(6)], nemesis=[kill])
    viewer.open(render(record(), history, [], servers), "#tab=trace", LAPTOP)

    fault, overview = (viewer.find(selector).bounding_box() for selector in (".interval.fault", ".overview"))
    assert fault["y"] + fault["height"] <= overview["y"] + overview["height"]
    headings = viewer.find(".lane-group :is(b, button)")
    assert set(headings.evaluate_all("all => all.map(each => each.scrollWidth - each.clientWidth)")) == {0}
    if has_groups:
        assert viewer.texts(".interval.leader") == [f"g{group}s0 leader" for group in range(4)]
        viewer.root.get_by_title("Show the servers of g3").click()
        assert viewer.texts(".interval.stopped") == ["all stopped"] * 4 + ["kill"] * 3


def test_transactions_show_their_cycle(viewer: Viewer) -> None:
    skew = [(("r", seen, ()), ("append", changed, 1)) for seen, changed in ("xy", "yx")]
    history = build([(n, "txn", steps, steps, "ok", n, 9) for n, steps in enumerate(skew)], key=None)
    verdict = check(history)
    viewer.open(render_check("skew", history, [verdict], ("invalid", verdict.reason)))
    assert viewer.find(".chart .edge").count() == 2
    assert viewer.texts(":is(.cycle tspan, .chart .kind)") == ["rw"] * 4
    viewer.assert_every_tab_fits()


@pytest.mark.long
def test_an_order_opens_at_its_wrong_response_and_shows_states_without_a_script(page: Any) -> None:
    values = [*range(80), HOSTILE]
    steps: list[Step] = [(n % 3, "write", value, None, "ok", 2 * n, 2 * n + 1) for n, value in enumerate(values)]
    history = build([*steps, (0, "read", None, 79, "ok", 200, 201)])
    page.set_viewport_size(NARROW)
    page.set_content(render(record(), history, [check(history, "register")], checkers=[linearizable("register")]))
    assert 0 < page.locator(".stuck").bounding_box()["x"] < NARROW["width"]
    page.set_viewport_size(WIDE)
    page.locator(".placed").last.hover(force=True)
    assert 'State before: 79\nState after: "</script>' in page.locator("[role=tooltip]:visible").inner_text()


def stale_read(first: object = 1, second: object = 2, **more: Any) -> History:
    writes: list[Step] = [(0, "write", first, None, "ok", 1, 2), (0, "write", second, None, "ok", 12, 14)]
    return build([*writes, (1, "read", None, first, "ok", 190, 199)], **more)


def test_a_healed_fault_has_the_same_end_in_every_tab(viewer: Viewer) -> None:
    """The history records the heal only once the servers are ready."""
    start = NemesisEvent(what="start", time=10 * MS, unit=0, fault="partition", targets=("s1",))
    history = stale_read(nemesis=[start, NemesisEvent(what="heal", time=177 * MS)])
    effect = Effect(unit=0, family="partition", started=10 * MS, stopped=152 * MS, targets=("s1",), count=1)
    viewer.open(render(record(effects=(effect,), healed_at=177 * MS), history, [check(history, "register")]))
    for tab in ("Counterexample", "Faults"):
        viewer.tab(tab)
        assert "0.010–0.152 s" in viewer.find(".tab").inner_text()


def test_raw_requests_name_their_servers(viewer: Viewer) -> None:
    attempts = [("n3", "not_leader"), (HOSTILE, "ok")]
    responses = [
        Exchange(operation=1, kind="write", key="x", server=server, request="PUT /x 2", text="", meaning=meaning)
        for server, meaning in attempts
    ]
    history = stale_read()
    viewer.open(render(record(responses=responses), history, [check(history, "register")]))
    table = viewer.find("table", "Raw request")
    assert table.locator("tr > :first-child").all_inner_texts() == ["Server", "n3", HOSTILE]


def test_the_sparkline_has_twenty_slices_of_equal_width(viewer: Viewer) -> None:
    history = build([(0, "write", 1, None, "ok", 20, 21), (0, "write", 2, None, "ok", 140, 141)])
    viewer.open(render(record(), history, []))
    viewer.tab("Faults")
    sparkline = viewer.find(".tab p code")
    assert sparkline.inner_text() == f"█{' ' * 18}█"
    assert "monospace" in sparkline.evaluate("code => getComputedStyle(code).fontFamily")


def test_values_that_differ_only_in_spaces_look_different(viewer: Viewer) -> None:
    history = stale_read("a   b", "a b")
    viewer.open(render(record(findings=()), history, [check(history, "register")]))
    for selector in ("h1", ".description", "h3", "tr.proof"):
        assert '"a   b"' in viewer.find(selector).inner_text()


def test_a_redacted_copy_keeps_the_required_faults_and_the_point_of_no_return(
    viewer: Viewer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("webbrowser.open", lambda url: True)
    report = kill_loses_a_write(tmp_path / "run").report
    assert main.run(["show", str(report.parent), "--redacted", str(tmp_path / "shared.html")]) == 0
    viewer.open(report.read_text())
    expected = [text for text in viewer.texts(".conclusions div") if text.startswith(("Required", "Point of no"))]
    assert len(expected) == 2
    viewer.open((tmp_path / "shared.html").read_text())
    assert viewer.texts(".conclusions div") == expected
    viewer.find(".conclusions button").click()
    assert viewer.selected == read_trace(report.parent).conclusions.point_of_no_return


@pytest.mark.parametrize("address", ["javascript:alert(1)", "https://example.invalid/", "//example.invalid/", ""])
def test_the_link_to_a_campaign_stays_on_the_same_host(address: str, viewer: Viewer) -> None:
    viewer.open(render(record(), stale_read(), []), f"?campaign={address}")
    assert viewer.find("header a").count() == 0
