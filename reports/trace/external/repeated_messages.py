"""Finds the messages that repeat while a client is not served:

    c0 → n1  KVServer.Get Key=x ×97
    n1 → c0  KVServer.Get reply Err=ErrWrongLeader ×97

Each row is one recorded message. Its count covers the messages on that link that differ from it only in their numbers,
or that have its size if they are not text. The protocol is unknown, so healthy heartbeats are shown too.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Final, NamedTuple

from splitbrain.histories.operation import Operation

from ...traffic.transfer import Transfer
from .network import Network
from .observed import ExternalTimeline
from .refs import Ref
from .rejections import rejecting_servers

MAX_CLIENT_PAIRS: Final = 3
MAX_SERVER_PAIRS: Final = 2
"""The pairs of nodes to show: the stuck client with a server, and two servers."""
MAX_PATTERNS: Final = 2
"""The rows for each direction. A livelock may alternate, as between a snapshot and a rejected append."""
MIN_REPEATS: Final = 3


class Repeated(NamedTuple):
    """The messages with one pattern on one directed link, in the order of sending."""

    pattern: str
    messages: list[Transfer]


Conversation = list[Repeated]
"""The most frequent messages between two nodes, with the requests first."""


def repeated_messages(observed: ExternalTimeline, stuck: Operation) -> dict[Ref, int]:
    """Return an example of each frequent message during the wait that began with `stuck`, and its count."""
    with_client, between_servers = [], []
    followers = rejecting_servers(observed.exchanges_by_operation[stuck.index])
    for nodes, messages in _messages_by_pair(observed, stuck).items():
        if stuck.node in nodes:
            if nodes.isdisjoint(followers):
                with_client.append(_conversation(observed.network, messages, min_count=1))
        elif nodes.issubset(observed.servers.names):
            readable = list(filter(observed.network.is_readable, messages))
            between_servers.append(_conversation(observed.network, readable or messages, MIN_REPEATS))

    # A single request may never have got a response. Beside retries, it is more likely a greeting.
    with_client = [conversation for conversation in with_client if len(conversation[0].messages) > 1] or with_client
    distinct = _distinct(with_client)
    similar = [conversation for conversation in with_client if conversation not in distinct]
    conversations = (distinct + similar)[:MAX_CLIENT_PAIRS] + _distinct(between_servers)[:MAX_SERVER_PAIRS]
    return dict(row for conversation in conversations for row in _examples(observed.network, conversation))


def _messages_by_pair(observed: ExternalTimeline, stuck: Operation) -> dict[frozenset[str], list[Transfer]]:
    network = observed.network
    # The wait ends with the client's next success. Its own messages count only while it retries the same request.
    wait_end = _next_invocation(observed, stuck, lambda op: op.outcome == "ok")
    retries_end = _next_invocation(observed, stuck, lambda op: (op.f, op.key) != (stuck.f, stuck.key))
    logins = (exchange for exchange in network.exchanges if exchange.request and exchange.request.is_handshake)
    handshakes = {transfer for exchange in logins for transfer in exchange.transfers}
    by_pair = defaultdict(list)
    for message in network.in_send_order:
        nodes = frozenset((message.src, message.dst))
        end = min(wait_end, retries_end) if stuck.node in nodes else wait_end
        is_role_poll = message.src == message.dst
        if stuck.invoked <= message.sent < end and not is_role_poll and message not in handshakes:
            by_pair[nodes].append(message)
    return by_pair


def _next_invocation(observed: ExternalTimeline, stuck: Operation, matches: Callable[[Operation], bool]) -> int:
    """Return when the stuck client began its next matching operation, or else the end of the wait."""
    later = (op for op in observed.operations.values() if op.node == stuck.node and op.invoked > stuck.invoked)
    end = observed.run.record.liveness.until or observed.run.record.ended_at
    return min(end, next((op.invoked for op in later if matches(op)), end))


def _conversation(network: Network, messages: Sequence[Transfer], min_count: int) -> Conversation:
    by_sender: defaultdict[str, defaultdict[str, list[Transfer]]] = defaultdict(lambda: defaultdict(list))
    for message in messages:
        pattern = network.pattern(message) if network.is_readable(message) else f"{message.size} bytes"
        by_sender[message.src][pattern].append(message)

    conversation: Conversation = []
    for by_pattern in by_sender.values():
        groups = [Repeated(pattern, similar) for pattern, similar in by_pattern.items()]
        groups.sort(key=lambda group: -len(group.messages))
        threshold = max(min_count, len(groups[0].messages) / 2)
        conversation += (group for group in groups[:MAX_PATTERNS] if len(group.messages) >= threshold)
    return sorted(conversation, key=lambda group: group.messages[0].src != group.messages[0].dialler)


def _distinct(conversations: Sequence[Conversation]) -> list[Conversation]:
    """Keep one conversation for each set of patterns, such as a leader's with one follower. The busiest comes first."""
    by_patterns: dict[Hashable, Conversation] = {}
    for conversation in sorted(filter(None, conversations), key=_message_count, reverse=True):
        by_patterns.setdefault(frozenset(group.pattern for group in conversation), conversation)
    return list(by_patterns.values())


def _message_count(conversation: Conversation) -> int:
    return sum(len(group.messages) for group in conversation)


def _examples(network: Network, conversation: Conversation) -> Iterator[tuple[Ref, int]]:
    """Start with a request, so that the rows read as one round. Skip a response that its request's row shows."""
    start = conversation[0].messages[0].sent
    shown_responses = set()
    for _, messages in conversation:
        example = next((message for message in messages if message.sent >= start), messages[0])
        shown_responses.add(network.immediate_response(example))
        if example not in shown_responses:
            yield network.refs_of(example)[-1], len(messages)
