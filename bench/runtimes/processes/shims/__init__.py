"""Shims are preloaded libraries that inject clock and disk faults into other programs.

`ClockShim` and `DiskShim` provide a program's environment variables, and control the faults while it runs. `objection`
explains why a program cannot use a shim. `Snapshot` simulates a power failure for any program.
"""

from .clock import ClockShim as ClockShim
from .disk import DiskShim as DiskShim
from .preload import objection as objection
from .preload import together as together
from .snapshot import Snapshot as Snapshot
