"""PySyncObj: Raft as a Python library, in a small server of ours (program.py)."""

from ...system import Tolerance, everyone, one_or_minority
from ..declare import external
from .server import PySyncObj

system = external(
    "pysyncobj",
    "Raft as a Python library (PySyncObj)",
    PySyncObj(),
    note="with a journal all servers may be killed; without one a killed server loses its Raft state",
    workloads=("register", "set"),
    # No large values: a leader resends its backlog after each answer, until 50 ms have passed. In the simulator
    # computing takes no time, so such a run goes on for hours.
    options={"journal": ("yes", "no"), "reads": ("replicated", "local"), "values": ("small",)},
    tolerance=Tolerance(kill=everyone, pause=one_or_minority),
    defaults={"rate": 60},
)
