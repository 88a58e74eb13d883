"""The timeline of a report in a browser: it opens at the violation, and can be filtered."""

from pathlib import Path
from typing import Any

import pytest
from samples.handmade import MS, build, judge, record

from splitbrain.reports.page import render
from splitbrain.reports.server_record import Entry, LogLine, ServerRecord

pytestmark = pytest.mark.slow

IS_IN_VIEW = """() => {
  const [row, box] = ['.is-violation', '.chronicle .scroll']
    .map(it => document.querySelector(it).getBoundingClientRect());
  return box.top <= row.top && row.bottom <= box.bottom && document.documentElement.scrollWidth <= innerWidth;
}"""
HOSTILE = "<img src=x onerror=\"document.title='broken in'\">"


@pytest.mark.parametrize("width", [1400, 400])
def test_the_timeline_opens_at_the_violation_and_is_filtered(browser: Any, tmp_path: Path, width: int) -> None:
    steps = [
        (0, "write", 4, None, "ok", 0, 10),
        (1, "write", 7, None, "ok", 20, 30),
        (2, "read", None, 4, "ok", 140, 150),
    ]
    history = build(steps)  # type: ignore[arg-type]
    logs = tuple(LogLine(("n1", "n10")[time % 2], time * MS, f"line {time}") for time in range(200))
    excerpt = (Entry(25 * MS, "transfer", "n10", "", HOSTILE, sender="n1"),)
    servers = ServerRecord(names=("n1", "n10"), asked={}, roles=(), logs=logs, excerpt=excerpt)
    report = tmp_path / "report.html"
    report.write_text(render(record(), history, [judge(history, "stale read", [0, 1, 2])], servers), encoding="utf-8")
    page = browser.new_page(viewport={"width": width, "height": 900}, offline=True)
    page.goto(report.as_uri())
    assert page.evaluate(IS_IN_VIEW)

    def shown() -> list[str]:
        return [*page.locator(".chronicle tbody tr:visible td:last-child").all_inner_texts()]

    wrong = "ends read x: 4 ← the wrong answer"
    page.get_by_label("Filter by text").fill("LINE 19")
    page.get_by_label("Filter by server").select_option("n1")
    assert shown() == [wrong, *(f"line {time}" for time in range(190, 200, 2))]
    page.get_by_label("Filter by text").fill("")
    page.get_by_label("logs").uncheck()
    assert shown() == [HOSTILE, wrong]
    page.close()
