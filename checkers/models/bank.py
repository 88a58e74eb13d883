"""A bank: `transfer` moves an amount from one account to another, `read` answers what accounts hold. No overdrafts.

(`hold`, which sets all accounts, and `move`, which asks nobody for cover, exist in evidence only.)
"""

from collections.abc import Sequence
from typing import cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation

from .bytecode import CANNOT, CompiledStep, Instruction, Opcode
from .model import ANY, Anomaly, Model, State, Step, one_object, unnamed


def bank(accounts: int, balance: int) -> Model:
    """Accounts numbered from 0, each with that balance at first, as one object.

    `transfer` has the input (from, to, amount), `read` has the numbers of accounts as input.
    """
    return Model(
        name="bank",
        functions=frozenset({"transfer", "read"}),
        initial=(balance,) * accounts,
        step=CompiledStep(step, lambda operation: program(operation, accounts), lambda state: dict(enumerate(state))),
        is_read=lambda operation: operation.f == "read",
        is_reset=lambda operation: operation.f == "hold",
        observes=lambda operation, mutator: observes(operation, mutator, accounts),
        blind=lambda operation: blind(operation, accounts),
        anomaly=lambda culprit, kept, operations: (
            anomaly(accounts * balance, accounts, culprit) or unnamed(culprit, kept, operations)
        ),
        partition=one_object,
    )


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the bank does with the operation."""
    assert isinstance(state, tuple)
    if operation.f == "hold":
        return ((ANY, operation.input),)
    numbers = arguments(operation, len(state))
    if operation.f == "read":
        return ((tuple(state[account] for account in numbers), state),)
    source, target, amount = numbers
    if state[source] < amount and operation.f == "transfer":
        return ()
    after = list(state)
    after[source] -= amount
    after[target] += amount
    return ((ANY, tuple(after)),)


def program(operation: Operation, accounts: int) -> Sequence[Instruction]:
    """What the operation does to the accounts, a cell each."""
    if operation.f == "hold":
        return [Instruction(Opcode.PUT, *each) for each in enumerate(cast("tuple[int, ...]", operation.input))]
    numbers = arguments(operation, accounts)
    if operation.f == "read":
        if operation.outcome != "ok":
            return ()
        found = operation.output
        if not isinstance(found, tuple) or len(found) != len(numbers):
            return CANNOT
        return [Instruction(Opcode.IS, *each) for each in zip(numbers, found, strict=True)]
    source, target, amount = numbers
    covered = [Instruction(Opcode.LEAST, source, amount)] if operation.f == "transfer" else []
    return [*covered, Instruction(Opcode.ADD, source, -amount), Instruction(Opcode.ADD, target, amount)]


def observes(operation: Operation, mutator: Operation, accounts: int) -> bool:
    """A read observes what moves money from or to its accounts, a transfer what may have brought what it moves."""
    if mutator.f not in ("transfer", "move") or operation.f in ("hold", "move"):
        return False
    source, target, amount = arguments(mutator, accounts)
    numbers = arguments(operation, accounts)
    if operation.f == "transfer":
        return numbers[0] == (target if amount >= 0 else source)
    return source in numbers or target in numbers


def blind(operation: Operation, accounts: int) -> Operation | None:
    """What a read of all accounts answered, for them to hold from then on; a transfer that was certainly covered."""
    found = operation.output
    if operation.f == "transfer":
        return replace(operation, f="move")
    if operation.f != "read" or operation.outcome != "ok" or not isinstance(found, tuple):
        return None
    held = dict(zip(cast("tuple[int, ...]", operation.input), found, strict=False))
    if len(held) != accounts or len(found) != len(cast("tuple[int, ...]", operation.input)):
        return None
    if not all(type(amount) is int for amount in held.values()):
        return None
    return replace(operation, f="hold", input=tuple(held[account] for account in range(accounts)), output=None)


def anomaly(total: int, accounts: int, culprit: Operation) -> Anomaly | None:
    """Whether a read of all accounts found more or less money than there is."""
    held = blind(culprit, accounts) if culprit.f == "read" else None
    if held is None or sum(cast("tuple[int, ...]", held.input)) == total:
        return None
    return "money appeared" if sum(cast("tuple[int, ...]", held.input)) > total else "money vanished", ()


def arguments(operation: Operation, accounts: int) -> tuple[int, ...]:
    """The input as whole numbers. Raises OperationError if it is something else, or names an account there is not."""
    given = operation.input
    if isinstance(given, tuple):
        numbers = tuple(each for each in given if isinstance(each, int))
        named = numbers if operation.f == "read" else numbers[:2]
        whole = len(numbers) == len(given) and (operation.f == "read" or len(given) == 3)
        if whole and all(0 <= account < accounts for account in named):
            return numbers
    what = "account numbers" if operation.f == "read" else "two account numbers and an amount"
    raise OperationError(
        f"operation {operation.index}: the input of a {operation.f} must be {what}, not {given!r}", operation.index
    )
