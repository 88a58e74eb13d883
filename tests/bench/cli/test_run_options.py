"""Command-line options become the fields of a test."""

import sys

import pytest

from splitbrain.bench.cli.campaign_file import options_parser


@pytest.mark.skipif(sys.platform != "linux", reason="real mode needs Linux")
@pytest.mark.parametrize("prefix", ["", "node="])
def test_a_command_may_have_an_argument_with_an_equals_sign(prefix: str) -> None:
    command = "python3 node.py --id=1"
    options = options_parser.main(["--mode", "real", "--bin", prefix + command], standalone_mode=False)
    assert options.test("maelstrom", 0).binaries == (("node", command),)
