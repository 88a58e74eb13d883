"""The primary-backup lab: `splitbrain run splitbrain_primary_backup.py`."""

from splitbrain import Group, Tolerance
from splitbrain_go import lab

system = lab(
    "primary_backup",
    {"view": Group(1, clients=False, tolerance=Tolerance()), "kv": Group(3)},
    has_append="@@has_append@@",
    durable=False,  # The lab keeps nothing on disk, so servers are not restarted.
    liveness=None,  # The lab may stop for good if the primary and the backup seem dead.
)
