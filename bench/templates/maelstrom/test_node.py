"""Three nodes under partitions, as a test for pytest."""

import shlex
import sys
from pathlib import Path

from splitbrain import Test, run

NODE = shlex.join([sys.executable, str(Path(__file__).with_name("node.py"))])
SECOND = 1_000_000_000
TEST = Test(
    system="maelstrom",
    binaries=(("node", NODE),),
    workload="g_set",
    world="simulated",
    faults="partition",
    seed=1,
    time=5 * SECOND,
)


def test_every_element_reaches_every_node() -> None:
    record = run(TEST).record
    assert record.grade == "valid", record.sentence
