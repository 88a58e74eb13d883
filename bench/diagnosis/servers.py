"""Finds which server answered each operation of a simulated run, and which roles the servers had."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord, role_spans
from splitbrain.reports.trace.steps import HANDLED, Step
from splitbrain.reports.traffic.contacts import Contacts
from splitbrain.reports.traffic.transfer import Transfer


def servers_of(
    names: Sequence[str], events: Iterable[Mapping[str, Any]], steps: Sequence[Step], noticed: Sequence[RoleSpan]
) -> ServerRecord:
    """`events` are the lines of `messages.jsonl`.

    The roles are exact if the run was observed and has `steps`. Otherwise they are those that the world `noticed`.
    """
    senders: dict[str, str] = {}
    asked: dict[int, str] = {}
    kills: list[tuple[str, int]] = []
    for event in events:
        if event["kind"] in HANDLED:
            senders[event["dst"]] = event["src"]
        elif event["kind"] == "kill":
            kills.append((event["dst"], event["time"]))
        elif event["kind"] == "complete" and event["fields"][0] >= 0 and senders.get(event["dst"]) in names:
            asked[event["fields"][0]] = senders[event["dst"]]
    reported = ((each.time, each.node, each.role) for each in steps if each.kind in (*HANDLED, "kill"))
    roles = role_spans(reported, steps[-1].time) if steps else tuple(_until_killed(span, kills) for span in noticed)
    return ServerRecord(names=tuple(names), asked=asked, roles=roles, logs=())


def with_contacts(servers: ServerRecord, history: History, transfers: Iterable[Transfer]) -> ServerRecord:
    """The record with the servers that the connections show, for operations whose adapter has not named one."""
    unknown = [each for each in history.operations if each.index not in servers.asked]
    if not unknown:
        return servers
    contacts = Contacts(servers.names, transfers)
    found = {each.index: server for each in unknown if (server := contacts.server_of(each))}
    return replace(servers, asked=dict(sorted((servers.asked | found).items())))


def _until_killed(span: RoleSpan, kills: Iterable[tuple[str, int]]) -> RoleSpan:
    """The world may notice late that a killed server has lost its role."""
    during = (time for server, time in kills if server == span.server and span.start <= time < span.end)
    return replace(span, end=min(during, default=span.end))
