"""Shrinks failures that random connection resets have caused.

Removing a request changes which packets are hit, so with rare resets nearly every request seems necessary.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault

from ..definition.test import Test

FREQUENT_RATE: Final = 0.2
"""High enough to hit a few requests, and low enough that handshakes and retries still succeed."""


def with_frequent_resets(tests: Sequence[Test]) -> Iterator[Test]:
    """Yield the tests that have resets, at a rate that may repeat the failure with another seed."""
    for test in tests:
        if any(fault.family == "packets.reset" for fault in test.schedule):
            yield replace(test, schedule=tuple(map(_more_frequent, test.schedule)))


def _more_frequent(fault: Fault) -> Fault:
    return replace(fault, rate=max(fault.rate, FREQUENT_RATE)) if fault.family == "packets.reset" else fault
