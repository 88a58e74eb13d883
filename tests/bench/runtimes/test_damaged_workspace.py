"""A run whose temporary files are removed or cannot be written does not blame the system."""

import asyncio
import os
import resource
import shutil
import tempfile
from pathlib import Path

import pytest

from splitbrain import Fault, Test, run, service
from splitbrain.bench.pipeline.run import Progress
from splitbrain.bench.runtimes.processes.workspace import PROCESS_LIST_FILE
from splitbrain.errors import BenchError, RunDirectoryError
from splitbrain.support.units import SECOND
from splitbrain.systems import temporary

pytestmark = pytest.mark.real_time


async def diarist(name, port, peers, directory):
    await asyncio.start_server(lambda reader, writer: writer.close(), port=port)
    while True:
        Path(directory, "diary").write_text("still here")
        await asyncio.sleep(0.1)


class Idle:
    async def open(self, site): ...

    async def invoke(self, op):
        await asyncio.sleep(0.1)


DIARIST = service("diarist", diarist, Idle)


@pytest.fixture(autouse=True)
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return temporary.root()


def once_during_run(action):
    """A `progress` that acts when the run is under way."""
    left = [action]

    def progress(seen: Progress) -> None:
        if seen.operations >= 3 and left:
            left.pop()()

    return progress


@pytest.mark.slow
def test_removed_service_directory_is_an_error(root: Path) -> None:
    test = Test(system=f"{__name__}:DIARIST", seed=1, faults="none", operations=30)
    with pytest.raises(BenchError, match=r"not checked, because its temporary directory .* was removed"):
        run(test, progress=once_during_run(lambda: shutil.rmtree(root)))


def test_uncreatable_service_directory_is_an_error(root: Path) -> None:
    root.rmdir()
    root.touch()
    with pytest.raises(RunDirectoryError, match="cannot be created"):
        run(Test(system=f"{__name__}:DIARIST", seed=1, faults="none", operations=5))


@pytest.mark.slow
def test_removed_process_workspace_is_an_error(root: Path) -> None:
    kill = Fault(unit=0, family="kill", at=SECOND // 2, lasts=SECOND // 4, on="s1")
    test = Test(system="exactly_once", mode="real", seed=1, schedule=[kill], time=2 * SECOND, rate=50)
    with pytest.raises(BenchError, match="was removed or emptied"):
        run(test, root.parent / "run", progress=once_during_run(lambda: shutil.rmtree(root)))


@pytest.mark.slow
def test_unwritable_disk_file_interrupts_the_run(root: Path) -> None:
    def limit() -> None:
        [record] = root.glob(f"*/{PROCESS_LIST_FILE}")
        for pid in {int(line.split()[0]) for line in record.read_text().splitlines()} - {os.getpid()}:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, (1, 1))

    test = Test(system="exactly_once", mode="real", seed=1, faults="none", time=2 * SECOND, rate=50)
    record = run(test, progress=once_during_run(limit)).record
    assert record.grade == "interrupted"
    assert ".disk: cannot be written: File too large" in record.sentence
