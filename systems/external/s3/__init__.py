"""S3-compatible object stores and their conditional writes. The bundled servers are SeaweedFS."""

from dataclasses import replace

from splitbrain.support.units import SECOND

from ...system import Tolerance
from ..catalogue import DATABASES
from ..declare import external
from ..drivers import DRIVER_OPTION
from .server import SeaweedFS

_declared = external(
    "s3",
    DATABASES["s3"].summary,
    SeaweedFS(),
    note=(
        "writes need the master, both volume servers and the filer; gateways with their own filers are only "
        "eventually consistent, as SeaweedFS documents"
    ),
    workloads=("objects", "register", "set"),
    options={"filers": ("shared", "own"), **DRIVER_OPTION},
    tolerance=Tolerance(kill=1, pause=1, cut=True, expiry=False),
    liveness=60 * SECOND,  # Clients must be served again this soon after the faults.
    tempo=2.0,  # A multiplier for fault durations.
    servers=2,
    defaults={"rate": 30, "timeout": 5 * SECOND},  # a gateway that finds an object locked tries again after a second
)
# No server reports a leader role. Writes fail while a server is down, so `rest` keeps half of the time free of faults.
system = replace(_declared, fault_model=replace(_declared.fault_model, leaders=False, rest=0.5))
