"""Compiled templates are kept between processes, and never change what a page shows."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from splitbrain.reports.html import templating


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    (tmp_path / "templates").mkdir()
    (tmp_path / "static").symlink_to(templating.HERE / "static")
    monkeypatch.setattr(templating, "HERE", tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    yield tmp_path
    templating._environment.cache_clear()


def rendered(folder: Path, source: str) -> str:
    """Render the template as a new process would."""
    (folder / "templates" / "page.html").write_text(source)
    templating._environment.cache_clear()
    return templating.render_template("page.html", name="<s1>")


def test_a_changed_template_is_compiled_again(folder: Path) -> None:
    (folder / "__pycache__").mkdir()
    assert rendered(folder, "{{ name }} leads") == rendered(folder, "{{ name }} leads") == "&lt;s1&gt; leads"
    assert len([*(folder / "__pycache__").iterdir()]) == 1
    assert rendered(folder, "{{ name }} follows") == "&lt;s1&gt; follows"


def test_rendering_needs_no_template_cache_directory(folder: Path) -> None:
    (folder / "__pycache__").write_text("no folder")
    assert rendered(folder, "{{ name }} leads") == "&lt;s1&gt; leads"
