"""Shared fixtures, pytest hooks and environment settings."""

import ctypes
import gc
import lzma
import os
import signal
import subprocess
import sys
import zlib
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from hypothesis import settings
from third_party_data import DATA, require
from tier_report import TierReport

# A background job starts with SIGINT ignored, which the tests' subprocesses would inherit.
signal.signal(signal.SIGINT, signal.default_int_handler)

PR_SET_CHILD_SUBREAPER = 36
CHROMIUM = Path(os.environ.get("SPLITBRAIN_CHROMIUM", "/usr/bin/chromium"))
FLAGS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]

# Without cached bytecode, each subprocess recompiles all sources, which takes longer than most of them run.
# PYTHONPYCACHEPREFIX does not help: it hides the libraries' bytecode, and traced programs never write their own.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

# Runs create many short-lived objects, which the default threshold of 700 scans again and again.
gc.set_threshold(10_000)

# Shrinking adds seconds to each failing `splitbrain run`. Tests of shrinking pass --shrink.
os.environ["SPLITBRAIN_SHRINK"] = "0"
# Tests get the default output, unless they pass `-v` or use the fixture `verbose`.
os.environ.pop("SPLITBRAIN_VERBOSE", None)
# pytest-xdist keeps the cores busy already. The tests of workers pass --jobs.
os.environ["SPLITBRAIN_JOBS"] = "1"
# No test depends on the day on which it runs.
os.environ["SPLITBRAIN_DATE"] = "seeded"
# Recording source lines can add a replay to each failure of an external server. Its own tests turn it on.
os.environ["SPLITBRAIN_SOURCE"] = "off"

settings.register_profile("repeatable", derandomize=True, database=None, deadline=None)
settings.load_profile("repeatable")


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int | None:
    """Use no workers if only files are named, because starting them would take longer than the tests."""
    named = [Path(str(argument).partition("::")[0]) for argument in config.args]
    return 0 if all(path.is_file() for path in named) else None


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--no-skips", action="store_true", help="Count a test that is skipped as a failure.")
    parser.addoption("--fork-here", action="store_true", help="Run the tests marked `forks` in this process.")
    parser.addoption("--part", type=_part, metavar="K/N", help="Split the tests into N parts, and run part K.")
    parser.addoption("--tier-report", action="store_true", help="List the tests that cost more than their tier allows.")


def _part(text: str) -> tuple[int, int]:
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return number, count


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Collection creates millions of objects that live until the end, so keep the garbage collector away from them."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, Any, Any]:
    """Apply the markers `slow_except` and `long_except` to the cases of a parametrized test."""
    cases = yield
    if isinstance(cases, list) and cases:
        _mark_other_cases(cases, "slow")
        _mark_other_cases(cases, "long")
    return cases


def _mark_other_cases(cases: list[pytest.Function], tier: str) -> None:
    if marker := cases[0].get_closest_marker(f"{tier}_except"):
        if unknown := set(marker.args) - {case.callspec.id for case in cases}:
            pytest.fail(f"{cases[0].originalname}: {marker.name} names unknown cases: {sorted(unknown)}", pytrace=False)
        for case in cases:
            if case.callspec.id not in marker.args:
                case.add_marker(tier)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests marked `servers`, unless `-m` names that marker, and the tests outside `--part`."""
    number, count = config.getoption("part", None) or (1, 1)

    def is_selected(item: pytest.Item) -> bool:
        is_in_part = zlib.crc32(item.nodeid.encode()) % count == number - 1
        return is_in_part and ("servers" in config.option.markexpr or not item.get_closest_marker("servers"))

    config.hook.pytest_deselected(items=[item for item in items if not is_selected(item)])
    items[:] = filter(is_selected, items)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.skipped and item.config.getoption("no_skips"):
        report.outcome, report.longrepr = "failed", f"{report.longrepr[2]} (--no-skips makes this a failure)"
    return report


def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run a test marked `forks` in a new interpreter, because pytest-xdist and earlier tests leave threads running."""
    config = pyfuncitem.config
    if not pyfuncitem.get_closest_marker("forks") or config.getoption("fork_here"):
        return None
    command = [sys.executable, "-m", "pytest", "-q", "-n0", "-m", "forks", "--fork-here", pyfuncitem.nodeid]
    done = subprocess.run(command, cwd=config.rootpath, capture_output=True, text=True)
    if done.returncode:
        pytest.fail(done.stdout + done.stderr, pytrace=False)
    return True


