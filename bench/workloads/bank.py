"""A bank: transfers between two accounts, and reads of all of them."""

import random
from collections.abc import Iterator
from itertools import cycle

from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.bank import bank
from splitbrain.histories.operation import Value

from ..definition.generators import Mix, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

ACCOUNTS = 6
BALANCE = 10


def calls(test: Test, random: random.Random) -> Calls:
    """As many transfers as reads."""

    def transfer() -> Request:
        source, target = random.sample(range(ACCOUNTS), 2)
        return Request("transfer", input=(source, target, random.randint(1, 5)))

    def read() -> Request:
        return Request("read", input=tuple(range(ACCOUNTS)))

    small_transfers: dict[Value, Iterator[Request]] = {
        account: _small_transfers(account) for account in range(ACCOUNTS)
    }
    return Calls(
        faults=Mix(random, (1, Repeat(transfer)), (1, Repeat(read))),
        probes=(transfer, read),
        final=(read(),),
        write_to=lambda account: next(small_transfers[account]),
    )


def _small_transfers(account: int) -> Iterator[Request]:
    """Cycle through the transfers of 1 from and to the account. Whatever the balances, one of them is covered."""
    others = [other for other in range(ACCOUNTS) if other != account]
    pairs = [(account, others[0]), *((other, account) for other in others)]
    return cycle(Request("transfer", input=(source, target, 1)) for source, target in pairs)


WORKLOAD = Workload(
    name="bank",
    summary="transfers between accounts, and reads of all of them",
    calls=calls,
    checkers=(linearizable(bank(ACCOUNTS, BALANCE)),),
)
