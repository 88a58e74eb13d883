"""A service's `main` receives its knobs."""

import subprocess
import sys
from pathlib import Path

import pytest

SOURCE = """
from splitbrain import Knob, service

class Session:
    async def open(self, site): ...
    async def invoke(self, op): ...

async def main(name, port, peers, directory, size):
    raise RuntimeError(f"received {size + 1}")

system = service("sized", main, Session, servers=1, knobs={"NAME": Knob(default=8, low=1, high=8)})
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="services need Linux")
@pytest.mark.parametrize(
    ("name", "mode", "expected"),
    [
        ("size", "simulated", "received 4"),
        pytest.param("size", "real", "received 4", marks=[pytest.mark.real_time, pytest.mark.long]),
        ("other", "simulated", "main cannot receive the knob other"),
    ],
)
def test_main_must_receive_each_knob(tmp_path: Path, name: str, mode: str, expected: str) -> None:
    (tmp_path / "sized.py").write_text(SOURCE.replace("NAME", name))
    arguments = f"-m splitbrain run sized.py -o size=3 --mode {mode} --faults none --seed 1 --no-shrink"
    result = subprocess.run([sys.executable, *arguments.split()], cwd=tmp_path, capture_output=True, text=True)
    assert expected in result.stdout + result.stderr
