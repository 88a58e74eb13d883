"""The messages between clients, the transaction manager and the resource managers."""

from ..node import Message

MANAGER = "tm"
"""The name of the one node that runs the transaction manager."""

FIRST_BALANCE = 10
"""The initial balance of every account."""

type Changes = tuple[tuple[int, int], ...]
"""(account, amount) pairs. The amount is 0 for an account that is only read."""

type Balances = tuple[tuple[int, int], ...]
"""(account, balance) pairs."""


class Transaction(Message):
    """A transaction ID. It includes the manager's restart count, `epoch`, so it is never reused."""

    epoch: int
    number: int


# Clients and the transaction manager


class Begin(Message):
    """Change these accounts, all or none. `number` grows with every operation of a client."""

    number: int
    changes: Changes


class Outcome(Message):
    """Whether the transaction committed, and if so, the balances before it."""

    number: int
    committed: bool
    balances: Balances


# The transaction manager and resource managers


class Prepare(Message):
    """Requests a vote on the changes.

    All transactions before `oldest` are decided, and every participant has acknowledged the committed ones.
    """

    transaction: Transaction
    changes: Changes
    oldest: Transaction


class Vote(Message):
    """A participant's vote. If `prepared`, it has locked the accounts with these balances and promises to commit on
    request.
    """

    transaction: Transaction
    prepared: bool
    balances: Balances


class Commit(Message):
    """Tells a participant to apply its prepared changes."""

    transaction: Transaction


class Abort(Message):
    """Tells a participant to discard its prepared changes."""

    transaction: Transaction


class Acknowledge(Message):
    """Acknowledges a `Commit`."""

    transaction: Transaction


class Inquire(Message):
    """A prepared participant's request for the decision."""

    transaction: Transaction
