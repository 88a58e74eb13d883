"""The names of bench/worlds/machine/shims/, at the path that released manuals give."""

from ..machine.shims.clock import ClockShim as ClockShim
from ..machine.shims.disk import DiskShim as DiskShim
from ..machine.shims.preload import objection as objection
from ..machine.shims.preload import together as together
from ..machine.shims.snapshot import Snapshot as Snapshot
