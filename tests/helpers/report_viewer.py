"""Drives a run report in a browser."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import Any

WIDE, NARROW = {"width": 1440, "height": 900}, {"width": 390, "height": 844}
LAPTOP = {"width": 1366, "height": 768}
_PAINTED = "new Promise(done => requestAnimationFrame(() => setTimeout(done)))"


class Viewer:
    """`problems` collects console messages, errors and network requests."""

    def __init__(self, page: Any, folder: Path) -> None:
        self.page = page
        self.root = page.locator(".report.ready:visible")
        self.problems: list[str] = []
        self._folders = (folder / str(number) for number in count())
        page.on("console", lambda message: self.problems.append(message.text))
        page.on("pageerror", lambda error: self.problems.append(error.stack))
        page.on("request", lambda request: self.problems.extend(re.findall("^http.*", request.url)))

    def open(self, html: str, fragment: str = "", size: dict[str, int] = WIDE, name: str = "copy.html") -> None:
        """Save the page in a new folder, at the relative path `name`, and open it."""
        path = next(self._folders) / name
        path.parent.mkdir(parents=True)
        path.write_text(html, "utf-8")
        self.page.set_viewport_size(size)
        self.page.goto(path.as_uri() + fragment)
        self.wait()

    def wait(self) -> None:
        self.root.wait_for()
        self.page.evaluate(_PAINTED)

    def find(self, selector: str, text: str | None = None) -> Any:
        return self.root.locator(f"{selector}:visible", has_text=text)

    def texts(self, selector: str) -> list[str]:
        return list(self.find(selector).all_text_contents())

    def tab(self, title: str) -> None:
        self.root.get_by_role("tab", name=title, exact=True).click()
        self.wait()

    def press(self, key: str) -> int:
        """Returns the selected event."""
        self.page.keyboard.press(key)
        return self.selected

    def select(self, event: int) -> None:
        self.find(f".event-row[data-id='{event}']").click()

    @property
    def selected(self) -> int:
        return int(self.find(".event-row[aria-selected=true]").get_attribute("data-id"))

    @property
    def rows(self) -> list[int]:
        return list(self.find(".event-row").evaluate_all("rows => rows.map(row => Number(row.dataset.id))"))

    def assert_every_tab_fits(self) -> None:
        for size in (NARROW, WIDE):
            self.page.set_viewport_size(size)
            for button in self.root.locator("> .tabs [role=tab]").all()[::-1]:
                button.dispatch_event("click")
                assert self.find(".tab").inner_text().strip()
                assert self.page.evaluate("document.documentElement.scrollWidth") <= size["width"], button.inner_text()
        self.wait()


@contextmanager
def report_viewer(browser: Any, folder: Path) -> Iterator[Viewer]:
    """A browser tab without a network, which must end without problems."""
    with browser.new_page(offline=True, permissions=["clipboard-read", "clipboard-write"]) as page:
        viewer = Viewer(page, folder)
        yield viewer
    assert viewer.problems == []
