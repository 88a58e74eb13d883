"""Ctrl-C ends a simulated run at any point, even in the middle of a request to the tracer."""

import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest
import seeded_interrupts
from traced import Host, needs_tracer, require

import splitbrain
from splitbrain.bench.runtimes.tracer.changes import SyncScope
from splitbrain.bench.runtimes.tracer.machine import Machine
from splitbrain.errors import BenchError

pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]

TEMPLATE = Path(splitbrain.__file__).parent / "bench" / "templates" / "c"
RENAMES = 'for (int count = 0; count < 4; count++) rename("data", "/tmp/data");'
"""The tracer reports each attempt to move a file off the disk, so it asks several questions during one request."""


@pytest.mark.timeout(1200)
def test_interrupts_cause_no_hang_and_leave_no_process(share: float) -> None:
    require("cc")
    shutil.copy(TEMPLATE / "kv.py", ".")
    Path("kvd.c").write_text((TEMPLATE / "kvd.c").read_text().replace("save();", f"save(); {RENAMES}"))
    subprocess.run(["cc", "-pthread", "-o", "kvd", "kvd.c"], check=True)
    subprocess.run([sys.executable, seeded_interrupts.__file__, str(round(200 * share))], check=True)


def test_requests_are_refused_after_an_interrupted_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Machine, "on_query", Mock(side_effect=KeyboardInterrupt))
    with closing(Host(tmp_path)) as host:
        tracer = host.simulation.tracer
        Path("disk").mkdir()
        tracer.mount(host.machine.number, "disk", 1, SyncScope.FILE)
        tracer.ask_at("file")
        with pytest.raises(KeyboardInterrupt):
            host.run("touch", "disk/file")
        host.machine.kill()  # Cleanup must not fail.
        with pytest.raises(BenchError, match="an earlier request to the tracer was interrupted"):
            tracer.sync()
