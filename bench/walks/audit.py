"""The end of a walk, which looks for damage that no request has met.

1. Administrative operations finish.
2. A minority of each group is taken away twice, so that a server that has not caught up is needed.
3. All servers restart. That could hide a hang, so it comes last. The walk's closing requests then read every key.

Functions that wait are coroutines: read `yield from` as `await`.
"""

from collections.abc import Sequence
from typing import Final

from splitbrain.nemesis.faults.stops import tolerated_absences

from ..checking.runs.outages import declares_availability, outage_limit
from ..runner.controllers.stepped import Steps
from .cluster import NO_MOMENT
from .driver import Attempt
from .healing import Healing
from .moves import MOVES, Scope

ABSENCES: Final = {"pause": "pause", "partition": "isolate", "kill": "kill"}
"""The fault types that take servers away, with their moves. A kill comes last, because it could repair a server."""


def audit(walk: Scope, healing: Healing) -> Steps:
    driver, cluster, moments = walk.driver, walk.cluster, walk.moments
    yield from driver.sleep(walk.pace.brief)
    yield from driver.poll(lambda: not (driver.has_active_faults or moments.is_administering()), 2 * walk.pace.failover)
    if moments.is_administering():
        return
    if healing.checks_progress:
        for name in cluster.groups:
            if not (yield from _need_each_server(walk, healing, name)):
                return
    for group in cluster.groups.values():
        cluster.group = group
        if restarts := [verb for verb in ("power", "restart") if MOVES[verb].is_possible(group, group.selected)]:
            yield from healing.restart(restarts[0], "all")
    yield from healing.restore_service()


def _need_each_server(walk: Scope, healing: Healing, name: str) -> Attempt:
    """Take away some followers of this group, and then its leader."""
    cluster, traffic = walk.cluster, walk.traffic
    group = cluster.groups[name]
    voters = cluster.voters(group)
    model = walk.model.among({server: each for each in cluster.groups for server in cluster.groups[each].members})
    count = tolerated_absences(model, name, len(voters))
    family = next((family for family in ABSENCES if family in group.selected), "")
    if not (count and family):
        return True
    if cluster.degraded:
        yield from healing.restart_degraded()
    cluster.group = group
    leader = cluster.leader_of(group)
    followers = [server for server in voters if server != leader]
    for away in (followers[:count], [leader, *followers[count:]][:count]):
        traffic.begin_step(away)
        must_serve = declares_availability(model, [name]) or traffic.written_without[traffic.key].issuperset(away)
        if must_serve and not (yield from _serves_without(walk, healing, away, family)):
            return False
    return True


def _serves_without(walk: Scope, healing: Healing, servers: Sequence[str], family: str) -> Attempt:
    """The others may only need more time. If the first try fails, the cluster rests until it must be healthy."""
    driver, cluster, model = walk.driver, walk.cluster, walk.model

    def take_away() -> None:
        cluster.move, cluster.moment = ABSENCES[family], NO_MOMENT
        cluster.inject(family, ",".join(servers), servers, shape="isolate" if family == "partition" else "")

    if not (yield from healing.await_restarts()):
        return False
    take_away()
    is_served = yield from walk.traffic.serve(walk.pace.patience)
    if not is_served and (yield from healing.restore_service()) and (yield from healing.await_restarts()):
        retransmissions = walk.pace.max_wait  # TCP may still be backing off after a partition.
        yield from driver.sleep(max(model.liveness or 0, model.repair) + retransmissions)
        take_away()
        is_served = yield from healing.await_service(outage_limit(model))
    return is_served and (yield from healing.restore_service())
