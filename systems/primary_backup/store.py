"""The replicated state: a key-value store that remembers its last reply to every client."""

from ..key_value import Values
from .messages import Reply, Request, Transfer, View

READS = frozenset(("read", "get"))


class Store(Values):
    """The values by key, and the duplicate table, which holds the reply to each client's latest request."""

    def __init__(self) -> None:
        super().__init__()
        self.replies: dict[str, Reply] = {}

    def newest(self, client: str) -> int:
        """Return the number of the client's latest executed request, or -1."""
        reply = self.replies.get(client)
        return -1 if reply is None else reply.operation

    def apply(self, client: str, request: Request) -> None:
        """Execute the request and record the reply in the duplicate table."""
        output = self.execute(request.f, request.key, request.value, request.expected)
        self.replies[client] = Reply(request.operation, output)

    def transfer(self, view: View) -> Transfer:
        """Return the complete state as a message."""
        return Transfer(view, tuple(self.data.items()), tuple(self.replies.items()))

    def load(self, transfer: Transfer) -> None:
        """Replace the state with the transferred one."""
        self.data = dict(transfer.data)
        self.replies = dict(transfer.replies)
