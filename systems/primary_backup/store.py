"""The replicated state: a key-value store that remembers its last reply to every client."""

from .messages import Reply, Request, Scalar, Transfer, View

READS = frozenset(("read", "get"))


class Store:
    """The values by key, and the duplicate table, which holds the reply to each client's latest request.

    A client has one pending request at a time, with increasing numbers, so one reply per client is enough for
    at-most-once execution.
    """

    def __init__(self) -> None:
        self.data: dict[Scalar, Scalar] = {}
        self.replies: dict[str, Reply] = {}

    def newest(self, client: str) -> int:
        """Return the number of the client's latest executed request, or -1."""
        reply = self.replies.get(client)
        return -1 if reply is None else reply.operation

    def execute(self, client: str, request: Request) -> None:
        """Execute the request and record the reply in the duplicate table."""
        self.replies[client] = Reply(request.operation, self.apply(request))

    def apply(self, request: Request) -> Scalar:
        """Execute the request and return its output, without checking for duplicates."""
        key, value = request.key, request.value
        match request.f:
            case "read":
                return self.data.get(key)
            case "write":
                self.data[key] = value
                return None
            case "cas":
                if self.data.get(key) != request.expected:
                    return False
                self.data[key] = value
                return True
            case "get":
                return self.data.get(key, "")
            case "put":
                self.data[key] = value
                return None
            case "append":
                self.data[key] = appended = f"{self.data.get(key, '')}{value}"
                return appended
        raise ValueError(f"the store has no operation {request.f}")

    def transfer(self, view: View) -> Transfer:
        """Return the complete state as a message."""
        return Transfer(view, tuple(self.data.items()), tuple(self.replies.items()))

    def load(self, transfer: Transfer) -> None:
        """Replace the state with the transferred one."""
        self.data = dict(transfer.data)
        self.replies = dict(transfer.replies)
