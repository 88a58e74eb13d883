"""Determines which server handled each operation of a simulated run, and which roles the servers had."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.reports.model.server_record import RoleSpan, ServerRecord, role_spans
from splitbrain.reports.trace.steps import HANDLED, Step
from splitbrain.reports.traffic.contacts import Contacts
from splitbrain.reports.traffic.transfer import Transfer
from splitbrain.systems.system import Deployment


def servers_of(
    deployment: Deployment,
    events: Iterable[Mapping[str, Any]] = (),
    steps: Sequence[Step] = (),
    noticed: Sequence[RoleSpan] = (),
) -> ServerRecord:
    """Build the server record from `events`, the lines of `messages.jsonl`.

    Roles are exact if the run has recorded `steps`. Otherwise they come from the spans that the mode `noticed`.
    """
    names = tuple(deployment.servers)
    # The source of the last event that each node handled. When a client completes an operation, that is its server.
    senders: dict[str, str] = {}
    server_by_operation: dict[int, str] = {}
    for event in events:
        if event["kind"] in HANDLED:
            senders[event["dst"]] = event["src"]
        # The first field is the operation's index. It is negative for the fault injector's own operations.
        elif event["kind"] == "complete" and event["fields"][0] >= 0 and senders.get(event["dst"]) in names:
            server_by_operation[event["fields"][0]] = senders[event["dst"]]
    reported = ((step.time, step.node, step.role) for step in steps if step.kind in (*HANDLED, "kill"))
    roles = role_spans(reported, steps[-1].time) if steps else tuple(noticed)
    return ServerRecord(names=names, groups=dict(deployment.groups), asked=server_by_operation, roles=roles, logs=())


def with_contacts(servers: ServerRecord, history: History, transfers: Iterable[Transfer]) -> ServerRecord:
    """Infer the server from the recorded connections for each operation whose adapter did not name one."""
    # `asked` maps an operation's index to its server.
    unknown = [op for op in history.operations if op.index not in servers.asked]
    if not unknown:
        return servers
    contacts = Contacts(servers.names, transfers)
    inferred = {op.index: server for op in unknown if (server := contacts.server_of(op))}
    return replace(servers, asked=dict(sorted((servers.asked | inferred).items())))
