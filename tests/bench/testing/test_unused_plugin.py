"""Every pytest run loads the plug-in. A suite that does not use Splitbrain must behave as it does without it."""

import ast
import json
import re
from pathlib import Path

import pytest

from splitbrain.bench.testing import pytest_plugin

pytest_plugins = ["pytester"]

ALLOWED_MODULES = {
    "splitbrain",
    "splitbrain.bench",
    "splitbrain.bench.testing",
    "splitbrain.bench.testing.pytest_plugin",
    "splitbrain.bench.testing.seeds",
    "splitbrain.errors",
    "splitbrain.support",
    "splitbrain.support.module_path",
}
"""The only modules that the plug-in may import. Even a standard module could take the name of a project's file."""

REPORT_MODULES = """
import json, sys

def pytest_unconfigure():
    with open("modules.json", "w") as file:
        json.dump([*sys.modules], file)
"""

ALL_OUTCOMES = """
import unittest
import pytest

def test_passes():
    print("output")

def test_fails():
    assert [1] == [2]

@pytest.mark.parametrize("seed", range(3))
def test_has_its_own_seeds(seed):
    pytest.skip("no database")

@pytest.mark.xfail
def test_is_known_to_fail():
    raise KeyError

def test_lacks_a_fixture(seed):
    pass

class TestCase(unittest.TestCase):
    def test_is_skipped(self):
        raise unittest.SkipTest("inconclusive: not ours")
"""

TOOLS = {
    "freezegun": "with freezegun.freeze_time('2030-01-01'): assert datetime.date.today().year == 2030",
    "time_machine": "with time_machine.travel(10**9): assert datetime.date.today().year == 2001",
    "pyfakefs.fake_filesystem_unittest": "with pyfakefs.fake_filesystem_unittest.Patcher(): import colorsys",
    "gevent.monkey": "gevent.monkey.patch_all(); gevent.spawn(gevent.sleep).get()",
}


@pytest.fixture
def run(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch):
    """Return the exit code, the output and the loaded modules of pytest with only the chosen plug-ins."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeconftest(REPORT_MODULES)

    def run(*options: str) -> tuple[int, str, set[str]]:
        result = pytester.runpytest_subprocess("-q", "-rA", "-p", "no:cacheprovider", *options)
        assert result.ret >= 0, result.stderr.str()
        output = re.sub(r" in [\d.]+s.*", "", result.stdout.str() + result.stderr.str())
        return result.ret, output, {*json.loads((pytester.path / "modules.json").read_text())}

    return run


@pytest.mark.slow
def test_only_the_allowed_modules_are_added_and_the_output_is_the_same(pytester, run):
    pytester.makepyfile(ALL_OUTCOMES)
    code, output, modules = run("-p", "splitbrain")
    plain_code, plain_output, plain_modules = run()
    assert (code, output) == (plain_code, plain_output)
    assert modules - plain_modules == ALLOWED_MODULES


@pytest.mark.slow
@pytest.mark.long_except("freezegun")
@pytest.mark.parametrize("tool", TOOLS)
def test_a_tool_that_patches_modules_loads_no_more_of_them(pytester, run, tool):
    pytest.importorskip(tool.partition(".")[0])
    pytester.makepyfile(f"import datetime, {tool}\ndef test_tool():\n    {TOOLS[tool]}")
    code, output, modules = run("-p", "splitbrain")
    assert code == pytest.ExitCode.OK, output
    assert {name for name in modules if name.startswith("splitbrain")} == ALLOWED_MODULES


@pytest.mark.slow
def test_no_names_are_reserved_and_a_suite_may_remove_the_import_hooks(pytester, run):
    pytester.makepyfile(
        """
        import sys

        def test_hooks():
            ours = [each for each in sys.meta_path if type(each).__module__.startswith("splitbrain")]
            sys.meta_path[:] = [each for each in sys.meta_path if each not in ours]
            assert "splitbrain.support.module_path" not in {type(each).__module__ for each in ours}
        """
    )
    code, output, _ = run("-p", "splitbrain")
    assert code == pytest.ExitCode.OK, output


@pytest.mark.slow
def test_the_first_use_reserves_the_names_of_dependencies(pytester, run):
    pytester.makepyfile(
        msgspec="raise SystemExit('the project has replaced msgspec')",
        test_use="from splitbrain import History\ndef test_nothing(): pass",
    )
    code, output, _ = run("-p", "splitbrain")
    assert code == pytest.ExitCode.OK, output


def test_annotations_are_not_evaluated():
    """pytest 8.2 lacks `TerminalReporter`, so every suite would fail at startup."""
    assert all(isinstance(each, str) for each in pytest_plugin.pytest_terminal_summary.__annotations__.values())


def test_hook_wrappers_have_the_old_style():
    """pluggy 1.0, which Debian 12 has, rejects `wrapper=True` when the module is imported."""
    tree = ast.parse(Path(pytest_plugin.__file__).read_text())
    assert not [node.lineno for node in ast.walk(tree) if isinstance(node, ast.keyword) and node.arg == "wrapper"]
