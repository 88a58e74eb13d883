"""Tries to turn an invariant violation into a client-visible violation.

A replica with an incorrect value is harmless until it becomes the leader. Reruns therefore add faults after the
violation, so that other servers take over. Each rerun is identical to the original until its first added fault.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.sampling import log_uniform
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.failure import failure_of, underlying_failure
from splitbrain.reports.model.record import Finding
from splitbrain.support.processor_time import processor_time
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream

from ..investigation import Investigation
from ..pipeline.preparation import families
from ..pipeline.run import RunResult
from ..setup.setup import setup_of
from ..time_budget import OutOfTime

MAX_RERUNS: Final = 20
MAX_CPU_SECONDS: Final = 3.0
"""The search stops after this many reruns or CPU seconds, whichever comes first."""
MAX_TIME_SHARE: Final = 0.3
"""The share of the time for shrinking that the search may take."""
FAMILIES: Final[Sequence[Family]] = ("partition", "kill", "pause")


def find_client_impact(result: RunResult, investigation: Investigation) -> tuple[RunResult, str]:
    """Return a rerun with a client-visible violation, or else the original run, together with an explanation.

    The explanation is "" if no invariant was the failure, or if the user fixed the requests or faults.
    """
    violation = failure_of(result)
    test = result.test
    if violation is None or violation.kind != "invariant" or not isinstance(violation.source, Finding):
        return result, ""
    setup = setup_of(test)
    is_fixed = test.requests or test.schedule or test.trace or test.stop_on_violation or setup.workload.script
    # `monitors` are the system's declared invariants, and `finder` names the check that failed.
    if is_fixed or all(monitor.name != violation.finder for monitor in setup.system.monitors):
        return result, ""
    named = families(setup)
    allowed = [family for family in FAMILIES if family in named]
    if not allowed:
        return result, "No client-visible violation. One may require partitions or kills, which this test lacks."
    investigation.subject = result
    random = stream(test.seed, "carrying on")
    deadline = processor_time() + MAX_CPU_SECONDS
    reruns = 0
    # The first rerun is exempt from MAX_CPU_SECONDS and MAX_TIME_SHARE.
    while reruns < MAX_RERUNS and not (reruns and processor_time() > deadline):
        if investigation.time_budget.share_after(result.cpu_seconds) > (MAX_TIME_SHARE if reruns else 1):
            break
        plan = _with_further_faults(result.plan, violation.source, allowed, random)
        try:
            rerun = investigation.rerun(test, plan, purpose="with additional faults")
        except OutOfTime:
            break
        reruns += 1
        failure = failure_of(rerun)
        # A client got an incorrect response ("answer"), and the same invariant violation underlies it.
        if failure is not None and failure.kind == "answer" and violation.is_same(underlying_failure(rerun)):
            return rerun, (
                f"The original run violated only the invariant {violation.finder}. "
                "Additional faults turned that into this client-visible violation."
            )
    return result, (
        f"No client-visible violation in this run or {pluralize(reruns, 'rerun')} with additional faults "
        f"(limit: {MAX_CPU_SECONDS:g} s of CPU time). To search for one, use --fail-on linearizable --until-failure."
    )


def _with_further_faults(plan: Plan, finding: Finding, allowed: Sequence[Family], random: Random) -> Plan:
    """Up to four faults in a row. The first often comes at once, before the servers can repair the damage."""
    at = finding.time
    for _ in range(random.randint(1, 4)):
        at += int(log_uniform(random, MILLISECOND / 10, SECOND / 2))
        family = random.choice(allowed)
        lasts = int(log_uniform(random, SECOND / 5, SECOND))
        on = random.choice(("primaries", "primaries", "minority", finding.node))
        shape = random.choice(("isolate", "sides")) if family == "partition" else ""
        plan = plan.with_fault(Fault(family=family, at=at, lasts=lasts, on=on, shape=shape))
        at += int(lasts * random.random())
    return plan
