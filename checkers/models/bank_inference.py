"""Infers the accounts and first balances of a bank in a foreign history, from an option or from the reads.

(`hold`, which sets all accounts, and `move`, which asks nobody for cover, exist in evidence only.)
"""

from collections.abc import Mapping, Sequence, Set
from dataclasses import replace as with_hints
from functools import lru_cache, partial
from typing import Any, Final, TypeAlias, cast

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.formats.field_names import NAMES, stem
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Instruction, NoProgramError, Opcode
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import renamed, with_values
from .values import format_model_value

Account: TypeAlias = "tuple[Value, int, int | None]"
"""An account: its name, and what it holds. Of one that nobody has read: what was added to it, and the least of that."""

Held: TypeAlias = "tuple[tuple[Value, int], ...]"
"""What a read found, or a `hold` sets: accounts with what they hold."""

FIELDS: Final = tuple(NAMES[each].split() for each in ("source", "target", "amount"))
"""What the fields of a transfer are called."""


def bank_of(balance: "int | Held | None" = None, *, overdraft: bool = False) -> Model:
    """The bank of somebody else's history, with any accounts, all with that balance at first, or each with its own.

    Without a balance each holds what fits the first read of it. `transfer` has the input (from, to, amount), or the
    fields of these names; `read` answers balances by account, or in the order of the accounts in its input. With
    `overdraft`, accounts may go below 0.
    """
    first = {_account(name): held for name, held in balance} if isinstance(balance, tuple) else {}
    balance = 0 if isinstance(balance, tuple) else balance
    accounts = _Accounts(balance, overdraft, first)
    model = Model(
        name="bank",
        functions=frozenset({"transfer", "read"}),
        initial=(),
        step=CompiledStep(
            accounts.step, accounts.program, cells=lambda _: dict[object, object](first.items()), rest=balance or 0
        ),
        is_read=lambda operation: balance is not None and operation.f == "read",
        is_reset=lambda operation: operation.f == "hold",
        observes=observes,
        beside=lambda operation: operation.output if operation.outcome == "ok" else None,
        adapt=lambda model, history: Adapted(model, with_values(renamed(history, {"get": "read"}), _plain)),
        others=frozenset({"get"}),
        summary="transfer [from, to, amount]; read → balances, never negative (but see bank:overdraft)",
        assumes="" if balance is not None else "initial balances are inferred from the first reads",
        describe_state=lambda state: ", ".join(
            f"{format_model_value(name)} {'holds' if least is None else 'changed by'} {held}"
            for name, held, least in cast("tuple[Account, ...]", state)
        ),
    )

    def among(operations: Sequence[Operation]) -> Model:
        names = {name for each in operations for name, _ in (*_found(each), *_changes(each))}
        return with_hints(
            model,
            # What a read tells of the balance at first constrains others, but without it they are as legal as with it.
            is_read=lambda each: each.f == "read",
            blind=lambda each: blind(each, names),
            anomaly=partial(anomaly, names),
            among=None,
        )

    return with_hints(model, among=among)


class _Accounts(Struct, frozen=True):
    """What operations do to accounts that hold the balance at first; None: nobody knows."""

    balance: int | None
    overdraft: bool
    first: Mapping[Value, int]

    def step(self, state: State, operation: Operation) -> tuple[Step, ...]:
        accounts = {account[0]: account for account in cast("tuple[Account, ...]", state)}
        known = len(accounts)
        if operation.f == "hold":
            return ((ANY, _state({name: (name, held, None) for name, held in cast("Held", operation.input)})),)
        if operation.f == "read":
            if operation.outcome != "ok":
                return ((ANY, state),)
            for name, found in _found(operation):
                _, held, least = accounts.get(name) or self._unused(name)
                if found != held if least is None else found - held + least < 0 and not self.overdraft:
                    return ()
                accounts[name] = name, found, None
            return ((ANY, _state(accounts, known)),)
        for name, change in _changes(operation):
            _, held, least = accounts.get(name) or self._unused(name)
            if change < 0 and operation.f == "transfer" and not self.overdraft:
                if least is None and held + change < 0:
                    return ()
                least = None if least is None else min(least, held + change)
            accounts[name] = name, held + change, least
        return ((ANY, _state(accounts, known)),)

    def _unused(self, name: Value) -> Account:
        return (name, 0, 0) if self.balance is None else (name, self.first.get(name, self.balance), None)

    def program(self, operation: Operation) -> Sequence[Instruction]:
        """Each account is a cell, and so is whether it is known, if it was not at first."""
        unknown = self.balance is None
        credit = _credit(operation) if unknown and self.overdraft else 0
        if operation.f == "hold":
            pairs = cast("Held", operation.input)
            known = [Instruction(Opcode.PUT, (name, "known"), 1) for name, _ in pairs if unknown]
            return [*known, *(Instruction(Opcode.PUT, name, held + credit) for name, held in pairs)]
        if operation.f == "read":
            if not unknown:
                return [Instruction(Opcode.IS, *pair) for pair in _found(operation)]
            count = Opcode.COUNT  # the members of an enum are slow to look up
            return [Instruction(count, name, held + credit, (name, "known")) for name, held in _found(operation)]
        instructions = []
        for name, change in _changes(operation):
            if unknown and operation.f == "transfer":
                instructions.append(Instruction(Opcode.CHANGE, name, change, (name, "known")))
            elif change < 0 and operation.f == "transfer" and not self.overdraft:
                instructions += [Instruction(Opcode.LEAST, name, -change), Instruction(Opcode.ADD, name, change)]
            else:
                instructions.append(Instruction(Opcode.ADD, name, change))
        return instructions


