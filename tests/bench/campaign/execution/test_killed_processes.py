"""Whatever is killed, and whenever: each test of a campaign has one line in the end."""

import os
import random
import signal
import subprocess
import time
from pathlib import Path

import pytest
from killable import CYCLES, lines, require_complete, start_campaign, wait_for_random_progress

from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.processes.throttling import process_tree
from splitbrain.bench.runtimes.processes.workspace import start_time_of

pytestmark = [
    pytest.mark.parametrize("seed", range(CYCLES)),
    pytest.mark.usefixtures("in_tmp_path"),
    pytest.mark.real_time,
]


@pytest.mark.slow
@pytest.mark.long
def test_campaign_survives_a_killed_worker(seed: int) -> None:
    campaign = start_campaign("--jobs", "2")
    wait_for_random_progress(campaign, seed)
    workers = [process.pid for process in process_tree(campaign.pid) if process.pid != campaign.pid]
    if workers:  # else all is over
        os.kill(random.Random(seed).choice(workers), signal.SIGKILL)
    assert campaign.wait() == 1
    require_complete()


@pytest.mark.slow
@pytest.mark.sample
def test_killed_campaign_resumes(seed: int) -> None:
    campaign = start_campaign("--jobs", "2")
    wait_for_random_progress(campaign, seed)
    workers = [process for process in process_tree(campaign.pid) if process.pid != campaign.pid]
    campaign.kill()
    campaign.wait()
    while any(start_time_of(worker.pid) == worker.started for worker in workers):
        time.sleep(0.01)  # they end by themselves, or this never does
    before = [line for line in lines() if line.endswith("\n")]
    assert start_campaign("--jobs", "2", "--resume").wait() == 1
    assert lines()[: len(before)] == before
    require_complete()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount a small disk")
@pytest.mark.slow
@pytest.mark.long
def test_campaign_resumes_after_a_full_disk(seed: int) -> None:
    runs = Path("runs")
    runs.mkdir()
    size = random.Random(seed).randint(12, 32)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}k", "tmpfs", runs], capture_output=True).returncode:
        pytest.skip("root may not mount here")
    try:
        code = start_campaign().wait()
        before = lines()
        assert code == (1 if before else BAD_INPUT)  # what is known to be wrong is told
        with pytest.raises(OSError, match="No space"):  # a page that did not fit has left its room free
            (runs / "ballast").write_bytes(bytes(2048 * size))
        assert start_campaign().wait() == BAD_INPUT  # there is no room for another
        subprocess.run(["mount", "-o", "remount,size=16m", runs], check=True)
        assert start_campaign("--resume").wait() == 1
        assert lines()[: len(before)] == before
        require_complete()
    finally:
        subprocess.run(["umount", runs], check=True)
