"""A pytest plug-in that lists the tests that cost more than their tier allows. It never fails a test."""

import os
from collections import Counter

import pytest

LIMIT_SECONDS = {"default": 1.0, "slow": 4.0}
"""The CPU time of a test's body and its subprocesses. Shared fixtures do not count.

These are above the limits in CONTRIBUTING.md, to allow for first imports and busy machines.
"""
NEXT_TIER = {"default": "slow", "slow": "long"}
EXEMPT_MARKERS = ("sample", "long", "servers", "containers")
PROPERTY = "cpu_seconds"


class TierReport:
    def __init__(self):
        self._too_expensive = Counter()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item):
        started = _cpu_seconds()
        try:
            return (yield)
        finally:
            if not any(map(item.get_closest_marker, EXEMPT_MARKERS)):
                tier = "slow" if item.get_closest_marker("slow") else "default"
                item.user_properties.append((PROPERTY, (tier, _cpu_seconds() - started)))  # xdist forwards these.

    def pytest_runtest_logreport(self, report):
        if measured := dict(report.user_properties).get(PROPERTY):
            tier, seconds = measured
            if seconds > LIMIT_SECONDS[tier]:
                self._too_expensive[tier, report.nodeid] = seconds

    def pytest_terminal_summary(self, terminalreporter):
        if self._too_expensive:
            terminalreporter.section("tests that exceed their tier (CPU time)")
        for (tier, test), seconds in self._too_expensive.most_common():
            terminalreporter.write_line(f"{seconds:6.1f} s  {test}: make it cheaper, or mark it `{NEXT_TIER[tier]}`")


def _cpu_seconds():
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system
