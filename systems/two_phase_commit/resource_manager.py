"""The resource manager, which holds accounts, votes on changes to them, and applies the decisions."""

from typing import cast

from ..node import Context, Node
from .messages import (
    FIRST_BALANCE,
    MANAGER,
    Abort,
    Acknowledge,
    Balances,
    Changes,
    Commit,
    Inquire,
    Prepare,
    Transaction,
    Vote,
)

INQUIRY_INTERVAL = 100_000_000
"""How often a resource manager requests the decisions on its prepared transactions (nanoseconds)."""

type State = tuple[Balances, tuple[tuple[Transaction, bool], ...], Transaction]
"""The persisted `balances`, `over` and `oldest`."""


class ResourceManager(Node):
    """A participant. Once prepared, it keeps the accounts locked until it learns the decision.

    It votes no if an account is already locked, so transactions never wait for locks and cannot deadlock.
    """

    def __init__(self) -> None:
        self.balances: dict[int, int] = {}
        """The accounts that were changed; all others hold FIRST_BALANCE."""
        self.prepared: dict[Transaction, Changes] = {}
        self.over: dict[Transaction, bool] = {}
        """Whether each finished transaction committed. Transactions before `oldest` are pruned."""
        self.oldest = Transaction(0, 0)

    def start(self, ctx: Context) -> None:
        """Recover the state and the prepared transactions, and request their decisions."""
        state = cast("State | None", ctx.storage.get("state"))
        if state is not None:
            balances, over, self.oldest = state
            self.balances, self.over = dict(balances), dict(over)
        for key in ctx.storage.keys("prepared/"):
            transaction, changes = cast("tuple[Transaction, Changes]", ctx.storage.get(key))
            if not self.is_over(transaction):
                self.prepared[transaction] = changes
        self.on_timer_inquire(ctx)

    def role(self) -> str:
        return "prepared" if self.prepared else "resource manager"

    # The first phase

    def on_Prepare(self, ctx: Context, src: str, msg: Prepare) -> None:
        self.forget(msg.oldest)
        transaction = msg.transaction
        if self.is_over(transaction):
            return  # a late duplicate
        if transaction not in self.prepared:
            if not self.possible(msg.changes):
                ctx.send(src, Vote(transaction, False, ()))
                return
            self.prepare(ctx, transaction, msg.changes)
        ctx.send(src, Vote(transaction, True, self.held(msg.changes)))

    def is_over(self, transaction: Transaction) -> bool:
        """Return whether the transaction is known to be decided."""
        return transaction in self.over or before(transaction, self.oldest)

    def possible(self, changes: Changes) -> bool:
        """Whether the accounts are free, and would not be overdrawn."""
        locked = self.locked()
        return all(account not in locked and self.balance(account) + change >= 0 for account, change in changes)

    def locked(self) -> set[int]:
        """The accounts of the transactions that this manager is prepared for."""
        return {account for changes in self.prepared.values() for account, _ in changes}

    def prepare(self, ctx: Context, transaction: Transaction, changes: Changes) -> None:
        """Persist the prepare record. The vote is held until the sync completes."""
        self.prepared[transaction] = changes
        ctx.storage.put(place(transaction), (transaction, changes))
        self.keep(ctx)
        ctx.storage.sync()

    def balance(self, account: int) -> int:
        return self.balances.get(account, FIRST_BALANCE)

    def held(self, changes: Changes) -> Balances:
        """Return the current balances of the affected accounts."""
        return tuple((account, self.balance(account)) for account, _ in changes)

    # The second phase

    def on_Commit(self, ctx: Context, src: str, msg: Commit) -> None:
        changes = self.prepared.get(msg.transaction)
        if changes is not None:
            for account, change in changes:
                self.balances[account] = self.balance(account) + change
            self.end(ctx, msg.transaction, committed=True)
        ctx.send(src, Acknowledge(msg.transaction))

    def on_Abort(self, ctx: Context, src: str, msg: Abort) -> None:
        # Aborts are not acknowledged, so `oldest` may have passed a transaction that is still prepared here.
        if msg.transaction in self.prepared or not self.is_over(msg.transaction):
            self.end(ctx, msg.transaction, committed=False)

    def end(self, ctx: Context, transaction: Transaction, *, committed: bool) -> None:
        """Persist the decision and unlock the accounts."""
        self.prepared.pop(transaction, None)
        self.over[transaction] = committed
        self.keep(ctx)
        ctx.storage.delete(place(transaction))
        ctx.storage.sync()

    def keep(self, ctx: Context) -> None:
        """Write the balances and decisions as one record, so that a kill keeps both or neither."""
        state: State = tuple(self.balances.items()), tuple(self.over.items()), self.oldest
        ctx.storage.put("state", state)

    def forget(self, oldest: Transaction) -> None:
        """Advance `oldest`, and prune the decisions before it. Requests to prepare those transactions are ignored."""
        if before(self.oldest, oldest):
            self.oldest = oldest
            self.over = {each: committed for each, committed in self.over.items() if not before(each, oldest)}

    def on_timer_inquire(self, ctx: Context) -> None:
        for transaction in self.prepared:
            ctx.send(MANAGER, Inquire(transaction))
        ctx.set_timer("inquire", INQUIRY_INTERVAL)


def before(first: Transaction, second: Transaction) -> bool:
    """Whether the first was begun before the second."""
    return (first.epoch, first.number) < (second.epoch, second.number)


def place(transaction: Transaction) -> str:
    """Return the storage key of the transaction's prepare record."""
    return f"prepared/{transaction.epoch:06}.{transaction.number:012}"
