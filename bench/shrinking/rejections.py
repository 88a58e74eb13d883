"""Shrinks rejecting partitions, so that a report shows one only if the failure needs failed calls.

A *rejecting* partition refuses and resets TCP connections, like a firewall's REJECT rule.
"""

from msgspec.structs import replace

from .failure_hints import FailureHints
from .passes import Candidates


def without_rejections(hints: FailureHints) -> Candidates:
    """Turn each rejecting partition into one that drops packets."""
    test = hints.run.test
    for rejecting in [fault for fault in test.schedule if fault.reject]:
        schedule = (replace(fault, reject=False) if fault == rejecting else fault for fault in test.schedule)
        proposal = replace(test, schedule=tuple(schedule))
        if (yield proposal):  # The caller sends back whether the test still fails.
            test = proposal
