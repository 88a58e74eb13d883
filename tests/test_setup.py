"""A native module that cannot be built leaves the reason, which the user is told when the module is needed."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.tracer import tracer
from splitbrain.errors import UsageError

ROOT = Path(__file__).parents[1]


@pytest.mark.slow
@pytest.mark.skipif(not tracer.is_supported() or not shutil.which("c++"), reason="the tracer cannot be built here")
@pytest.mark.parametrize(
    ("compiler", "reason"),
    [
        ("no-such-compiler", "the C\\+\\+ compiler `no-such-compiler` was not found"),
        ("c++ -include no_such_header.h", "compilation failed: .*error: .*no_such_header.h"),
    ],
)
def test_the_user_learns_why_the_tracer_was_not_built(
    compiler: str, reason: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    build = [sys.executable, "setup.py", "build_ext", "--build-lib", tmp_path, "--build-temp", tmp_path]
    subprocess.run(build, cwd=ROOT, env=os.environ | {"CXX": compiler}, check=True, capture_output=True)
    monkeypatch.setattr(tracer, "__file__", str(tmp_path / "splitbrain/bench/runtimes/tracer/tracer.py"))
    monkeypatch.setattr(tracer, "find_spec", lambda *_: None)

    with pytest.raises(UsageError, match=f"installed without its tracer: {reason}"):
        tracer.Tracer(tmp_path, "namespaces")
