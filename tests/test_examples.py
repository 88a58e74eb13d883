"""The doctests of the manual and the source pass, and every model and main name has one."""

import doctest
import re
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from traced import needs_tracer

import splitbrain
from splitbrain.bench.runtimes.ssh.upload import SUBPACKAGES
from splitbrain.checkers.models import NAMES

ROOT = Path(__file__).resolve().parents[1]
PAGES = {path.name: path.read_text("utf-8") for path in sorted(ROOT.glob("docs/**/*.md"))}
MARKS = {
    "api.md: Run and check": [pytest.mark.slow, pytest.mark.sample],
    "api.md: Describe a test": [pytest.mark.slow],
    "api.md: Declare a system": [pytest.mark.slow, pytest.mark.sample, needs_tracer],
    "api.md: Write a protocol": [pytest.mark.slow],
    "models.md: Models": [pytest.mark.slow],
}


def examples_in(markdown: str) -> str:
    return "\n".join(re.findall(r"^```pycon\n(.*?)^```", markdown, re.DOTALL | re.MULTILINE))


def assert_passes(test: doctest.DocTest) -> None:
    report: list[str] = []
    results = doctest.DocTestRunner(verbose=False, optionflags=doctest.ELLIPSIS).run(test, out=report.append)
    assert results.attempted
    assert not results.failed, "".join(report)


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
    """The variables of an interactive session in an empty folder."""
    module = ModuleType("session")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield vars(module)
    for path in tmp_path.glob("*.py"):
        sys.modules.pop(path.stem, None)


@pytest.mark.parametrize("source", list(chapters()))
def test_examples_print_what_the_manual_shows(
    source: str, session: dict[str, Any], cli: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    for command in re.findall(r"# after `splitbrain (.*)`", source):
        assert cli(command).exit_code == 0
    for path in Path().glob("*.py"):  # Other tests import modules with these names.
        monkeypatch.delitem(sys.modules, path.stem, raising=False)
    session |= {name: getattr(splitbrain, name) for name in {*splitbrain.__all__} & {*re.findall(r"\w+", source)}}
    test = doctest.DocTestParser().get_doctest(source, {}, "examples", None, 0)
    test.globs = session  # Not a copy, because a system must be importable from its module.
    assert_passes(test)


@pytest.mark.slow
@pytest.mark.sample
def test_the_other_doctests_of_the_source_pass() -> None:
    paths = [path for package in SUBPACKAGES for path in (ROOT / "splitbrain" / package).rglob("*.py")]
    names = [".".join(path.relative_to(ROOT).with_suffix("").parts) for path in paths if b">>> " in path.read_bytes()]
    tests = [test for name in names for test in doctest.DocTestFinder().find(import_module(name)) if test.examples]
    others = [test for test in tests if f"\n### {test.name.rpartition('.')[2]}\n" not in PAGES["api.md"]]
    assert others
    for test in others:
        assert_passes(test)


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