def _credit(operation: Operation) -> int:
    """An amount that programs add to all balances. They keep unknown balances above 0, and no history uses this up."""
    pairs = cast("Held", operation.input) if operation.f == "hold" else (*_found(operation), *_changes(operation))
    if any(abs(amount) >= 2**30 for _, amount in pairs):
        raise NoProgramError
    return 2**60


def _found(operation: Operation) -> Held:
    """What the operation found on accounts, if it is a read that was answered."""
    return cast("Held", operation.output) if operation.f == "read" and operation.outcome == "ok" else ()


def _changes(operation: Operation) -> Held:
    """What the operation adds to which accounts; nothing if it is a read, or was refused."""
    if operation.f == "read" or (operation.outcome == "ok" and operation.output is False):
        return ()
    source, target, amount = cast("tuple[Value, Value, int]", operation.input)
    return (source, -amount), (target, amount)


def observes(operation: Operation, mutator: Operation) -> bool:
    """A read observes what moves money from or to its accounts, a transfer what may have brought what it moves."""
    if mutator.f not in ("transfer", "move") or operation.f not in ("transfer", "read"):
        return False
    if operation.f == "read":
        return not {name for name, _ in _found(operation)}.isdisjoint(name for name, _ in _changes(mutator))
    taken = {name for name, change in _changes(operation) if change < 0}
    return any(name in taken for name, change in _changes(mutator) if change > 0)


def blind(operation: Operation, names: Set[Value]) -> Operation | None:
    """What a read of all accounts, of these names, found, for them to hold; a transfer that was certainly covered."""
    if operation.f == "transfer":
        return replace(operation, f="move")
    found = _found(operation)
    if not found or {name for name, _ in found} != names or len(found) != len(names):
        return None
    return replace(operation, f="hold", input=found, output=None)


def anomaly(
    names: Set[Value], culprit: Operation, kept: Sequence[Operation], operations: Sequence[Operation]
) -> Anomaly:
    """Whether a read of all accounts found more or less money than another one."""
    whole = [each for each in (culprit, *kept) if each.f == "read" and blind(each, names) is not None]
    if culprit in whole:
        total = sum(held for _, held in _found(culprit))
        for other in whole:
            there = sum(held for _, held in _found(other))
            if there != total:
                return "money appeared" if total > there else "money vanished", (other,)
    return unnamed(culprit, kept, operations)


def _state(accounts: Mapping[Value, Account], in_order: int = 0) -> State:
    """The accounts in the order of their names, in which the first so many are already."""
    if len(accounts) == in_order:
        return tuple(accounts.values())
    return tuple(sorted(accounts.values(), key=lambda account: repr(account[0])))


def _plain(operation: Operation) -> Operation:
    """The transfer as (from, to, amount); the read with pairs of account and balance. Or raises OperationError."""
    if operation.f == "transfer":
        return replace(operation, input=_transfer(operation))
    if operation.f != "read" or operation.outcome != "ok":
        return operation
    answer, asked = operation.output, operation.input
    if isinstance(answer, tuple) and {*map(type, answer)} == {int}:
        return replace(operation, output=tuple(zip(_accounts(asked, len(answer)), answer, strict=True)))
    if isinstance(answer, tuple):
        answer = tuple(map(_pair, answer))
        if not all(isinstance(each, tuple) and len(each) == 2 for each in answer):
            answer = tuple(zip(_accounts(asked, len(answer)), answer, strict=True))
        if all(isinstance(each, tuple) and type(each[1]) is int for each in answer):
            pairs = cast("tuple[tuple[Value, int], ...]", answer)
            return replace(operation, output=tuple([(_account(name), held) for name, held in pairs]))
    what = f"operation {operation.index}: the output of a read must be the balance of each account"
    raise OperationError(f"{what}, not {operation.output!r}", operation.index)


@lru_cache(64)
def _accounts(asked: Value, number: int) -> Sequence[Value]:
    """The accounts of a list of balances: those that the read asked for, or else 0, 1, …"""
    return [*map(_account, asked)] if isinstance(asked, tuple) and len(asked) == number else range(number)


def _pair(row: Any) -> Value:
    """Account and balance of a row such as `{"id": 3, "balance": 10}`; anything else as it is."""
    is_map = type(row) is tuple and len(row) == 2 and all(type(each) is tuple and len(each) == 2 for each in row)
    names = [stem(str(name)) for name, _ in row] if is_map else []
    return cast(Value, (row[names[0] == "balance"][1], row[names.index("balance")][1]) if "balance" in names else row)


def _account(name: Value) -> Value:
    """The name of an account: JSON has texts for numbers where balances stand by account."""
    return int(name) if isinstance(name, str) and name.isdecimal() else name


def _transfer(operation: Operation) -> tuple[Value, Value, int]:
    given = operation.input
    if isinstance(given, tuple) and len(given) == 3:
        if all(isinstance(each, tuple) and len(each) == 2 and isinstance(each[0], str) for each in given):
            fields = {stem(name): value for name, value in cast("tuple[tuple[str, Value], ...]", given)}
            given = tuple(next((fields[name] for name in names if name in fields), None) for names in FIELDS)
        if type(given[2]) is int and None not in given:
            return _account(given[0]), _account(given[1]), given[2]
    what = f"operation {operation.index}: the input of a transfer must be two accounts and an amount"
    raise OperationError(f"{what}, not {operation.input!r}", operation.index)