def pytest_terminal_summary(terminalreporter: Any) -> None:
    if terminalreporter.stats.get("skipped") and not terminalreporter.hasopt("s"):
        terminalreporter.write_line("To see why tests were skipped, pass -rs.")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("tier_report", False):
        config.pluginmanager.register(TierReport())
    # Adopt the orphaned children of killed xdist workers.
    if sys.platform == "linux" and config.getoption("numprocesses", None):
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def pytest_unconfigure() -> None:
    """Kill the processes left by an interrupted test. Some would otherwise run for another minute."""
    from splitbrain.bench.runtimes.processes.throttling import process_tree

    for process in process_tree(os.getpid())[1:]:
        with suppress(ProcessLookupError):
            os.kill(process.pid, signal.SIGKILL)


@pytest.fixture(scope="session", autouse=True)
def isolated_state_home(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Keep `splitbrain clean` in tests away from the clusters that the developer has tested."""
    os.environ["XDG_STATE_HOME"] = str(tmp_path_factory.mktemp("state"))


@pytest.fixture
def in_tmp_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Use the test's temporary folder as the working directory."""
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def cli(request: pytest.FixtureRequest, capsys: pytest.CaptureFixture[str]) -> Callable[..., Any]:
    """A function that runs the `splitbrain` command, and returns its exit code and output."""
    from cli_runner import CliRunner

    return CliRunner(request.node, capsys)


@pytest.fixture
def verbose(monkeypatch: pytest.MonkeyPatch) -> None:
    """Pass `-v` to all commands of the test, including those in subprocesses."""
    monkeypatch.setenv("SPLITBRAIN_VERBOSE", "1")


@pytest.fixture
def weaker_checkers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Check a consistency level with its own algorithm, even if the history is linearizable."""
    monkeypatch.setattr("splitbrain.checkers.consistency.checker.is_proven_by_linearization", lambda *_: False)


@pytest.fixture(
    params=[pytest.param(0.1, id="few"), pytest.param(1.0, id="many", marks=[pytest.mark.slow, pytest.mark.long])]
)
def share(request: pytest.FixtureRequest) -> float:
    """The share of its random inputs that a test uses: a tenth by default, and all in the long variant."""
    return float(request.param)


@pytest.fixture(scope="session")
def installed() -> Callable[[str], dict[str, str]]:
    """A function that returns a database's programs or skips the test."""
    from splitbrain import UsageError
    from splitbrain.bench.definition import catalogue
    from splitbrain.bench.runtimes.adapters.programs import find
    from splitbrain.systems.database import programs_of

    def programs(name: str) -> dict[str, str]:
        try:
            return find(programs_of(catalogue.system(name).database), {})
        except UsageError as error:
            pytest.skip(f"{name}: {error}")

    return programs


@pytest.fixture(scope="session")
def real_data() -> Path:
    """The folder of third-party histories: `$SPLITBRAIN_DATA`, or `shared/data` next to the repository."""
    return require(DATA)


@pytest.fixture(scope="session")
def recordings(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the unpacked histories of real clusters."""
    folder = tmp_path_factory.mktemp("recordings")
    for archive in Path(__file__).parent.glob("histories/recordings/*.xz"):
        (folder / archive.stem).write_bytes(lzma.decompress(archive.read_bytes()))
    return folder


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    """A headless Chromium for testing reports."""
    playwright = pytest.importorskip("playwright.sync_api")
    if not CHROMIUM.exists():
        pytest.skip(f"no browser at {CHROMIUM} (set SPLITBRAIN_CHROMIUM)")
    with playwright.sync_playwright() as driver:
        launched = driver.chromium.launch(executable_path=str(CHROMIUM), args=FLAGS)
        yield launched
        launched.close()
