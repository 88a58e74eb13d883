"""Counts a run's leader changes, and finds the faults that made a leader unavailable.

The input is a list of `RoleSpan`s: the intervals, in nanoseconds, in which each server reported a role. For example:

    n1  leader    0-5 s, then paused
    n2  leader    6-20 s               one failover
    n1  leader    9-10 s               no failover: n1 has resumed, and does not know yet that it was replaced
    n1  follower  10-20 s

A *term* is a span that counts as leadership (here the first two), not a Raft term. *Primary* is a synonym of leader.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import pairwise

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.family import BLOCKING_LINKS, STOPS
from splitbrain.nemesis.fault import Effect, Unit
from splitbrain.reports.model.server_record import RoleSpan


class Leaders:
    """The leaders of a run. `groups` maps each server to its group, and `first_fault` is a time.

    A group of several servers normally has one leader at a time. There are two exceptions:
    - Leaderless: all its servers are always primaries. The group is ignored.
    - Sharded: several are primaries from their start until the first fault, as in a Redis cluster. They do not succeed
      each other, so only the promotion of a replica is a failover.
    """

    def __init__(self, roles: Sequence[RoleSpan], groups: Mapping[str, str], first_fault: int = 0) -> None:
        self._peers = {name: {peer for peer in groups if groups[peer] == groups[name]} - {name} for name in groups}
        self._first_fault = first_fault

        leaderless = {group for group in groups.values() if _all_are_primaries(group, roles, groups)}
        sharded = _groups_with_several_primaries(roles, groups, first_fault) - leaderless
        # The servers of the normal groups. A server without peers cannot have a successor.
        candidates = {
            name: group for name, group in groups.items() if self._peers[name] and group not in leaderless | sharded
        }

        roles = sorted(roles, key=lambda span: span.start)
        self._sharded_roles = [span for span in roles if groups.get(span.server) in sharded]
        self._terms = _leader_terms(roles, candidates)

    @property
    def failovers(self) -> int | None:
        """The number of leader changes, or None if there was no leader."""
        changes = (one.server != other.server for terms in self._terms.values() for one, other in pairwise(terms))
        return sum(changes) + self._promotions() if self._terms or self._sharded_roles else None

    def at(self, time: int) -> Sequence[str]:
        """The latest leader of each group at this time, and all primaries of a sharded group."""
        successions = ([term.server for term in terms if term.start <= time] for terms in self._terms.values())
        latest_roles = {span.server: span.role for span in self._sharded_roles if span.start <= time}
        primaries = [server for server, role in latest_roles.items() if role in PRIMARY_ROLES]
        return [servers[-1] for servers in successions if servers] + primaries

    def made_unavailable(self, unit: Unit, effect: Effect) -> bool:
        """Whether a fault stopped a leader, or left it without a majority of its group."""
        # `unit` is the fault as injected, and `effect` its outcome. A `count` of 0 means that it affected nothing.
        if effect.started is None or not effect.count:
            return False
        leaders = self.at(effect.started)
        if effect.family in STOPS:
            return any(leader in effect.targets for leader in leaders)
        # The grudge, as in Jepsen, lists the (source, destination) links that were cut.
        return effect.family in BLOCKING_LINKS and any(self._is_cut_off(leader, set(unit.grudge)) for leader in leaders)

    def _promotions(self) -> int:
        """Count how often a server of a sharded group became a primary, apart from the initial primaries."""
        count = 0
        latest_roles: dict[str, str] = {}
        for span in self._sharded_roles:
            previous = latest_roles.get(span.server)
            is_initial = previous is None and span.start <= self._first_fault
            if span.role in PRIMARY_ROLES and previous not in PRIMARY_ROLES and not is_initial:
                count += 1
            latest_roles[span.server] = span.role
        return count

    def _is_cut_off(self, leader: str, cut: set[tuple[str, str]]) -> bool:
        peers = self._peers[leader]
        reached = sum((leader, peer) not in cut for peer in peers)
        # The leader (+ 1) and the peers that it reaches are at most half of the group.
        return 2 * (reached + 1) <= len(peers) + 1


def _leader_terms(roles: Sequence[RoleSpan], groups: Mapping[str, str]) -> dict[str, list[RoleSpan]]:
    """Return the spans of each group's successive leaders. `roles` is sorted, and only servers in `groups` count."""
    terms_by_group: dict[str, list[RoleSpan]] = {}
    followers_report = any(span.role not in PRIMARY_ROLES for span in roles)
    previous_roles: dict[str, str] = {}
    for span in roles:
        if span.role in PRIMARY_ROLES and span.server in groups:
            terms = terms_by_group.setdefault(groups[span.server], [])
            # Stale: the server claims to lead again, with no other role in between, during the latest term.
            is_stale = previous_roles.get(span.server) in PRIMARY_ROLES and terms[-1].end > span.start
            # If followers report no role, a re-election looks the same. Accept it if it outlasts the latest term.
            if not is_stale or (not followers_report and span.end > terms[-1].end):
                terms.append(span)
        previous_roles[span.server] = span.role
    return terms_by_group


def _groups_with_several_primaries(roles: Sequence[RoleSpan], groups: Mapping[str, str], time: int) -> set[str]:
    """The groups with several primaries at this time that have never reported another role."""
    earlier = [span for span in roles if span.start <= time and span.server in groups]
    replicas = {span.server for span in earlier if span.role not in PRIMARY_ROLES}
    primaries = {span.server for span in earlier if span.end >= time} - replicas
    return {group for group, count in Counter(groups[name] for name in primaries).items() if count > 1}


def _all_are_primaries(group: str, roles: Sequence[RoleSpan], groups: Mapping[str, str]) -> bool:
    """Whether all servers of a group were primaries at once from their start, and never anything else.

    That each has led at some time is not enough, because followers need not report a role.
    """
    spans = sorted((span for span in roles if groups.get(span.server) == group), key=lambda span: span.start)
    first_spans = {span.server: span for span in reversed(spans)}
    group_size = list(groups.values()).count(group)
    if len(first_spans) < group_size or any(span.role not in PRIMARY_ROLES for span in spans):
        return False
    # The servers' first spans must all overlap.
    return max(span.start for span in first_spans.values()) < min(span.end for span in first_spans.values())
