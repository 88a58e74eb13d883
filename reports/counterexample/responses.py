"""Shows the raw responses of a declared store beside a counterexample.

A *declared store* is one that the user describes with `splitbrain.store()`. `Exchange.meaning` is how Splitbrain
interpreted a response, so the rows reveal a violation that comes from a misread response.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.responses import Response, quoted


def response_lines(exchanges: Sequence[Exchange]) -> Iterator[str]:
    """Yield a heading, and a row such as `n1 'GET /x' → 404 '' (missing)` for each exchange. Nothing without any."""
    if not exchanges:
        return
    yield "Raw responses:"
    rows = [(each.operation, f"{each.server} {quoted(each.request)}".lstrip(), _outcome(each)) for each in exchanges]
    width = max(len(request) for _, request, _ in rows)
    for (_, request, outcome), count in Counter(rows).items():  # Equal attempts of one operation share a row.
        yield f"  {request:{width}} → {outcome}{f' ×{count}' if count > 1 else ''}"


def without_routine_rejections(exchanges: Sequence[Exchange]) -> list[Exchange]:
    """Omit the `not_leader` responses of operations that found the leader. The key events name their servers."""
    last = {exchange.operation: exchange for exchange in exchanges}
    rejected_by_all = {operation for operation, exchange in last.items() if exchange.meaning == "not_leader"}
    return [each for each in exchanges if each.meaning != "not_leader" or each.operation in rejected_by_all]


def response_text(exchange: Exchange) -> str:
    """Return the status and the quoted text, as in `503 'leader not found'`."""
    return str(Response(exchange.text, exchange.status)) if exchange.has_response else "no response"


def _outcome(exchange: Exchange) -> str:
    named = exchange.named_server and f", names {exchange.named_server}"
    return f"{response_text(exchange)} ({exchange.meaning}{named})"
