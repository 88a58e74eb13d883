"""A campaign notes when it could not find out which files its servers read."""

import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.bench.cli.new import write


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="servers run only on Linux")
def test_a_failed_probe_is_noted(tmp_path: Path) -> None:
    write("store", tmp_path)
    (tmp_path / "kvserver.py").write_text("raise SystemExit(3)")
    command = [sys.executable, "-m", "splitbrain", "campaign", "kvstore.py", "--seeds=1", "--keep=0", "--keep-bundle"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert "note: the bundle may lack files" in done.stderr
