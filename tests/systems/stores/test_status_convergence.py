"""The comparison of `status` responses, with scripted servers and a virtual clock."""

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

import pytest
from store_clients import site_of

from splitbrain import SECOND, Redis, Response, Site, Unknown, UsageError, store
from splitbrain.systems.groups import defines
from splitbrain.systems.stores.convergence import await_convergence

type Status = str | Callable[[int], str | None] | None
"""A server's response, which may depend on the elapsed seconds. None if it does not respond."""

INDEX = {"index": "index={value}"}


class VirtualClock:
    now = 0

    def monotonic_ns(self) -> int:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += round(seconds * SECOND)


def compare(*statuses: Status, converge: Any = INDEX, groups: Mapping[str, str] = {}, optional: str = "") -> str:
    """Compare n1, n2 and n3. Servers without a status are down."""
    clock = VirtualClock()

    def status(site: Site) -> Response:
        scripted = statuses[site.number - 1]
        if (text := scripted(clock.now // SECOND) if callable(scripted) else scripted) is None:
            raise Unknown("timed out")
        return Response(text)

    sites = replace(site_of("n1"), timeout=10, groups=groups, _clock=clock).servers()[: len(statuses)]
    return await_convergence(Redis(status="INFO", leader="leader", converge=converge), sites, status, [optional])


def growing(start: int) -> Status:
    return lambda second: f"index={start + second}"


@pytest.mark.parametrize(
    "statuses",
    [
        ("leader index=7", "index=7", "index=7"),
        ("leader index=7", "index=7", lambda second: f"index={min(7, second)}"),
        ("leader index=7", "index=7", lambda second: "index=7" if second > 5 else None),
        (growing(20), growing(19), growing(15)),
        ("leader index=7", "index=7"),
        ("index=7", "index=6"),  # The missing server may be needed.
    ],
)
def test_servers_that_converge_in_time_pass(statuses: tuple[Status, ...]) -> None:
    assert compare(*statuses) == ""


@pytest.mark.parametrize(
    ("statuses", "expected"),
    [
        (("leader index=7", "index=5", "index=7"), "n2 after 10 s: it has '5' (n1 has '7', n3 has '7')"),
        (("leader index=9", "index=7", "index=7"), "n1 after 10 s: it has '9' (n2 has '7', n3 has '7')"),
        (("leader index=7", "index=5"), "n2 after 10 s: it has '5' (n1 has '7')"),
        (("leader index=7", None, "index=5"), "n3 after 10 s: it has '5' (n1 has '7')"),
        ((growing(6), growing(5), "index=7"), "n3 after 10 s: it has '7' (n1 has '16', n2 has '15')"),
        (("leader index=a,b", "index=b,a", "index="), "n3 after 10 s: it has '' (n1 has 'a, b', n2 has 'a, b')"),
    ],
)
def test_the_violation_names_the_server_that_differs(statuses: tuple[Status, ...], expected: str) -> None:
    assert compare(*statuses) == f"`index` still differs on {expected}"


@pytest.mark.parametrize(
    "extractor", ["raft.0.members", re.compile(r'"members": (.*)}]}'), lambda r: r.json()["raft"][0]["members"]]
)
def test_the_order_of_members_does_not_matter(extractor: Any) -> None:
    def status(*ids: int) -> str:
        return json.dumps({"raft": [{"members": [{"id": each, "votes": True} for each in ids]}]})

    converge = {"members": extractor}
    assert compare(status(1, 2, 3), status(3, 1, 2), status(2, 3, 1), converge=converge) == ""
    assert " on n3 " in compare(status(1, 2, 3), status(3, 1, 2), status(2, 3), converge=converge)


def test_each_group_is_compared_on_its_own() -> None:
    groups = {"n1": "front", "n2": "back", "n3": "back"}
    assert compare("index=1", "index=7", "index=7", groups=groups) == ""
    assert compare("no such part", "index=7", "index=7", groups=groups) == ""
    assert compare(None, "index=7", "index=7", groups=groups, optional="n1") == ""
    assert " on n3 " in compare("index=1", "leader index=7", "index=1", groups=groups)
    with pytest.raises(Unknown, match="n1 has not reported `index`: no response"):
        compare(None, "index=7", "index=7", groups=groups)


@pytest.mark.parametrize(
    "statuses",
    [
        ("leader index=7", "index=7", None),
        ("leader index=7", "index=7", "loading"),
        ("leader index=7", "index=7", lambda second: None if second else "index=5"),
        ("no quorum", "no quorum", "no quorum"),
    ],
)
def test_a_server_that_does_not_report_the_part_is_inconclusive(statuses: tuple[Status, ...]) -> None:
    with pytest.raises(Unknown, match="has not reported `index`"):
        compare(*statuses)


@pytest.mark.parametrize("converge", ["index", ["index"], {"index": 7}])
def test_a_malformed_declaration_is_refused(converge: Any) -> None:
    with pytest.raises(UsageError, match="pass a dictionary"):
        Redis(status="INFO", leader="leader", converge=converge)


def test_convergence_needs_a_status_request() -> None:
    with pytest.raises(UsageError, match="converge describes a response to `status`"):
        Redis(converge=INDEX)


@pytest.mark.parametrize("converge", [{}, INDEX])
def test_only_a_store_that_declares_parts_compares_its_replicas(converge: Any) -> None:
    database = store("kvd", port=7000, client=Redis(status="INFO", leader="leader", converge=converge)).database
    assert database is not None
    assert defines(database, "differences") == bool(converge)
