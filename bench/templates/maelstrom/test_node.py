"""A pytest test that runs three nodes under partitions."""

import shlex
import sys
from pathlib import Path

from splitbrain import run

NODE = shlex.join([sys.executable, str(Path(__file__).with_name("node.py"))])


def test_every_element_reaches_every_node() -> None:
    result = run(
        "maelstrom",
        binaries={"node": NODE},
        workload="g_set",
        faults="partition",
        seed=1,
        time="5s",
    )
    assert result, result.explain()
