"""Advises how to enable the network that a test needs, suggesting only options that work on this machine.

`networks` names the networks that support the test's faults, such as "proxies". If none works, the advice is for the
first one.
"""

import sys
from collections.abc import Collection

lazy from .processes.networks.network import enabling_step, missing  # They need Linux.
lazy from .tracer.self_test import tracer_unavailable_reason


def network_advice(networks: Collection[str], external: bool) -> str:
    """Return a clause such as "use --mode real --network proxies". `external` is False for Python nodes."""
    if not sys.platform.startswith("linux"):
        return f"on Linux, use --mode real --network {' or '.join(networks)}"
    if working := [name for name in networks if not missing(name, external=external)]:
        return f"use --mode real --network {' or '.join(working)}"
    easiest = next(iter(networks))
    step = f"{enabling_step(easiest)}, and use --mode real --network {easiest}"
    # The simulator has the same faults as proxies.
    can_simulate = "proxies" in networks and not tracer_unavailable_reason()
    return f"use --mode simulated without --network; or {step}" if can_simulate else step
