"""Selects the last election before a read that missed a write.

Election messages are recognized by their method, their text, or the function that handled them.
"""

import re
from typing import Final

from splitbrain.support.units import MILLISECOND

from ...events.schema import CONTEXT, IMPORTANT, RELEVANT, KeyEventReason
from ...traffic.transfer import Transfer
from . import refs
from .code.functions import FunctionIndex
from .observed import ExternalTimeline
from .refs import Selected

MAX_PEERS: Final = 2
SEARCHED_BYTES: Final = 400
MAX_ELECTION_NS: Final = 100 * MILLISECOND
"""The votes of one election arrive within this time."""
MAX_RESPONSE_NS: Final = 50 * MILLISECOND
"""A server responds to a vote request within this time, which includes a sync."""

_VOTE: Final = re.compile(r'vote(?!r)\w*+(?!"?\s*[:=])', re.IGNORECASE)
"""Matches `RequestVote` and `{"type": "vote"}`, but not a field that every message has, as in `{"voted": 0}`."""
_ELECTION_TYPE: Final = re.compile(r"\W*(ballot|promise|do_?view_?change)", re.IGNORECASE)
"""Other protocols' votes. These words also occur in their ordinary handlers, so only a message's start counts."""


def last_election(observed: ExternalTimeline, reader: str, written: int, read: int) -> Selected:
    """Select the last request and response between the `reader` and each peer, from the first fault on.

    `reader` is the server that served the read. `written` and `read` are the times of the two operations.
    """
    since = min((written, *(fault.start for fault in observed.faults)))
    peers = set(observed.servers.names) - {reader}
    functions = FunctionIndex()
    latest: dict[str, dict[str, Transfer]] = {}  # By peer, then by sender: one vote message per direction.
    for transfer in reversed(observed.traffic.transfers):
        # The other end, if one is `reader`.
        peer = {transfer.src: transfer.dst, transfer.dst: transfer.src}.get(reader, "")
        is_candidate = peer in peers and since <= transfer.arrived <= read and observed.network.is_message(transfer)
        if is_candidate and transfer.src not in latest.get(peer, ()) and _is_vote(observed, functions, transfer):
            latest.setdefault(peer, {})[transfer.src] = transfer
    exchanges = [list(exchange.values()) for exchange in latest.values()]
    newest = max((votes[0].arrived for votes in exchanges), default=0)

    def order(votes: list[Transfer]) -> tuple[bool, bool, int]:
        """The last election's first vote decides it. Votes that a partition held back arrive long after theirs."""
        return any(vote.is_late for vote in votes), votes[0].arrived < newest - MAX_ELECTION_NS, votes[0].arrived

    for index, votes in enumerate(sorted(exchanges, key=order)[:MAX_PEERS]):
        for transfer in _with_request(observed, reader, votes):
            rank = CONTEXT if index else IMPORTANT if transfer.arrived >= written else RELEVANT
            yield refs.delivery(transfer), KeyEventReason("last election before the read", rank)


def _with_request(observed: ExternalTimeline, reader: str, votes: list[Transfer]) -> list[Transfer]:
    """Pair a peer's vote with the message that it responds to, whatever its name. That message ran the voting rule.

    `votes` has the latest election message of each direction, the later one first.
    """
    vote = votes[0]
    if vote.dst != reader:
        return votes
    voter, messages = vote.src, list(filter(observed.network.is_message, observed.traffic.transfers))
    from_voter = (message.sent for message in messages if (message.src, message.dst) == (voter, reader))
    silent_since = max((time for time in from_voter if time < vote.sent), default=0)
    to_voter = (message for message in messages if (message.src, message.dst) == (reader, voter))
    received = [message for message in to_voter if 0 <= vote.sent - message.arrived <= MAX_RESPONSE_NS]
    # Requests that a partition held back arrive together, and get several responses.
    requests = [message for message in received if message.arrived > silent_since] or received[-1:]
    is_paired = len(votes) == 2 and votes[1] in received
    return [vote, requests[0]] if requests and not is_paired else votes


def _is_vote(observed: ExternalTimeline, functions: FunctionIndex, transfer: Transfer) -> bool:
    messages = observed.network.messages
    if transfer in messages.decoded:
        first = messages.decoded[transfer][0]
        texts = [first.name, *(value for value in first.fields.values() if isinstance(value, str))]
        return any(map(_VOTE.search, texts))
    text = messages.payload(transfer)[:SEARCHED_BYTES].decode(errors="replace")
    if _VOTE.search(text) or _ELECTION_TYPE.match(text):
        return True
    executed = observed.attribution and observed.attribution.executed(refs.delivery(transfer))
    if not executed or executed.burst > 1:  # The lines of a burst may belong to any of its messages.
        return False
    called = set(map(functions.function_at, executed.lines))
    return any(_VOTE.search(function.name) for function in called if function)
