"""Checks, simulated runs, campaigns and exploring work without Linux, and all else is refused in one line.

On macOS and Windows these tests run the command itself. On Linux they hide the modules that those systems lack.
"""

import subprocess
import sys
from pathlib import Path

import pytest
from seed_search import passing

from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.capabilities import CONTAINER_COMMAND
from splitbrain.support import shell

HELPER = Path(__file__).parents[2] / "helpers" / "fake_windows.py"
SERVICE = "from splitbrain import service\nsystem = service('mine', print, object)\n"


def run_on_fake_windows(folder: Path, *commands: str) -> tuple[list[int], str]:
    """The exit codes of the commands on such a system, and all that was printed."""
    options = {"cwd": folder, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 280}
    if sys.platform != "linux":
        runs = [subprocess.run([sys.executable, "-m", "splitbrain", *each.split()], **options) for each in commands]
        return [each.returncode for each in runs], "".join(each.stdout for each in runs)
    text = subprocess.run([sys.executable, str(HELPER), *commands], **options).stdout
    return [int(line.removeprefix("exit ")) for line in text.splitlines() if line.startswith("exit ")], text


@pytest.mark.parametrize(("platform", "line"), [("linux", "replay 'my runs/a'"), ("win32", 'replay "my runs/a"')])
def test_commands_are_quoted_for_the_shell(platform: str, line: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", platform)
        assert shell.join(["replay", "my runs/a"]) == line


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("verbose")
def test_arrows_are_readable_in_a_windows_encoding(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    output = subprocess.check_output([sys.executable, "-m", "splitbrain", "demo"], cwd=tmp_path)
    assert b" -> " in output
    assert rb"\u2" not in output


@pytest.mark.slow
def test_simulations_and_checks_run_on_any_system(tmp_path: Path) -> None:
    seed = passing("primary_backup", operations=20).test.seed
    codes, text = run_on_fake_windows(
        tmp_path,
        f"run primary_backup --seed {seed} --operations 20",
        "replay latest",
        "check latest",
        "list systems",
        "list runs",
        "clean",
    )
    assert codes == [0] * 6, text
    assert sys.platform == "darwin" or (tmp_path / "runs" / "latest").read_text().startswith("run: ")


@pytest.mark.slow
@pytest.mark.sample
def test_failures_are_found_explored_and_explained_on_any_system(tmp_path: Path) -> None:
    campaign = "campaign ping_pong --bug previous-ping --seeds 4 --operations 10 --faults none"
    codes, text = run_on_fake_windows(
        tmp_path, campaign, f"{campaign} --resume", "explore ping_pong --bug previous-ping", "shrink latest", "demo"
    )
    assert codes == [1, 1, 1, 1, 0], text
    assert len((tmp_path / "runs" / "ping_pong" / "results.jsonl").read_text().splitlines()) == 4


@pytest.mark.slow
def test_anything_that_needs_linux_is_refused_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(SERVICE)
    commands = ("run raft --mode real --seed 1", "run etcd --seeds 3", "campaign etcd --seeds 5", "run mine:system")
    codes, text = run_on_fake_windows(tmp_path, *commands)
    assert codes == [BAD_INPUT] * 4, text
    lines = [line for line in text.splitlines() if not line.startswith(("exit ", "running "))]
    assert ["needs Linux, but this is" in line for line in lines] == [True] * 4, text
    if sys.platform != "win32":
        assert [CONTAINER_COMMAND in line and "built for Linux" in line for line in lines] == [False, True, True, False]
        assert CONTAINER_COMMAND in (Path(__file__).parents[3] / "docs" / "install.md").read_text("utf-8")
