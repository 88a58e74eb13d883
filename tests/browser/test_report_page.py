"""The pages in a browser: the picture is on the first screen and can be read, in every way in which a page is used."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from failing_runs import EVERY_SYSTEM, failing_run
from samples.handmade import MS, Step, build, judge, record

from splitbrain import check, linearizable
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.page import render, render_check

HOSTILE = "</script><img src=x onerror=\"document.title='broken in'\">"
PROBLEMS = """() => {
  const texts = 'h1, h3, header p, .step > p, .label > *, .tie span, time, .lanes > b, .cycle text, .command code';
  const boxes = [...document.querySelectorAll(texts)].filter(each => each.checkVisibility())
    .map(each => [each.textContent, each.getBoundingClientRect()]);
  const found = document.documentElement.scrollWidth > innerWidth ? ['scrolls sideways'] : [];
  boxes.forEach(([text, a], place) => {
    if (a.left < 0 || a.right > innerWidth) found.push(`cut off: ${text}`);
    for (const [other, b] of boxes.slice(place + 1))
      if (a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1)
        found.push(`overlap: ${text} / ${other}`);
  });
  return found;
}"""
LAYOUT = """() => [...document.querySelectorAll('h1, .step, .row, .cause, summary')]
  .map(each => [each.innerText.replaceAll('Copy', '').trim().split(/\\s+/), each.getBoundingClientRect().toJSON()])"""
PAPER = "parseInt(getComputedStyle(document.documentElement).backgroundColor.slice(4))"
UNITS = {"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}
WIDE, NARROW = {"width": 1400, "height": 900}, {"width": 400, "height": 900}


class Reader:
    """Two tabs, with and without JavaScript. `troubles` collects console messages, errors and network requests."""

    def __init__(self, browser: Any) -> None:
        self.page = browser.new_page(viewport=WIDE, offline=True)
        self.plain = browser.new_page(viewport=WIDE, offline=True, java_script_enabled=False)
        self.troubles: list[str] = []
        self.page.on("console", lambda message: self.troubles.append(message.text))
        self.page.on("pageerror", lambda error: self.troubles.append(str(error)))
        self.page.on("request", lambda asked: self.troubles.extend(re.findall("^http.*", asked.url)))

    def read(self, path: Path, picture: str = ".picture") -> Any:
        """Open a page, and assert what must hold for every page."""
        page = self.page
        page.set_viewport_size(WIDE)
        page.goto(path.as_uri())
        self.plain.goto(path.as_uri())
        assert page.evaluate(LAYOUT) == self.plain.evaluate(LAYOUT)
        assert page.evaluate(f"document.querySelector('{picture}').getBoundingClientRect().bottom") <= 900
        for media, scheme, is_dark in (("screen", "dark", True), ("print", "dark", False), ("screen", "light", False)):
            page.emulate_media(media=media, color_scheme=scheme)
            assert (page.evaluate(PAPER) < 128) == is_dark
            assert page.evaluate(PROBLEMS) == []
        page.set_viewport_size(NARROW)
        page.evaluate("document.querySelectorAll('details').forEach(each => each.open = true)")
        assert page.evaluate(PROBLEMS) == []
        assert self.troubles == []
        return page


@pytest.fixture(scope="module")
def reader(browser: Any) -> Iterator[Reader]:
    made = Reader(browser)
    yield made
    made.page.close()
    made.plain.close()


@pytest.mark.slow
@pytest.mark.parametrize("name", EVERY_SYSTEM)
def test_the_page_of_each_system(name: str, reader: Reader, tmp_path: Path) -> None:
    failing_run(name, tmp_path / "run")
    page = reader.read(tmp_path / "run" / "report.html")
    assert not re.search(r"\bprocess \d", page.inner_text("body"))
    assert page.locator(".row.wrong, .picture .cycle").count() == 1
    if page.locator(".picture .cycle").count():
        return
    shown = page.locator("time").all_inner_texts()
    times = [float(number) * UNITS[unit] for number, unit in map(str.split, filter(None, shown))]
    assert times == sorted(times)
    for _ in range(3):
        page.keyboard.press("Tab")
        if page.evaluate("document.activeElement.matches('.label button')"):
            break
    page.keyboard.press("Enter")
    assert page.locator(":popover-open").count() == 1
    page.keyboard.press("Escape")
    assert page.locator(":popover-open").count() == 0


@pytest.mark.parametrize("quiet", [10, pytest.param(100_000, marks=pytest.mark.slow)])
def test_a_long_history_with_hostile_values(quiet: int, reader: Reader, tmp_path: Path) -> None:
    values = [*range(quiet), HOSTILE, "w" * 500]
    steps: list[Step] = [(n % 9, "write", value, None, "ok", 2 * n, 2 * n + 1) for n, value in enumerate(values)]
    history = build([*steps, (0, "read", None, HOSTILE, "ok", 2 * quiet + 5, 2 * quiet + 6)])
    path = tmp_path / "report.html"
    path.write_text(render(record(), history, [judge(history, "stale read", range(quiet, quiet + 3))]), "utf-8")
    assert path.stat().st_size < 200_000
    page = reader.read(path)
    assert page.title() == "invalid: primary_backup"
    assert page.locator(".tie.top, .tie.bottom").count() == 2
    page.locator("summary").first.press("Enter")
    assert page.locator("details:not([open])").count() == 1


@pytest.mark.slow
@pytest.mark.parametrize("width", [1280, 390])
def test_plots_fit_the_window_and_share_one_axis(width: int, reader: Reader) -> None:
    """A pause lasts from 100 to 150 ms. A stale read of 10 ms is requested as it begins."""
    steps: list[Step] = [(0, "write", 4, None, "ok", 0, 1), (1, "write", 7, None, "ok", 20, 90)]
    pause = [NemesisEvent(what="start", time=100 * MS, fault="pause"), NemesisEvent(what="heal", time=150 * MS)]
    history = build([*steps, (2, "read", None, 4, "ok", 100, 110)], nemesis=pause)
    page = reader.plain
    page.set_viewport_size({"width": width, "height": 900})
    page.set_content(render(record(), history, [judge(history, "stale read", range(3))]))
    page.evaluate("document.querySelectorAll('details').forEach(each => each.open = true)")

    def box(selector: str) -> Any:
        return page.locator(selector).last.evaluate("each => each.getBoundingClientRect().toJSON()")

    def middle(selector: str) -> tuple[float, float]:
        found = box(selector)
        return found["x"] + found["width"] / 2, found["y"] + found["height"] / 2

    try:
        start, stop = middle(".times :text-is('0.100 s')")[0], middle(".times :text-is('0.150 s')")[0]
        for selector in (".track.fault i", ".plot .shade", *([".chart .fault"] if width == 1280 else [])):
            assert (box(selector)["left"], box(selector)["right"]) == pytest.approx((start, stop), abs=1.5)
        assert middle(".plot .ring") == pytest.approx((start, middle(".plot :text-is('10 ms')")[1]), abs=1.5)
        assert middle(".plot .points") == pytest.approx(middle(".plot .ring"), abs=1.5)
        assert middle(".plot .violation")[0] == pytest.approx(start + (stop - start) / 5, abs=1.5)
        assert box(".plot")["right"] <= width
    finally:
        page.set_viewport_size(WIDE)


@pytest.mark.slow
def test_transactions_show_their_cycle(reader: Reader, tmp_path: Path) -> None:
    skew = [(("r", seen, ()), ("append", changed, 1)) for seen, changed in ("xy", "yx")]
    history = build([(n, "txn", steps, steps, "ok", n, 9) for n, steps in enumerate(skew)], key=None)
    verdict = check(history)
    (tmp_path / "report.html").write_text(
        render_check("skew", history, [verdict], ("invalid", verdict.reason)), "utf-8"
    )
    page = reader.read(tmp_path / "report.html", ".picture .cycle")
    assert page.locator(".chart .edge").count() == 2
    assert page.locator(".picture .cycle tspan, .chart .kind").all_text_contents() == ["rw"] * 4


@pytest.mark.slow
def test_an_order_opens_at_its_wrong_answer_and_shows_states_without_a_script(reader: Reader, tmp_path: Path) -> None:
    values = [*range(80), HOSTILE]
    steps: list[Step] = [(n % 3, "write", value, None, "ok", 2 * n, 2 * n + 1) for n, value in enumerate(values)]
    history = build([*steps, (0, "read", None, 79, "ok", 200, 201)])
    page = render(record(), history, [check(history, "register")], checkers=[linearizable("register")])
    (tmp_path / "report.html").write_text(page, "utf-8")
    assert 0 < reader.read(tmp_path / "report.html").locator(".stuck").bounding_box()["x"] < NARROW["width"]
    reader.plain.locator(".placed").last.hover(force=True)
    assert 'State before: 79\nState after: "</script>' in reader.plain.locator("[role=tooltip]:visible").inner_text()
