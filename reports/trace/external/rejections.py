"""A client of a declared store finds the leader by trying one server after another.

The `not_leader` responses on its way get no rows. Their operation's row says `(after n1 and n2 rejected it)` instead.
"""

from collections.abc import Sequence

from splitbrain.support.lists import listed
from splitbrain.systems.stores.exchange import Exchange


def rejecting_servers(exchanges: Sequence[Exchange]) -> list[str]:
    """Return the servers that responded `not_leader` to every one of these requests, in the order of their turns."""
    others = {exchange.server for exchange in exchanges if exchange.meaning != "not_leader"}
    return [*dict.fromkeys(exchange.server for exchange in exchanges if exchange.server not in others)]


def rejection_note(exchanges: Sequence[Exchange]) -> str:
    """Return the remark for the operation that made these requests, or "". If all rejected it, its error says so."""
    servers = dict.fromkeys(exchange.server for exchange in exchanges if exchange.meaning == "not_leader")
    return f"(after {listed(servers)} rejected it)" if servers and exchanges[-1].meaning != "not_leader" else ""
