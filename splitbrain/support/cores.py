"""The number of cores that this process may use."""

import os
from collections.abc import Iterator
from contextlib import suppress
from math import ceil
from pathlib import Path
from typing import Final

MEMBERSHIPS: Final = Path("/proc/self/cgroup")
CGROUPS: Final = Path("/sys/fs/cgroup")


def cores() -> int:
    """The cores in the CPU affinity of this process, but no more than the CPU quota of its cgroup, rounded up."""
    allowed = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return min([allowed, *map(ceil, _quotas())])


def _quotas() -> Iterator[float]:
    """The CPU quotas that limit this process, in cores. `docker run --cpus 1.5` gives 1.5."""
    for group in _groups():
        with suppress(OSError, ValueError):  # The group has no such files, or its quota is "max".
            if (group / "cpu.max").exists():
                quota, period = (group / "cpu.max").read_bytes().split()
            else:  # version 1 of cgroups, in which -1 means no quota
                quota, period = (group / "cpu.cfs_quota_us").read_bytes(), (group / "cpu.cfs_period_us").read_bytes()
            if int(quota) > 0:
                yield int(quota) / int(period)


def _groups() -> Iterator[Path]:
    """The folders of the process's cgroup and of all groups above it. A container sees its own group as the root."""
    try:
        lines = os.fsdecode(MEMBERSHIPS.read_bytes()).splitlines()
    except OSError:
        return
    for line in lines:  # such as "0::/user.slice", or "4:cpu,cpuacct:/docker/1f3a" in version 1
        controllers, _, path = line.partition(":")[2].partition(":")
        if not controllers or "cpu" in controllers.split(","):
            own = Path(path.lstrip("/"))
            yield from (CGROUPS / controllers / group for group in (own, *own.parents))
