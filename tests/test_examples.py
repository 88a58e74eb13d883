"""The doctests of the manual print what it shows, and every model and main name has one."""

import doctest
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from traced import needs_tracer

import splitbrain
from splitbrain.checkers.models import NAMES

DOCS = Path(__file__).resolve().parents[1] / "docs"
PAGES = {path.name: path.read_text("utf-8") for path in sorted(DOCS.rglob("*.md"))}
MARKS = {
    "api.md: Run and check": [pytest.mark.slow],
    "api.md: Describe a test": [pytest.mark.slow],
    "api.md: Declare a system": [pytest.mark.slow, pytest.mark.sample, needs_tracer],
    "api.md: Write a protocol": [pytest.mark.slow],
}


def examples_in(markdown: str) -> str:
    return "\n".join(re.findall(r"^```pycon\n(.*?)^```", markdown, re.DOTALL | re.MULTILINE))


def chapters() -> Iterator[Any]:
    """The examples of each chapter, after those of the page's introduction."""
    for page, text in PAGES.items():
        introduction, *rest = text.split("\n## ")
        for chapter in [each for each in rest if examples_in(each)] or [""]:
            name = f"{page}: {''.join(chapter.splitlines()[:1])}"
            if source := examples_in(f"{introduction}\n{chapter}"):
                yield pytest.param(source, id=name, marks=MARKS.get(name, ()))


@pytest.fixture
def session(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, Any]]:
    """The variables of an interactive session in an empty folder, which has imported the public names."""
    module = ModuleType("session")
    vars(module).update({name: getattr(splitbrain, name) for name in splitbrain._HOME})
    monkeypatch.setitem(sys.modules, module.__name__, module)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield vars(module)
    for path in tmp_path.glob("*.py"):
        sys.modules.pop(path.stem, None)


@pytest.mark.parametrize("source", list(chapters()))
def test_examples_print_what_the_manual_shows(source: str, session: dict[str, Any], cli: Any) -> None:
    for command in re.findall(r"# after `splitbrain (.*)`", source):
        assert cli(command).exit_code == 0
    test = doctest.DocTestParser().get_doctest(source, {}, "examples", None, 0)
    test.globs = session  # Not a copy, because a system must be importable from its module.
    report: list[str] = []
    results = doctest.DocTestRunner(verbose=False, optionflags=doctest.ELLIPSIS).run(test, out=report.append)
    assert results.attempted
    assert not results.failed, "".join(report)


@pytest.mark.parametrize("model", NAMES)
def test_each_model_has_a_valid_and_an_invalid_example(model: str) -> None:
    examples = doctest.DocTestParser().get_examples(examples_in(PAGES["models.md"]))
    outputs = [each.want for each in examples if re.search(rf'\], "{model}(:\w+)?"\)', each.source)]
    assert "'valid'\n" in outputs
    assert any(output.startswith("<Verdict: invalid, ") for output in outputs)


def test_each_main_name_has_an_example() -> None:
    sections = dict(re.findall(r"\n### (\w+)\n(.*?)(?=\n##)", PAGES["api.md"], re.DOTALL))
    assert {"run", "check", "store", "Node"} <= sections.keys()
    assert [name for name, section in sections.items() if not examples_in(section)] == []


def test_no_doctest_is_outside_a_block_that_is_run() -> None:
    for page, text in PAGES.items():
        assert text.count(">>> ") == examples_in(text).count(">>> "), page
