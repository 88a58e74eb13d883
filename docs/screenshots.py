"""Regenerates the screenshots in docs/images/ from the runs of the guides: python docs/screenshots.py

It needs Playwright, and Chromium at /usr/bin/chromium or SPLITBRAIN_CHROMIUM.
"""

import os
import tempfile
from pathlib import Path

from playwright.sync_api import Page, sync_playwright
from transcripts import SESSIONS, current

IMAGES = Path(__file__).with_name("images")
CHROMIUM = os.environ.get("SPLITBRAIN_CHROMIUM", "/usr/bin/chromium")
WIDTH = 1440
PAINTED = "new Promise(done => requestAnimationFrame(() => setTimeout(done)))"


def capture_all(folder: Path) -> None:
    """`folder` has a subfolder for each of the transcript sessions `tutorial`, `failures` and `campaigns`."""
    with sync_playwright() as driver, driver.chromium.launch(executable_path=CHROMIUM) as browser:
        page = browser.new_page(viewport={"width": WIDTH, "height": 900})
        _capture_report(page, folder / "failures/runs")
        capture_source(page, folder / "tutorial")
        page.goto((folder / "campaigns/runs/stores/index.html").as_uri())
        _capture(page, "campaign", height=800)


def capture_source(page: Page, tutorial: Path) -> None:
    (file,) = tutorial.glob("kv/runs/shrunk/*/report.html")
    page.goto(file.rename(tutorial / "source.html").as_uri())  # In its run directory, it would show a temporary path.
    page.locator(".report.ready:visible .event-row", has_text="truncate data").last.click()
    _capture(page, "source", height=860)


def _capture_report(page: Page, runs: Path) -> None:
    (file,) = runs.glob("default/*/report.html")
    page.goto(file.as_uri())
    report = page.locator(".report.ready:visible")

    def open_tab(name: str) -> None:
        report.get_by_role("tab", name=name, exact=True).click()

    report.locator(".details").get_by_text("replicate", exact=True).first.dispatch_event("click")
    _capture(page, "trace", height=930)
    open_tab("State")
    _capture(page, "state", height=900)
    open_tab("Counterexample")
    _capture(page, "counterexample", height=720)
    report.get_by_text("Original", exact=True).click()
    open_tab("Linearization")
    _capture(page, "linearization", height=900)
    open_tab("Metrics")
    _capture(page, "metrics", height=900)


def _capture(page: Page, name: str, *, height: int) -> None:
    page.set_viewport_size({"width": WIDTH, "height": height})
    page.mouse.move(0, 0)
    page.evaluate(PAINTED)
    page.screenshot(path=IMAGES / f"{name}.png")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        for session in ("tutorial", "failures", "campaigns"):
            Path(scratch, session).mkdir()
            current(SESSIONS[session], Path(scratch, session))
        capture_all(Path(scratch))
