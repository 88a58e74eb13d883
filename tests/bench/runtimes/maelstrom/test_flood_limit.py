"""The message allowance of client requests."""

import pytest

from splitbrain.bench.runtimes.maelstrom.flood import EXTRA_MESSAGES_PER_REQUEST, FloodLimit
from splitbrain.errors import BenchError
from splitbrain.support.units import SECOND


def test_a_request_after_an_idle_second_has_the_same_allowance() -> None:
    flood = FloodLimit(1)
    for now in (0, 2 * SECOND, 4 * SECOND):
        flood.count_request(now)
        for _ in range(1 + EXTRA_MESSAGES_PER_REQUEST):
            flood.count_message("n1", "gossip", now)
        with pytest.raises(BenchError, match="n1 floods the network"):
            flood.count_message("n1", "gossip", now)
