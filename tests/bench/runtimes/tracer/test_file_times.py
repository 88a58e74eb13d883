"""Each file call changes the same times of a file and its directory as under the real kernel."""

import re
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from traced import PROGRAMS, SYSCALLS, needs_tracer, require, run_until_idle

from splitbrain.bench.runtimes.tracer import tracer
from splitbrain.bench.runtimes.tracer.changes import SyncScope
from splitbrain.bench.runtimes.tracer.self_test import best_isolation
from splitbrain.support.units import SECOND

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.sample]

WALL = 2_000_000_000 * SECOND
SOURCE = PROGRAMS / "file_times.cpp"

READS = (
    *("read", "readv", "pread64", "preadv", "preadv2", "getdents64", "io_submit"),
    *("mmap", "msync", "sendfile", "copy_file_range"),
)
"""Deliberate: reads leave atime alone, as with the mount option `noatime`. No program can rely on more."""
UNNOTICED = {
    "mmap, shared write": "A write to memory makes no call. POSIX promises a new time only by the next msync.",
    "fchmodat": "The tracer does not intercept chmod or setxattr, which change only ctime.",
    "mknodat": "The tracer does not intercept it, and pipes and devices have a fixed time.",
}
"""Deliberate: these cases change no time in the simulator."""
UNNOTICED_OUTSIDE_DISK = {"msync, after a write": "Only the simulated disk compares a mapped file with a snapshot."}


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    require("c++")
    binary = tmp_path_factory.mktemp("program") / "file_times"
    subprocess.run(["c++", "-std=c++17", "-w", "-o", binary, SOURCE], check=True)
    return binary


@pytest.fixture(scope="module")
def on_linux(program: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    changes = changes_in(subprocess.check_output(program, cwd=tmp_path_factory.mktemp("real"), text=True))
    if changes["mkdirat"] != "a/new=mcab a=mc":
        pytest.skip("the temporary folder's file system has no birth times")
    return {case: without_atime(text) if case.partition(",")[0] in READS else text for case, text in changes.items()}


def changes_in(output: str) -> dict[str, str]:
    return {case: text.strip() for case, text in (line.split(":") for line in output.splitlines())}


def without_atime(text: str) -> str:
    return re.sub(r" ?\S+=(?!\S)", "", re.sub(r"(=m?c?)a", r"\1", text)).strip()


def simulated(program: Path, folder: Path, *, translates: bool, has_disk: bool) -> dict[str, str]:
    (folder / "node").mkdir()
    with closing(tracer.Tracer(folder, "translation" if translates else best_isolation())) as running:
        if has_disk:
            running.mount(0, "node", 1, SyncScope.JOURNAL)
        running.start(0, [str(program)], "node", folder / "log", 1, WALL)
        slices = run_until_idle(running, 0, WALL)
    assert slices[-1].code == 0
    return changes_in(b"".join(each.output for each in slices).decode())


@pytest.mark.parametrize("has_disk", [True, False], ids=["disk", "outside"])
@pytest.mark.parametrize("translates", [False, True], ids=["best", "translation"])
def test_calls_change_the_same_times_as_on_linux(
    translates: bool, has_disk: bool, program: Path, on_linux: dict[str, str], tmp_path: Path
) -> None:
    unnoticed = UNNOTICED if has_disk else UNNOTICED | UNNOTICED_OUTSIDE_DISK
    expected = on_linux | dict.fromkeys(unnoticed, "")
    assert simulated(program, tmp_path, translates=translates, has_disk=has_disk) == expected


def test_every_intercepted_file_call_has_a_case(on_linux: dict[str, str]) -> None:
    """The rows of the table from `open` to `msync` serve only files. Calls such as `write` have cases too."""
    table = (Path(tracer.__file__).with_name("_native") / "calls" / "table.hpp").read_text()
    rows = table[table.index("{{SYS_open,") : table.index("{{SYS_semget,")]
    intercepted = set(re.findall(r"SYS_(\w+)", rows))
    missing = intercepted - {case.partition(",")[0] for case in on_linux}
    if "open" not in SYSCALLS:  # ARM64 has only the successors of some calls.
        missing -= set(re.findall(r"CALL\((\w+)", SOURCE.read_text()))
    assert {"openat", "msync"} <= intercepted
    assert not missing


def test_a_file_from_the_bench_does_not_inherit_the_times_of_a_removed_one(tmp_path: Path) -> None:
    """Most file systems give it the same inode."""
    (tmp_path / "node").mkdir()
    with closing(tracer.Tracer(tmp_path, best_isolation())) as running:

        def output_of(node: int, *command: str) -> str:
            running.mount(0, "node", 1, SyncScope.JOURNAL)
            running.start(node, command, "node", tmp_path / "log", 1, WALL)
            return b"".join(each.output for each in run_until_idle(running, node, WALL)).decode()

        output_of(0, "touch", "old")
        running.sync()
        (tmp_path / "node" / "old").unlink()
        (tmp_path / "node" / "new").touch()
        assert output_of(1, "stat", "--format=%X %Y %Z", "new") == "1000000000 1000000000 1000000000\n"
