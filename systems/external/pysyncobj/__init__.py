"""PySyncObj: a Raft library for Python, tested through the small server in program.py."""

from ...system import Tolerance, everyone, one_or_minority
from ..catalogue import DATABASES
from ..declare import external
from .server import PySyncObj

system = external(
    "pysyncobj",
    DATABASES["pysyncobj"].summary,
    PySyncObj(),
    note="with a journal all servers may be killed; without one a killed server loses its Raft state",
    workloads=("register", "set"),
    # Large values are not offered. After each response, a leader resends its backlog until 50 ms have passed.
    # Computation takes no simulated time, so such a run would take hours.
    options={"journal": ("yes", "no"), "reads": ("replicated", "local"), "values": ("small",)},
    tolerance=Tolerance(kill=everyone, pause=one_or_minority, expiry=False),
    defaults={"rate": 60},
)
