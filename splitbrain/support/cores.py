"""The number of cores that this process may use."""

import os
from collections.abc import Iterator
from contextlib import suppress
from math import ceil
from typing import Final

MEMBERSHIPS: Final = "/proc/self/cgroup"
CGROUPS: Final = "/sys/fs/cgroup"


def cores() -> int:
    """The cores in the CPU affinity of this process, but no more than the CPU quota of its cgroup, rounded up."""
    allowed = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return min([allowed, *map(ceil, _quotas())])


def _quotas() -> Iterator[float]:
    """The CPU quotas that limit this process, in cores. `docker run --cpus 1.5` gives 1.5."""
    for group in _groups():
        with suppress(OSError, ValueError):  # The group has no such files, or its quota is "max".
            if os.path.exists(f"{group}/cpu.max"):
                quota, period = _read(f"{group}/cpu.max").split()
            else:  # version 1 of cgroups, in which -1 means no quota
                quota, period = _read(f"{group}/cpu.cfs_quota_us"), _read(f"{group}/cpu.cfs_period_us")
            if int(quota) > 0:
                yield int(quota) / int(period)


def _groups() -> Iterator[str]:
    """The folders of the process's cgroup and of all groups above it. A container sees its own group as the root."""
    try:
        lines = _read(MEMBERSHIPS).splitlines()
    except OSError:
        return
    for line in lines:  # such as "0::/user.slice", or "4:cpu,cpuacct:/docker/1f3a" in version 1
        controllers, _, path = line.partition(":")[2].partition(":")
        if not controllers or "cpu" in controllers.split(","):
            names = [name for name in path.split("/") if name]
            yield from (os.path.join(CGROUPS, controllers, *names[:depth]) for depth in range(len(names) + 1))


def _read(path: str) -> str:
    with open(path, "rb") as file:  # Importing pathlib would slow down the start of `splitbrain check`.
        return os.fsdecode(file.read())
