"""A bank without overdrafts: `transfer` moves an amount between accounts, and `read` returns balances.

Two more operations occur only in counterexamples: `hold` sets all balances, and `move` is an unchecked transfer.

The bank workload uses this model; imported histories use bank_inference.py. `step` returns the allowed (output, next
state) pairs, and `program` is its equivalent for native code. `observes` and `blind` tell the checker which operations
it may drop or make unconditional. The *culprit* is the operation that made the history non-linearizable.
"""

from collections.abc import Sequence
from typing import cast

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation

from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, Opcode
from .model import ANY, Anomaly, Model, State, Step, one_object, unnamed


def bank(accounts: int, balance: int) -> Model:
    """Return the model of a bank whose accounts are numbered from 0 and start with `balance`. It is a single object.

    The input of `transfer` is (from, to, amount), and the input of `read` is a list of account numbers.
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
        anomaly=lambda culprit, counterexample, operations: (
            anomaly(accounts * balance, accounts, culprit) or unnamed(culprit, counterexample, operations)
        ),
        partition=one_object,
    )


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation to the tuple of balances."""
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
    """Compile the operation, with one cell per account."""
    if operation.f == "hold":
        return [Instruction(Opcode.PUT, *each) for each in enumerate(cast("tuple[int, ...]", operation.input))]
    numbers = arguments(operation, accounts)
    if operation.f == "read":
        if operation.outcome != "ok":
            return ()
        balances = operation.output
        if not isinstance(balances, tuple) or len(balances) != len(numbers):
            return ALWAYS_FAILS
        return [Instruction(Opcode.IS, *each) for each in zip(numbers, balances, strict=True)]
    source, target, amount = numbers
    funds_check = [Instruction(Opcode.LEAST, source, amount)] if operation.f == "transfer" else []
    return [*funds_check, Instruction(Opcode.ADD, source, -amount), Instruction(Opcode.ADD, target, amount)]


def observes(operation: Operation, mutator: Operation, accounts: int) -> bool:
    """A read observes transfers that involve its accounts. A transfer observes transfers that fund its source."""
    if mutator.f not in ("transfer", "move") or operation.f in ("hold", "move"):
        return False
    source, target, amount = arguments(mutator, accounts)
    numbers = arguments(operation, accounts)
    if operation.f == "transfer":
        # `numbers[0]` is the operation's source. A negative amount moves money from the target to the source.
        return numbers[0] == (target if amount >= 0 else source)
    return source in numbers or target in numbers


def blind(operation: Operation, accounts: int) -> Operation | None:
    """Convert a transfer to a `move`, and a read of all accounts to a `hold`. Return None for other operations."""
    output = operation.output
    if operation.f == "transfer":
        return replace(operation, f="move")
    if operation.f != "read" or operation.outcome != "ok" or not isinstance(output, tuple):
        return None
    balances = dict(zip(cast("tuple[int, ...]", operation.input), output, strict=False))
    if len(balances) != accounts or len(output) != len(cast("tuple[int, ...]", operation.input)):
        return None
    if not all(type(amount) is int for amount in balances.values()):
        return None
    return replace(operation, f="hold", input=tuple(balances[account] for account in range(accounts)), output=None)


def anomaly(total: int, accounts: int, culprit: Operation) -> Anomaly | None:
    """Name the anomaly if the culprit read all accounts and their total is wrong."""
    held = blind(culprit, accounts) if culprit.f == "read" else None
    if held is None or sum(cast("tuple[int, ...]", held.input)) == total:
        return None
    return "money appeared" if sum(cast("tuple[int, ...]", held.input)) > total else "money vanished", ()


def arguments(operation: Operation, accounts: int) -> tuple[int, ...]:
    """Return the input as integers. Raise OperationError if it is malformed or names an unknown account."""
    argument = operation.input
    if isinstance(argument, tuple):
        numbers = tuple(each for each in argument if isinstance(each, int))
        named = numbers if operation.f == "read" else numbers[:2]
        is_well_formed = len(numbers) == len(argument) and (operation.f == "read" or len(argument) == 3)
        if is_well_formed and all(0 <= account < accounts for account in named):
            return numbers
    what = "account numbers" if operation.f == "read" else "two account numbers and an amount"
    raise OperationError(
        f"operation {operation.index}: the input of a {operation.f} must be {what}, not {argument!r}", operation.index
    )
