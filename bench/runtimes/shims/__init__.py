"""The public names of bench/runtimes/processes/shims/."""

from ..processes.shims.clock import ClockShim as ClockShim
from ..processes.shims.disk import DiskShim as DiskShim
from ..processes.shims.preload import objection as objection
from ..processes.shims.preload import together as together
from ..processes.shims.snapshot import Snapshot as Snapshot
